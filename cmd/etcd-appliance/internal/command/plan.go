package command

import (
	"bytes"
	"io"
	"regexp"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/operator"
)

// Plan is what --json prints for a command that changes something.
type Plan struct {
	Command string `json:"command"`
	Cluster string `json:"cluster,omitempty"`
	// Changes says that the command would change something.
	Changes bool       `json:"changes"`
	Lines   []PlanLine `json:"plan"`
}

// PlanLine is a line of a plan. The label, such as Keeps or Loses, is for programs, and the text for people.
type PlanLine struct {
	Label string `json:"label,omitempty"`
	Text  string `json:"text"`
}

// collectedPlan is the output of a dry run. It may come from an instance, which sends only text.
type collectedPlan struct {
	bytes.Buffer
	out io.Writer
}

// labelled matches a line whose label is padded to a column.
var labelled = regexp.MustCompile(`^([A-Z][a-z]+(?: [a-z]+)?|[A-Z]{2}[A-Z]+)  +(\S.*)`)

func (p *collectedPlan) print(c *Call) error {
	plan, label := Plan{Command: strings.Join(c.path(), " "), Cluster: c.Name, Lines: []PlanLine{}}, ""
	for line := range strings.Lines(p.String()) {
		text := strings.TrimSpace(line)
		if m := labelled.FindStringSubmatch(line); m != nil {
			label, text = m[1], m[2]
		} else if !strings.HasPrefix(line, " ") { // else it continues the line above
			label = ""
		}
		if text == operator.DryRunLine {
			plan.Changes = true
		} else if text != "" {
			plan.Lines = append(plan.Lines, PlanLine{label, text})
		}
	}
	c.Out = p.out
	return c.PrintJSON(plan)
}
