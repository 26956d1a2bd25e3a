package result

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/sim/plan"
)

func TestSoakVerdict_FailsForHarmOrAboveFiveInAThousand(t *testing.T) {
	harmless := func(n int) []Broken { return slices.Repeat([]Broken{{Invariant: "L1"}}, n) }
	for name, c := range map[string]struct {
		seeds  uint64
		broken []Broken
		want   string // empty: it passes
	}{
		"no violation":    {1000, nil, ""},
		"at the limit":    {2000, harmless(10), ""},
		"above the limit": {2000, harmless(11), "more than 5 in 1,000"},
		"few seeds":       {199, harmless(1), "more than 5 in 1,000"},
		"one harm":        {9000, append(harmless(1), Broken{Invariant: "S1", Harm: SplitCluster}), "a split cluster"},
	} {
		err := (&Summary{Seeds: c.seeds, Violations: c.broken}).SoakVerdict()
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: the verdict is %v, want %q", name, err, c.want)
		}
	}
}

func TestPrint_SaysHowOftenTheTimesWereExceeded(t *testing.T) {
	var s Summary
	for _, v := range []*Violation{nil, {Invariant: "G2"}, {Invariant: "C9"}} {
		s.Count(&Result{Plan: plan.Plan{Tier: plan.Guarantees}, Violation: v})
	}
	s.Count(&Result{Plan: plan.Plan{Tier: plan.Accidents}})
	var out strings.Builder
	s.Print(&out)
	if !strings.Contains(out.String(), "were exceeded in 1 of 3 seeds") {
		t.Errorf("the summary:\n%s", &out)
	}
}
