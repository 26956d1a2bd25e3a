package states

import "testing"

// A lost disk leaves no data that shows which cluster has run on it.
func TestRestoreData_UsesClusterIDOnce(t *testing.T) {
	for token, hasRun := range map[string]bool{"releaseetcd-i-a-9": true, "releaseetcd-i-a-1": false} {
		d := newCase(t, "daemon i-a of releaseetcd wants 3.7 has 3.7", "state Running", "archive stopped", "group desired 1: i-a running",
			"disk member 3.7 joined", "process running 3.7")
		d.o.Disk.Cluster, d.o.Disk.Token = 8, token
		d.decide(t)
		d.with(t, "claim pending releaseetcd-i-a-9: i-a", "restores 7", "replaced 7", "disk empty", "process stopped").decide(t)
		got := d.with(t, "tick 1m", "fresh", "polled").decide(t)
		if contains[UpdateClaim](got) != hasRun || contains[RestoreData](got) == hasRun {
			t.Errorf("after data of %s: %s, commands %v", token, got.Why, got.Commands)
		}
	}
}

// A claim that the leader has created again has no time in its token, so only cluster IDs show the order.
func TestRestoredData_SurvivesReadsOfReplacedClaims(t *testing.T) {
	for cluster, isLater := range map[string]bool{"6": false, "7": false, "9": true} {
		d := newCase(t, "daemon i-a of releaseetcd wants 3.7 has 3.7", "state Bootstrapping", "archive stopped", "group desired 1: i-a running",
			"claim pending releaseetcd-i-a-9: i-a", "restores 6", "disk empty", "process stopped", "tick 1m", "fresh", "polled")
		d.o.Claim.Record.Replaced = []uint64{6, 7}
		if got := d.decide(t); !contains[RestoreData](got) {
			t.Fatalf("no restore: %s", got.Why)
		}
		d.o.Archive.Replaced = 7
		got := d.with(t, "disk member 3.7 restored cluster=8", "claim formed "+cluster+" releaseetcd: i-b").decide(t)
		if contains[SetAsideData](got) != isLater {
			t.Errorf("claim of cluster %s: %s, commands %v", cluster, got.Why, got.Commands)
		}
	}
}
