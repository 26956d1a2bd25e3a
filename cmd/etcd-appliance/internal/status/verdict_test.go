package status

import (
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

func TestVerdict_NamesWhatMattersMost(t *testing.T) {
	sick := func(n int) func(*states.Observation) {
		return func(o *states.Observation) {
			for i := range n {
				o.Cluster.Members[2-i].Health = states.No
			}
		}
	}
	lost := func(since time.Duration) func(*states.Observation) {
		return func(o *states.Observation) {
			lostAfterLeading(o)
			o.Cluster.Lost, o.Service.Unserved = noon.Add(-since), noon.Add(-since)
		}
	}
	upgrades := func(o *states.Observation) {
		o.Cluster.Upgrade.Lock = states.UpgradeLock{Owner: "i-c", From: states.MinorVersion{Major: 3, Minor: 6}, To: states.MinorVersion{Major: 3, Minor: 7}}
	}
	empty := func(o *states.Observation) { o.Cluster.Members = nil }
	detached := func(o *states.Observation) { // i-c, and i-d has replaced it
		added := o.Cluster.Members[2]
		added.ID, added.Name = 0xa4, "i-d"
		o.Cluster.Members = append(o.Cluster.Members, added)
		o.Group.Instances[2].InGroup = false
		o.Group.Instances = append(o.Group.Instances, states.Instance{ID: "i-d", State: states.InstanceRunning, InGroup: true})
	}
	cutOff := func(others states.Fact) func(*states.Observation) {
		return func(o *states.Observation) {
			lost(time.Hour)(o)
			o.Group.Instances[2].State = states.InstanceRunning
			o.Service.Stuck, o.Service.Others = o.Cluster.Lost, []states.Probe{{Address: "10.0.0.2", Serves: others}}
			if others == states.Yes {
				o.Service.Unserved = time.Time{}
			}
		}
	}
	replacement := func(o *states.Observation) {
		lost(20 * time.Second)(o)
		o.Disk, o.Cluster.Members, o.Cluster.Remaining = states.Disk{State: states.DiskEmpty}, nil, o.Cluster.Members
	}
	restores := func(o *states.Observation) {
		o.Claim.Record = states.ClaimRecord{Members: []states.ClaimMember{{ID: "i-b"}}, Restore: states.Restore{Cluster: 7, Review: true}}
	}
	foreign := func(o *states.Observation) {
		o.Cluster.Members[2].Name, o.Group.Desired, o.Group.Instances = "etcd-2", 2, o.Group.Instances[:2]
		o.Group.Absent = []states.Absence{{Key: "10.0.0.3", Since: noon.Add(-time.Hour), Reads: 60}}
	}
	advice := []states.Report{{Code: states.QuorumLost, Text: "quorum lost: run etcd-appliance recover"}}
	locked := []states.Report{{Code: states.EtcdFailing, Text: "etcd: authentication is on"}}
	for what, c := range map[string]struct {
		change  func(*states.Observation)
		reports []states.Report
		want    string
	}{
		"all is well":     {sick(0), nil, "good Healthy. 3 of 3 members are healthy."},
		"a member is ill": {sick(1), nil, "warn Degraded. 2 of 3 members are healthy. Do not terminate a healthy member: if another one fails, clients cannot write."},
		"the group grows": {func(o *states.Observation) { o.Group.Desired = 5 }, nil, "warn Degraded. 3 of 5 members are healthy."},
		"the leader serves, and two members do not respond to it": {sick(2), nil, "warn Degraded. 1 of 3 members are healthy."},
		"cut off from everything":                                 {cutOff(states.Unknown), advice, "bad Cluster unreachable. i-a reports: "},
		"cut off from its peers":                                  {cutOff(states.Yes), advice, "warn Member isolated. The cluster serves clients"},
		"a replacement during an outage":                          {replacement, nil, "bad Quorum lost."},
		"a restore":                                               {func(o *states.Observation) { replacement(o); restores(o) }, advice, "bad Restoring. Clients cannot write until i-b has restored"},
		"its start, while the old cluster serves":                 {restores, advice, "bad Restoring. i-b is replacing the cluster"},
		"its review, by the member itself":                        {func(o *states.Observation) { restores(o); o.Disk.Unapproved = true }, nil, "bad Approval pending. Applications cannot connect until you approve the restored data: run etcd-appliance restore --cluster on i-a."},
		"a member outside EC2":                                    {foreign, nil, "warn Needs attention. etcd-2 is a member outside the group"},
		"an election":                                             {lost(2 * time.Second), nil, "warn No leader. i-a reaches no leader. An election takes a few seconds, in which clients cannot write."},
		"no election helps":                                       {lost(20 * time.Second), nil, "bad Quorum lost. Clients cannot write, because too few members respond: do not terminate an instance. quorum_lost"},
		"the loss is old":                                         {lost(time.Hour), []states.Report{{Code: states.EtcdFailing, Text: "x"}, {Code: states.QuorumLost, Text: "quorum lost: i-b has the newest data"}}, "bad Quorum lost. i-b has the newest data. quorum_lost"},
		"all is lost":                                             {func(o *states.Observation) { replacement(o); o.Cluster.Remaining = nil }, []states.Report{{Code: states.AllLost, Text: "TOTAL LOSS: every instance is terminated"}}, "bad Total loss. Every instance is terminated. total_loss"},
		"the first seconds":                                       {empty, nil, "busy Starting. Following the leader"},
		"an alarm":                                                {func(o *states.Observation) { o.Cluster.Members[0].Alarm = "NOSPACE" }, nil, "bad Database full. Clients cannot write: the database has reached its quota"},
		"an upgrade":                                              {upgrades, nil, "busy Upgrading. 3 of 3 members are healthy. i-c upgrades etcd 3.6 to 3.7."},
		"a member restarts":                                       {func(o *states.Observation) { upgrades(o); sick(1)(o) }, nil, "busy Upgrading. 2 of 3 members are healthy."},
		"an upgrade failed":                                       {func(o *states.Observation) { o.Cluster.Upgrade.Halted = states.UpgradeLock{Owner: "i-c", Why: "panic"} }, nil, "warn Needs attention. An upgrade is halted: panic"},
		"a report":                                                {sick(0), []states.Report{{Code: states.HookMissing, Text: "the group has no hook"}}, "warn Hook missing. The group has no hook. hook_missing"},
		"an instance detached":                                    {detached, nil, "warn Needs attention. i-c is a member, but not in service in the group, whose desired capacity is 3: return it to the group, or terminate it while the others are healthy."},
		"a follower's old view of the group":                      {func(o *states.Observation) { o.Group.At, o.Group.Desired = noon.Add(-time.Hour), 1 }, nil, "good Healthy. 3 of 3 members are healthy."},
		"authentication is on":                                    {protect, locked, "warn etcd failing. etcd: authentication is on. etcd_failing"},
		"so for a few seconds":                                    {protect, nil, "warn Needs attention. i-a is not ready: etcd has authentication enabled"},
		"a stopped application and missing writes":                {sick(0), []states.Report{{Code: states.ApplicationStopped, Text: "app is stopped"}, {Code: states.WritesMissing, Text: "some may be"}}, "warn Writes missing."},
		"a report and a loss":                                     {sick(1), []states.Report{{Code: states.MemberUnhealthy, Text: "i-c is ill"}}, "warn Degraded. i-c is ill. 2 of 3 members are healthy."},
	} {
		o := leading()
		c.change(o)
		b := boardOf(o, &states.Decision{From: states.Running, To: states.Running, Why: "following the leader", Reports: c.reports})
		v := b.Others.around(t.Context(), b.Status(b.Latest()), "").Verdict
		if got := strings.TrimSpace(string(v.Grade) + " " + v.Title + ". " + v.Cause + " " + string(v.Report)); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: %q, want %q", what, got, c.want)
		}
	}
}

// An instance that cannot join reports that it finds no cluster. The cluster is well, and clients use it.
func TestVerdict_ClusterServesWhileNewInstanceIsBlocked(t *testing.T) {
	b := boardOf(leading(), &states.Decision{From: states.Running, To: states.Running, Why: "following the leader"})
	v := &Survey{Here: b.Status(b.Latest()), Others: []Agent{{Instance: "i-d", Status: &Status{
		Instance: "i-d", Reports: []states.Report{{Code: states.BootstrapBlocked, Text: "the existing cluster is unreachable"}},
	}}}}
	v.merge()
	v.judge()
	if v.Verdict.Grade != Warn || v.Verdict.Report != states.BootstrapBlocked {
		t.Errorf("%+v", v.Verdict)
	}
	v.Members, v.Here.Clients = nil, Clients{}
	if got := v.verdict(); got.Grade != Bad {
		t.Errorf("without a cluster: %+v", got)
	}
}

func TestCapital_KeepsNames(t *testing.T) {
	for text, want := range map[string]string{"quorum lost": "Quorum lost", "i-0a has the data": "i-0a has the data", "etcd does not run": "etcd does not run", "": "", "über": "über"} {
		if got := capital(text); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

func TestVerdict_IsNotHealthyIfNothingCanBeArchived(t *testing.T) {
	o := leading()
	o.Archive.Revision, o.Archive.Error = 0, "NoSuchBucket"
	b := boardOf(o, keepsHouse)
	if v := b.Others.around(t.Context(), b.Status(b.Latest()), "").Verdict; v.Grade != Warn || !strings.Contains(v.Cause, "NoSuchBucket") {
		t.Errorf("%+v", v)
	}
}
