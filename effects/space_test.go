package effects

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// A daemon notices that the disk fills even if it has no other reason to inspect it.
func TestObserve_MeasuresSpaceAtIntervals(t *testing.T) {
	r := clustered(t)
	r.disk.state = states.Disk{State: states.DiskMember, Joined: true}
	r.disk.free = 50
	r.pass(spaceMaxAge)
	if d := r.Observe().Disk; d.Free != 50 || d.Size != 100 || d.State != states.DiskMember {
		t.Fatalf("%+v", d)
	}
	r.disk.free = 10
	measured := r.disk.measured
	for range 9 {
		r.pass(spaceMaxAge / 10)
		r.Observe()
	}
	if r.disk.measured != measured {
		t.Errorf("measured %d times in less than %s", r.disk.measured-measured, spaceMaxAge)
	}
	r.pass(time.Second)
	if d := r.Observe().Disk; d.Free != 10 {
		t.Errorf("%d bytes are free, and 10 are reported", d.Free)
	}
}

// Servers before 3.6 do not report their quota.
func TestAskCluster_ReturnsReportedQuotaOrThatOfProcess(t *testing.T) {
	for reported, want := range map[int64]int64{0: 7, 9: 9, -1: -1} {
		r := clustered(t)
		r.process.state.Quota = 7
		r.Observe()
		s := r.etcd.status[r.url(0)]
		s.Database = states.Database{Size: 5, InUse: 4, Quota: reported}
		r.etcd.status[r.url(0)] = s
		if l := r.clusterNow(false).Local; l.Database != (states.Database{Size: 5, InUse: 4, Quota: want}) {
			t.Errorf("the server reports %d: %+v, want %d", reported, l, want)
		}
	}
}

// A large database takes longer than a command may. The server finishes all the same, and must not be asked again at once.
func TestDefragment_NotesTheTimeIfTheServerIsStillBusy(t *testing.T) {
	r := clustered(t)
	r.etcd.err = errors.New("rpc error: code = DeadlineExceeded")
	for _, busy := range []bool{true, false} {
		ctx, cancel := context.WithCancel(t.Context())
		if busy {
			cancel()
		}
		deliver, err := r.prepare(states.Defragment{})(ctx)
		cancel()
		if (err == nil) != busy {
			t.Errorf("still busy: %t, error %v", busy, err)
		}
		r.pass(time.Minute)
		deliver()
		if at := r.Observe().Upkeep.DefragmentedAt; !at.Equal(r.now) {
			t.Errorf("noted %s, want %s", at, r.now)
		}
	}
	if last := r.etcd.endpoints; len(last) != 1 || last[0] != r.clientURL(r.facts.Self.Address) {
		t.Errorf("asked %q", last)
	}
}

// The file becomes smaller when the server restarts too: its answers from before are gone by then.
func TestAskCluster_KnowsWhenDatabaseWasCompactedAndDefragmented(t *testing.T) {
	r := clustered(t)
	compacted := r.now.Add(-time.Hour)
	r.MeasuresSpeed = true
	r.v3.metrics = func(endpoint string) (EtcdMetrics, error) {
		if endpoint != r.url(0) {
			t.Errorf("asked %s", endpoint)
		}
		return EtcdMetrics{Compacted: compacted}, nil
	}
	local := func(size int64) states.Local {
		s := r.etcd.status[r.url(0)]
		s.Database.Size = size
		r.etcd.status[r.url(0)] = s
		r.clusterNow(false)
		deliver, _ := r.askMetrics()(t.Context())
		deliver()
		return r.clusterNow(false).Local
	}
	if l := local(9); !l.Compacted.Equal(compacted) || !l.Defragmented.IsZero() {
		t.Errorf("compacted %s, defragmented %s", l.Compacted, l.Defragmented)
	}
	r.process.state.PID++
	r.Observe()
	compacted = time.Time{} // etcd does not know it any more
	at := r.now.Add(time.Second)
	if l := local(5); !l.Defragmented.Equal(at) {
		t.Errorf("defragmented %s, want %s", l.Defragmented, at)
	}
	if l := local(6); !l.Defragmented.Equal(at) || l.Compacted.IsZero() {
		t.Errorf("compacted %s, defragmented %s", l.Compacted, l.Defragmented)
	}
	s := r.etcd.status[r.url(0)]
	s.MemberID++
	r.etcd.status[r.url(0)] = s
	if l := local(1); !l.Defragmented.IsZero() {
		t.Errorf("the database of another member was defragmented %s", l.Defragmented)
	}
}

func TestAskCluster_ForgetsCompactedRevisionOfReplacedCluster(t *testing.T) {
	r := clustered(t)
	c := r.clusterNow(false)
	r.facts.Upkeep.Compacted = 900
	if r.setCluster(c, 0); r.facts.Upkeep.Compacted != 900 {
		t.Error("it is forgotten in the same cluster")
	}
	c.ID++
	if r.setCluster(c, 0); r.facts.Upkeep.Compacted != 0 {
		t.Error("it holds for another cluster")
	}
}
