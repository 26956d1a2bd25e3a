package check

import (
	"errors"
	"fmt"
	"slices"

	"github.com/etcd-appliance/etcd-appliance/sim/etcdfake"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/result"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
)

// judgedUsers returns the users of the serving cluster; nil if none serves, or the run has had no
// change of access.
func (c *Checker) judgedUsers() *etcdfake.Users {
	w := c.world
	if w.History.Access.Cluster == 0 {
		return nil
	}
	served := w.Served()
	if !served.HasQuorum() {
		return nil
	}
	w.FollowAccess(served)
	return served.Users()
}

// keepsAccess is S19.
func (c *Checker) keepsAccess() error {
	users, access := c.judgedUsers(), &c.world.History.Access
	if users == nil || (access.AwaitsAuth && !c.isPublished()) {
		return nil
	}
	isKnown := func(t *world.Tenant) bool { return !t.MayBeUndone }
	mayLackAuth := !access.AwaitsAuth && !slices.ContainsFunc(access.Apps, isKnown)
	if !users.IsEnforced && !c.excuses(orderNotStored, mayLackAuth) {
		return errors.New("the cluster serves without authentication")
	}
	for _, r := range access.Removed {
		if err := c.staysRemoved(r, users); err != nil {
			return err
		}
	}
	for _, app := range access.Apps {
		if err := c.staysGranted(app, users); err != nil {
			return err
		}
	}
	return nil
}

// isPublished reports whether DNS names a voter of the serving cluster.
func (c *Checker) isPublished() bool {
	return slices.ContainsFunc(c.world.Running(), func(n *world.Node) bool {
		return c.instance(n).withdrawal.published && voterOf(n, c.world.Served()) != nil
	})
}

func (c *Checker) staysRemoved(r *world.Removal, users *etcdfake.Users) error {
	if users.Permits(r.Right) && !c.excuses(orderNotStored, !c.world.MustLast(r)) {
		return fmt.Errorf("%+v was taken away, and is permitted", r.Right)
	}
	if !r.IsConfirmed || !c.world.MustLast(r) {
		return nil
	}
	for _, n := range c.world.Nodes {
		if slices.Contains(n.Etcd.Watches(), r.Right) && !slices.Contains(r.Down, n.ID) {
			return fmt.Errorf("the removal of %+v has succeeded, and its watch on %s continues", r.Right, n)
		}
	}
	if c.world.Plan.Tier == plan.Guarantees {
		c.reachedOnce(result.RemovalInGuarantees)
	}
	if r.IsForGood && r.IsRestored {
		c.reachedOnce(result.DismissalRestored)
	}
	return nil
}

func (c *Checker) staysGranted(app *world.Tenant, users *etcdfake.Users) error {
	for _, r := range app.Rights() {
		if !r.Writes && !users.Permits(r) && !c.excuses(orderNotStored, app.MayBeUndone) {
			return fmt.Errorf("%+v was granted, and is denied", r)
		}
	}
	if len(app.Users) > 0 && !app.MayBeUndone && app.Cluster != c.world.History.Access.Cluster {
		c.reachedOnce(result.GrantRestored)
	}
	return nil
}

// noteArchivedAccess notes the orders that a snapshot has.
func (c *Checker) noteArchivedAccess(cluster, authRevision uint64) {
	for _, app := range c.world.History.Access.Apps {
		if app.ArchivedAt == 0 && app.Cluster == cluster && app.Revision <= authRevision {
			app.ArchivedAt = c.world.Now
		}
	}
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
		if err := q.check.writesAsOrdered(app, users); err != nil {
			return err
		}
	}
	return nil
}

func (c *Checker) writesAsOrdered(app *world.Tenant, users *etcdfake.Users) error {
	isTooBig := app.IsTooBig(users)
	for _, r := range app.Rights() {
		if r.Writes && users.Permits(r) == isTooBig && !c.excuses(orderNotStored, app.MayBeUndone) {
			return fmt.Errorf("%+v is permitted: %t, and the application exceeds its limit: %[2]t", r, isTooBig)
		}
		if r.Writes && isTooBig && !users.Permits(r) {
			c.reachedOnce(result.ApplicationStopped)
		}
	}
	return nil
}
