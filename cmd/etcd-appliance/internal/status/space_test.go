package status

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

func TestSpaceLine_WarnsAboutLittleSpace(t *testing.T) {
	const gib = 1 << 30
	for want, change := range map[string]func(*states.Observation){
		"Database 300 MiB of the 2 GiB quota; Disk 14 GiB of 20 GiB free": func(*states.Observation) {},
		"Database 1.7 GiB of the 2 GiB quota (NEARLY FULL); Disk 3 GiB of 20 GiB free (NEARLY FULL)": func(o *states.Observation) {
			o.Cluster.Local.Database.Size, o.Cluster.Local.Database.InUse, o.Disk.Free = 17*gib/10, 15*gib/10, 3*gib
		},
		"Database 1.7 GiB of the 2 GiB quota; Disk 14 GiB of 20 GiB free": func(o *states.Observation) { // most of it is free
			o.Cluster.Local.Database.Size = 17 * gib / 10
		},
		"Database 300 MiB, no quota; Disk 0 B of 20 GiB free (FULL)": func(o *states.Observation) {
			o.Cluster.Local.Database.Quota, o.Disk.Free = -1, 0
		},
		"Database 300 MiB of the 2 GiB quota, compacted 12m ago, defragmented 3d4h ago; Disk 14 GiB of 20 GiB free": func(o *states.Observation) {
			o.Cluster.Local.Compacted, o.Cluster.Local.Defragmented = noon.Add(-12*time.Minute), noon.Add(-76*time.Hour)
		},
		"": func(o *states.Observation) { o.Cluster.Local, o.Disk = states.Local{}, states.Disk{} },
	} {
		o := leading()
		o.Cluster.Local.Compacted, o.Cluster.Local.Defragmented = time.Time{}, time.Time{}
		change(o)
		b := boardOf(o, follows)
		var shown []string
		for _, f := range (&Survey{Here: b.Status(b.Latest())}).facts(b.Now()) {
			if f.Name == "Database" || f.Name == "Disk" {
				shown = append(shown, f.Name+" "+f.Text)
			}
		}
		if got := strings.Join(shown, "; "); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

func TestSurvey_NamesTheFullDiskAndEachAlarmOnce(t *testing.T) {
	o := leading()
	o.Disk.Free = o.Disk.Size / 100
	o.Cluster.Local.Alarm = "NOSPACE"
	for i := range o.Cluster.Members {
		o.Cluster.Members[i].Alarm = "NOSPACE"
	}
	v := alone(o)
	full := slices.ContainsFunc(v.Problems, func(p string) bool { return strings.HasPrefix(p, "the disk of i-a is full: 205 MiB of 20 GiB free") })
	alarms := slices.DeleteFunc(slices.Clone(v.Problems), func(p string) bool { return !strings.Contains(p, "NOSPACE") })
	if !full || len(v.Problems) != 2 || len(alarms) != 1 || !strings.Contains(alarms[0], "delete keys, or raise the quota") {
		t.Errorf("problems %q", v.Problems)
	}
}

func TestInBytes_HasAtMostThreeDigits(t *testing.T) {
	for n, want := range map[uint64]string{
		0: "0 B", 999: "999 B", 1000: "1 KiB", 20480: "20 KiB", 1 << 20: "1 MiB", 1536 << 20: "1.5 GiB", 999 << 30: "999 GiB", 1 << 40: "1 TiB", 5000 << 40: "5000 TiB",
	} {
		if got := Size(n); got != want {
			t.Errorf("%d: %s, want %s", n, got, want)
		}
	}
}
