package scenario

import (
	"embed"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/fault"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

//go:embed testdata/*.txt
var files embed.FS

// Scenario is a scripted run of the simulator.
type Scenario struct {
	Name string
	Plan plan.Plan // with the steps as its script
	Text string    // of the file
}

// All returns the scenarios of testdata, in the order of their names.
func All() ([]Scenario, error) {
	entries, err := files.ReadDir("testdata")
	if err != nil {
		return nil, err
	}
	all := make([]Scenario, len(entries))
	for i, f := range entries {
		text, err := files.ReadFile(path.Join("testdata", f.Name()))
		if err != nil {
			return nil, err
		}
		s := Scenario{Name: strings.TrimSuffix(f.Name(), ".txt"), Text: string(text)}
		if s.Plan, err = parse(s.Text); err != nil {
			return nil, fmt.Errorf("%s: %w", f.Name(), err)
		}
		s.Plan.Scenario = s.Name
		all[i] = s
	}
	return all, nil
}

// parse makes a plan of a scenario. Lines up to "launch" or "cluster" describe the group, the others are the steps.
func parse(text string) (plan.Plan, error) {
	p := plan.Plan{Seed: 1, Claim: "route53", Loss: states.HaltOnTotalLoss, Quiet: plan.Span(2 * time.Minute), Only: []plan.Fault{}}
	n := 0
	for line := range strings.Lines(text) {
		n++
		words := wordsOf(line)
		if len(words) == 0 {
			continue
		}
		var err error
		if p.Nodes == 0 {
			err = set(&p, words)
		} else if _, err = parseStep(words); err == nil {
			p.Script = append(p.Script, strings.Join(words, " "))
		}
		if err != nil {
			return p, fmt.Errorf("line %d: %q: %w", n, strings.TrimSpace(line), err)
		}
	}
	if !slices.Contains(p.Script, "stabilize") {
		return p, fmt.Errorf("no step is stabilize, so that the cluster would not have to become whole")
	}
	return p, nil
}

// wordsOf are the words of a step. Text after # is a comment, and a line that begins with > says what happened.
func wordsOf(line string) []string {
	line, _, _ = strings.Cut(line, "#")
	if strings.HasPrefix(line, ">") {
		return nil
	}
	return strings.Fields(line)
}

// set reads a line that describes the group.
//
//	seed 7 | default-stack | hook | scale-in-waits | drain 30s | latency 100ms | unhealthy together (or immediately) | wants 3.6 (or 3.5, which leads to 3.7 too; or 2.3, which leads to 3.0) | claim s3 | archive 15s | total-loss new | replace-unhealthy 2m | recover-after 5m | regions 2 | external 3 | routed | encrypted | late c 5m | launch 3 | cluster 3
//
// "cluster 3" is "launch 3" and "wait whole", without the lines that say how the cluster formed.
func set(p *plan.Plan, words []string) error {
	switch len(words) {
	case 1:
		switch words[0] {
		case "hook":
			p.Hook = true
			return nil
		case "default-stack":
			p.UseDefaultStack()
			return nil
		case "scale-in-waits":
			p.ScaleInWaits = true
			return nil
		case "routed":
			p.Routed = true
			return nil
		case "encrypted": // with the authority key "old"
			p.Rekey = never
			return nil
		}
	case 2:
		return setTo(p, words[0], words[1])
	case 3:
		late, err := time.ParseDuration(words[2])
		if words[0] == "late" && len(words[1]) == 1 && err == nil {
			p.Only = append(p.Only, plan.Fault{Kind: fault.LateLaunch, Node: numberOf(words[1]), Site: "boot", Nth: 1, For: plan.Span(late)})
			return nil
		}
	}
	return fmt.Errorf("no such line before launch")
}

func setTo(p *plan.Plan, what, value string) (err error) {
	switch what {
	case "seed":
		p.Seed, err = strconv.ParseUint(value, 10, 64)
	case "wants":
		p.Old = value == plan.OldServers[0].String()
		p.Long = value == plan.LongServers[0].String()
		p.Newer, err = newerFor(p, value)
	case "claim":
		p.Claim = value
		if value != "route53" && value != "s3" {
			err = fmt.Errorf("the claim is in route53 or s3, and not in %q", value)
		}
	case "regions":
		if p.Regions, err = strconv.Atoi(value); err == nil && (p.Regions < 1 || p.Regions > len(world.Regions)) {
			err = fmt.Errorf("there are %d regions", len(world.Regions))
		}
	case "replace-unhealthy":
		p.Replace, err = span(value)
	case "drain":
		p.Drain, err = span(value)
	case "latency":
		p.Latency, err = span(value)
	case "unhealthy":
		if p.Answers.Unhealthy = awsfake.Unhealthy(value); value != string(awsfake.Together) && value != string(awsfake.Immediately) {
			err = fmt.Errorf("want %s or %s", awsfake.Together, awsfake.Immediately)
		}
	case "marks":
		if p.Answers.RationsMarks = true; value != "rationed" {
			err = fmt.Errorf("want rationed instead of %q", value)
		}
	case "recover-after":
		p.Recover, err = span(value)
	case "archive": // every so often; a total loss is then restored, as by default
		p.Loss = states.RestoreOnTotalLoss
		p.Archive, err = span(value)
	case "total-loss":
		p.Loss = states.TotalLoss(value)
	case "external":
		p.External, err = strconv.Atoi(value)
	case "launch":
		p.Nodes, err = strconv.Atoi(value)
	case "cluster":
		p.Script = []string{"wait whole"}
		p.Nodes, err = strconv.Atoi(value)
	default:
		err = fmt.Errorf("no such line before launch")
	}
	return err
}

func span(text string) (plan.Span, error) {
	d, err := time.ParseDuration(text)
	return plan.Span(d), err
}

// never is later than the end of every run.
const never = plan.Span(1000 * time.Hour)

// newerFor is the Newer of a plan whose daemons want this minor from now on.
func newerFor(p *plan.Plan, minor string) (plan.Span, error) {
	switch minor {
	case p.Oldest().String():
		return never, nil
	case p.Newest().String():
		return 0, nil
	}
	return 0, fmt.Errorf("the way is %v: want its begin or its end", p.Servers())
}
