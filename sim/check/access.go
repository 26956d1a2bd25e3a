package check

import (
	"fmt"
	"slices"

	"github.com/etcd-appliance/etcd-appliance/sim/etcdfake"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
)

// judgedUsers returns the users of the serving cluster; nil if the run has no change of access, or
// the data was changed by hand.
func (c *Checker) judgedUsers() *etcdfake.Users {
	w := c.world
	if len(w.History.Access.Apps) == 0 || w.History.IsTampered {
		return nil
	}
	served := w.Served()
	if served == nil || !served.HasQuorum() || !served.IsEnforced() {
		return nil
	}
	w.History.Access.FollowCluster(served.ID(), w.Plan.Archive > 0)
	return served.Users()
}

// keepsAccess is S19.
func (c *Checker) keepsAccess() error {
	users, access := c.judgedUsers(), &c.world.History.Access
	if users == nil {
		return nil
	}
	for _, r := range access.Removed {
		if users.Permits(r.Right) {
			return fmt.Errorf("%+v was taken away, and is permitted", r.Right)
		}
		for _, n := range c.world.Nodes {
			if r.IsConfirmed && slices.Contains(n.Etcd.Watches(), r.Right) {
				return fmt.Errorf("the removal of %+v has succeeded, and its watch on %s continues", r.Right, n)
			}
		}
	}
	for _, app := range access.Apps {
		for _, r := range app.Rights() {
			if !app.IsUnknown && !r.Writes && !users.Permits(r) {
				return fmt.Errorf("%+v was granted, and is denied", r)
			}
		}
	}
	return nil
}

// settlesAccess is L9.
func settlesAccess(q *Quiet) error {
	users := q.check.judgedUsers()
	if users == nil || q.pending != "" {
		return nil
	}
	for _, n := range q.world.Nodes {
		if i := slices.IndexFunc(n.Etcd.Watches(), func(r etcdfake.Right) bool { return !users.Permits(r) }); i >= 0 {
			return fmt.Errorf("the watch %+v continues on %s without its permission", n.Etcd.Watches()[i], n)
		}
	}
	for _, app := range q.world.History.Access.Apps {
		if err := writesAsOrdered(app, users); err != nil {
			return err
		}
	}
	return nil
}

func writesAsOrdered(app *world.Tenant, users *etcdfake.Users) error {
	for _, r := range app.Rights() {
		if !app.IsUnknown && r.Writes && users.Permits(r) == app.IsTooBig {
			return fmt.Errorf("%+v is permitted: %t, and the application exceeds its limit: %[2]t", r, app.IsTooBig)
		}
	}
	return nil
}
