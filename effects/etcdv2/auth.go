package etcdv2

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// Auth returns whether the authentication of the v2 API is on, which is separate from that of v3. Every client may ask (2.3.8 client_auth.go
// hasWriteRootAccess), and the server answers without a quorum.
func (e *Etcd) Auth(ctx context.Context, endpoints []string) (states.Fact, error) {
	on := states.Unknown
	err := e.read(ctx, endpoints, func(ctx context.Context, endpoint string) error {
		var body struct {
			Enabled *bool `json:"enabled"`
		}
		if _, err := e.get(ctx, endpoint, "/v2/auth/enable", &body); err != nil {
			return err
		}
		if body.Enabled == nil {
			return fmt.Errorf("query %s: %w", endpoint, errNoAuthState)
		}
		on = states.Is(*body.Enabled)
		return nil
	})
	return on, err
}

var errNoAuthState = errors.New("the response does not show whether authentication is enabled")
