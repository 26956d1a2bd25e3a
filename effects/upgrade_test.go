package effects

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

var someLock = states.UpgradeLock{Owner: "i-1", Member: 0xabc, From: states.MinorVersion{Major: 3, Minor: 6}, To: states.MinorVersion{Major: 3, Minor: 7}}

func TestUpgradeValue_ParsesWhatItFormats(t *testing.T) {
	for _, c := range []struct {
		why   string
		patch states.Version
	}{{}, {why: `it said "no", twice`}, {patch: states.Version{Major: 3, Minor: 7, Patch: 4}}} {
		lock := someLock
		lock.Why, lock.Patch = c.why, c.patch
		text := formatUpgrade(&lock)
		lock.Revision = 7
		if got := ParseUpgrade(EtcdKey{Value: text, Revision: 7}); got != lock {
			t.Errorf("%s reads as %+v", text, got)
		}
	}
	if got := ParseUpgrade(EtcdKey{}); got != (states.UpgradeLock{}) {
		t.Errorf("an absent key reads as %+v", got)
	}
}

// No daemon must take it for a free lock, or for its own.
func TestParseUpgrade_InvalidValueHasOwner(t *testing.T) {
	for _, text := range []string{"i-1", "{}", `{"owner":"i-1","member":"abc","from":"old","to":"3.7"}`, `{"owner":"i-1","member":"","from":"3.6","to":"3.7"}`,
		`{"owner":"i-1","member":"abc","from":"3.6","to":"3.6","patch":"newest"}`, `{"owner":"i-1","member":"abc","from":"3.6","to":"new"}`,
		`{"owner":"i-1","member":"abc","from":"3.6","to":"3.7","index":"one"}`, `{"member":"abc","from":"3.6","to":"3.7"}`} {
		got := ParseUpgrade(EtcdKey{Value: text, Revision: 3})
		if got.Owner == "" || states.IsInstanceID(got.Owner) || got.Revision != 3 || got.Why != text {
			t.Errorf("%s reads as %+v", text, got)
		}
	}
}

// upgrading returns a rig whose instance is member a1 of three, on 3.6, and holds the upgrade lock.
func upgrading(t *testing.T) (*rig, states.UpgradeLock) {
	t.Helper()
	r := newRig(t, nil)
	r.know()
	own := r.facts.Self.Address
	r.etcd.member(0xa1, r.ids[0], own)
	r.etcd.member(0xb2, "i-b", "10.9.0.2")
	r.etcd.member(0xc3, "i-c", "10.9.0.3")
	for url, s := range r.etcd.status {
		s.Leader = 0xb2
		r.etcd.status[url] = s
	}
	r.process.state = states.Process{Running: states.Yes, Minor: someLock.From}
	lock := someLock
	lock.Owner, lock.Member, lock.Revision = r.ids[0], 0xa1, 9
	r.etcd.keys = []EtcdKey{{Key: UpgradeLockKey, Value: formatUpgrade(&lock), Revision: 9}}
	r.turn(states.Needs{Cluster: time.Second, Wide: true})
	return r, lock
}

// Everything that the decision saw may have changed.
func TestStopForUpgrade_ChecksEverythingAgain(t *testing.T) {
	for what, c := range map[string]struct {
		edit  func(*rig)
		stops bool
	}{
		"all is as it was":                    {func(*rig) {}, true},
		"the lock is another's":               {func(r *rig) { r.etcd.keys[0].Value = strings.ReplaceAll(r.etcd.keys[0].Value, r.ids[0], "i-b") }, false},
		"the lock was taken again":            {func(r *rig) { r.etcd.keys[0].Revision++ }, false},
		"the lock is gone":                    {func(r *rig) { r.etcd.keys = nil }, false},
		"the lock cannot be read":             {func(r *rig) { r.etcd.listErr = errors.New("timeout") }, false},
		"someone joins":                       {func(r *rig) { r.etcd.list.Members[2].Learner = true }, false},
		"someone has left":                    {func(r *rig) { r.etcd.list.Members = r.etcd.list.Members[:2] }, false},
		"another one does not answer":         {func(r *rig) { delete(r.etcd.status, "http://10.9.0.3:2379") }, false},
		"the disk of another one has stalled": {func(r *rig) { r.etcd.stalled = "http://10.9.0.3:2379" }, false},
		"another one has an alarm": {func(r *rig) {
			s := r.etcd.status["http://10.9.0.3:2379"]
			s.Errors = []string{"memberID:1 alarm:NOSPACE"}
			r.etcd.status["http://10.9.0.3:2379"] = s
		}, false},
		"it leads by now": {func(r *rig) {
			for url, s := range r.etcd.status {
				s.Leader = 0xa1
				r.etcd.status[url] = s
			}
		}, false},
	} {
		r, lock := upgrading(t)
		c.edit(r)
		deliver, err := r.prepare(states.StopForUpgrade{Lock: lock, Desired: 3})(t.Context())
		if deliver != nil {
			deliver()
		}
		if (r.process.stops > 0) != c.stops || (err == nil) != c.stops {
			t.Errorf("%s: %d stops, error %v", what, r.process.stops, err)
		}
	}
}

// A race is distinguished from an error that needs an operator.
func TestStopForUpgrade_ReturnsCause(t *testing.T) {
	noAnswer := errors.New("no answer")
	for what, c := range map[string]struct {
		edit func(*rig, *states.UpgradeLock)
		want error
	}{
		"the list cannot be read": {func(r *rig, _ *states.UpgradeLock) { r.etcd.listErr = noAnswer }, noAnswer},
		"the lock cannot be read": {func(r *rig, _ *states.UpgradeLock) { r.etcd.keysErr = noAnswer }, noAnswer},
		"the lock is for another member": {func(r *rig, lock *states.UpgradeLock) {
			lock.Member = 0xc3
			r.etcd.keys[0].Value = formatUpgrade(lock)
		}, ErrChanged},
	} {
		r, lock := upgrading(t)
		c.edit(r, &lock)
		if _, err := r.prepare(states.StopForUpgrade{Lock: lock, Desired: 3})(t.Context()); !errors.Is(err, c.want) {
			t.Errorf("%s: error %v", what, err)
		}
	}
}

// Up to 3.2 a leader cannot transfer its leadership.
func TestStopForUpgrade_StopsOldLeader(t *testing.T) {
	for minor, stops := range map[states.MinorVersion]bool{{Major: 3, Minor: 2}: true, {Major: 3, Minor: 3}: false} {
		r, lock := upgrading(t)
		for url, s := range r.etcd.status {
			s.Leader, s.Version = 0xa1, states.Version{Major: minor.Major, Minor: minor.Minor}
			r.etcd.status[url] = s
		}
		if _, err := r.prepare(states.StopForUpgrade{Lock: lock, Desired: 3})(t.Context()); (err == nil) != stops {
			t.Errorf("a leader of %s: error %v", minor, err)
		}
	}
}

// The checks before a pause of the daemon do not hold after it.
func TestStopForUpgrade_DoesNothingAfterPause(t *testing.T) {
	for pause, stops := range map[time.Duration]int{actWithin: 1, actWithin + 1: 0} {
		r, lock := upgrading(t)
		deliver, err := r.prepare(states.StopForUpgrade{Lock: lock, Desired: 3})(t.Context())
		must(t, err)
		r.now = r.now.Add(pause)
		deliver()
		if r.process.stops != stops {
			t.Errorf("after %s: %d stops", pause, r.process.stops)
		}
	}
}

// If the lock cannot be read, it stays as it was, but is marked as not known.
func TestAskUpgrade_ReturnsOwnerAndTime(t *testing.T) {
	r, lock := upgrading(t)
	u := r.Observe().Cluster.Upgrade
	if u.Known != states.Yes || u.Lock != lock || u.Since.IsZero() {
		t.Errorf("%+v, want %+v", u, lock)
	}
	since := u.Since
	look := func() states.Upgrade {
		r.pass(time.Second)
		r.turn(states.Needs{Cluster: time.Second, Wide: true})
		return r.Observe().Cluster.Upgrade
	}
	if u = look(); u.Since != since {
		t.Errorf("the same lock, seen since %s and then since %s", since, u.Since)
	}
	r.etcd.keysErr = errors.New("corrupt cluster")
	if u = look(); u.Known != states.No || u.Lock != lock || r.Observe().Cluster.Known != states.Yes {
		t.Errorf("unreadable: %+v", u)
	}
	r.etcd.keysErr = nil
	if u = look(); u.Known != states.Yes || u.Since != since {
		t.Errorf("the same lock, read again: %+v", u)
	}
	halt := r.etcd.keys[0]
	halt.Key = UpgradeHaltKey
	r.etcd.keys = []EtcdKey{halt}
	if u = look(); u.Lock != (states.UpgradeLock{}) || u.Halted != lock || u.Since == since {
		t.Errorf("released and halted: %+v", u)
	}
}

func TestUpgradeLock_ExcludesJoinLock(t *testing.T) {
	r, lock := upgrading(t)
	lock.Revision = 0
	calls := strings.Join(r.do(states.HoldUpgradeLock{Lock: lock}), "\n")
	if !strings.Contains(calls, fmt.Sprintf("swap %s at 0 to %q", UpgradeLockKey, formatUpgrade(&lock))) || !strings.Contains(calls, "without ["+JoinLockKey+" "+UpgradeHaltKey+"]") {
		t.Error(calls)
	}
	r.facts.Cluster.Upgrade = states.Upgrade{Known: states.Yes}
	r.etcd.err = ErrChanged
	deliver, err := r.prepare(states.HoldUpgradeLock{Lock: lock})(t.Context())
	if !errors.Is(err, ErrChanged) || deliver != nil {
		t.Errorf("another was first: error %v", err)
	}
	r.etcd.err = nil
	deliver, err = r.prepare(states.HoldUpgradeLock{Lock: lock})(t.Context())
	must(t, err)
	deliver()
	lock.Revision = 9
	if u := r.facts.Cluster.Upgrade; u != (states.Upgrade{Known: states.Yes, Since: r.now, Lock: lock}) {
		t.Errorf("%+v", u)
	}
	r, lock = upgrading(t)
	if calls = strings.Join(r.do(states.ReleaseUpgradeLock{Lock: lock}), "\n"); !strings.Contains(calls, "swap "+UpgradeLockKey+` at 9 to ""`) {
		t.Error(calls)
	}
	r.turn(states.Needs{})
	if calls = strings.Join(r.do(states.ReleaseUpgradeLock{Lock: lock, Halted: true}), "\n"); !strings.Contains(calls, "swap "+UpgradeHaltKey+` at 9 to ""`) {
		t.Error(calls)
	}
}

// Any other refusal is a failure, also of the release.
func TestHaltUpgrade_AcceptsExistingHalt(t *testing.T) {
	r, lock := upgrading(t)
	lock.Why = "it does not start"
	halt, release := states.HaltUpgrade{Lock: lock}, states.ReleaseUpgradeLock{Lock: lock}
	if calls, want := r.do(halt), fmt.Sprintf("swap %s at 0 to %q without []", UpgradeHaltKey, formatUpgrade(&lock)); !slices.Equal(calls, []string{want}) {
		t.Errorf("%q, want %q", calls, want)
	}
	for _, c := range []struct {
		command states.Command
		err     error
		ok      bool
	}{{halt, nil, true}, {halt, ErrChanged, true}, {halt, errors.New("no quorum"), false}, {release, nil, true}, {release, ErrChanged, false}} {
		r.etcd.err = c.err
		if _, err := r.prepare(c.command)(t.Context()); (err == nil) != c.ok || !c.ok && !errors.Is(err, c.err) {
			t.Errorf("%T answered with %v: error %v", c.command, c.err, err)
		}
	}
}

// A leader leaves a free lock to other members for a while.
func TestAskUpgrade_FreeLockHasTime(t *testing.T) {
	r := clustered(t)
	first := r.clusterNow(true).Upgrade.Since
	if again := r.clusterNow(true).Upgrade.Since; first.IsZero() || !again.Equal(first) {
		t.Errorf("since %v, and then since %v", first, again)
	}
}

// A member may still remove itself.
func TestRemoveMember_WaitsForUpgrade(t *testing.T) {
	r, _ := upgrading(t)
	other := states.RemoveMember{ID: 0xc3, Name: "i-c", Address: "10.9.0.3"}
	if _, err := r.prepare(other)(t.Context()); !errors.Is(err, ErrChanged) {
		t.Errorf("another's: %v", err)
	}
	self := states.RemoveMember{ID: 0xa1, Name: r.ids[0], Address: r.facts.Self.Address}
	if _, err := r.prepare(self)(t.Context()); err != nil {
		t.Errorf("its own: %v", err)
	}
}

// afterStatus calls a function after each status request.
type afterStatus struct {
	Etcd
	do func(endpoint string)
}

func (a afterStatus) Status(ctx context.Context, endpoint string) (EtcdStatus, error) {
	defer a.do(endpoint)
	return a.Etcd.Status(ctx, endpoint)
}

// The owner of the lock stops its server right after it has answered the health check.
func TestRemoveMember_AsksLockOwnerLast(t *testing.T) {
	for stops, want := range map[bool]error{false: nil, true: ErrChanged} {
		r, _ := upgrading(t)
		members := r.etcd.list.Members
		r.Etcd = afterStatus{r.etcd, func(endpoint string) {
			if stops && endpoint == members[0].ClientURL {
				delete(r.etcd.status, endpoint)
			}
		}}
		if err := r.checkRemoveVoter(t.Context(), members, &members[2], true); !errors.Is(err, want) {
			t.Errorf("it stops: %t; error %v", stops, err)
		}
	}
}

func TestAskCluster_ReadsClusterVersionOnlyForUpgrade(t *testing.T) {
	version["10.9.0.3"] = someLock.From
	defer delete(version, "10.9.0.3")
	for wanted, want := range map[states.MinorVersion]states.MinorVersion{someLock.To: someLock.From, someLock.From: {}} {
		r, _ := upgrading(t)
		r.Want(wanted, states.Version{})
		r.facts.Cluster.Version, r.peers["10.9.0.3"] = states.MinorVersion{}, nil
		r.pass(time.Minute)
		r.turn(states.Needs{Cluster: time.Second, Wide: true})
		if got := r.Observe().Cluster.Version; got != want {
			t.Errorf("wants %s: knows %s", wanted, got)
		}
	}
}

// An older server may have written the entries that the local server applies before it has the version, but none of the later ones.
func TestAskCluster_SettledIsIndexAppliedWithVersion(t *testing.T) {
	r, _ := upgrading(t)
	own := r.facts.Self.Address
	defer delete(version, own)
	defer delete(version, "10.9.0.3")
	r.peers[own], r.peers["10.9.0.3"] = nil, nil
	settled := func(level states.MinorVersion, applied uint64) (states.MinorVersion, uint64) {
		if version[own] = level; !level.Known() {
			version["10.9.0.3"] = someLock.To // another has it already
		}
		s := r.etcd.status[r.clientURL(own)]
		s.Applied = applied
		r.etcd.status[r.clientURL(own)] = s
		r.pass(time.Second)
		r.turn(states.Needs{Cluster: time.Second})
		c := r.Observe().Cluster
		return c.Version, c.Settled
	}
	before := states.MinorVersion{Major: 3, Minor: 5}
	r.Want(someLock.To, states.Version{})
	for _, c := range []struct {
		level         states.MinorVersion
		applied, want uint64
	}{
		{before, 10, 10},
		{before, 20, 10},
		{someLock.From, 30, 30},
		{someLock.From, 40, 30},
		{states.MinorVersion{}, 50, 0}, // not from others
		{someLock.From, 60, 60},
		{someLock.From, 70, 60},
	} {
		if _, got := settled(c.level, c.applied); got != c.want {
			t.Errorf("%s, applied %d: settled at %d, want %d", c.level, c.applied, got, c.want)
		}
	}
	r.etcd.list.ClusterID++ // of which none has applied anything yet
	if _, got := settled(someLock.From, 80); got != 80 {
		t.Errorf("another cluster is settled at %d", got)
	}
	r.Want(someLock.From, states.Version{}) // it is not asked any more, and may go down and up again unseen
	if _, got := settled(someLock.From, 90); got != 0 {
		t.Errorf("without an upgrade it is settled at %d", got)
	}
	r.Want(someLock.To, states.Version{})
	if _, got := settled(someLock.From, 100); got != 100 {
		t.Errorf("then it is settled at %d", got)
	}
}
