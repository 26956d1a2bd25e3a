package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// An instance applies a revert only if it gets --yes. It records an event for no other revert.
func TestRevert_IsAppliedOnAnInstanceOnlyWithYes(t *testing.T) {
	m := newManagedInstance(t, `[ "$1" != revert ] || echo "$@" >"$(dirname "$0")/words"`)
	const selection = "--at=1m --prefix=/app/"
	for _, c := range []struct {
		flags, sent string
		events      int // of all reverts so far
	}{
		{"", "revert " + selection, 0},
		{"--yes --dry-run", "revert --at=1m --dry-run --prefix=/app/ --yes", 0},
		{"--yes", "revert " + selection + " --yes", 1},
		{"--yes --json", "revert " + selection + " --yes", 2},
	} {
		m.expect(t, "", 1, "running on.*archive URL is required", "revert HERE "+c.flags+" "+selection)
		words, err := os.ReadFile(m.dir + "/bin/words")
		if got := strings.TrimSpace(string(words)); err != nil || got != c.sent {
			t.Errorf("with %q, the instance runs %q, want %q: %v", c.flags, got, c.sent, err)
		}
		_, streams := m.cloud.LogGroup("eu-central-1", "/etcd-appliance/prod")
		if got := strings.Count(fmt.Sprint(streams), "failed: revert --at 1m --yes"); got != c.events {
			t.Errorf("after %q, %d reverts are recorded, want %d: %v", c.flags, got, c.events, streams)
		}
	}
}
