package etcdv3

import (
	"context"
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-appliance/etcd-appliance/effects"
)

var _ effects.Leases = (*Etcd)(nil)

// Renew implements [effects.Leases].
func (e *Etcd) Renew(ctx context.Context, endpoint string, id int64, ttl time.Duration) error {
	return e.change(ctx, []string{endpoint}, connected, func(ctx context.Context, s *server) error {
		_, err := s.KeepAliveOnce(ctx, clientv3.LeaseID(id))
		if errors.Is(err, rpctypes.ErrLeaseNotFound) { // the official client cannot choose the ID
			_, err = pb.NewLeaseClient(s.ActiveConnection()).LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: id, TTL: int64(ttl.Seconds())})
		}
		return err
	})
}

// Age implements [effects.Leases].
func (e *Etcd) Age(ctx context.Context, endpoint string, id int64) (age time.Duration, exists bool, err error) {
	err = e.attempt(ctx, endpoint, func(ctx context.Context, s *server) error {
		r, err := s.TimeToLive(ctx, clientv3.LeaseID(id))
		if exists = err == nil && r.GrantedTTL > 0; exists {
			age = time.Duration(max(0, r.GrantedTTL-r.TTL)) * time.Second
		}
		return err
	})
	return age, exists, err
}

// PutLeased implements [effects.Users].
func (e *Etcd) PutLeased(ctx context.Context, endpoint, key, value string, lease int64) error {
	return e.change(ctx, []string{endpoint}, connected, func(ctx context.Context, s *server) error {
		_, err := s.Put(ctx, key, value, clientv3.WithLease(clientv3.LeaseID(lease)))
		return err
	})
}
