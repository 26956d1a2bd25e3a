package states

import (
	"fmt"
	"slices"
	"strings"

	"github.com/looplab/fsm"
)

// Diagram returns the table of edges as a Mermaid diagram. looplab/fsm draws it from a new machine, because it marks the
// current state as the first.
func Diagram() (string, error) {
	out, err := fsm.VisualizeForMermaidWithGraphType(newFSM(), fsm.StateDiagram)
	if err != nil {
		return "", fmt.Errorf("draw the diagram: %w", err)
	}
	return strings.TrimRight(out, "\n") + "\n    Leaving --> [*]\n", nil
}

// DutyTable returns a Markdown table of the duties in their order, and the states in which each runs.
func DutyTable() string {
	heading, line := "| Duty |", "|---|"
	for _, state := range States() {
		heading += " " + string(state) + " |"
		line += ":-:|"
	}
	rows := []string{heading, line}
	for _, d := range duties {
		row := "| " + d.name + " |"
		for _, state := range States() {
			if slices.Contains(d.in, state) {
				row += " x"
			}
			row += " |"
		}
		rows = append(rows, row)
	}
	return strings.Join(rows, "\n") + "\n"
}
