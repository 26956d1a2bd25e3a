package states

import (
	"slices"
	"testing"
	"time"
)

func TestCrowdedZone_IsOneWhoseLossTakesTheQuorum(t *testing.T) {
	for letters, want := range map[string]int{"": 0, "a": 0, "ab": 0, "aa": 2, "abc": 0, "aba": 2, "aaa": 3, "aabbc": 0, "abaca": 3, "abcb": 2, "a--": 0} {
		var zones []string
		for _, letter := range letters {
			zones = append(zones, map[rune]string{'a': "a", 'b': "b", 'c': "c"}[letter])
		}
		if _, n := CrowdedZone(zones); n != want {
			t.Errorf("%q: %d voters, want %d", letters, n, want)
		}
	}
}

func TestSharedZone_IsReportedIfItLastsAndAReplacementHelps(t *testing.T) {
	for name, c := range map[string]struct {
		change   func(*Observation)
		lasts    time.Duration
		reported bool
	}{
		"it lasts":                {func(*Observation) {}, rebalanceTime, true},
		"the group may rebalance": {func(*Observation) {}, rebalanceTime - time.Second, false},
		"spread":                  {func(o *Observation) { o.Group.Instances[2].AvailabilityZone = "c" }, time.Hour, false},
		"the group has two zones": {func(o *Observation) { o.Group.PerZone = 2 }, time.Hour, false},
		"an instance leaves":      {func(o *Observation) { o.Group.Instances[1].InGroup, o.Group.Instances[1].Leaving = false, true }, time.Hour, false},
		"a member is unhealthy":   {func(o *Observation) { o.Cluster.Members[1].Health = No }, time.Hour, false},
		"the group grows":         {func(o *Observation) { o.Group.Desired = 5 }, time.Hour, false},
		"an instance launches": {func(o *Observation) {
			o.Group.Instances = append(o.Group.Instances, Instance{ID: "i-d", State: InstancePending, InGroup: true})
		}, time.Hour, false},
	} {
		d := leader(t)
		d.o.Group.PerZone = 1
		for i, zone := range []string{"a", "b", "a"} {
			d.o.Group.Instances[i].AvailabilityZone = zone
		}
		c.change(&d.o)
		d.decide(t)
		d.o.Now = d.o.Now.Add(c.lasts)
		reports := d.decide(t).Reports
		i := slices.IndexFunc(reports, func(r Report) bool { return r.Code == VotersShareZone })
		if (i >= 0) != c.reported || i >= 0 && reports[i].Remedy() != (Remedy{Replace, "i-c"}) {
			t.Errorf("%s: reports %v", name, reports)
		}
	}
}
