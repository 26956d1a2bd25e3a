package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
)

// Login returns the command that opens a shell on the oldest instance, which is the likeliest to
// have data. It is empty if none runs.
func (s *Stack) Login() string {
	if len(s.instances) == 0 {
		return ""
	}
	return fmt.Sprintf("aws ssm start-session --region %s --target %s", s.Region, *s.instances[0].InstanceId)
}

// HasRoute reports whether this machine reaches the client port of any instance. A refusal proves the route too.
func (s *Stack) HasRoute(ctx context.Context, c *config.Config) bool {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	addresses := s.addresses(c)
	reached := make(chan bool, len(addresses))
	for _, address := range addresses {
		go func() {
			connection, err := new(net.Dialer).DialContext(ctx, "tcp", address)
			if err == nil {
				_ = connection.Close()
			}
			reached <- err == nil || errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET)
		}()
	}
	for range addresses {
		if <-reached {
			return true
		}
	}
	return false
}
