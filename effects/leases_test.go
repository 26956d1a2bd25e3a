package effects

import (
	"errors"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// A new leader renews all leases, which is no sign of life.
func TestLeases_StaySilentThroughElection(t *testing.T) {
	begin := time.Unix(1000, 0)
	at := func(second int) time.Time { return begin.Add(time.Duration(second) * time.Second) }
	e := New(Options{Now: time.Now})
	for _, step := range []struct {
		what               string
		now, renewed, want int // renewed is -1 if the lease does not exist
		leader             uint64
		health             states.Fact
	}{
		{"alive", 0, 0, 0, 1, states.Yes},
		{"silent", 30, 0, 0, 1, states.Yes},
		{"an election", 40, 35, 0, 2, states.Yes},
		{"after it", 50, 36, 0, 2, states.Yes},
		{"expired", 4000, -1, 0, 2, states.Yes},
		{"restarted", 4010, 4008, 4008, 2, states.Yes},
		{"its server is down", 4100, 4008, 4100, 2, states.No},
		{"its server has just recovered", 4110, 4008, 4100, 2, states.Yes},
	} {
		renewed := map[uint64]time.Time{}
		if step.renewed >= 0 {
			renewed[1] = at(step.renewed)
		}
		e.facts.Cluster.Local.Leader = step.leader
		e.setLeases(at(step.now), []states.Member{{ID: 1, Health: step.health}, {ID: 3}}, renewed)
		if got := e.facts.DaemonLeases.Of; !got[0].Last.Equal(at(step.want)) || got[0].NeverSeen || !got[1].NeverSeen || !got[1].Last.Equal(begin) {
			t.Fatalf("%s: %v, want one lease at %v, and one that is missing since the start", step.what, got, at(step.want))
		}
	}
}

func TestConnections_AreClosedAfterFailingFor30Seconds(t *testing.T) {
	now, failure := time.Unix(1000, 0), errors.New("reset")
	server := &stubV3{}
	e := New(Options{
		Now: func() time.Time { return now }, Parallel: func(_ int, f func(int)) { f(0) },
		V3: server,
	})
	e.facts.Cluster.Members = []states.Member{{ID: 1, Health: states.Yes}}
	for i, step := range []struct {
		result error
		closed bool
	}{{failure, false}, {nil, false}, {failure, false}, {failure, false}, {failure, false}, {failure, true}, {nil, false}} {
		server.connectErr = step.result
		now = now.Add(connectEvery)
		deliver, _ := e.askConnections()(t.Context())
		deliver()
		if e.trackHealth(e.facts.Cluster.Members); e.facts.Cluster.Members[0].RefusesClients != step.closed {
			t.Errorf("attempt %d: closed is not %t", i, step.closed)
		}
	}
}
