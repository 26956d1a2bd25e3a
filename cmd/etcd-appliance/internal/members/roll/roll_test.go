package roll

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/states"
)

var v36, v37 = states.MinorVersion{Major: 3, Minor: 6}, states.MinorVersion{Major: 3, Minor: 7}

// group is a fake group. Its first instance is the leader.
type group struct {
	clusterview.View
	lock, halt states.UpgradeLock
	terminated []string
	wanted     states.MinorVersion
	launched   int
	looks      int
	before     map[int]func() // called before the look of that number
}

func newCluster(versions ...string) *group {
	c := &group{before: map[int]func(){}}
	for _, v := range versions {
		c.launch(v)
	}
	c.Desired, c.ClientPort, c.PeerPort = len(versions), 2379, 2380
	return c
}

func (c *group) launch(version string) {
	c.launched++
	n := c.launched
	c.Instances = append(c.Instances, clusterview.Instance{
		ID: fmt.Sprintf("i-%d", n), Address: fmt.Sprintf("10.0.0.%d", n), State: "running", Lifecycle: "InService",
		Etcd: clusterview.Etcd{ClusterID: 0xc, MemberID: uint64(n), Version: version, Serves: true},
	})
}

// look derives members, leader, DNS and claim from the instances.
func (c *group) look(context.Context) *clusterview.View {
	c.looks++
	if f := c.before[c.looks]; f != nil {
		f()
	}
	v := c.View
	v.Lock = c.lock
	v.Halt = c.halt
	v.Instances = slices.Clone(c.Instances)
	v.DNS = clusterview.DNS{SRV: map[string][]string{}}
	v.Claim = clusterview.Claim{State: "formed", ClusterID: 0xc}
	var members []clusterview.Member
	for _, i := range v.InService() {
		members = append(members, clusterview.Member{ID: i.Etcd.MemberID, Name: i.ID, PeerURLs: []string{"http://" + i.Address + ":2380"}, ClientURLs: []string{"x"}})
		v.DNS.A = append(v.DNS.A, i.Address)
		for service, port := range map[string]string{"_etcd-server": "2380", "_etcd-client": "2379", "_etcd": "2379"} {
			v.DNS.SRV[service] = append(v.DNS.SRV[service], i.Address+":"+port)
		}
		v.Claim.Members = append(v.Claim.Members, i.ID)
	}
	for n := range v.Instances {
		v.Instances[n].Etcd.Members, v.Instances[n].Etcd.Leader = members, v.InService()[0].Etcd.MemberID
	}
	return &v
}

// drop removes an instance from the group.
func (c *group) drop(id string) {
	c.Instances = slices.DeleteFunc(c.Instances, func(i clusterview.Instance) bool { return i.ID == id })
}

func (c *group) options(replace bool) Options {
	return Options{
		To: v37, Replace: replace, StepTimeout: time.Minute, Look: c.look,
		Want: func(_ context.Context, minor states.MinorVersion) error {
			c.wanted = minor
			for n := range c.Instances {
				c.Instances[n].Etcd.Version = minor.String() + ".0"
			}
			return nil
		},
		Terminate: func(_ context.Context, id string) error {
			c.terminated = append(c.terminated, id)
			c.drop(id)
			c.launch("3.7.0")
			return nil
		},
	}
}

func TestReplace_TerminatesFollowersFirst(t *testing.T) {
	c := newCluster("3.6.1", "3.6.1", "3.6.1")
	if err := Run(t.Context(), c.options(true)); err != nil {
		t.Fatal(err)
	}
	if want := []string{"i-2", "i-3", "i-1"}; !slices.Equal(c.terminated, want) {
		t.Errorf("terminated %v, not %v", c.terminated, want)
	}
}

func TestReplace_ContinuesStoppedRoll(t *testing.T) {
	c := newCluster("3.6.1", "3.7.0", "3.6.1")
	if err := Run(t.Context(), c.options(true)); err != nil {
		t.Fatal(err)
	}
	if want := []string{"i-3", "i-1"}; !slices.Equal(c.terminated, want) {
		t.Errorf("terminated %v, not %v", c.terminated, want)
	}
}

func TestReplace_ContinuesWhileTheHookHoldsAReplacement(t *testing.T) {
	c := newCluster("3.6.1", "3.6.1", "3.7.0")
	c.Instances[2].Lifecycle = "Pending:Wait"
	c.before[5] = func() {
		if len(c.terminated) > 0 {
			t.Errorf("terminated %v before the replacement was in service", c.terminated)
		}
		c.Instances[2].Lifecycle = "InService"
	}
	if err := Run(t.Context(), c.options(true)); err != nil || len(c.terminated) != 2 {
		t.Errorf("terminated %v: %v", c.terminated, err)
	}
}

func TestInPlace_ConfiguresTheGroupOnce(t *testing.T) {
	c := newCluster("3.6.1", "3.6.1", "3.6.1")
	if err := Run(t.Context(), c.options(false)); err != nil || c.wanted != v37 || len(c.terminated) > 0 {
		t.Errorf("%v, wanted %s, terminated %v", err, c.wanted, c.terminated)
	}
	c.wanted = states.MinorVersion{}
	if err := Run(t.Context(), c.options(false)); err != nil || c.wanted.Known() {
		t.Errorf("%v: the group runs the wanted version and was configured for %q again", err, c.wanted)
	}
}

func TestInPlace_ReplacesTagOfAnotherVersion(t *testing.T) {
	c := newCluster("3.7.0", "3.7.0", "3.7.0")
	o := c.options(false)
	o.IsTaggedOtherwise = true
	if err := Run(t.Context(), o); err != nil || c.wanted != v37 {
		t.Errorf("got %v and the tag %s, want 3.7", err, c.wanted)
	}
}

func TestReplace_WaitsForTheUpgradeLock(t *testing.T) {
	c := newCluster("3.6.1", "3.6.1", "3.6.1")
	c.lock = states.UpgradeLock{Owner: "i-2", From: v36, To: v37}
	free := false
	c.before[10] = func() { free, c.lock = true, states.UpgradeLock{} }
	o := c.options(true)
	terminate := o.Terminate
	o.Terminate = func(ctx context.Context, id string) error {
		if !free {
			t.Error("terminated", id, "while the lock was held")
		}
		return terminate(ctx, id)
	}
	if err := Run(t.Context(), o); err != nil {
		t.Fatal(err)
	}
}

func TestRun_StopsAtAnomaly(t *testing.T) {
	for name, x := range map[string]struct {
		versions []string
		anomaly  func(*group)
		replace  bool
		want     string
	}{
		"halt":           {[]string{"3.6.1", "3.6.1", "3.6.1"}, func(c *group) { c.halt = states.UpgradeLock{Owner: "i-2", To: v37, Why: "panic"} }, true, "failed on i-2 and is halted: panic"},
		"second cluster": {[]string{"3.6.1", "3.6.1", "3.6.1"}, func(c *group) { c.Instances[0].Etcd.ClusterID = 0xd }, true, "found a second cluster: d in addition to c"},
		"resized":        {[]string{"3.6.1", "3.6.1", "3.6.1"}, func(c *group) { c.Desired = 5 }, true, "changed from 3 to 5"},
		"vanished":       {[]string{"3.6.1", "3.6.1", "3.6.1"}, func(c *group) { c.drop("i-3") }, true, "i-3 left the group, but the roll did not terminate it"},
		"too small":      {[]string{"3.6.1", "3.6.1"}, nil, true, "resize it to 3"},
		"two minors":     {[]string{"3.5.1", "3.5.1", "3.5.1"}, nil, true, "use --to 3.6 first"},
		"downgrade":      {[]string{"3.8.1", "3.8.1", "3.8.1"}, nil, true, "cannot downgrade"},
		"no instance":    {nil, nil, true, "no instance in service"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(x.versions...)
			c.lock = states.UpgradeLock{Owner: "i-1", From: v36, To: v37} // so that nothing else happens
			if x.anomaly != nil {
				c.before[3] = func() { x.anomaly(c) }
			}
			o := c.options(x.replace)
			if x.versions == nil {
				o.Look = func(context.Context) *clusterview.View {
					return &clusterview.View{LockErr: errors.New("no member is serving")}
				}
			}
			if err := Run(t.Context(), o); err == nil || !strings.Contains(err.Error(), x.want) {
				t.Errorf("%v, want %q", err, x.want)
			}
			if len(c.terminated) > 0 {
				t.Error("terminated", c.terminated)
			}
		})
	}
}

func TestRun_StopsWithoutProgress(t *testing.T) {
	c := newCluster("3.6.1", "3.6.1", "3.6.1")
	o := c.options(false)
	o.StepTimeout, o.Pause = 10*time.Millisecond, time.Millisecond
	o.Want = func(context.Context, states.MinorVersion) error { return nil }
	if err := Run(t.Context(), o); err == nil || !strings.Contains(err.Error(), "no progress for 10ms: 0 of 3 instances run etcd 3.7") {
		t.Error(err)
	}
}

func TestRun_EndsWithItsContext(t *testing.T) {
	c := newCluster("3.6.1", "3.6.1", "3.6.1")
	ctx, cancel := context.WithCancel(t.Context())
	c.before[4] = cancel
	o := c.options(false)
	o.Want = func(context.Context, states.MinorVersion) error { return nil }
	if err := Run(ctx, o); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

func TestWatch_ReportsOnlyLastingAnomalies(t *testing.T) {
	c := newCluster("3.6.1", "3.6.1", "3.6.1")
	w := newWatch(c.look(t.Context()))
	clock := time.Now()
	w.now = func() time.Time { return clock }
	look := func(after time.Duration) error {
		clock = clock.Add(after)
		return w.anomaly(c.look(t.Context()), "")
	}
	serve := func(which ...bool) {
		for n, s := range which {
			c.Instances[n].Etcd.Serves = s
		}
	}
	serve(true, false, false)
	if err := errors.Join(look(0), look(quorumTimeout)); err != nil {
		t.Error(err)
	}
	serve(true, true, false)
	if err := errors.Join(look(time.Second), look(memberTimeout/2)); err != nil {
		t.Error(err)
	}
	if err := look(memberTimeout); err == nil || !strings.Contains(err.Error(), "i-3 has not served") {
		t.Error(err)
	}
	serve(true, false, false)
	_ = look(time.Second)
	if err := look(2 * quorumTimeout); err == nil || !strings.Contains(err.Error(), "no quorum: only 1 of 3 members") {
		t.Error(err)
	}
}

func TestTable_ShowsInstancesAndProgress(t *testing.T) {
	c := newCluster("3.6.1", "3.7.0", "3.6.1")
	c.lock = states.UpgradeLock{Owner: "i-3", From: v36, To: v37}
	p := &Picture{View: c.look(t.Context()), Began: time.Now(), Done: 1, Left: 40 * time.Second, Doing: "waiting"}
	for _, want := range []string{
		"to etcd 3.7: 1 of 3, 00:00, about 40s left", "i-1                  10.0.0.1", "leader", "i-2", "done", "upgrading etcd",
		"DNS           correct: 10.0.0.1 10.0.0.2 10.0.0.3", "upgrade lock  held by i-3, from 3.6 to 3.7", "now           waiting",
	} {
		if got := p.table(v37); !strings.Contains(got, want) {
			t.Errorf("%q is not in\n%s", want, got)
		}
	}
}

func TestReplace_KeepsAllWhileOneHasKeptData(t *testing.T) {
	c := newCluster("3.6.1", "3.6.1", "3.6.1")
	o := c.options(true)
	o.Daemons = func(context.Context) []status.Status {
		return []status.Status{{Instance: "i-3", Reports: []states.Report{{Code: states.DataKept}}}}
	}
	if err := Run(t.Context(), o); !strings.Contains(fmt.Sprint(err), "i-3 may have the only copy") || len(c.terminated) > 0 {
		t.Errorf("terminated %v: %v", c.terminated, err)
	}
}

func TestCheckInstalled_NamesADroppedFlag(t *testing.T) {
	for _, c := range []struct{ runs, flag, want string }{
		{"3.5.21", "enable-v2", "--enable-v2, which etcd 3.6"},
		{"3.6.1", "experimental-warning-apply-duration", "which etcd 3.7"},
		{"3.5.21", "experimental-warning-apply-duration", "which etcd 3.7"},
		{"3.6.1", "snapshot-count", "<nil>"},
	} {
		o := Options{To: v37, Daemons: func(context.Context) []status.Status {
			return []status.Status{{Instance: "i-1", Etcd: status.Etcd{Running: c.runs, Installed: []string{"3.7.0"}, Flags: []string{c.flag}}}}
		}}
		if err := CheckInstalled(t.Context(), &o, func(what string) { t.Error("unchecked:", what) }); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
