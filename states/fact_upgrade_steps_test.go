package states

import (
	"os"
	"slices"
	"strings"
	"testing"
)

func TestUpgradeSteps_CoverAllMinors(t *testing.T) {
	n := 0
	for at := (MinorVersion{2, 3}); at.Next().Known(); at = at.Next() {
		step, ok := UpgradeStepFrom(at)
		if !ok || step.To != at.Next() {
			t.Errorf("Next of %s is %s, but the step leads to %s", at, at.Next(), step.To)
		}
		if step.Least.Known() && (step.Least.MinorOf() != step.From || step.Why == "") || step.Fit.Known() && step.Fit.MinorOf() != step.To {
			t.Errorf("%s to %s: Least %s (%q), Fit %s", step.From, step.To, step.Least, step.Why, step.Fit)
		}
		n++
	}
	if n != len(upgradeSteps) {
		t.Errorf("%d steps are possible, but the table has %d", n, len(upgradeSteps))
	}
}

// The flags that a step drops are those that the newest release before it has, and the newest after it lacks.
func TestUpgradeSteps_DropFlags(t *testing.T) {
	text, err := os.ReadFile("../effects/etcdproc/testdata/flags.txt")
	if err != nil {
		t.Fatal(err)
	}
	newest := map[MinorVersion][]string{} // the releases of a minor are in order
	for line := range strings.Lines(string(text)) {
		if release, names, found := strings.Cut(line, ": "); found {
			if v, err := ParseVersion(release); err == nil {
				newest[v.MinorOf()] = strings.Fields(names)
			}
		}
	}
	for i := range upgradeSteps {
		step := &upgradeSteps[i]
		if len(newest[step.From]) == 0 || len(newest[step.To]) == 0 {
			t.Fatalf("no flags of %s or %s", step.From, step.To)
		}
		for _, flag := range newest[step.From] {
			if has := slices.Contains(newest[step.To], flag); has == step.Drops(flag) {
				t.Errorf("%s to %s: %s has --%s: %t", step.From, step.To, step.To, flag, has)
			}
		}
	}
}

func TestUpgradeSteps_ListsPath(t *testing.T) {
	for _, c := range []struct {
		from, to, want string
	}{
		{"3.5", "3.7", "3.5>3.6 3.6>3.7"}, {"3.6", "3.7", "3.6>3.7"}, {"2.3", "3.1", "2.3>3.0 3.0>3.1"},
		{"3.7", "3.7", ""}, {"3.7", "3.6", ""}, {"3.6", "3.8", ""}, {"2.2", "3.0", ""}, {"2.3", "2.9", ""},
	} {
		var got []string
		for _, step := range UpgradeSteps(minorOf(c.from), minorOf(c.to)) {
			got = append(got, step.From.String()+">"+step.To.String())
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s to %s: %v, want %q", c.from, c.to, got, c.want)
		}
	}
}

// The expected values are copied from etcd's upgrade guides by hand.
func TestUpgradeSteps_MatchEtcdGuides(t *testing.T) {
	for text, want := range map[string]bool{
		"3.5 3.5.0": false, "3.5 3.5.25": false, "3.5 3.5.31": false, "3.5 3.5.32": true, "3.5 3.5.35": true, "3.5 3.6.0": true,
		"3.6 3.6.10": false, "3.6 3.6.11": true, "3.6 3.7.0": true, "3.4 3.4.0": true, "2.3 2.3.0": true,
		"3.6 3.5.35": true, // not running 3.6 yet, so the step does not check it
	} {
		from, version, _ := strings.Cut(text, " ")
		step, _ := UpgradeStepFrom(minorOf(from))
		v, err := ParseVersion(version)
		if err != nil {
			t.Fatal(err)
		}
		if step.Takes(v) != want {
			t.Errorf("step from %s: a member may run %s: %v", from, version, !want)
		}
	}
	stepsWith := func(is func(*UpgradeStep) bool) (from []string) {
		for i := range upgradeSteps {
			if is(&upgradeSteps[i]) {
				from = append(from, upgradeSteps[i].From.String())
			}
		}
		return from
	}
	for what, c := range map[string]struct {
		got  []string
		want []string
	}{
		"authentication disabled": {stepsWith(func(s *UpgradeStep) bool { return s.NoAuth }), []string{"3.4"}},
		"no v2 content":           {stepsWith(func(s *UpgradeStep) bool { return s.NoV2 }), []string{"3.5"}},
		"new log":                 {stepsWith(func(s *UpgradeStep) bool { return s.NewLog }), []string{"3.5", "3.6"}},
		"v3 key":                  {stepsWith(func(s *UpgradeStep) bool { return s.Keyed }), []string{"3.1"}},
	} {
		if !slices.Equal(c.got, c.want) {
			t.Errorf("%s is required by the steps from %v, want %v", what, c.got, c.want)
		}
	}
}
