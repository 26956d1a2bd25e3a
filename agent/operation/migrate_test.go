package operation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// move is all ports of a migration. Each member's address and client URL is its name. While a command
// sleeps, the daemons join after the commit, and leave with their instances.
type move struct {
	effects.Etcd // nil: only some calls are needed

	now       time.Time
	members   []string
	down      []string
	used      []string // by a client
	alarm     string
	record    effects.EtcdKey
	instances []string
	desired   int
	forced    bool // an old machine serves on its own
	answer    func() bool
	did, said []string

	losesAnswer bool // the connection breaks after a write
}

func newMove() *move {
	return &move{
		members: strings.Fields("old1 old2 old3 i-a i-b"), instances: strings.Fields("i-a i-b i-c"), desired: 3,
		record: effects.EtcdKey{Key: effects.MigrationKey, Value: "joined old1", Revision: 1}, answer: func() bool { return true },
	}
}

func (v *move) command() *Migrate {
	each := func(n int, f func(int)) {
		for i := range n {
			f(i)
		}
	}
	return &Migrate{
		Cluster: effects.NewMigration(effects.Options{Etcd: v, Now: v.Now, WithTimeout: context.WithTimeout, Parallel: each}, nil),
		Join:    []string{"old1"}, Group: v, Metrics: v.metrics, Person: v, Clock: v, Parallel: each, Observe: time.Second,
		Serves: func(context.Context, string) bool { return v.forced },
	}
}

func idOf(name string) uint64 { return uint64(name[len(name)-1]) }

func (v *move) Members(context.Context, []string) (list effects.EtcdMembers, _ error) {
	for _, name := range v.members {
		list.Members = append(list.Members, states.Member{ID: idOf(name), Name: name, Address: name, ClientURL: name})
	}
	return list, nil
}

func (v *move) Status(_ context.Context, name string) (effects.EtcdStatus, error) {
	if slices.Contains(v.down, name) {
		return effects.EtcdStatus{}, errDown
	}
	return effects.EtcdStatus{MemberID: idOf(name), Leader: 1, Errors: strings.Fields(v.alarm)}, nil
}

func (v *move) Keys(context.Context, []string, string) ([]effects.EtcdKey, error) {
	if v.losesAnswer && len(v.did) > 0 {
		return nil, errDown
	}
	return slices.DeleteFunc([]effects.EtcdKey{v.record}, func(k effects.EtcdKey) bool { return k.Value == "" }), nil
}

func (v *move) Swap(_ context.Context, _ []string, key effects.EtcdKey, _ ...string) (int64, error) {
	phase, _, _ := strings.Cut(key.Value, " ")
	v.record, v.did = key, append(v.did, "record:"+phase)
	if v.losesAnswer {
		return 0, context.DeadlineExceeded
	}
	return key.Revision, nil
}

func (v *move) RemoveMember(_ context.Context, _ []string, id uint64) error {
	i := slices.IndexFunc(v.members, func(name string) bool { return idOf(name) == id })
	v.did = append(v.did, fmt.Sprintf("remove:%s/%d", v.members[i], len(v.members)))
	v.members = slices.Delete(v.members, i, i+1)
	return nil
}

func (v *move) metrics(_ context.Context, name string) (effects.EtcdMetrics, error) {
	if slices.Contains(v.down, name) {
		return effects.EtcdMetrics{}, errDown
	}
	return effects.EtcdMetrics{Streams: map[bool]float64{true: 1}[slices.Contains(v.used, name)]}, nil
}

func (v *move) Describe(context.Context) (GroupSize, error) {
	return GroupSize{Name: "main", Desired: v.desired, Instances: slices.Clone(v.instances)}, nil
}

func (v *move) Shrink(_ context.Context, size int) error {
	v.desired, v.did = size, append(v.did, fmt.Sprint("scale:", size))
	return nil
}

func (v *move) MayServe(context.Context) bool        { return len(v.instances) > 0 }
func (v *move) Say(line string)                      { v.said = append(v.said, line) }
func (v *move) Confirm(context.Context, string) bool { return v.answer() }
func (v *move) Now() time.Time                       { return v.now }

func (v *move) Sleep(_ context.Context, d time.Duration) {
	v.now = v.now.Add(d)
	for _, id := range v.instances[v.desired:] {
		v.members = slices.DeleteFunc(v.members, func(name string) bool { return name == id })
	}
	v.instances = v.instances[:v.desired]
	allHealthy := !slices.ContainsFunc(v.members, func(name string) bool { return slices.Contains(v.down, name) })
	if strings.HasPrefix(v.record.Value, "committed") && allHealthy && v.desired == 3 && !slices.Contains(v.members, "i-c") {
		v.members = append(v.members, "i-c")
	}
}

func TestMigrate_ChangesOnlyWhatIsSafe(t *testing.T) {
	finish, leave, commit := (*Migrate).Finish, (*Migrate).Leave, (*Migrate).Commit
	const finished = "record:committed remove:old1/6 remove:old2/5 remove:old3/4 record:finished"
	own := func(v *move, _ *Migrate) { v.members, v.record.Value = v.instances, "" }
	ofRelease := func(v *move, _ *Migrate) { v.members, v.record.Value = append(v.members, "i-c"), "" }
	for name, c := range map[string]struct {
		run          func(*Migrate, context.Context) (Outcome, error)
		change       func(*move, *Migrate)
		did, refusal string
	}{
		"finish waits for the group": {finish, func(*move, *Migrate) {}, finished, ""},
		"finish removes a dead member first": {finish, func(v *move, _ *Migrate) { v.down = []string{"old2"} },
			"record:committed remove:old2/5 remove:old1/5 remove:old3/4 record:finished", ""},
		"finish checks clients beside a dead member": {finish, func(v *move, _ *Migrate) { v.down, v.used = []string{"old2"}, []string{"old3"} }, "", "clients may"},
		"finish of an earlier release's move":        {finish, ofRelease, finished, ""},
		"finish without a voter":                     {finish, func(v *move, _ *Migrate) { v.down = []string{"i-a"} }, "", "i-a is unhealthy"},
		"finish under an alarm":                      {finish, func(v *move, _ *Migrate) { v.alarm = "alarm:NOSPACE" }, "", "NOSPACE"},
		"finish in the group's own cluster":          {finish, own, "", "its own cluster"},
		"finish after another migration":             {finish, func(v *move, m *Migrate) { own(v, m); v.record.Value = "finished elsewhere" }, "", "its own cluster"},
		"finish beside a forced old member":          {finish, func(v *move, m *Migrate) { own(v, m); v.record.Value, v.forced = "finished old1", true }, "", "still serves"},
		"finish on a forced instance":                {finish, func(v *move, _ *Migrate) { v.members, v.record.Value = v.instances[:1], "committed old1" }, "", "only 1 of the 3"},
		"finish after a member was added": {finish, func(v *move, _ *Migrate) {
			v.answer = func() bool { v.members = append(v.members, "old4"); return true }
		}, "record:committed", "in the meantime"},
		"finish while the group shrinks": {finish, func(v *move, _ *Migrate) { v.answer = func() bool { v.desired = 1; return true } },
			"record:committed remove:old1/4 remove:old2/3 remove:old3/2 record:finished", ""},
		"finish declined":                    {finish, func(v *move, _ *Migrate) { v.answer = func() bool { return false } }, "", ""},
		"commit":                             {commit, func(*move, *Migrate) {}, "record:committed", ""},
		"commit while the group is resized":  {commit, func(v *move, _ *Migrate) { v.answer = func() bool { v.desired = 2; return true } }, "record:committed", ""},
		"commit whose answer is lost":        {commit, func(v *move, _ *Migrate) { v.losesAnswer = true }, "record:committed", "unknown whether"},
		"commit beside a dead member":        {commit, func(v *move, _ *Migrate) { v.down = []string{"old2"} }, "record:committed", "old2 is unhealthy"},
		"leave":                              {leave, func(*move, *Migrate) {}, "scale:0 record:", ""},
		"leave with alarm":                   {leave, func(v *move, _ *Migrate) { v.alarm = "alarm:NOSPACE" }, "scale:0 record:", ""},
		"leave beside a dead member":         {leave, func(v *move, _ *Migrate) { v.down = []string{"old2"} }, "scale:2 scale:1 scale:0 record:", ""},
		"leave of an earlier release's move": {leave, ofRelease, "scale:2 scale:0", ""},
		"leave without an old quorum":        {leave, func(v *move, _ *Migrate) { v.down = []string{"old1", "old2"} }, "", "not a quorum"},
		"leave with unknown traffic":         {leave, func(_ *move, m *Migrate) { m.Metrics = (&move{down: []string{"i-b"}}).metrics }, "", "could not be measured"},
		"leave with clients":                 {leave, func(v *move, _ *Migrate) { v.used = []string{"i-b"} }, "", "clients may"},
		"leave with the archive's watch":     {leave, func(v *move, m *Migrate) { v.used, m.Archived = []string{"i-b"}, true }, "scale:0 record:", ""},
		"leave with another cluster's group": {leave, func(v *move, _ *Migrate) { v.instances = strings.Fields("i-x i-y i-z") }, "", "another one"},
		"leave without a group":              {leave, func(v *move, m *Migrate) { v.down, m.Group = []string{"i-a", "i-b"}, nil }, "remove:i-a/5 remove:i-b/4 record:", ""},
		"leave without naming the group":     {leave, func(_ *move, m *Migrate) { m.Group = nil }, "", "still runs"},
	} {
		v := newMove()
		m := v.command()
		c.change(v, m)
		_, err := c.run(m, t.Context())
		_, refused := errors.AsType[*Refusal](err)
		if did := strings.Join(v.did, " "); did != c.did || refused != (c.refusal != "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("%s: it did %q, and returned %v; want %q and %q", name, did, err, c.did, c.refusal)
		}
		if slices.Contains(v.said, afterMigration) != strings.HasSuffix(c.did, "record:finished") {
			t.Errorf("%s: it said %q", name, v.said)
		}
	}
}

func TestMigrate_LeaveHasAPlanOnlyWhileSomethingIsLeft(t *testing.T) {
	for record, changes := range map[string]bool{"": false, "joined old1": true} {
		v, isAsked := newMove(), false
		v.members, v.instances, v.desired, v.record.Value = strings.Fields("old1 old2 old3"), nil, 0, record
		v.answer = func() bool { isAsked = true; return true }
		if outcome, err := v.command().Leave(t.Context()); err != nil || outcome.Changed != changes || isAsked != changes {
			t.Errorf("with the record %q: got %+v and %v, and a prompt: %t", record, outcome, err, isAsked)
		}
	}
}

func TestMigrate_OnlyAPersonGivesUpTheWritesOfDroppedMembers(t *testing.T) {
	for name, c := range map[string]struct {
		yes, answer, refuses bool
		did                  string
	}{
		"confirmed": {answer: true, did: "record:finished"},
		"declined":  {refuses: true},
		"--yes":     {yes: true, answer: true},
	} {
		v := newMove()
		m := v.command()
		v.members, v.record.Value, v.answer, m.Yes = v.instances, "committed old1", func() bool { return c.answer }, c.yes
		_, err := m.Finish(t.Context())
		if (err != nil) != c.refuses || !slices.Contains(v.said, Line{Label: Warning, Text: unseenRemoval}.String()) || strings.Join(v.did, " ") != c.did {
			t.Errorf("%s: it said %q, did %q, and returned %v", name, v.said, v.did, err)
		}
	}
}
