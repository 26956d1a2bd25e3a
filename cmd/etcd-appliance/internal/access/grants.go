package access

import (
	"context"
	"fmt"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
)

// ReadGrants returns the users and roles of a cluster.
func ReadGrants(ctx context.Context, etcd *cluster.Etcd) (*grants.State, error) {
	state, err := etcd.Grants(ctx, etcd.Endpoints)
	if err != nil {
		hint := cluster.AccessHint(ctx, err, "check etcd-appliance status", etcd.Endpoints...)
		return nil, cli.WithHint(fmt.Errorf("read the users and roles: %w", err), hint)
	}
	return state, nil
}

// change applies changes that were planned for a state, and returns the result.
func change(ctx context.Context, etcd *cluster.Etcd, from *grants.State, changes []grants.Change) (*grants.State, error) {
	if len(changes) == 0 {
		return from, nil
	}
	if err := etcd.Apply(ctx, etcd.Endpoints, append(from.Import(), changes...)...); err != nil {
		return nil, cli.WithHint(fmt.Errorf("change the users and roles: %w", err), "run the command again")
	}
	return ReadGrants(ctx, etcd)
}

// describe returns permissions as a phrase that follows "may".
func describe(permissions []grants.Permission) string {
	return grants.Describe(permissions, cli.Readable)
}
