package etcdv3

import (
	"context"
	"errors"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcd-appliance/etcd-appliance/effects/noop"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Auth returns whether authentication is on.
func (e *Etcd) Auth(ctx context.Context, endpoints []string) (states.Fact, error) {
	status, err := e.authStatus(ctx, endpoints)
	if err != nil {
		return states.Unknown, err
	}
	return states.Is(status.GetEnabled()), nil
}

// authStatus has no revision before 3.5, where only a read that requires a user shows the status.
func (e *Etcd) authStatus(ctx context.Context, endpoints []string) (*pb.AuthStatusResponse, error) {
	return request(ctx, e, endpoints, func(s *server, ctx context.Context) (*pb.AuthStatusResponse, error) {
		var status *pb.AuthStatusResponse
		var err error
		if e.http.KnowAuthStatus(ctx, s.endpoint) {
			status, err = pb.NewAuthClient(s.ActiveConnection()).AuthStatus(ctx, &pb.AuthStatusRequest{})
		} else {
			_, err = s.Get(ctx, noop.Key)
		}
		if err != nil && strings.Contains(err.Error(), "user name is empty") { // rpctypes.ErrUserEmpty, in every version
			return &pb.AuthStatusResponse{Enabled: true}, nil
		}
		return status, err
	})
}

// Roles returns the roles of a user, and whether the user exists. It needs the rights of the user root.
func (e *Etcd) Roles(ctx context.Context, endpoints []string, user string) (roles []string, exists bool, err error) {
	err = e.read(ctx, endpoints, func(ctx context.Context, s *server) error {
		r, err := s.UserGet(ctx, user)
		if errors.Is(err, rpctypes.ErrUserNotFound) {
			return nil
		}
		if err == nil {
			roles, exists = r.Roles, true
		}
		return err
	})
	return roles, exists, err
}
