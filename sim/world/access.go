package world

import (
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/sim/etcdfake"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
)

// AccessChanges is the fault for which daemons follow the users and roles.
const AccessChanges plan.Kind = "access changes"

// The orders of an operator for an application.
const (
	Admit      = "admit" // with two IAM roles, to both of its prefixes
	Narrow     = "narrow"
	ReadOnly   = "read-only"
	RemoveRole = "remove-role"
	Dismiss    = "dismiss"
	Leak       = "leak" // it gets a size limit, and exceeds it
	Unlimit    = "unlimit"
)

// Access is what an operator has ordered, and has been told. The checks compare etcd with it.
type Access struct {
	Cluster uint64 // that the orders went to
	Apps    []*Tenant
	Removed []*Removal
	// Archived are the records of removals that the archive has.
	Archived grants.Records
	// AwaitsAuth says that an empty cluster has started, and has not had authentication yet.
	AwaitsAuth bool
}

// Ordered says which data has the result of an order.
type Ordered struct {
	Cluster, Revision uint64        // the auth revision of that cluster after the order
	ArchivedAt        time.Duration // when a snapshot first had that revision; 0: none has
	// MayBeUndone says that the cluster was replaced, and neither the data nor the archive had the order.
	MayBeUndone bool
}

// follow is called when a restored or an empty cluster replaces the order's cluster.
func (o *Ordered) follow(c *etcdfake.Cluster, r Restored) {
	if o.ArchivedAt != 0 && o.ArchivedAt <= r.Begun {
		return
	}
	isInData := r.Cluster == o.Cluster && r.Users >= o.Revision
	*o = Ordered{Cluster: c.ID(), Revision: c.Users().Revision, MayBeUndone: o.MayBeUndone || !isInData}
}

// sizeLimit is the limit that the order [Leak] sets.
const sizeLimit = 1 << 20

// Tenant is an application.
type Tenant struct {
	Name     string
	Users    []string // in the certificates of its IAM roles
	Keys     []string // one of each prefix
	IsReader bool
	HasLimit bool
	Ordered  // the last order
}

// IsTooBig reports whether the application exceeds its size limit.
func (t *Tenant) IsTooBig(u *etcdfake.Users) bool {
	return t.HasLimit && u.Stored(t.Keys[0]) > sizeLimit
}

// Rights returns what the application is meant to be permitted, apart from its size limit.
func (t *Tenant) Rights() (rights []etcdfake.Right) {
	for _, user := range t.Users {
		for _, key := range t.Keys {
			rights = append(rights, etcdfake.Right{User: user, Key: key})
			if !t.IsReader {
				rights = append(rights, etcdfake.Right{User: user, Key: key, Writes: true})
			}
		}
	}
	return rights
}

// Removal is a right that an operator has taken away.
type Removal struct {
	etcdfake.Right
	IsForGood   bool     // no later order can give it back
	IsConfirmed bool     // the command has succeeded
	Down        []string // the members of which the command has said that they do not respond
	IsRestored  bool     // its cluster was replaced by one with restored data
	Ordered
}

func (w *World) followsAccess() bool {
	return w.Plan.Makes(AccessChanges) || slices.ContainsFunc(w.Plan.Script, func(step string) bool { return strings.HasPrefix(step, "access ") })
}

// FollowAccess notes what a cluster must have of the orders, if it has replaced the last one.
func (w *World) FollowAccess(c *etcdfake.Cluster) {
	a := &w.History.Access
	if a.Cluster != c.ID() {
		r, isRestored := w.History.Restored[c.ID()]
		a.Cluster = c.ID()
		if !isRestored {
			a.Apps, a.AwaitsAuth = nil, true
		}
		for _, t := range a.Apps {
			t.follow(c, r)
		}
		for _, removal := range a.Removed {
			removal.follow(c, r)
			removal.IsRestored = removal.IsRestored || isRestored
		}
	}
	a.AwaitsAuth = a.AwaitsAuth && !c.IsEnforced()
}

func (a *Access) tenant(name string) *Tenant {
	i := slices.IndexFunc(a.Apps, func(t *Tenant) bool { return t.Name == name })
	if i < 0 {
		i, a.Apps = len(a.Apps), append(a.Apps, &Tenant{Name: name})
	}
	return a.Apps[i]
}

// OrderAccess runs a command with the plans of the real one, and reports whether that was possible.
// The application has opened its watches before.
func (w *World) OrderAccess(order, name string) bool {
	c, a := w.Served(), &w.History.Access
	on := slices.IndexFunc(w.Nodes, func(n *Node) bool { return n.Serves() && !n.Etcd.IsOnLoopback() })
	if on < 0 || !c.IsEnforced() || !c.HasQuorum() {
		return false
	}
	w.FollowAccess(c)
	t := a.tenant(name)
	if order != Admit && (len(t.Users) == 0 || t.MayBeUndone) {
		order = Admit
	}
	had := t.Rights()
	for _, n := range w.Nodes {
		for _, r := range had {
			if !r.Writes {
				n.Etcd.OpenWatch(r)
			}
		}
	}
	p := c.Users().State().Plan(w.Time())
	p.Repair(a.Archived)
	t.order(order, p, c)
	c.ChangeUsers(p.Changes()...)

	a.Removed = slices.DeleteFunc(a.Removed, func(r *Removal) bool {
		return (!r.IsForGood || !w.MustLast(r)) && slices.Contains(t.Rights(), r.Right)
	})
	ordered := Ordered{Cluster: c.ID(), Revision: c.Users().Revision}
	var removed []*Removal
	for _, r := range had {
		if !t.MayBeUndone && !slices.Contains(t.Rights(), r) {
			isForGood := !slices.Contains(t.Users, r.User)
			removed = append(removed, &Removal{Right: r, IsForGood: isForGood, Ordered: ordered})
		}
	}
	t.Ordered, a.Removed = ordered, append(a.Removed, removed...)
	if len(removed) > 0 {
		w.lockOut(w.Nodes[on], c, removed)
	}
	return true
}

// MustLast reports whether a removal cannot have been undone. With an archive, a command that
// succeeds promises that.
func (w *World) MustLast(r *Removal) bool {
	return !r.MayBeUndone || (r.IsConfirmed && w.Plan.Archive > 0)
}

func (t *Tenant) order(order string, p *grants.Plan, c *etcdfake.Cluster) {
	keys, roles := []string{"/" + t.Name + "/a/", "/" + t.Name + "/b/"}, []string{"arn:" + t.Name + "-1", "arn:" + t.Name + "-2"}
	switch order {
	case Admit:
		t.Keys, t.IsReader = keys, false
	case Narrow:
		t.Keys = keys[:1]
	case ReadOnly:
		t.IsReader = true
	case RemoveRole:
		p.Disallow(roles[1])
		t.Users = t.Users[:1]
		return
	case Dismiss:
		p.Dismiss(t.Name)
		t.Users, t.HasLimit = nil, false
		return
	case Leak:
		p.SetMaxSize(t.Name, sizeLimit)
		c.Store(keys[0], 2*sizeLimit)
		t.HasLimit = true
		return
	}
	if order == Unlimit || t.MayBeUndone {
		p.SetMaxSize(t.Name, 0)
		t.HasLimit = false
	}
	var permissions []grants.Permission
	for _, key := range t.Keys {
		permissions = append(permissions, grants.ToPrefix(key, !t.IsReader))
	}
	p.Grant(t.Name, permissions)
	if order == Admit {
		t.Users = nil
		for _, role := range roles {
			p.Allow(role, t.Name)
			t.Users = append(t.Users, p.After.Records().UserOf(role))
		}
	}
}
