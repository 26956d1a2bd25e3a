package tlschange

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/members/rollout"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// growingEtcd lists one member, as a forced server does, until it has been asked often enough.
type growingEtcd struct {
	effects.Etcd
	alone int // how many more answers have one member
}

func (e *growingEtcd) Members(context.Context, []string) (effects.EtcdMembers, error) {
	if e.alone--; e.alone >= 0 {
		return effects.EtcdMembers{Members: make([]states.Member, 1)}, nil
	}
	return effects.EtcdMembers{Members: make([]states.Member, 3)}, nil
}

func (*growingEtcd) Keys(context.Context, []string, string) ([]effects.EtcdKey, error) {
	return nil, nil
}

func TestRekey_WaitsForMissingMembers(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	r := rekeyer{
		change: change{rollout: rollout.Rollout{Timeout: time.Minute}, Terminal: &ui.Terminal{Out: &out}, shown: map[string]string{}},
		wanted: 3,
	}
	r.use(&growingEtcd{alone: 2})
	r.inspect = trustOf
	members, err := r.awaitMembers(t.Context())
	if err != nil || len(members) != 3 || !strings.Contains(out.String(), "Waiting for the cluster to reach") {
		t.Errorf("continues with %d members, after %q: %v", len(members), &out, err)
	}
}

// use gives a change a route to a cluster.
func (s *change) use(etcd effects.Etcd) {
	s.cluster = &cluster.Cluster{}
	s.connect = func() (effects.Etcd, []string, error) { return etcd, []string{"http://10.0.0.1:2379"}, nil }
}
