package states

import (
	"slices"
	"strings"
	"testing"
)

func TestParseVersion(t *testing.T) {
	for text, want := range map[string]Version{
		"3.7.3": {3, 7, 3}, "3.7": {3, 7, 0}, "v3.5.26": {3, 5, 26}, " 2.3.8\n": {2, 3, 8}, "3.10.0": {3, 10, 0},
		"3.7.0-rc.1": {3, 7, 0}, "3.7.0+git": {3, 7, 0}, "3.7.1-alpha.0+build": {3, 7, 1},
	} {
		if got, err := ParseVersion(text); err != nil || got != want {
			t.Errorf("%q is parsed as %v, error %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "3", "v", "3.", "3.x", "x.7", "3.7.", "3.7.x", "-3.7", "3.-7", "3.7.-1", "not_decided", "3 .7", "3.7.0.1x", "3-rc.7", "3.7-rc.1", "3.7+git"} {
		if got, err := ParseVersion(text); err == nil {
			t.Errorf("%q is parsed as %v", text, got)
		} else if !strings.Contains(err.Error(), "MAJOR.MINOR") {
			t.Errorf("%q: the error does not say what is wanted: %v", text, err)
		}
	}
}

func TestParseWanted(t *testing.T) {
	for text, want := range map[string]Version{"3.7": {}, "3.7.3": {3, 7, 3}, " v3.7.0 ": {3, 7, 0}} {
		if minor, exact, err := ParseWanted(text); err != nil || minor != minor37 || exact != want {
			t.Errorf("%q: %s, %s, %v", text, minor, exact, err)
		}
	}
	for _, text := range []string{"", "3", "newest", "0.0", "0.0.0"} {
		if minor, exact, err := ParseWanted(text); err == nil {
			t.Errorf("%q is parsed as %s, %s", text, minor, exact)
		}
	}
}

func TestPrevious_ReturnsMinorBefore(t *testing.T) {
	for minor, want := range map[MinorVersion]MinorVersion{{}: {}, {2, 3}: {}, {3, 0}: {2, 3}, {3, 1}: {3, 0}, {3, 7}: {3, 6}, {4, 0}: {}} {
		if got := minor.previous(); got != want {
			t.Errorf("previous of %s is %s, want %s", got, minor, want)
		}
	}
}

// FuzzParseVersion checks that a parsed version is printed and parsed again as the same.
func FuzzParseVersion(f *testing.F) {
	for _, s := range []string{"3.7.3", "v3.7.0-rc.1", "3.", "3.7.-1", "9999999999999999999.1"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		v, err := ParseVersion(text)
		if err != nil {
			if v != (Version{}) {
				t.Errorf("%q: %v with an error", text, v)
			}
			return
		}
		if v.Major < 0 || v.Minor < 0 || v.Patch < 0 {
			t.Errorf("%q: %v", text, v)
		}
		if again, err := ParseVersion(v.String()); err != nil || again != v {
			t.Errorf("%q: parsed as %v, printed and parsed again as %v, error %v", text, v, again, err)
		}
	})
}

func TestMinorVersionLess_OrdersMinors(t *testing.T) {
	order := []string{"2.2", "2.3", "3.0", "3.1", "3.4", "3.9", "3.10", "4.0"}
	for i, a := range order {
		for j, b := range order {
			if got := minorOf(a).Less(minorOf(b)); got != (i < j) {
				t.Errorf("%s < %s is %v", a, b, got)
			}
		}
	}
	if slices.IndexFunc(order, func(s string) bool { return minorOf(s).HasLearners() }) != slices.Index(order, "3.4") {
		t.Error("learners exist since 3.4: a 3.3 member panics if one is added")
	}
}

// A leader up to 3.2 cannot move its leadership on request. An unknown version counts as one that can.
func TestMovesLeader_Since3_3(t *testing.T) {
	for minor, want := range map[string]bool{"2.3": false, "3.2": false, "3.3": true, "3.7": true} {
		if got := minorOf(minor).MovesLeader(); got != want {
			t.Errorf("%s: %v", minor, got)
		}
	}
	if !(MinorVersion{}).MovesLeader() {
		t.Error("an unknown version counts as an old one")
	}
}

func TestKnown_FalseForZeroValue(t *testing.T) {
	if (Version{}).Known() || (MinorVersion{}).Known() {
		t.Error("the zero value is known")
	}
	if v := (Version{3, 7, 3}); !v.Known() || v.MinorOf() != minor37 || minor37.String() != "3.7" {
		t.Errorf("%v: minor %v", v, v.MinorOf())
	}
}

// Servers of a new cluster report 3.0, or 2.3, until each has answered the leader once. A member waits only if it sees
// that they are newer. If no server reports its version, the cluster version is all that is known.
func TestIsPlaceholder_OnlyWithNewerServers(t *testing.T) {
	for _, c := range []struct {
		version string
		runs    string // of the members; - does not answer
		want    bool
	}{
		{"3.0", "3.7.1 3.7.1 3.7.1", true},
		{"3.0", "3.7.1 - -", true},
		{"2.3", "3.0.17 3.0.17", true},
		{"3.0", "3.7.1 3.0.17 3.7.1", false},
		{"2.3", "2.3.8 - 3.0.17", false},
		{"3.6", "3.7.1 3.7.1 3.7.1", false}, // no cluster starts with it
		{"3.0", "- - -", false},
		{"3.0", "", false},
	} {
		var cluster Cluster
		for v := range strings.FieldsSeq(c.runs) {
			cluster.Members = append(cluster.Members, Member{Version: exactVersion(v)})
		}
		if got := cluster.isPlaceholder(minorOf(c.version)); got != c.want {
			t.Errorf("cluster version %s, and servers of %q: %v", c.version, c.runs, got)
		}
	}
}

func TestVersionLess_OrdersVersions(t *testing.T) {
	order := []Version{{}, {2, 3, 8}, {3, 5, 9}, {3, 5, 26}, {3, 6, 0}, {3, 10, 0}, {4, 0, 0}}
	for i, a := range order {
		for j, b := range order {
			if a.Less(b) != (i < j) {
				t.Errorf("%s < %s is %v", a, b, !(i < j))
			}
		}
	}
}

func TestNext_ReachesNewestMinor(t *testing.T) {
	at, steps := MinorVersion{2, 3}, 0
	for ; at.Next().Known(); at = at.Next() {
		if !at.Less(at.Next()) {
			t.Fatalf("Next of %s is %s", at, at.Next())
		}
		steps++
	}
	if at != minor37 || steps != 8 || (MinorVersion{2, 2}).Next().Known() || (MinorVersion{}).Next().Known() {
		t.Errorf("%d steps from 2.3 to %s", steps, at)
	}
}
