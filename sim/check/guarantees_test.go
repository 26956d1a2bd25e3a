package check

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/internal/guarantee"
)

// guaranteesPage returns the page without its links.
func guaranteesPage(t *testing.T) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/guarantees.md")
	if err != nil {
		t.Fatal(err)
	}
	return regexp.MustCompile(`\[([^]]*)]\([^)]*\)`).ReplaceAllString(string(page), "$1")
}

func TestExceptions_AreStatedInTheGuarantees(t *testing.T) {
	page := strings.Join(strings.Fields(guaranteesPage(t)), " ")
	for _, e := range allExcuses {
		if !strings.Contains(page, e.stated) {
			t.Errorf("docs/guarantees.md lacks %q, which permits %s", e.stated, e)
		}
	}
}

// figureOf returns the first duration in a cell of a table; zero if it has none.
func figureOf(cell string) time.Duration {
	m := regexp.MustCompile(`(\d+) (s|min)\b`).FindStringSubmatch(cell)
	if m == nil {
		return 0
	}
	d, _ := time.ParseDuration(m[1] + m[2][:1])
	return d
}

func TestLimits_AreThoseOfTheGuarantees(t *testing.T) {
	page, rows := guaranteesPage(t), guarantee.Rows()
	limits := map[string]guarantee.Limits{}
	for i := range rows {
		limits[rows[i].Failure] = rows[i].Limits
	}
	crash, _ := guarantee.RowOf("etcd crash")
	outage, _ := guarantee.RowOf("aws outage")
	for _, takesQuorum := range []bool{true, false} {
		name, l := guarantee.Of([]*guarantee.Row{crash, outage}, guarantee.Situation{TakesQuorum: takesQuorum})
		limits[name] = l
	}
	for name, want := range limits {
		_, row, found := strings.Cut(page, "\n| "+name)
		cells := strings.SplitN(row, " | ", 4)
		if !found || len(cells) < 4 {
			t.Errorf("docs/guarantees.md has no row %q", name)
			continue
		}
		if loss, wait := figureOf(cells[1]), figureOf(cells[2]); loss != want.Loss || wait != want.Wait {
			t.Errorf("%s: the page has a loss of %s and a wait of %s, and the simulator %s and %s", name, loss, wait, want.Loss, want.Wait)
		}
	}
	stall, _ := guarantee.RowOf("disk stalls")
	_, stalled := guarantee.Of([]*guarantee.Row{stall, crash}, guarantee.Situation{HasStalledDisk: true})
	if _, cost, _ := strings.Cut(page, "\n| A member's disk stalls |"); figureOf(cost) != stalled.Wait {
		t.Errorf("after a stalled disk, the page has a wait of %s, and the simulator %s", figureOf(cost), stalled.Wait)
	}
	_, lags, _ := strings.Cut(page, "The archive lacks")
	for _, want := range []string{"10 s", "30 s", "90 s"} {
		if d := figureOf(want); !strings.Contains(lags, want) || d != guarantee.Lag && d != guarantee.LagAfterLeader && d != guarantee.LagAfterFailure {
			t.Errorf("the page and the simulator do not both have a lag of %s", want)
		}
	}
}
