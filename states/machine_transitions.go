package states

import "slices"

// Edge is one transition in the diagram.
type Edge struct {
	From State
	On   Event
	To   State
}

// edges is the only table of transitions: looplab/fsm runs it, and the diagram is drawn from it. Every daemon starts in
// Discovering. Its state is not stored on disk, because everything it needs can be observed.
var edges = []Edge{
	{Discovering, FoundData, Running},
	{Discovering, FoundCluster, Joining},
	{Discovering, BootstrapDue, Bootstrapping},
	{Discovering, StopRequested, Leaving},

	{Bootstrapping, FoundData, Running},
	{Bootstrapping, Serving, Running},
	{Bootstrapping, StartOver, Discovering},
	{Bootstrapping, StopRequested, Leaving},

	{Joining, Serving, Running},
	{Joining, StartOver, Discovering},
	{Joining, StopRequested, Leaving},

	{Running, StillLearner, Joining},
	{Running, StartOver, Discovering},
	{Running, WonLeadership, LeadingHousekeeping},
	{Running, UpgradeDue, Upgrading},
	{Running, StopRequested, Leaving},

	{LeadingHousekeeping, LostLeadership, Running},
	{LeadingHousekeeping, UpgradeDue, Upgrading},
	{LeadingHousekeeping, StopRequested, Leaving},

	{Upgrading, UpgradeEnded, Running},
	{Upgrading, StartOver, Discovering},
	{Upgrading, StopRequested, Leaving},
}

// Edges returns the transitions, in the order of the table.
func Edges() []Edge { return slices.Clone(edges) }

// Edges returns the edges that a decision has taken.
func (d *Decision) Edges() (taken []Edge) {
	at := d.From
	for _, event := range d.Path {
		i := slices.IndexFunc(edges, func(e Edge) bool { return e.From == at && e.On == event })
		if i < 0 {
			return taken // not an edge of the state machine
		}
		taken, at = append(taken, edges[i]), edges[i].To
	}
	return taken
}
