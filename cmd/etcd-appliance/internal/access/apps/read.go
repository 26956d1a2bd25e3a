package apps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/access"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
)

// Read returns the applications of a cluster.
func Read(ctx context.Context, etcd *cluster.Etcd) (*Report, error) {
	state, err := access.ReadGrants(ctx, etcd)
	if err != nil {
		return nil, err
	}
	const hint = "check etcd-appliance status, and run the command again"
	certificates, err := access.ReadCertificates(ctx, etcd, state)
	if err != nil {
		return nil, cli.WithHint(err, hint)
	}
	from, err := chooseMember(ctx, etcd, etcd.Endpoints)
	if err != nil {
		return nil, cli.WithHint(err, hint)
	}
	report := newReport(state, certificates, from.Trust)
	ui.WaitsFor(ctx, "the keys from "+from.ClientURL)
	var unsampled error
	var sampling sync.WaitGroup
	sampling.Go(func() { unsampled = report.sampleWrites(ctx, etcd, from.ClientURL) })
	err = report.count(ctx, etcd.KeyspaceAt(from.ClientURL))
	sampling.Wait()
	if err := cmp.Or(err, unsampled); err != nil {
		return nil, cli.WithHint(fmt.Errorf("read the keys from %s: %w", from.ClientURL, err), hint)
	}
	return report, nil
}

// chooseMember prefers a follower, because every write waits for the leader. The endpoints come
// first: they are on this instance, or a tunnel behind which the other URLs mean something else.
func chooseMember(ctx context.Context, etcd clusterview.MembersAPI, endpoints []string) (*clusterview.Server, error) {
	list, err := etcd.Members(ctx, endpoints)
	if err != nil {
		return nil, fmt.Errorf("read the member list: %w", err)
	}
	urls := slices.Clone(endpoints)
	for i := range list.Members {
		if m := &list.Members[i]; m.Started() && !slices.Contains(urls, m.ClientURL) {
			urls = append(urls, m.ClientURL)
		}
	}
	var leader *clusterview.Server
	var failure error
	servers := clusterview.Probe(ctx, etcd, clusterview.At(urls...))
	for i := range servers {
		switch s := &servers[i]; {
		case s.Err != nil:
			failure = cmp.Or(failure, s.Err)
		case s.Status.ClusterID != list.ClusterID || s.Status.Learner:
		case s.Status.Leader != s.Status.MemberID:
			return s, nil
		case leader == nil:
			leader = s
		}
	}
	if leader == nil {
		return nil, fmt.Errorf("find a member that serves: %w", cmp.Or(failure, errNoLeader))
	}
	return leader, nil
}

var errNoLeader = errors.New("no voter has a leader")
