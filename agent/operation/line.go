package operation

import (
	"fmt"
	"strings"
)

// Line is one statement of a plan. The label, such as Keeps or Loses, is for programs, and the text
// for people. A line without a label is a remark.
type Line struct {
	// What the line is about, such as `Loses`, `Unchecked` or `Warning`. A remark has no label.
	Label string `json:"label,omitempty"`
	// The statement, as text for people.
	Text string `json:"text"`
	// True if the line continues the one above, whose label it has.
	Continues bool `json:"continues,omitempty"`
	// True for a warning that --yes does not confirm.
	NeedsPerson bool `json:"needs_confirmation,omitempty"`
}

// Warning is the label of a line that names a risk.
const Warning = "Warning"

// String renders the line for people.
func (l Line) String() string {
	switch {
	case l.Continues:
		l.Label = ""
	case l.Label == "":
		return l.Text
	case l.NeedsPerson:
		l.Label = strings.ToUpper(l.Label)
	}
	return fmt.Sprintf("%-10s %s", l.Label, strings.ReplaceAll(l.Text, "\n", "\n           "))
}

// add appends a line to a plan.
func (p *Plan) add(label, format string, args ...any) {
	p.addLine(Line{Label: label, Text: fmt.Sprintf(format, args...)})
}

// requirePerson appends a warning that --yes does not confirm.
func (p *Plan) requirePerson(format string, args ...any) {
	p.NeedsPerson = true
	p.addLine(Line{Label: Warning, Text: fmt.Sprintf(format, args...), NeedsPerson: true})
}

func (p *Plan) addMissing() {
	for _, missing := range p.Missing {
		p.add(Warning, "%s", missing)
	}
}

func (p *Plan) addLine(l Line) {
	p.Lines = append(p.Lines, l)
	p.Text += l.String() + "\n"
}
