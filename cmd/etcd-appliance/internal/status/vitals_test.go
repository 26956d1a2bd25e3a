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
		"database is full": {func(o *states.Observation) { o.Cluster.Local.Alarm = "NOSPACE" }, "0 0 true false"},
		"disk runs low":    {func(o *states.Observation) { o.Disk.Free = 1 << 30 }, "1 1 true true"},
		"no leader":        {func(o *states.Observation) { o.Cluster.Local.Leader = 0 }, "0 0 true false"},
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
	}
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
		{31 * time.Second, "i-a i-b i-c", "Healthy"},
		{91 * time.Second, "i-a i-b i-c", "No current status"},
		{time.Second, "", "No current status"},
	} {
		now := noon.Add(tt.age)
		v := Remote([]Status{b.Status(b.Latest())}, func(id string) bool { return strings.Contains(tt.runs, id) }, now)
		if screen := v.Screen(now); !strings.HasPrefix(screen, tt.want) || v.Healthy != (tt.want == "Healthy") || !strings.Contains(screen, " old\n") {
			t.Errorf("%+v:\n%s", tt, screen)
		}
	}
}
