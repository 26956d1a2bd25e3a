package states

import (
	"testing"
	"time"
)

// i-e has lost its disk, and the leader was terminated before it could close the claim.
func TestUnlistSelfInClaim_ClosesClaimOfClusterThatHasFormed(t *testing.T) {
	for _, c := range []struct {
		what, members     string
		isClaimed, leaves bool
	}{
		{"removed", "i-a, i-b, i-c, i-d", true, true},
		{"still a voter", "i-a, i-b, i-c, i-d, i-e", true, false},
		{"never had a quorum", "i-a unstarted, i-b unstarted, i-c unstarted, i-d unstarted", true, false},
		{"another cluster", "i-a, i-b, i-c, i-d", false, false},
	} {
		d := newCase(t, "daemon i-e of releaseetcd wants 3.7 has 3.7", "recovers after 5m", "state Joining", "disk empty", "process stopped",
			"claim pending releaseetcd-i-a-1: i-a, i-b, i-c, i-d, i-e",
			"group desired 5: i-a running, i-b running, i-c terminated, i-d terminated, i-e running",
			"members no-quorum", "remaining members: i-a applied 90, i-b applied 80, i-c, i-d",
			"peer i-a answers 7 at 3.7: "+c.members, "tick 5m", "fresh")
		if c.isClaimed {
			d.o.Peers[0].ClusterID = d.o.Claim.Record.Cluster(d.config.PeerTLS, d.config.PeerPort)
		}
		if got := d.decide(t); contains[UpdateClaim](got) != c.leaves {
			t.Errorf("%s: %s, commands %v", c.what, got.Why, got.Commands)
		}
	}
}

// A leader can have listed this instance after it last read the claim.
func TestUnlistSelfInClaim_ReadsClaimAgainWhenQuorumIsTerminated(t *testing.T) {
	for others, reads := range map[string]bool{"terminated": true, "running": false} {
		d := newCase(t, "daemon i-e of releaseetcd wants 3.7 has 3.7", "recovers after 5m", "state Joining", "disk empty", "process stopped",
			"claim formed 7 releaseetcd-i-a-1: i-a, i-b, i-c, i-d",
			"group desired 5: i-a running, i-b running, i-c "+others+", i-d "+others+", i-e running",
			"members no-quorum", "remaining members: i-a applied 90, i-b applied 80, i-c, i-d",
			"peer i-a answers 7 at 3.7: i-a, i-b, i-c, i-d", "tick 5m", "fresh")
		if got := d.decide(t); (got.Needs.Zone != 0) != reads {
			t.Errorf("two voters are %s: %s, needs %+v", others, got.Why, got.Needs)
		}
	}
}

func TestUnlistSelfInClaim_WaitsBesideMemberWithData(t *testing.T) {
	for _, c := range []struct {
		what, other, holders, age string
		leaves                    bool
	}{
		{"has data", "running", "holders i-b", "1s", false},
		{"has data, but is given up", "running unhealthy", "holders i-b", "1s", true},
		{"is empty, and an instance outside the group has data", "running", "holders i-d", "1s", true},
		{"is empty, and an instance outside the claim has data", "running, i-d running", "holders i-d", "1s", false},
		{"is empty or unknown", "running", "holders", "1s", true},
		{"was queried long ago", "running", "holders", "1m", false},
	} {
		d := newCase(t, "daemon i-a of releaseetcd wants 3.7 has 3.7", "disk empty", "process stopped", "archive stopped", "total-loss restore",
			"group desired 3: i-a running, i-b "+c.other+", i-c running", "claim formed 7 releaseetcd-i-a-1: i-a, i-b, i-c",
			"peer i-b refuses", "peer i-c refuses", "peer i-d refuses")
		d.decide(t)
		got := d.with(t, "tick 61s", c.holders, "tick "+c.age, "fresh").decide(t)
		if contains[UpdateClaim](got) != c.leaves || got.Needs.Holders == 0 {
			t.Errorf("i-b %s: commands %v, needs %+v", c.what, got.Commands, got.Needs)
		}
	}
}

func TestUnlistSelfInClaim_LastMemberNamesOlderInstance(t *testing.T) {
	for _, c := range []struct{ what, other, holders, want string }{
		{"is older", "running older", "holders", "i-b"},
		{"is older, and has data", "running older", "holders i-b", ""},
		{"is older, but given up", "running older unhealthy", "holders", ""},
		{"is as old", "running", "holders", ""},
	} {
		d := newCase(t, "daemon i-a of releaseetcd wants 3.7 has 3.7", "disk empty", "process stopped", "archive stopped", "total-loss restore",
			"group desired 2: i-a running, i-b "+c.other, "claim formed 7 releaseetcd-i-a-1: i-a", "peer i-b refuses")
		d.decide(t)
		named := ""
		for _, command := range d.with(t, "tick 61s", c.holders, "fresh").decide(t).Commands {
			if update, is := command.(UpdateClaim); is && update.New.State == ClaimFormed {
				for _, m := range update.New.Members {
					named += m.ID
				}
			}
		}
		if named != c.want {
			t.Errorf("i-b %s: the claim names %q, want %q", c.what, named, c.want)
		}
	}
}

func TestClaim_IsReadLessOftenWhileWritesFail(t *testing.T) {
	for what, claim := range map[string]string{
		CreateClaimFailure: "claim absent",
		UpdateClaimFailure: "claim formed 7 releaseetcd-i-a-1: i-a, i-b",
	} {
		for lasted, want := range map[time.Duration]time.Duration{time.Second: medium, time.Minute: slow} {
			c := leader(t, claim)
			c.o.Failures = []Failure{{What: what, Since: c.o.Now.Add(-lasted), At: c.o.Now}}
			if d := c.decide(t); d.Needs.Zone != want {
				t.Errorf("%s has failed for %s: reads every %s, want %s", what, lasted, d.Needs.Zone, want)
			}
		}
	}
}

// i-d has joined while the claim could not be written, and its server does not start.
func TestListSelfInClaim_WaitsWhileClaimedServerMayRun(t *testing.T) {
	for _, c := range []struct {
		what, peer, recorded, age string
		lists                     bool
	}{
		{"refuses connections", "refuses", "i-a=a1 i-b=b2 i-d=d4", "1s", true},
		{"refused them long ago", "refuses", "i-a=a1 i-b=b2 i-d=d4", "1m", false},
		{"is silent", "silent", "i-a=a1 i-b=b2 i-d=d4", "1s", false},
		{"answers", "answers 7 at 3.7: i-a, i-b, i-d", "i-a=a1 i-b=b2 i-d=d4", "1s", false},
		{"refuses, but has joined after this member left", "refuses", "i-a=a1 i-d=d4", "1s", false},
	} {
		d := newCase(t, "daemon i-d of releaseetcd wants 3.7 has 3.7", "state Running", "disk member 3.7 joined i-d cluster=7",
			"process ended crash 5 times 1s ago: no space", "members no-quorum", "claim formed 7 releaseetcd-i-a-1: i-a, i-b",
			"group desired 3: i-a running, i-b running, i-d running", "peer i-a refuses", "peer i-b "+c.peer, "tick "+c.age)
		d.o.Disk.KnownVoters = c.recorded
		if got := d.decide(t); contains[UpdateClaim](got) != c.lists {
			t.Errorf("i-b %s: commands %v", c.what, got.Commands)
		}
	}
}

// A start that fails on a full disk counts as no exit.
func TestClaim_IsReadWhileServerStaysDown(t *testing.T) {
	for down, reads := range map[string]bool{"1s": false, "11s": true} {
		d := newCase(t, "daemon i-a of releaseetcd wants 3.7 has 3.7", "state Running", "disk member 3.7 joined", "process stopped",
			"claim formed 7 releaseetcd-i-a-1: i-b", "tick "+down).decide(t)
		if (d.Needs.Zone != 0) != reads {
			t.Errorf("down for %s: needs %v", down, d.Needs)
		}
	}
}
