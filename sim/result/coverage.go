package result

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Recently is how long after a fault an edge still counts as taken under it.
const Recently = time.Minute

// Edge is an edge of the state machine.
type Edge struct {
	From states.State
	On   states.Event
}

func (e Edge) String() string { return string(e.From) + ": " + string(e.On) }

// Counts has a number for each class of faults.
type Counts map[plan.Kind]uint64

// GoalCounts has a number for each goal.
type GoalCounts [Goals]uint64

// Coverage is what has happened in some runs.
type Coverage struct {
	Faults Counts             // how many of each class happened
	Edges  map[Edge]*EdgeSeen // the edges that were taken
	Goals  GoalCounts         // how often each goal was reached
}

// EdgeSeen is how often an edge was taken, and how often within a minute after a fault of each class had struck the daemon's instance or
// the cluster. A rule that is never used under faults is not tested.
type EdgeSeen struct {
	Taken uint64
	Under Counts
}

// Add adds the coverage of other runs.
func (c *Coverage) Add(o *Coverage) {
	if c.Faults == nil {
		c.Faults = Counts{}
	}
	for k, n := range o.Faults { // in any order: sums of integers
		c.Faults[k] += n
	}
	for g, n := range o.Goals {
		c.Goals[g] += n
	}
	if c.Edges == nil {
		c.Edges = map[Edge]*EdgeSeen{}
	}
	for e, seen := range o.Edges { // in any order: sums of integers
		mine := c.Edges[e]
		if mine == nil {
			mine = &EdgeSeen{Under: Counts{}}
			c.Edges[e] = mine
		}
		mine.Taken += seen.Taken
		for k, n := range seen.Under { // in any order: sums of integers
			mine.Under[k] += n
		}
	}
}

// Diagram returns the edges of the state machine in the order of its table, and where each leads.
func Diagram() (order []Edge, to map[Edge]states.State) { return edges, leads }

var edges, leads = func() (order []Edge, to map[Edge]states.State) {
	to = map[Edge]states.State{}
	for _, e := range states.Edges() {
		edge := Edge{e.From, e.On}
		order, to[edge] = append(order, edge), e.To
	}
	return order, to
}()

// Missed lists the goals that no run reached.
func (c *Coverage) Missed() (goals []Goal) {
	for g, n := range c.Goals {
		if n == 0 {
			goals = append(goals, Goal(g))
		}
	}
	return goals
}

// Print prints a table of faults and edges, and the goals.
func (c *Coverage) Print(out io.Writer) {
	fmt.Fprint(out, "\nHow often each edge was taken, and how often within a minute after a fault:\n\n| fault | made |")
	edges, leads := Diagram()
	for _, e := range edges {
		fmt.Fprintf(out, " %c>%c |", Letters[e.From], Letters[leads[e]])
	}
	fmt.Fprint(out, "\n|---|---:|", strings.Repeat("---:|", len(edges)), "\n| *taken* | |")
	for _, e := range edges {
		fmt.Fprintf(out, " %d |", c.seen(e).Taken)
	}
	for _, k := range slices.Sorted(maps.Keys(c.Faults)) {
		fmt.Fprintf(out, "\n| %s | %d |", k, c.Faults[k])
		for _, e := range edges {
			fmt.Fprintf(out, " %d |", c.seen(e).Under[k])
		}
	}
	fmt.Fprint(out, "\n\n| goal | reached |\n|---|---:|\n")
	for g, n := range c.Goals {
		fmt.Fprintf(out, "| %s | %d |\n", Goal(g), n)
	}
}

func (c *Coverage) seen(e Edge) *EdgeSeen {
	if seen := c.Edges[e]; seen != nil {
		return seen
	}
	return &EdgeSeen{}
}
