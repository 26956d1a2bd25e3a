package main

import (
	"context"
	"fmt"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/etcdv3"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
)

// The application whose writes are measured. etcd checks no permissions for root.
const (
	benchUser   = "bench"
	benchPrefix = "bench/"
)

// admit does what admit --enforce does, also to bare servers. Without TLS there are no users.
func (c *benchCluster) admit(ctx context.Context, member string) (err error) {
	if !c.Options().Authority {
		return nil
	}
	if c.application, err = c.ClientTLS(ctx, benchUser); err != nil {
		return err
	}
	etcd := etcdv3.New(etcdv3.Config{TLS: tlsfiles.Fixed(c.Options().TLS)})
	defer etcd.Close()
	endpoints := []string{member}
	state, err := etcd.Grants(ctx, endpoints)
	if err == nil {
		plan := state.Plan(time.Now())
		plan.Grant(benchUser, []grants.Permission{grants.ToPrefix(benchPrefix, true)})
		err = etcd.Apply(ctx, endpoints, plan.Changes()...)
	}
	if err == nil && !state.IsEnforced {
		err = etcd.EnableAuth(ctx, endpoints)
	}
	if err != nil {
		return fmt.Errorf("admit the application: %w", err)
	}
	return nil
}

// applicationFinder returns a finder whose client has the application's certificate.
func (c *benchCluster) applicationFinder() *rig.Finder { return c.finder().As(c.application) }
