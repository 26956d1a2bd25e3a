package states

import (
	"fmt"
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
