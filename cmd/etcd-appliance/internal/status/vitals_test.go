package status

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

func TestVitals_AndSignalOfTheStack(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*states.Observation)
		want   string // Serving, Problems, whether ArchiveAge is sent, whether the stack completes
	}{
		"healthy":          {func(*states.Observation) {}, "1 0 true true"},
		"no snapshot yet":  {func(o *states.Observation) { o.Archive.Complete = time.Time{} }, "1 0 false false"},
		"no archive":       {func(o *states.Observation) { o.Archive = states.Archive{} }, "1 0 false true"},
		"a launch fails":   {func(o *states.Observation) { o.Group.Desired = 5 }, "1 1 true false"},
		"database is full": {func(o *states.Observation) { o.Cluster.Local.Alarm = "NOSPACE" }, "0 1 true false"},
		"disk runs low":    {func(o *states.Observation) { o.Disk.Free = 1 << 30 }, "1 1 true true"},
		"no leader":        {func(o *states.Observation) { o.Cluster.Local.Leader = 0 }, "0 1 true false"},
		"not in DNS":       {func(o *states.Observation) { o.DNS.Configured = true }, "1 0 true false"},
	} {
		b, o := newBoard(), leading()
		o.DNS = states.DNS{}
		tt.change(o)
		b.turn(o, keepsHouse)
		v := b.Vitals(b.Latest())
		if got := fmt.Sprint(v.Serving, v.Problems, v.ArchiveAge != nil, b.IsComplete(b.Latest())); got != tt.want {
			t.Errorf("%s: %s, want %s", name, got, tt.want)
		}
		if shown := surveyOf(b.Status(b.Latest())); shown.Healthy != (v.Problems == 0) {
			t.Errorf("%s: status shows %q, and the metric %d problems", name, shown.Verdict.Title, v.Problems)
		}
	}
}

// running returns a cloud in which only EC2 is known.
func running(ids string) *Cloud {
	c := &Cloud{}
	for id := range strings.FieldsSeq(ids) {
		c.Group.Instances = append(c.Group.Instances, Instance{ID: id})
	}
	return c
}

func TestRemote_TrustsOnlyCurrentStatusOfRunningInstances(t *testing.T) {
	b, o := newBoard(), leading()
	o.DNS = states.DNS{}
	b.turn(o, keepsHouse)
	for _, tt := range []struct {
		age  time.Duration
		runs string
		want string
	}{
		{31 * time.Second, "i-a", "Healthy"}, // the others are in another region
		{31 * time.Second, "i-a i-b", "Daemon silent. The daemon of i-b is down"},
		{91 * time.Second, "i-a i-b i-c", "No current status"},
		{time.Second, "", "No current status"},
	} {
		now := noon.Add(tt.age)
		v := Remote([]Status{b.Status(b.Latest())}, running(tt.runs), now)
		screen := v.Screen(now)
		if !strings.HasPrefix(screen, tt.want) || v.Healthy != (tt.want == "Healthy") || !strings.Contains(screen, " old\n") {
			t.Errorf("%+v:\n%s", tt, screen)
		}
		if strings.Contains(screen, "Its daemon has been") == (tt.want == "No current status") {
			t.Errorf("%+v: want the daemon's present activity only from a current status:\n%s", tt, screen)
		}
	}
}

func TestRemote_AdvisesNoReplacementIfAllAreSilent(t *testing.T) {
	now := noon.Add(91 * time.Second)
	v := Remote([]Status{statusOf(leading(), states.LeadingHousekeeping)}, running("i-a i-b i-c"), now)
	if screen := v.Screen(now); strings.Contains(screen, "etcd-appliance replace") || !strings.Contains(screen, "#daemon_silent") {
		t.Error(screen)
	}
}

func TestRemote_PrefersMemberAndLastLeadersArchive(t *testing.T) {
	survivor := following()
	survivor.Cluster.Known, survivor.Cluster.Local.Leader = states.No, 0
	newcomer := &states.Observation{Now: noon.Add(time.Second), Self: states.Self{ID: "i-d"}, Disk: states.Disk{State: states.DiskEmpty}}
	sent := []Status{statusOf(newcomer, states.Joining), statusOf(survivor, states.Running), statusOf(leading(), states.LeadingHousekeeping)}
	v := Remote(sent, running("i-b i-d"), noon)
	if screen := v.Screen(noon); v.Here.Instance != "i-b" || !strings.Contains(screen, "at least up to 2026-01-01 11:59:56 UTC (revision 900)") {
		t.Error(screen)
	}
}

func TestSurvey_UnknownHealthIsAProblem(t *testing.T) {
	b, o := newBoard(), following()
	b.turn(o, follows)
	if v := (*Surveyor)(nil).around(t.Context(), b.Status(b.Latest()), ""); v.Verdict.Title != "Health unknown" || v.Healthy {
		t.Errorf("%+v: healthy: %t", v.Verdict, v.Healthy)
	}
}

func TestVitals_IgnoreMomentsAndRolls(t *testing.T) {
	b, o := newBoard(), leading()
	b.Now = func() time.Time { return o.Now }
	for _, step := range []struct {
		after   time.Duration
		alarm   string
		members int
		want    string // Serving, and whether there are Problems
	}{
		{0, "NOSPACE", 3, "0 1"},
		{time.Second, "", 3, "0 0"}, // it is disarmed until the next write
		{time.Minute, "", 2, "1 1"},
		{time.Minute, "", 3, "1 0"},
		{time.Minute, "", 2, "1 0"}, // the next instance of a roll
		{replaceTime, "", 2, "1 1"},
	} {
		o.Now, o.Cluster.Local.Alarm, o.Cluster.Members = o.Now.Add(step.after), step.alarm, leading().Cluster.Members[:step.members]
		b.turn(o, keepsHouse)
		if v := b.Vitals(b.Latest()); fmt.Sprint(v.Serving, min(1, v.Problems)) != step.want {
			t.Errorf("%+v: %+v", step, v)
		}
	}
}
