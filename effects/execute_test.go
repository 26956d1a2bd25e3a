package effects

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/states"
)

func TestExecute_HandlesEveryCommandInItsLane(t *testing.T) {
	for _, c := range states.Commands() {
		r := newRig(t, nil)
		r.know()
		r.access.state = &grants.State{}
		var err error
		if c.Lane() == states.LaneProcess {
			err = r.executeLocal(c)
		} else {
			_, err = r.prepare(c)(t.Context())
		}
		if err != nil && (strings.Contains(err.Error(), "unknown command") || strings.Contains(err.Error(), "process lane")) {
			t.Errorf("%T: %v", c, err)
		}
		if kind(c) == "" || strings.Contains(kind(c), ".") {
			t.Errorf("%T is logged as %q", c, kind(c))
		}
	}
	r := newRig(t, nil)
	if _, err := r.prepare(states.StopEtcd{})(t.Context()); err == nil {
		t.Error("a command of another lane is taken for one of this")
	}
	if err := r.executeLocal(states.PublishDNS{}); err == nil {
		t.Error("a command of another lane is taken for a local one")
	}
}

// Both must still be as the decision saw them.
func TestStartEtcd_ChecksProcessAndDisk(t *testing.T) {
	start := func(s states.ClusterState) states.StartEtcd {
		return states.StartEtcd{Minor: states.MinorVersion{Major: 3, Minor: 7}, Name: "i-a", Address: "10.0.0.1", State: s}
	}
	for _, c := range []struct {
		running states.Fact
		disk    states.DiskState
		state   states.ClusterState
		starts  bool
	}{
		{states.No, states.DiskEmpty, states.ClusterNew, true},
		{states.No, states.DiskEmpty, states.ClusterExisting, true},
		{states.No, states.DiskMember, states.ClusterRestart, true},
		{states.No, states.DiskMember, states.ClusterNew, false},
		{states.No, states.DiskMember, states.ClusterExisting, false},
		{states.No, states.DiskEmpty, states.ClusterRestart, false},
		{states.No, states.DiskBroken, states.ClusterNew, false},
		{states.No, states.DiskBroken, states.ClusterRestart, false},
		{states.No, states.DiskUnknown, states.ClusterNew, false},
		{states.No, states.DiskUnknown, states.ClusterRestart, false},
		{states.Yes, states.DiskMember, states.ClusterRestart, false},
		{states.Unknown, states.DiskMember, states.ClusterRestart, false},
		{states.Unknown, states.DiskEmpty, states.ClusterNew, false},
	} {
		r := newRig(t, nil)
		r.know()
		r.process.state.Running, r.disk.state.State = c.running, c.disk
		err := r.executeLocal(start(c.state))
		if wrong := c.running == states.No && !c.starts; (err != nil) != wrong {
			t.Errorf("%+v: error %v", c, err)
		}
		if got := len(r.process.starts) > 0; got != c.starts {
			t.Errorf("%+v: starts: %v", c, got)
		}
		if recorded := len(r.disk.changes) > 0; recorded != c.starts {
			t.Errorf("%+v: what is about to run is recorded: %v", c, recorded)
		}
	}
}

// Without the record, a restart would not know the minor, so the start fails if it cannot be written.
func TestStartEtcd_RecordsStartFirst(t *testing.T) {
	r := newRig(t, nil)
	r.know()
	r.disk.err = errors.New("no space left on device")
	if err := r.executeLocal(states.StartEtcd{State: states.ClusterNew}); !errors.Is(err, r.disk.err) || len(r.process.starts) != 0 || len(r.disk.changes) != 1 {
		t.Errorf("error %v, starts %v, changes %q", err, r.process.starts, r.disk.changes)
	}
}

// It does not cause a new look at the cluster either.
func TestStartEtcd_FailedStartIsNoJoin(t *testing.T) {
	r := newRig(t, nil)
	r.know()
	r.process.err = errors.New("exec format error")
	if err := r.executeLocal(states.StartEtcd{State: states.ClusterExisting}); !errors.Is(err, r.process.err) || r.joining || r.cluster.dirty {
		t.Errorf("error %v, joins: %v", err, r.joining)
	}
}

func TestSetAsideData_NeedsStoppedServer(t *testing.T) {
	for running, want := range map[states.Fact]int{states.No: 1, states.Yes: 0, states.Unknown: 0} {
		r := newRig(t, nil)
		r.know()
		r.process.state.Running = running
		if err := r.executeLocal(states.SetAsideData{Why: "broken"}); len(r.disk.changes) != want || (err == nil) != (want == 1) {
			t.Errorf("running: %s: %q, error %v", running, r.disk.changes, err)
		}
	}
}

func TestStopEtcd_NeedsRunningServer(t *testing.T) {
	for running, want := range map[states.Fact]int{states.No: 0, states.Yes: 1, states.Unknown: 0} {
		r := newRig(t, nil)
		r.know()
		r.process.state.Running = running
		r.Execute([]states.Command{states.StopEtcd{}})
		if r.process.stops != want {
			t.Errorf("running: %s: %d stops", running, r.process.stops)
		}
	}
}

// The existing member does not count as added by this daemon: decisions remove it, and add a new one.
func TestAddMember_DoesNotAddTwiceAfterLostAnswer(t *testing.T) {
	r := newRig(t, nil)
	r.know()
	r.etcd.member(0xa1, "i-a", "10.0.0.1")
	add := states.AddMember{Address: "10.0.0.4", Learner: true}
	if got := r.do(add); !slices.Equal(got, []string{"members", "add http://10.0.0.4:2380 true"}) {
		t.Errorf("calls %q", got)
	}
	if j := r.Observe().Join; j.Added != 0xd4 || !j.AddedAt.Equal(r.now) {
		t.Errorf("%+v", j)
	}
	r.facts.Join = states.Join{}
	r.etcd.list.Members = append(r.etcd.list.Members, states.Member{ID: 0xd4, Address: "10.0.0.4", Learner: true})
	deliver, err := r.prepare(add)(t.Context())
	if !errors.Is(err, ErrExists) || deliver != nil || r.etcd.calls[len(r.etcd.calls)-1] != "members" {
		t.Errorf("error %v, calls %q", err, r.etcd.calls)
	}
	voter := states.AddMember{Address: "10.0.0.4"}
	r.etcd.list.Members = r.etcd.list.Members[:1]
	if _, err = r.prepare(voter)(t.Context()); err != nil {
		t.Errorf("a voter beside a healthy one: error %v", err)
	}
	r.etcd.list.Members = append(r.etcd.list.Members, states.Member{ID: 0xe5, Address: "10.0.0.5"})
	if _, err = r.prepare(voter)(t.Context()); !errors.Is(err, ErrUnhealthy) {
		t.Errorf("a second voter that has not started: error %v", err)
	}
	if _, err = r.prepare(add)(t.Context()); err != nil {
		t.Errorf("a learner, of which the quorum does not hang: error %v", err)
	}
	r.etcd.listErr = errors.New("no quorum")
	if _, err = r.prepare(add)(t.Context()); err == nil || r.etcd.calls[len(r.etcd.calls)-1] != "members" {
		t.Errorf("adds without having read the list: %v, %q", err, r.etcd.calls)
	}
	r.etcd.listErr, r.etcd.err, r.etcd.list = nil, ErrUnhealthy, EtcdMembers{}
	if deliver, err = r.prepare(add)(t.Context()); !errors.Is(err, ErrUnhealthy) || deliver != nil {
		t.Errorf("error %v", err)
	}
}

// Members may have changed since the decision.
func TestRemoveMember_ChecksMemberList(t *testing.T) {
	remove := states.RemoveMember{ID: 0xc3, Name: "i-c", Address: "10.0.0.3"}
	url := func(n string) string { return "http://10.0.0." + n + ":2379" }
	for what, c := range map[string]struct {
		edit    func(*stubEtcd)
		removes bool
		err     error // nil: whatever, if it does not remove; else what it must be
		fails   bool
	}{
		"is as it was":             {func(*stubEtcd) {}, true, nil, false},
		"is gone":                  {func(s *stubEtcd) { s.list.Members = s.list.Members[:2] }, false, nil, false},
		"has another name":         {func(s *stubEtcd) { s.list.Members[2].Name = "i-x" }, false, ErrChanged, true},
		"has another address":      {func(s *stubEtcd) { s.list.Members[2].Address = "10.0.0.9" }, false, ErrChanged, true},
		"has started meanwhile":    {func(s *stubEtcd) { s.list.Members[2].Name = "" }, false, ErrChanged, true},
		"the list is not read":     {func(s *stubEtcd) { s.listErr = errors.New("timeout") }, false, nil, true},
		"one of the others hangs":  {func(s *stubEtcd) { delete(s.status, url("2")) }, false, nil, true},
		"one knows no leader":      {func(s *stubEtcd) { s.status[url("2")] = EtcdStatus{MemberID: 0xb2} }, false, nil, true},
		"another one answers":      {func(s *stubEtcd) { s.status[url("2")] = EtcdStatus{MemberID: 0xee, Leader: 0xa1} }, false, nil, true},
		"it leads by now":          {func(s *stubEtcd) { s.status[url("3")] = EtcdStatus{MemberID: 0xc3, Leader: 0xc3} }, false, ErrChanged, true},
		"it is healthy itself":     {func(s *stubEtcd) { s.status[url("3")] = EtcdStatus{MemberID: 0xc3, Leader: 0xa1} }, true, nil, false},
		"a learner needs no votes": {func(s *stubEtcd) { s.list.Members[2].Learner, s.status = true, nil }, true, nil, false},
		"it has gone while asking": {func(s *stubEtcd) { s.err = ErrNotFound }, true, nil, false},
		"etcd refuses":             {func(s *stubEtcd) { s.err = ErrUnhealthy }, true, ErrUnhealthy, true},
		"it is healthy, another is not": {func(s *stubEtcd) {
			s.status[url("3")] = EtcdStatus{MemberID: 0xc3, Leader: 0xa1}
			delete(s.status, url("2"))
		}, false, nil, true},
	} {
		r := newRig(t, nil)
		r.know()
		for i, name := range []string{"i-a", "i-b", "i-c"} {
			r.etcd.member(uint64(0xa1+0x11*i), name, "10.0.0."+string(rune('1'+i)))
		}
		delete(r.etcd.status, url("3"))
		c.edit(r.etcd)
		_, err := r.prepare(remove)(t.Context())
		if got := slices.Contains(r.etcd.calls, "remove c3"); got != c.removes {
			t.Errorf("%s: removes: %v", what, got)
		}
		if (err != nil) != c.fails || c.err != nil && !errors.Is(err, c.err) {
			t.Errorf("%s: error %v", what, err)
		}
	}
}

// The answers of a learner, which may lag by hours, and of a member that never started do not count, and each timeout takes time from the
// rest.
func TestRemoveMember_ChecksOnlyStartedVoters(t *testing.T) {
	r := newRig(t, nil)
	r.know()
	for i := range 4 {
		r.etcd.member(uint64(0xa1+0x11*i), "i-"+string(rune('a'+i)), "10.0.0."+string(rune('1'+i)))
	}
	members := r.etcd.list.Members
	members[2].Name, members[2].ClientURL, members[3].Learner = "", "", true
	if _, err := r.prepare(states.RemoveMember{ID: 0xc3, Address: "10.0.0.3"})(t.Context()); err != nil {
		t.Error(err)
	}
	if want := []string{"http://10.0.0.1:2379", "http://10.0.0.2:2379"}; !slices.Equal(r.etcd.asked, want) {
		t.Errorf("asks %q, want %q", r.etcd.asked, want)
	}
}

// Up to 3.2 a leader cannot transfer its leadership. Other daemons do not remove it.
func TestRemoveMember_OldLeaderRemovesItself(t *testing.T) {
	for minor, leaves := range map[states.MinorVersion]bool{{Major: 2, Minor: 3}: true, {Major: 3, Minor: 3}: false} {
		r := newRig(t, nil)
		r.know()
		own := r.facts.Self.Address
		for i, address := range []string{own, "10.9.0.2", "10.9.0.3"} {
			r.etcd.member(uint64(0xa1+i), "i-"+address, address)
			url := "http://" + address + ":2379"
			s := r.etcd.status[url]
			s.Version = states.Version{Major: minor.Major, Minor: minor.Minor}
			r.etcd.status[url] = s
		}
		_, err := r.prepare(states.RemoveMember{ID: 0xa1, Name: "i-" + own, Address: own})(t.Context())
		if slices.Contains(r.etcd.calls, "remove a1") != leaves {
			t.Errorf("%s removes itself: error %v", minor, err)
		}
		if err := r.checkRemoveVoter(t.Context(), r.etcd.list.Members, &r.etcd.list.Members[0], false); err == nil {
			t.Errorf("%s, which leads, is removed by another", minor)
		}
	}
}

func TestRemoveMember_StalledVoterDoesNotCount(t *testing.T) {
	for stalled, refused := range map[string]bool{"": false, "http://10.0.0.2:2379": true} {
		r := newRig(t, nil)
		r.know()
		r.etcd.member(0xa1, "i-a", "10.0.0.1")
		r.etcd.member(0xb2, "i-b", "10.0.0.2")
		r.etcd.member(0xc3, "i-c", "10.0.0.3")
		r.etcd.stalled = stalled
		_, err := r.prepare(states.RemoveMember{ID: 0xc3, Name: "i-c", Address: "10.0.0.3"})(t.Context())
		if slices.Contains(r.etcd.calls, "remove c3") == refused || (err != nil) != refused {
			t.Errorf("stalled %q: error %v, calls %q", stalled, err, r.etcd.calls)
		}
		voter := states.AddMember{Address: "10.0.0.4"}
		if err := r.checkAddVoter(t.Context(), voter, r.etcd.list.Members); (err != nil) != refused {
			t.Errorf("stalled %q: a voter is added, error %v", stalled, err)
		}
	}
}

func TestChangeOfVoters_NeedsRecentHealthCheck(t *testing.T) {
	for pause, want := range map[time.Duration]error{time.Second: nil, 6 * time.Second: ErrChanged} {
		r := newRig(t, nil)
		r.know()
		r.etcd.member(0xa1, "i-a", "10.0.0.1")
		r.etcd.member(0xb2, "i-b", "10.0.0.2")
		parallel, members := r.Parallel, r.etcd.list.Members
		r.Parallel = func(n int, f func(int)) {
			parallel(n, f)
			r.now = r.now.Add(pause)
		}
		if err := r.checkAddVoter(t.Context(), states.AddMember{Address: "10.0.0.4"}, members); !errors.Is(err, want) {
			t.Errorf("join after a pause of %s: %v", pause, err)
		}
		if err := r.checkRemoveVoter(t.Context(), members, &members[1], true); !errors.Is(err, want) {
			t.Errorf("leave after a pause of %s: %v", pause, err)
		}
	}
}

// A voter that has just joined refuses for 5 s after it has received the data.
func TestAddMember_AsksLeaderFirst(t *testing.T) {
	const follower, leader = "http://10.0.0.1:2379", "http://10.0.0.2:2379"
	r := newRig(t, nil)
	r.know()
	r.endpoints = []string{follower, leader}
	r.facts.Cluster.Members = []states.Member{{ClientURL: follower}, {ClientURL: leader, Leads: true}}
	if _, err := r.prepare(states.AddMember{Address: "10.0.0.4", Learner: true})(t.Context()); err != nil {
		t.Fatal(err)
	}
	if want := []string{leader, follower}; !slices.Equal(r.etcd.endpoints, want) {
		t.Errorf("endpoints = %q, want %q", r.etcd.endpoints, want)
	}
}

func TestAddMember_WithoutLockNeedsRecentAlarm(t *testing.T) {
	full := []string{"memberID:161 alarm:NOSPACE "}
	for name, test := range map[string]struct {
		alarms []string
		pause  time.Duration
		want   error
	}{"full": {full, 0, nil}, "no longer full": {nil, 0, ErrChanged}, "full before a pause": {full, 2 * time.Second, ErrChanged}} {
		r := newRig(t, nil)
		r.etcd.member(0xa1, "i-a", "10.0.0.1")
		r.etcd.status["http://10.0.0.1:2379"] = EtcdStatus{Errors: test.alarms}
		r.Now = func() time.Time { r.now = r.now.Add(test.pause); return r.now }
		if err := r.checkUnlocked(t.Context(), states.AddMember{Unlocked: true}, r.etcd.list.Members); !errors.Is(err, test.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestRemoveMember_KeepsLastVoter(t *testing.T) {
	r := newRig(t, nil)
	r.know()
	r.etcd.member(0xa1, "i-a", "10.0.0.1")
	if _, err := r.prepare(states.RemoveMember{ID: 0xa1, Name: "i-a", Address: "10.0.0.1"})(t.Context()); err == nil || slices.Contains(r.etcd.calls, "remove a1") {
		t.Errorf("error %v, calls %q", err, r.etcd.calls)
	}
}

// The answer to an earlier command may have been lost.
func TestExecute_SucceedsIfAlreadyDone(t *testing.T) {
	for _, c := range []struct {
		command states.Command
		err     error
		ok      bool
	}{
		{states.PromoteMember{ID: 1}, ErrNotLearner, true}, {states.PromoteMember{ID: 1}, ErrNotInSync, false},
		{states.MoveLeader{To: 1}, ErrNotLeader, true}, {states.MoveLeader{To: 1}, ErrUnhealthy, false},
	} {
		r := newRig(t, nil)
		r.know()
		r.etcd.err = c.err
		if _, err := r.prepare(c.command)(t.Context()); (err == nil) != c.ok {
			t.Errorf("%T answered with %v: error %v", c.command, c.err, err)
		}
	}
}

// A follower would not forward the certificate that makes the daemon a user.
func TestExecute_SendsPromotionToLeader(t *testing.T) {
	r := newRig(t, nil)
	r.know()
	r.endpoints = []string{"http://10.0.0.2:2379", "http://10.0.0.3:2379"}
	r.facts.Cluster.Members = []states.Member{{ID: 2, ClientURL: r.endpoints[0]}, {ID: 3, ClientURL: r.endpoints[1]}}
	for leader, want := range map[uint64]string{0: "http://10.0.0.2:2379", 2: "http://10.0.0.2:2379", 3: "http://10.0.0.3:2379"} {
		r.facts.Cluster.Local.Leader = leader
		if _, err := r.prepare(states.PromoteMember{ID: 4})(t.Context()); err != nil || r.etcd.endpoints[0] != want || len(r.etcd.endpoints) != 2 {
			t.Errorf("leader %d: sent to %q, %v", leader, r.etcd.endpoints, err)
		}
	}
}

// Only the leader can transfer its leadership, and the log is advanced for the local server. A thousand entries take less than a second, so
// that their effect is seen soon.
func TestExecute_SendsLocalCommandsToLocalServer(t *testing.T) {
	for call, c := range map[string]states.Command{"move to b2": states.MoveLeader{To: 0xb2}, "advance by 1000": states.AdvanceLog{}} {
		r := newRig(t, nil)
		r.know()
		r.endpoints = []string{"http://10.0.0.2:2379"}
		got := r.do(c)
		if own := "http://" + r.facts.Self.Address + ":2379"; !slices.Equal(got, []string{call}) || !slices.Equal(r.etcd.endpoints, []string{own}) {
			t.Errorf("%q sent to %q, want %q", got, r.etcd.endpoints, call)
		}
	}
}

// The local server comes first while it serves, last while it does not, and is omitted while it does not run.
func TestExecute_OrdersEndpoints(t *testing.T) {
	for what, c := range map[string]struct {
		running states.Fact
		leader  uint64
		order   []int
	}{
		"serves": {states.Yes, 0xb2, []int{2, 0, 1}}, "knows no leader": {states.Yes, 0, []int{0, 1, 2}}, "does not run": {states.No, 0, []int{0, 1}},
	} {
		r := newRig(t, nil)
		r.know()
		urls := []string{"http://10.0.0.8:2379", "http://10.0.0.9:2379", r.clientURL(r.facts.Self.Address)}
		r.endpoints, r.facts.Process.Running = slices.Clone(urls[:2]), c.running
		r.facts.Cluster.Local = states.Local{Answers: c.running, Leader: c.leader}
		var want []string
		for _, i := range c.order {
			want = append(want, urls[i])
		}
		if r.do(promote); !slices.Equal(r.etcd.endpoints, want) {
			t.Errorf("%s: endpoints %q, want %q", what, r.etcd.endpoints, want)
		}
	}
}

func TestJoinLock(t *testing.T) {
	r := newRig(t, nil)
	r.know()
	hold := func() states.Join {
		r.pass(time.Minute)
		r.turn(states.Needs{})
		r.do(states.HoldJoinLock{TTL: 20 * time.Second})
		return r.Observe().Join
	}
	me := r.ids[0]
	if j := hold(); j.Owner != me || !j.Held.Equal(r.now) {
		t.Errorf("free: %+v", j)
	}
	held := r.now
	r.etcd.err = errors.New("timeout")
	r.turn(states.Needs{})
	r.pass(20 * time.Second)
	r.turn(states.Needs{})
	r.do(states.HoldJoinLock{TTL: 20 * time.Second})
	if j := r.Observe().Join; j.Owner != me || !j.Held.Equal(held) {
		t.Errorf("one failure within its time: %+v", j)
	}
	if j := hold(); j.Owner != "" || !j.Held.IsZero() {
		t.Errorf("its time is over: %+v", j)
	}
	r.etcd.err, r.etcd.lock = nil, EtcdLock{Owner: "i-other"}
	if j := hold(); j.Owner != "i-other" || !j.Held.IsZero() {
		t.Errorf("another's: %+v", j)
	}
	r.etcd.lock = EtcdLock{}
	hold()
	r.pass(time.Minute)
	r.turn(states.Needs{})
	r.etcd.err = errors.New("timeout")
	deliver, err := r.prepare(states.ReleaseJoinLock{})(t.Context())
	deliver()
	if j := r.Observe().Join; !errors.Is(err, r.etcd.err) || j.Owner != me {
		t.Errorf("it is unknown whether it was released: %+v, error %v", j, err)
	}
	r.etcd.err = nil
	r.do(states.ReleaseJoinLock{})
	if j := r.Observe().Join; j != (states.Join{}) || !slices.Contains(r.etcd.calls, "release _etcd-appliance/join "+me) {
		t.Errorf("released: %+v, calls %q", j, r.etcd.calls)
	}
}
