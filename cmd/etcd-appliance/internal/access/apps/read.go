package apps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/access"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/issued"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/archive/etcdclient"
)

// Read returns the applications of a cluster.
func Read(ctx context.Context, etcd *cluster.Connection) (*Report, error) {
	state, err := access.ReadGrants(ctx, etcd)
	if err != nil {
		return nil, err
	}
	const hint = "check etcd-appliance status, and run the command again"
	certificates, err := (&issued.Records{Etcd: etcd, Endpoints: etcd.Endpoints}).List(ctx)
	if err != nil {
		return nil, cli.WithHint(err, hint)
	}
	from, err := chooseMember(ctx, etcd, etcd.Endpoints)
	if err != nil {
		return nil, cli.WithHint(err, hint)
	}
	report := newReport(state, certificates, from.Trust)
	keys := etcdclient.New(etcdclient.Config{Endpoints: []string{from.url}, TLS: etcd.TLS})
	defer keys.Close()
	ui.WaitsFor(ctx, "the keys from "+from.url)
	if err := report.count(ctx, keys); err != nil {
		return nil, cli.WithHint(fmt.Errorf("read the keys from %s: %w", from.url, err), hint)
	}
	return report, nil
}

type members interface {
	Members(ctx context.Context, endpoints []string) (effects.EtcdMembers, error)
	Status(ctx context.Context, endpoint string) (effects.EtcdStatus, error)
}

type member struct {
	url string
	effects.EtcdStatus
}

// chooseMember prefers a follower, because every write waits for the leader. The endpoints come
// first: they are on this instance, or a tunnel behind which the other URLs mean something else.
func chooseMember(ctx context.Context, etcd members, endpoints []string) (member, error) {
	list, err := etcd.Members(ctx, endpoints)
	if err != nil {
		return member{}, fmt.Errorf("read the member list: %w", err)
	}
	urls := slices.Clone(endpoints)
	for i := range list.Members {
		if m := &list.Members[i]; m.Started() && !slices.Contains(urls, m.ClientURL) {
			urls = append(urls, m.ClientURL)
		}
	}
	var leader member
	var failure error
	for _, url := range urls {
		s, err := etcd.Status(ctx, url)
		switch {
		case err != nil:
			failure = cmp.Or(failure, err)
		case s.ClusterID != list.ClusterID || s.Learner || s.Leader == 0:
		case s.Leader != s.MemberID:
			return member{url, s}, nil
		case leader.url == "":
			leader = member{url, s}
		}
	}
	if leader.url == "" {
		return member{}, fmt.Errorf("find a member that serves: %w", cmp.Or(failure, errNoLeader))
	}
	return leader, nil
}

var errNoLeader = errors.New("no voter has a leader")
