package states

import (
	"slices"
	"testing"
)

func TestRecordVolumes_OnceForEachClusterOfTheDisk(t *testing.T) {
	recorded := RecordVolumes{Cluster: 0xc1, Instance: "i-a", AvailabilityZone: "eu-central-1a", Volumes: "vol-1 vol-2"}
	for _, c := range []struct {
		name    string
		change  func(o *Observation)
		records bool
	}{
		{name: "new member", change: func(*Observation) {}, records: true},
		{name: "already recorded", change: func(o *Observation) { o.RecordedVolumes = recorded }},
		{name: "recorded for the previous cluster", records: true, change: func(o *Observation) {
			o.RecordedVolumes = recorded
			o.RecordedVolumes.Cluster = 0xc0
		}},
		{name: "empty disk", change: func(o *Observation) { o.Disk = Disk{State: DiskEmpty} }},
		{name: "EC2 shows no volume", change: func(o *Observation) { o.Group.Instances[0].Volumes = "" }},
		{name: "no archive", change: func(o *Observation) { o.Archive.Configured = false }},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := newCase(t)
			d.o.Self.ID, d.o.Archive.Configured = "i-a", true
			d.o.Disk = Disk{State: DiskMember, Cluster: 0xc1}
			d.o.Group.Instances = []Instance{{ID: "i-a", AvailabilityZone: "eu-central-1a", Volumes: "vol-1 vol-2"}}
			c.change(&d.o)
			got := d.decide(t)
			if contains[RecordVolumes](got) != c.records || slices.Contains(got.Commands, Command(recorded)) != c.records {
				t.Errorf("commands: %v", got.Commands)
			}
		})
	}
}
