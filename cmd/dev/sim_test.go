package main

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

func simulate(t *testing.T, args ...string) string {
	t.Helper()
	var out, errOut bytes.Buffer
	if code := run(t.Context(), append([]string{"sim"}, args...), &out, &errOut); code != cli.ExitOK {
		t.Fatalf("sim %s: exit code %d\n%s%s", strings.Join(args, " "), code, &out, &errOut)
	}
	return out.String()
}

// The hash of a campaign is the sum of the hashes of its runs.
func TestSim_ShardsAddUpToTheWholeCampaign(t *testing.T) {
	t.Parallel()
	hash := func(printed string) uint64 {
		_, after, _ := strings.Cut(printed, "; hash ")
		var h uint64
		if _, err := fmt.Sscanf(after, "%x", &h); err != nil || h == 0 {
			t.Fatalf("no hash (%v):\n%s", err, printed)
		}
		return h
	}
	seeds := []string{"--seeds", "2", "--from", "199", "--fault", "etcd crash"} // seed 200 is run twice
	whole := simulate(t, append(seeds, "--coverage")...)
	sum := hash(simulate(t, append(seeds, "--shard", "1/2")...)) + hash(simulate(t, append(seeds, "--shard", "2/2")...))
	if sum != hash(whole) {
		t.Errorf("the shards add up to %x:\n%s", sum, whole)
	}
	for _, want := range []string{"2 seeds held", "1 seeds were run twice", "| fault | made | D>R |", "| a straggler"} {
		if !strings.Contains(whole, want) {
			t.Errorf("the output lacks %q:\n%s", want, whole)
		}
	}
}

func TestSimReplay_RunsAPlanFile(t *testing.T) {
	t.Parallel()
	plans, _ := filepath.Glob("../../sim/testdata/regress/*.json")
	if len(plans) == 0 {
		t.Skip("no saved plan")
	}
	if out := simulate(t, "replay", plans[0]); !strings.Contains(out, "held: ") {
		t.Errorf("the trace does not end with the result of the run:\n%s", out)
	}
}

func TestSimScenarios_RunWithAndWithoutFaults(t *testing.T) {
	t.Parallel()
	singles, runs := simulate(t, "scenarios", "bootstrap", "--shard", "1/9"), 0
	if _, err := fmt.Sscanf(singles, "%d single faults held every invariant", &runs); err != nil || runs < 5 {
		t.Errorf("a ninth of the single faults of one scenario (%v):\n%s", err, singles)
	}
	pairs := simulate(t, "scenarios", "bootstrap", "reboot_all", "--pairs", "--shard", "3/999", "--for", "1m")
	if !strings.Contains(pairs, "pairs of faults held every invariant") {
		t.Errorf("the summary of the pairs:\n%s", pairs)
	}
	if trace := simulate(t, "trace", "bootstrap"); !strings.Contains(trace, "Bootstrapping -> LeadingHousekeeping") || !strings.Contains(trace, "held: ") {
		t.Errorf("the trace of the scenario:\n%s", trace)
	}
}

func TestSimSoak_SaysHowToRepeatItsSeeds(t *testing.T) {
	t.Parallel()
	before := firstFreshSeed(time.Now())
	var from uint64
	printed := simulate(t, "soak", "--seeds", "0")
	if _, err := fmt.Sscanf(printed, "starting at seed %d; to repeat: dev sim --from", &from); err != nil || from < before {
		t.Errorf("%v: %s", err, printed)
	}
}
