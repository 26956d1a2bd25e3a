package states

import "slices"

// Edge is a transition of the state machine: in state From, the event On leads to state To.
type Edge struct {
	From State
	On   Event
	To   State
}

// edges is the only table of transitions. looplab/fsm runs the table, and the diagram is drawn from
// the same table. Every daemon starts in Discovering. The state is not stored on disk, because a
// new daemon can observe every fact that the rules need.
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

// Edges returns the transitions that the decision took, in order.
func (d *Decision) Edges() (taken []Edge) {
	state := d.From
	for _, event := range d.Path {
		i := slices.IndexFunc(edges, func(e Edge) bool { return e.From == state && e.On == event })
		if i < 0 {
			return taken // not an edge of the state machine
		}
		taken = append(taken, edges[i])
		state = edges[i].To
	}
	return taken
}
