package world

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/sim/etcdfake"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/states"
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

	before map[uint64]*etcdfake.Users // the last order, by cluster
}

// Tenant is an application.
type Tenant struct {
	Name      string
	Users     []string // in the certificates of its IAM roles
	Keys      []string // one of each prefix
	IsReader  bool
	IsTooBig  bool
	IsUnknown bool // a restore may have undone the last order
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
	IsForGood   bool // no later order can give it back
	IsConfirmed bool // the command has succeeded
}

func (w *World) followsAccess() bool {
	return w.Plan.Makes(AccessChanges) || slices.ContainsFunc(w.Plan.Script, func(step string) bool { return strings.HasPrefix(step, "access ") })
}

// FollowCluster forgets what a new cluster need not have kept.
func (a *Access) FollowCluster(id uint64, isArchived bool) {
	if a.Cluster == id {
		return
	}
	a.Cluster = id
	a.Removed = slices.DeleteFunc(a.Removed, func(r *Removal) bool { return !r.IsConfirmed || !isArchived })
	for _, t := range a.Apps {
		t.IsUnknown = true
	}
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
	if c == nil || !c.IsEnforced() || !slices.ContainsFunc(w.Nodes, func(n *Node) bool { return n.Serves() && !n.Etcd.IsOnLoopback() }) || !c.HasQuorum() {
		return false
	}
	a.FollowCluster(c.ID(), w.Plan.Archive > 0)
	t := a.tenant(name)
	if order != Admit && (len(t.Users) == 0 || t.IsUnknown) {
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
	if a.before == nil {
		a.before = map[uint64]*etcdfake.Users{}
	}
	a.before[c.ID()] = c.Users()
	p := c.Users().State().Plan(w.Time())
	p.Repair(a.Archived)
	t.order(order, p, c)
	c.ChangeUsers(p.Changes()...)

	a.Removed = slices.DeleteFunc(a.Removed, func(r *Removal) bool { return !r.IsForGood && slices.Contains(t.Rights(), r.Right) })
	var removed []*Removal
	for _, r := range had {
		if !t.IsUnknown && !slices.Contains(t.Rights(), r) {
			removed = append(removed, &Removal{Right: r, IsForGood: !slices.Contains(t.Users, r.User)})
		}
	}
	t.IsUnknown, a.Removed = false, append(a.Removed, removed...)
	w.awaitRemoval(c, c.Users().State(), removed, w.Now+10*time.Minute)
	return true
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
		t.Users, t.IsTooBig = nil, false
		return
	case Leak:
		p.SetMaxSize(t.Name, 1<<20)
		c.Store(keys[0], 2<<20)
		t.IsTooBig = true
		return
	}
	if order == Unlimit || t.IsUnknown {
		p.SetMaxSize(t.Name, 0)
		t.IsTooBig = false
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

// awaitRemoval waits for every voter's receipt, as the command does. It leaves the archive to the leader.
func (w *World) awaitRemoval(c *etcdfake.Cluster, after *grants.State, removed []*Removal, end time.Duration) {
	if len(removed) == 0 || w.Now > end || w.Served() != c {
		return
	}
	receipts := effects.ReceiptsIn(c.Receipts(), c.Users().State().Records())
	lacksReceipt := slices.ContainsFunc(c.Members(), func(m states.Member) bool {
		return !m.Learner && !slices.ContainsFunc(receipts, func(r states.Receipt) bool { return r.Member == m.ID && r.Epoch.Removals >= after.Removals() })
	})
	if lacksReceipt || (w.Plan.Archive > 0 && len(after.Records().Removals().Without(w.History.Access.Archived)) > 0) {
		w.At(time.Second, func() { w.awaitRemoval(c, after, removed, end) })
		return
	}
	for _, r := range removed {
		r.IsConfirmed = true
	}
}

// InheritAccess is less kind than the real one. Only a member's data has the last order, and all other
// data depends on the archive's removals.
func (d *database) InheritAccess(ctx context.Context, store archive.Store, c states.RestoreData) error {
	w := d.daemon.Node.World
	source := w.Etcd.Cluster(d.from.Cluster)
	if !w.followsAccess() || source == nil {
		return nil
	}
	users := *source.Users()
	if older := w.History.Access.before[source.ID()]; older != nil && !c.Kept {
		users = *older
	}
	if store != nil {
		removals, err := archive.Removals(ctx, store)
		if err != nil && (!c.Kept || len(c.Replaced) == 0 || c.Replaced[len(c.Replaced)-1] != source.ID()) {
			return err
		}
		p := users.State().Plan(time.Time{})
		p.Repeat(removals)
		for _, change := range p.Changes() {
			users.Change(change)
		}
	}
	d.data.Users = &users
	return nil
}
