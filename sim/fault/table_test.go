package fault

import (
	"slices"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/internal/guarantee"

	"github.com/etcd-appliance/etcd-appliance/sim/plan"
)

func TestTable_IsComplete(t *testing.T) {
	names := map[plan.Kind]bool{}
	for i := range classes {
		c := &classes[i]
		ofWorld := c.at&atCalls == 0
		switch {
		case c.name == "" || names[c.name] || c.does == "" || c.at == 0:
			t.Errorf("class %d, %q lacks a name of its own, a place or a description", i, c.name)
		case c.rate.low <= 0 || c.rate.high < c.rate.low || c.share < 0 || c.share > 1 || c.least > c.most:
			t.Errorf("%s: rate %v in %g of the runs", c.name, c.rate, c.share)
		case ofWorld != (c.happen != nil):
			t.Errorf("%s: a fault of the world has happen, and no other fault has it", c.name)
		case ofWorld && c.spoil != nil:
			t.Errorf("%s does not strike calls, and has spoil", c.name)
		}
		names[c.name] = true
	}
}

func TestDraw_RatesOfAClassDoNotDependOnOthers(t *testing.T) {
	for seed := range uint64(300) {
		p := drawAny(seed)
		for _, r := range p.Rates {
			if p.Mode != plan.Swarm {
				continue
			}
			s := plan.NewRandom(seed, "plan/"+r.Kind.String())
			s.Next()
			c := byName[r.Kind]
			if made := s.Chance(c.share); !made || c.drawRate(s) != r {
				t.Fatalf("seed %d: %s depends on other classes", seed, r.Kind)
			}
		}
	}
}

func TestDraw_SomeRunsStayQuietForADay(t *testing.T) {
	const many = 5000
	days := 0
	for seed := range uint64(many) {
		if p := drawAny(seed); time.Duration(p.Quiet) == 24*time.Hour {
			days++
		}
	}
	if days < many/1000 || days > many/100 {
		t.Errorf("%d of %d runs do", days, many)
	}
}

func TestDraw_KeepsTheTiersApart(t *testing.T) {
	seeds := map[plan.Tier]int{}
	for seed := range uint64(200) {
		p := Draw(seed)
		seeds[p.Tier]++
		tampers := slices.ContainsFunc(p.Rates, func(r plan.Rate) bool { return byName[r.Kind].tampers })
		if tampers != (p.Tier == plan.Tampering) {
			t.Errorf("seed %d of tier %s has a class that tampers: %v", seed, p.Tier, tampers)
		}
	}
	if seeds[plan.Guarantees] < 100 {
		t.Errorf("got %d of 200 seeds in the first tier, want at least half", seeds[plan.Guarantees])
	}
}

func TestGuarantees_NameClassesOfTheTable(t *testing.T) {
	for _, row := range guarantee.Rows() {
		for _, f := range row.Faults {
			if c := byName[f.Kind]; f.Kind != guarantee.Migration && (c == nil || c.tampers) {
				t.Errorf("%s: %q is no class of natural faults", row.Failure, f.Kind)
			}
		}
	}
}
