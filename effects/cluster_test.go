package effects

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// clustered returns a rig whose daemon is the first of three healthy members.
func clustered(t *testing.T) *rig {
	r := newRig(t, nil)
	r.know()
	for i, id := range r.ids {
		in, _ := r.cloud.Instance(id)
		r.etcd.member(uint64(0xa1+0x11*i), id, in.PrivateIP)
	}
	r.process.state.Running = states.Yes
	r.Observe()
	return r
}

func (r *rig) url(i int) string {
	in, _ := r.cloud.Instance(r.ids[i])
	return "http://" + in.PrivateIP + ":2379"
}

// clusterNow asks for the cluster afresh.
func (r *rig) clusterNow(wide bool) states.Cluster {
	r.pass(time.Second)
	r.turn(states.Needs{Cluster: time.Second, Wide: wide})
	return r.Observe().Cluster
}

func TestAskCluster_AsksLocalServerFirst(t *testing.T) {
	r := clustered(t)
	c := r.clusterNow(false)
	if c.Known != states.Yes || c.ID != 7 || len(c.Members) != 3 || !c.At.Equal(r.now) || !slices.Equal(r.etcd.endpoints, []string{r.url(0)}) {
		t.Fatalf("%+v, asked %q", c, r.etcd.endpoints)
	}
	if l := c.Local; l.Answers != states.Yes || l.MemberID != 0xa1 || l.Leader != 0xa1 || l.Learner || l.Applied != 0xa1 {
		t.Errorf("%+v", l)
	}
	if c.Members[0].Health != states.Yes || c.Members[1].Health != states.Unknown || !c.Asked.IsZero() {
		t.Errorf("the health of the others was not needed: %+v", c.Members)
	}
	n := len(r.etcd.calls)
	for range 8 {
		r.clusterNow(false)
	}
	if len(r.etcd.calls) != n {
		t.Errorf("an idle daemon reads the list again within %v: %q", listMaxAge, r.etcd.calls[n:])
	}
	r.clusterNow(false)
	r.clusterNow(false)
	if len(r.etcd.calls) != n+1 {
		t.Errorf("the list is read %d times in %v", len(r.etcd.calls)-n, listMaxAge)
	}
}

// It also notes since when a member is unhealthy.
func TestAskCluster_ChecksHealthOfEachMember(t *testing.T) {
	r := clustered(t)
	r.etcd.status[r.url(1)] = EtcdStatus{MemberID: 0xb2} // knows no leader
	r.etcd.status[r.url(2)] = EtcdStatus{MemberID: 0xee, Leader: 0xa1}
	r.etcd.list.Members = append(r.etcd.list.Members, states.Member{ID: 0xd4, Address: "10.9.9.9", Learner: true})
	c := r.clusterNow(true)
	first := r.now
	for i, want := range []states.Fact{states.Yes, states.No, states.No, states.No} {
		if m := c.Members[i]; m.Health != want || m.Unhealthy.IsZero() != (want == states.Yes) {
			t.Errorf("member %x: healthy %s since %v, want %s", m.ID, m.Health, m.Unhealthy, want)
		}
	}
	if !c.Asked.Equal(r.now) || c.Members[0].Version != (states.Version{Major: 3, Minor: 7}) || c.Members[0].Applied != 0xa1 {
		t.Errorf("%+v", c)
	}
	r.clusterNow(true)
	r.clusterNow(false)
	if c = r.clusterNow(true); !c.Members[1].Unhealthy.Equal(first) {
		t.Errorf("unhealthy since %v, want the first time, %v", c.Members[1].Unhealthy, first)
	}
	r.etcd.status[r.url(1)] = EtcdStatus{MemberID: 0xb2, Leader: 0xa1}
	if c = r.clusterNow(true); c.Members[1].Health != states.Yes || !c.Members[1].Unhealthy.IsZero() {
		t.Errorf("healthy again: %+v", c.Members[1])
	}
	delete(r.etcd.status, r.url(1))
	if c = r.clusterNow(true); !c.Members[1].Unhealthy.Equal(r.now) {
		t.Errorf("unhealthy again since %v", c.Members[1].Unhealthy)
	}
	first = r.now
	r.pass(listMaxAge)
	if c = r.clusterNow(false); c.Members[1].Health != states.Unknown || !c.Members[1].Unhealthy.IsZero() {
		t.Errorf("not asked: %+v", c.Members[1])
	}
	if c = r.clusterNow(true); !c.Members[1].Unhealthy.Equal(first) {
		t.Errorf("it was not seen healthy in between, but is unhealthy since %v, want %v", c.Members[1].Unhealthy, first)
	}
	r.pass(healthMaxAge)
	if c = r.clusterNow(true); !c.Members[1].Unhealthy.Equal(r.now) {
		t.Errorf("it was not checked for %v, but is unhealthy since %v", healthMaxAge, c.Members[1].Unhealthy)
	}
	r.etcd.status[r.url(1)] = EtcdStatus{MemberID: 0xb2, Applied: 7}
	c = r.clusterNow(true)
	advanced := r.now
	if r.pass(time.Second); !c.Members[1].Advanced.Equal(advanced) || !r.clusterNow(true).Members[1].Advanced.Equal(advanced) {
		t.Errorf("it has applied entries at %v only: %v", advanced, c.Members[1].Advanced)
	}
	if slices.Contains(r.etcd.asked, "") {
		t.Error("a member that has never started is asked, at no address")
	}
}

// Such a server reports its leader, but answers no quorum read. A server that refuses the read has answered, and a learner is not asked.
func TestAskCluster_MemberWithStalledDiskIsUnhealthy(t *testing.T) {
	for i := range 2 { // its own, and another
		r := clustered(t)
		r.etcd.stalled = r.url(i)
		c := r.clusterNow(true)
		for k, m := range c.Members {
			if m.Health != states.Is(k != i) {
				t.Errorf("%d has stalled: %d is healthy: %s", i, k, m.Health)
			}
		}
		if local := r.facts.Cluster.Local; (local.Leader == 0) != (i == 0) {
			t.Errorf("%d has stalled: its own follows %x", i, local.Leader)
		}
		s := r.etcd.status[r.url(i)]
		s.Learner, r.etcd.list.Members[i].Learner = true, true
		r.etcd.status[r.url(i)] = s
		r.pass(listMaxAge)
		if m := r.clusterNow(true).Members[i]; m.Health != states.Yes {
			t.Errorf("the learner %d is healthy: %s", i, m.Health)
		}
	}
	r := clustered(t)
	r.etcd.keysErr = errors.New("etcdserver: user name is empty")
	if m := r.clusterNow(true).Members[1]; m.Health != states.Yes {
		t.Errorf("one that demands a user is healthy: %s", m.Health)
	}
}

// It is probed every time while it does not answer.
func TestAskCluster_ProbesLocalServerAtIntervals(t *testing.T) {
	r := clustered(t)
	reads := func(d time.Duration) int {
		n := r.etcd.reads
		r.pass(d - time.Second) // which clusterNow takes
		r.clusterNow(false)
		return r.etcd.reads - n
	}
	r.service.busy = true // its probes would be counted too
	r.process.state.PID = 7
	reads(listMaxAge)
	for _, c := range []struct {
		after   time.Duration
		stalled bool
		leader  bool
		reads   int
	}{
		{probeInterval - time.Second, false, true, 0},
		{time.Second, false, true, 1},
		{probeInterval, true, true, 1}, // it may be overloaded
		{overloadTimeout - time.Second, true, true, 1},
		{time.Second, true, false, 1},
		{time.Second, true, false, 1},
		{time.Second, false, true, 1},
		{time.Second, false, true, 0},
	} {
		r.etcd.stalled = ""
		if c.stalled {
			r.etcd.stalled = r.url(0)
		}
		if n := reads(c.after); n != c.reads || (r.facts.Cluster.Local.Leader != 0) != c.leader {
			t.Errorf("%+v: read %d times, follows %x", c, n, r.facts.Cluster.Local.Leader)
		}
	}
	r.process.state.PID++ // another server has not been asked yet
	r.etcd.stalled = r.url(0)
	if n := reads(time.Second); n != 1 || r.facts.Cluster.Local.Leader != 0 {
		t.Errorf("another server is asked %d times, and follows %x though it never worked", n, r.facts.Cluster.Local.Leader)
	}
}

// The local server is not asked again over its published address, which it publishes only when it serves.
func TestAskCluster_UsesLocalStatusAsHealth(t *testing.T) {
	for leader, want := range map[uint64]states.Fact{0xb2: states.Yes, 0: states.No} {
		r := clustered(t)
		r.etcd.list.Members[0].Name, r.etcd.list.Members[0].ClientURL = "", ""
		r.etcd.status[r.url(0)] = EtcdStatus{MemberID: 0xa1, Leader: leader, Applied: 5}
		if m := r.clusterNow(true).Members[0]; m.Health != want || m.Applied != 5 {
			t.Errorf("leader %x: %+v", leader, m)
		}
	}
}

func TestAskCluster_ReturnsLocalStatus(t *testing.T) {
	r := clustered(t)
	r.etcd.status[r.url(0)] = EtcdStatus{
		ClusterID: 7, MemberID: 0xa1, Leader: 0xb2, Learner: true, Applied: 5, Version: states.Version{Major: 3, Minor: 6, Patch: 1},
		Storage: states.MinorVersion{Major: 3, Minor: 5}, Downgrade: states.MinorVersion{Major: 3, Minor: 4}, Errors: []string{"etcdserver: no leader", "memberID:1 alarm:NOSPACE"},
	}
	want := states.Local{
		Answers: states.Yes, ClusterID: 7, MemberID: 0xa1, Leader: 0xb2, Learner: true, Applied: 5, Version: states.Version{Major: 3, Minor: 6, Patch: 1},
		Storage: states.MinorVersion{Major: 3, Minor: 5}, Downgrade: states.MinorVersion{Major: 3, Minor: 4}, Alarm: "NOSPACE",
	}
	got := r.clusterNow(true).Local
	if got.Since.IsZero() || !got.Since.Equal(r.clusterNow(true).Local.Since) {
		t.Errorf("healthy since %v", got.Since)
	}
	got.Since = time.Time{}
	if got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
}

func TestAskCluster_KeepsMembersWhileQuorumIsLost(t *testing.T) {
	r := clustered(t)
	before := r.clusterNow(true)
	r.etcd.listErr = errors.New("etcdserver: request timed out")
	c := r.clusterNow(true)
	if c.Known != states.No || len(c.Members) != len(before.Members) || c.Asked != before.Asked || c.Local.Answers != states.Yes || !before.Lost.IsZero() {
		t.Errorf("%+v", c)
	}
	if _, err := r.askCluster()(t.Context()); !errors.Is(err, r.etcd.listErr) {
		t.Errorf("the error does not have the cause: %v", err)
	}
	lost := r.now
	for range 2 {
		if c.Known != states.No || !c.Lost.Equal(lost) {
			t.Errorf("known: %s, lost since %v, want %v", c.Known, c.Lost, lost)
		}
		c = r.clusterNow(false)
	}
	r.etcd.listErr = nil
	if c = r.clusterNow(false); c.Known != states.Yes || !c.Lost.IsZero() {
		t.Errorf("a list that is not known has no rest: known %s, lost since %v", c.Known, c.Lost)
	}
}

func TestAskCluster_ListProvesQuorumWhenLockIsUnreadable(t *testing.T) {
	r := clustered(t)
	r.clusterNow(true)
	r.etcd.keysErr = errors.New("etcdserver: request timed out")
	if got := r.clusterNow(true); got.Known != states.Yes || !got.Lost.IsZero() || !got.At.Equal(r.now) {
		t.Errorf("%+v", got)
	}
}

// The daemon starts when there is no quorum any more. Only its own server lists the members, one of which has another server at its address now.
func TestAskCluster_FindsRemainingMembersWithoutQuorum(t *testing.T) {
	r := clustered(t)
	r.etcd.listErr = ErrUnhealthy
	own := r.Observe().Self.Address
	r.peers[own] = nil
	for range 2 {
		r.clusterNow(false)
	}
	c := r.clusterNow(false)
	if c.Known != states.No || len(c.Remaining) != 1 || c.Remaining[0].ClientURL != r.url(0) || c.Remaining[0].Applied != 0 {
		t.Errorf("another member answers: %+v", c.Remaining)
	}
	status := r.etcd.status[r.url(0)]
	status.MemberID = 1 // as the stub lists it
	r.etcd.status[r.url(0)] = status
	if c = r.clusterNow(false); len(c.Remaining) != 1 || c.Remaining[0].Applied != status.Applied {
		t.Errorf("%+v", c.Remaining)
	}
	r.etcd.listErr = nil
	if c = r.clusterNow(false); c.Known != states.Yes || c.Remaining != nil {
		t.Errorf("the quorum has returned: %+v", c)
	}
}

func TestMergeLists_IgnoresRolesOfServerWithoutData(t *testing.T) {
	voter, learner := states.Member{ID: 1, ClientURL: "http://10.0.0.1:2379"}, states.Member{ID: 2, Learner: true}
	loading, promoted := []states.Member{{ID: 1}, {ID: 2}}, []states.Member{voter, {ID: 2}}
	if got := mergeLists([][]states.Member{loading, {voter, learner}}); !slices.Equal(got, []states.Member{voter, learner}) {
		t.Errorf("beside a learner that loads: %+v", got)
	}
	if got := mergeLists([][]states.Member{{voter, learner}, promoted}); !slices.Equal(got, promoted) {
		t.Errorf("beside a later list: %+v", got)
	}
	if got := mergeLists([][]states.Member{loading}); len(got) != 2 {
		t.Errorf("founders: %+v", got)
	}
}

// A peer has listed a member that was removed before the quorum was lost.
func TestAskCluster_IgnoresPeersFromBeforeTheLoss(t *testing.T) {
	const removed = 0x99
	r := clustered(t)
	r.clusterNow(false)
	r.facts.Peers = []states.Peer{{InstanceID: "i-b", Members: []states.Member{{ID: removed, Name: "i-x", ClientURL: "http://10.0.0.9:2379"}}}}
	r.etcd.listErr = ErrUnhealthy
	hasRemoved := func() bool {
		for range 3 {
			r.clusterNow(true)
		}
		return slices.ContainsFunc(r.clusterNow(true).Remaining, func(m states.Member) bool { return m.ID == removed })
	}
	if hasRemoved() {
		t.Error("an old answer counts")
	}
	r.facts.Polled = r.Now()
	if !hasRemoved() {
		t.Error("an answer since the loss does not count")
	}
}

func TestAskCluster_StaysUnknownWithoutEndpoints(t *testing.T) {
	r := newRig(t, nil)
	r.know()
	if c := r.clusterNow(true); c.Known != states.Unknown || c.Local.Answers != states.Unknown || len(r.etcd.calls) != 0 {
		t.Errorf("%+v, calls %q", c, r.etcd.calls)
	}
	r.process.state.Running, r.process.state.PID = states.Yes, 7
	if c := r.clusterNow(true); c.Known != states.Unknown || c.Local.Answers != states.No || len(r.etcd.calls) != 0 {
		t.Errorf("its own server begins: %+v, calls %q", c, r.etcd.calls)
	}
	r.process.state.Running = states.No
	r.endpoints = []string{r.url(1)}
	if c := r.clusterNow(true); c.Known != states.Yes || !slices.Equal(r.etcd.endpoints, []string{r.url(1)}) {
		t.Errorf("one is known: %+v, asked %q", c, r.etcd.endpoints)
	}
}

// The instance was rebooted when the others were lost. Its server does not answer, and only lists the members on its peer port.
func TestAskCluster_LastMemberFindsQuorumLostAfterReboot(t *testing.T) {
	r := newRig(t, nil)
	r.know()
	r.process.state.Running, r.process.state.PID = states.Yes, 7
	r.etcd.listErr = ErrUnhealthy
	r.peers[r.Observe().Self.Address] = nil
	c := r.clusterNow(false)
	begun := r.now
	for r.now.Sub(begun) < aloneTimeout-time.Second {
		if c = r.clusterNow(false); c.Known != states.Unknown || !c.Lost.IsZero() || c.Remaining != nil {
			t.Fatalf("the server may still be starting after %s: %+v", r.now.Sub(begun), c)
		}
	}
	if c = r.clusterNow(false); c.Known != states.No || !c.Lost.Equal(begun) || len(c.Remaining) != 1 || c.Remaining[0].Applied != 0 {
		t.Errorf("since %v: %+v", begun, c)
	}
	r.etcd.listErr = nil
	r.etcd.member(0xa1, r.ids[0], r.Observe().Self.Address)
	if c = r.clusterNow(false); c.Known != states.Yes || !c.Lost.IsZero() || c.Remaining != nil {
		t.Errorf("the quorum has returned: %+v", c)
	}
}

// asked returns a rig whose request to the cluster is under way.
func asked(t *testing.T) *rig {
	t.Helper()
	r := clustered(t)
	r.clusterNow(true)
	r.hold = true
	r.pass(time.Minute)
	r.Refresh(states.Needs{Cluster: time.Second, Wide: true})
	return r
}

// That includes an answer that arrives late.
func TestObserve_DropsStatusOfStoppedServer(t *testing.T) {
	r := asked(t)
	r.process.state.Running = states.No
	if l := r.Observe().Cluster.Local; l != (states.Local{}) {
		t.Errorf("%+v", l)
	}
	r.deliver()
	if l := r.Observe().Cluster.Local; l != (states.Local{}) {
		t.Errorf("a late answer: %+v", l)
	}
	r.hold = false
	n := len(r.etcd.calls)
	r.turn(states.Needs{})
	if len(r.etcd.calls) == n {
		t.Error("the end of the server is news of the cluster, and it is not asked")
	}
}

func TestObserve_DropsStatusOfReplacedServer(t *testing.T) {
	r := asked(t)
	r.process.state.PID++
	r.Observe()
	r.deliver()
	if c := r.Observe().Cluster; c.Local != (states.Local{}) || c.Known != states.Yes {
		t.Errorf("%+v", c)
	}
	r.hold = false
	r.turn(states.Needs{})
	if r.Observe().Cluster.Local.Answers != states.Yes {
		t.Error("the new server is not asked")
	}
}

func TestObserve_NeverChangesObservedSlices(t *testing.T) {
	r := clustered(t)
	r.clusterNow(true)
	o := r.Observe()
	members, records, instances := slices.Clone(o.Cluster.Members), slices.Clone(o.DNS.Records), slices.Clone(o.Group.Instances)
	r.etcd.status = map[string]EtcdStatus{}
	r.etcd.list.Members = slices.Clone(r.etcd.list.Members)[:2]
	r.terminate(r.ids[2])
	r.put(cluster, "A", 60, "10.0.0.9")
	for range 3 {
		r.pass(time.Minute)
		r.turn(states.Needs{Group: time.Second, Zone: time.Second, Cluster: time.Second, Wide: true})
	}
	if !slices.Equal(o.Cluster.Members, members) || len(o.DNS.Records) != len(records) || !slices.Equal(o.Group.Instances, instances) {
		t.Errorf("was %+v %+v, is %+v %+v", members, instances, o.Cluster.Members, o.Group.Instances)
	}
}

// The group is only read if the decision needs it.
func TestSetCluster_NewMemberRefreshesGroup(t *testing.T) {
	r := clustered(t)
	r.clusterNow(true)
	settle := func() { r.turn(states.Needs{Group: time.Hour}) }
	settle()
	if n := r.asked(groupCall, func() { r.clusterNow(true); settle() }); n != 0 {
		t.Errorf("the same members, and the group is asked %d times", n)
	}
	for _, change := range []struct {
		what string
		do   func(m []states.Member) []states.Member
	}{
		{"a new member", func(m []states.Member) []states.Member {
			return append(m, states.Member{ID: 0xd4, Address: "10.0.0.99"})
		}},
		{"its instance is known", func(m []states.Member) []states.Member { m[3].Name = "i-new"; return m }},
		{"added again", func(m []states.Member) []states.Member { m[3].ID = 0xe5; return m }},
		{"removed", func(m []states.Member) []states.Member { return m[:3] }},
	} {
		r.etcd.list.Members = change.do(slices.Clone(r.etcd.list.Members))
		n := r.asked(groupCall, func() {
			r.clusterNow(true)
			r.clusterNow(true) // which is no news, and does not take back what was
			settle()
		})
		if n != 1 {
			t.Errorf("%s, and the group is asked %d times", change.what, n)
		}
	}
}

// A server that was started to join reports on its peer port that it has the cluster's data, before it serves.
func TestAskCluster_ReportsRestoredLearner(t *testing.T) {
	r := newRig(t, nil)
	r.know()
	in, _ := r.cloud.Instance(r.ids[0])
	r.Execute([]states.Command{states.StartEtcd{State: states.ClusterExisting}})
	r.process.state.Running = states.Yes
	if l := r.clusterNow(true).Local; l.Answers != states.No || !l.Restored.IsZero() {
		t.Errorf("its peer port is silent: %+v", l)
	}
	r.peers[in.PrivateIP] = nil // answers, and knows no cluster version
	if l := r.clusterNow(true).Local; !l.Restored.IsZero() {
		t.Errorf("no cluster version yet: %+v", l)
	}
	version[in.PrivateIP] = states.MinorVersion{Major: 3, Minor: 7}
	defer delete(version, in.PrivateIP)
	since := r.clusterNow(true).Local.Restored
	if !since.Equal(r.now) || !r.clusterNow(true).Local.Restored.Equal(since) {
		t.Errorf("restored since %v, want %v", since, r.now)
	}
	r.etcd.member(0xa1, r.ids[0], in.PrivateIP)
	if l := r.clusterNow(true).Local; l.Answers != states.Yes || !l.Restored.IsZero() {
		t.Errorf("serves: %+v", l)
	}
	clear(r.etcd.status)
	r.clusterNow(true)
	if l := r.clusterNow(true).Local; l.Answers == states.Yes || !l.Restored.IsZero() {
		t.Errorf("stalls after it has served: %+v", l)
	}
}

// A daemon that was paused does not know whether a server has run meanwhile.
func TestAskPeers_NotesWhenAServerMayHaveRun(t *testing.T) {
	r := newRig(t, nil)
	r.know()
	last := func(pause time.Duration) time.Time {
		r.pass(pause)
		r.turn(states.Needs{Peers: time.Second, Group: time.Second})
		return r.Observe().ServerSeenAt
	}
	begun := last(time.Second)
	if !begun.Equal(r.now) || !last(time.Second).Equal(begun) {
		t.Error("the first query is where the time without a server begins")
	}
	if !last(time.Minute).Equal(r.now) {
		t.Error("a minute without a query counts as a minute without a server")
	}
	in, _ := r.cloud.Instance(r.ids[1])
	r.peers[in.PrivateIP] = nil
	if !last(time.Second).Equal(r.now) {
		t.Error("a member has answered")
	}
}

func TestAskPeers_DistinguishesAnswerRefusalAndTimeout(t *testing.T) {
	r := newRig(t, func(r *rig, _ *Options) {
		one, _ := r.cloud.Instance(r.ids[1])
		r.peers[one.PrivateIP] = ErrRefused
	})
	r.know()
	peersNow := func() []states.Peer {
		r.pass(time.Second)
		r.turn(states.Needs{Peers: time.Second, Group: time.Second})
		return r.Observe().Peers
	}
	p := peersNow()
	if len(p) != 2 || p[0].InstanceID != r.ids[1] || p[0].Answers != states.No || p[1].Answers != states.Unknown || !r.Observe().Polled.Equal(r.now) {
		t.Errorf("%+v", p)
	}
	two, _ := r.cloud.Instance(r.ids[2])
	r.peers[two.PrivateIP] = nil
	if p = peersNow(); p[1].Answers != states.Yes || p[1].ClusterID != 7 || len(p[1].Members) != 1 {
		t.Errorf("%+v", p)
	}
	if !slices.Equal(r.endpoints, []string{"http://" + two.PrivateIP + ":2379"}) {
		t.Errorf("its client URL is not remembered: %q", r.endpoints)
	}
	r.terminate(r.ids[1])
	peersNow()
	if p = peersNow(); slices.ContainsFunc(p, func(p states.Peer) bool { return p.InstanceID == r.ids[1] }) {
		t.Errorf("asks a terminated instance: %+v", p)
	}
}

func TestLocalFirst(t *testing.T) {
	for _, c := range []struct {
		own    string
		serves bool
		want   []string
	}{
		{"b", true, []string{"b", "a", "c"}}, {"b", false, []string{"a", "c", "b"}}, {"", false, []string{"a", "b", "c"}}, {"x", false, []string{"a", "b", "c", "x"}}, {"x", true, []string{"x", "a", "b", "c"}},
	} {
		if got := localFirst([]string{"a", "b", "c"}, c.own, c.serves); !slices.Equal(got, c.want) {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

// A failure is logged when it begins, when its error changes, and when it is over.
func TestNote_LogsChangesOfFailure(t *testing.T) {
	r := newRig(t, nil)
	log := new(lines)
	r.Log = zerolog.New(log)
	one, two := errors.New("throttled"), errors.New("no route")
	for _, err := range []error{nil, one, one, one, two, two, nil, nil, one} {
		r.note(states.ZoneFailing, "hosted zone", err, false)
	}
	if *log != 4 {
		t.Errorf("%d lines, want 4: throttled, no route, recovered, throttled", *log)
	}
}

type lines int

func (l *lines) Write(b []byte) (int, error) {
	*l++
	return len(b), nil
}

func TestRemovedBy_RemembersOnlyProvenRemovals(t *testing.T) {
	member := func(id uint64, address string) states.Member { return states.Member{ID: id, Address: address} }
	a, b, c := member(1, "a"), member(2, "b"), member(3, "c")
	for name, tt := range map[string]struct {
		list EtcdMembers
		want []states.Member
	}{
		"removed":         {EtcdMembers{ClusterID: 7, Members: []states.Member{a, b}}, []states.Member{c}},
		"joined again":    {EtcdMembers{ClusterID: 7, Members: []states.Member{a, b, member(4, "c")}}, nil},
		"forced":          {EtcdMembers{ClusterID: 7, Members: []states.Member{a}}, nil},
		"another cluster": {EtcdMembers{ClusterID: 8, Members: []states.Member{a, b}}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			got := removedBy(&states.Cluster{ID: 7, Members: []states.Member{a, b, c}}, &tt.list)
			if !slices.Equal(got, tt.want) {
				t.Errorf("removed = %v, want %v", got, tt.want)
			}
		})
	}
}
