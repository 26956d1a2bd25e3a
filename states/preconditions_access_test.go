package states

import "slices"

// refusedAccess is [refused] for the commands that concern users and roles.
func refusedAccess(o *Observation, s State, c Command) string {
	a := &o.Access
	if anchor, is := c.(AnchorLocks); is {
		return unless(!anchor.Holds || o.Process.Running == Yes, "no server runs")
	}
	if a.Cluster != o.Cluster.Local.ClusterID || o.Cluster.Local.Answers != Yes {
		return "the users are not those of the own server"
	}
	leads := s == LeadingHousekeeping
	switch c := c.(type) {
	case EndWatches:
		isRemoval := a.Epoch.IsEnforced == Yes && a.Handled.IsEnforced == Yes && a.HarmlessUntil != a.Epoch.Removals
		return unless(c.Epoch == a.Epoch && c.Epoch != a.Handled && (c.Resets || !isRemoval), "the epoch is handled, or a removal ends no watch")
	case ConfirmEpoch:
		return unless(c.Epoch == a.Handled, "the watches of that epoch have not been ended")
	case RecordCertificates:
		return unless(leads || !c.Repairs, "only the leader repairs")
	case RepairAccess:
		return unless(leads && c.Revision == a.Revision, "not the leader, or other users")
	case LimitApplication:
		isOver := slices.ContainsFunc(a.Applications, func(app Application) bool {
			return app.Name == c.Name && app.MaxSize != 0 && (app.Size > app.MaxSize || app.SizeAt.IsZero())
		})
		return unless(leads && c.Revision == a.Revision && c.Stops == isOver, "not the leader, or the size says otherwise")
	}
	return unless(leads, "not the leader")
}
