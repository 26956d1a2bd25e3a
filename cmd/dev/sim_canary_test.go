package main

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/sim"
	"github.com/etcd-appliance/etcd-appliance/sim/fault"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// The fault "canary" always breaks invariant S2. If the simulator does not report it, the checks do not work.
const (
	poison = "canary"
	breaks = "S2"
)

func TestSim_ReportsShrinksAndReplaysAFailure(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	var out, errOut bytes.Buffer
	code := run(t.Context(), []string{"sim", "--seeds", "60", "--fault", poison, "--save", dir}, &out, &errOut)
	if code != cli.ExitFailure || !strings.Contains(errOut.String(), "breaks invariant "+breaks) {
		t.Fatalf("exit code %d\n%s%s", code, &out, &errOut)
	}
	report := out.String()
	if !strings.HasPrefix(report, breaks+" at ") || strings.Contains(report, "drawn:") { // the seed alone, without --fault, is another run
		t.Errorf("the report does not begin with the invariant, or names the seed:\n%s", report)
	}
	command := regexp.MustCompile(`(?m)^replay: go run ./cmd/dev (sim replay (.+))$`).FindStringSubmatch(report)
	if command == nil || filepath.Dir(command[2]) != dir || !strings.Contains(report, "plan:   "+command[2]+"\n") {
		t.Fatalf("the report names no plan in %s:\n%s", dir, report)
	}
	plan, err := sim.ReadPlan(command[2])
	if err != nil || len(plan.Only) != 1 || plan.Only[0].Kind != fault.Canary {
		t.Errorf("the smallest plan has the faults %v (%v)", plan.Only, err)
	}
	events := regexp.MustCompile(`(?m)^ +[0-9.]+s  .*$`).FindAllString(report, -1)
	if n := len(events); n < 5 || n > 15 || !strings.Contains(events[n-1], "VIOLATION "+breaks) {
		t.Errorf("the trace has %d events:\n%s", n, strings.Join(events, "\n"))
	}

	var replay bytes.Buffer
	errOut.Reset()
	code = run(t.Context(), strings.Fields(command[1]), &replay, &errOut)
	if code != cli.ExitFailure || !strings.Contains(errOut.String(), "breaks invariant "+breaks) {
		t.Errorf("the replay ends with exit code %d: %s", code, &errOut)
	}
	if last := events[len(events)-1]; !strings.HasSuffix(strings.TrimSpace(replay.String()), strings.TrimSpace(last)) {
		t.Errorf("the replay does not end with %q:\n%s", last, &replay)
	}
}

func TestSim_FailsWithASummaryWhenInterrupted(t *testing.T) {
	t.Parallel()
	ctx, interrupt := context.WithCancel(t.Context())
	c := campaign{seeds: 1000, from: 1, shard: "1/1", planOf: func(seed uint64) *plan.Plan {
		if seed == 3 {
			interrupt()
		}
		plan := fault.Alone(seed, fault.DaemonRestart)
		return &plan
	}}
	var out bytes.Buffer
	err := c.run(ctx, &out, os.Stderr)
	if err == nil || !strings.HasPrefix(err.Error(), "interrupted after ") {
		t.Errorf("the campaign ends with %v", err)
	}
	if n := c.sum.Seeds; n == 0 || n == 1000 || !strings.Contains(out.String(), "seeds held every invariant") {
		t.Errorf("the summary of %d seeds:\n%s", n, &out)
	}
}

func TestSoak_FailsForOneLostWrite(t *testing.T) {
	t.Parallel()
	p := plan.Plan{Nodes: 1, Claim: "route53", Loss: states.HaltOnTotalLoss, Chaos: plan.Span(2 * time.Minute)}
	p.Only = []plan.Fault{{Kind: fault.Canary, At: plan.Span(time.Minute), Node: 1}}
	c := campaign{seeds: 1, from: 1, shard: "1/1", save: t.TempDir(), keepGoing: true, isSoak: true}
	c.planOf = func(uint64) *plan.Plan { return &p }
	c.sum.Seeds = 999 // have held
	var out bytes.Buffer
	err := c.run(t.Context(), &out, os.Stderr)
	if err == nil || !strings.Contains(err.Error(), "which is a lost write") {
		t.Errorf("the soak ends with %v", err)
	}
	if !strings.Contains(out.String(), "S2 was broken in 1 of 1000 seeds") {
		t.Errorf("the summary does not count the violation:\n%s", &out)
	}
}
