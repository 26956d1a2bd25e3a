package etcdfake

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// The calls for users and roles.
const (
	Grants      Action = "Grants"
	ChangeUsers Action = "ChangeUsers"
	Measure     Action = "Measure"
)

// Users are the users and roles of a cluster, and how much its applications store.
type Users struct {
	IsEnforced bool
	Revision   uint64
	roles      map[string][]string // of each user
	ranges     map[string][]grants.Permission
	stored     map[string]int64 // bytes, by key
}

func (u *Users) clone() Users {
	c := *u
	c.roles, c.ranges, c.stored = map[string][]string{}, map[string][]grants.Permission{}, map[string]int64{}
	maps.Copy(c.roles, u.roles)
	maps.Copy(c.ranges, u.ranges)
	maps.Copy(c.stored, u.stored)
	return c
}

// State returns what root reads.
func (u *Users) State() *grants.State {
	c := u.clone()
	return &grants.State{IsEnforced: u.IsEnforced, Revision: u.Revision, Users: c.roles, Roles: c.ranges}
}

// Change is one request (server/auth/store.go). One that fails raises no revision.
func (u *Users) Change(c grants.Change) {
	*u = u.clone()
	roles, hasUser := u.roles[c.User]
	ranges, hasRole := u.ranges[c.Role]
	at := slices.IndexFunc(ranges, func(p grants.Permission) bool {
		return bytes.Equal(p.Key, c.Permission.Key) && bytes.Equal(p.End, c.Permission.End)
	})
	without := func(roles []string) []string {
		return slices.DeleteFunc(slices.Clone(roles), func(role string) bool { return role == c.Role })
	}
	switch {
	case c.Op == grants.AddUser && !hasUser:
		u.roles[c.User] = nil
	case c.Op == grants.DeleteUser && hasUser:
		delete(u.roles, c.User)
	case c.Op == grants.AddRole && !hasRole:
		u.ranges[c.Role] = nil
	case c.Op == grants.DeleteRole && hasRole:
		delete(u.ranges, c.Role)
		for user := range u.roles { // in any order: each has its own list
			u.roles[user] = without(u.roles[user])
		}
	case c.Op == grants.GrantRole && hasUser && (hasRole || c.Role == grants.Root) && !slices.Contains(roles, c.Role):
		u.roles[c.User] = append(slices.Clone(roles), c.Role)
	case c.Op == grants.RevokeRole && slices.Contains(roles, c.Role):
		u.roles[c.User] = without(roles)
	case c.Op == grants.GrantPermission && hasRole && at < 0:
		u.ranges[c.Role] = append(slices.Clone(ranges), c.Permission)
	case c.Op == grants.GrantPermission && hasRole:
		u.ranges[c.Role] = slices.Replace(slices.Clone(ranges), at, at+1, c.Permission)
	case c.Op == grants.RevokePermission && at >= 0:
		u.ranges[c.Role] = slices.Delete(slices.Clone(ranges), at, at+1)
	case c.Op != grants.ChangePassword || !hasUser:
		return
	}
	u.Revision++
}

// Right is what a user does with a key.
type Right struct {
	User, Key string
	Writes    bool // else it reads or watches
}

// Permits reports whether etcd would accept a request.
func (u *Users) Permits(r Right) bool {
	for _, role := range u.roles[r.User] {
		for _, p := range u.ranges[role] {
			if string(p.Key) <= r.Key && r.Key < string(p.End) && ((r.Writes && p.Write) || (!r.Writes && p.Read)) {
				return true
			}
		}
	}
	return !u.IsEnforced
}

// Users returns the present users and roles. The result never changes.
func (c *Cluster) Users() *Users {
	u := c.users
	u.IsEnforced, u.Revision = c.enforced, c.auth
	return &u
}

// pastUsers are the users of a log up to a length.
type pastUsers struct {
	upTo  uint64
	users *Users
}

// usersAt returns the users and roles in a log of some length.
func (c *Cluster) usersAt(length uint64) *Users {
	i := slices.IndexFunc(c.pastUsers, func(p pastUsers) bool { return length <= p.upTo })
	if i < 0 || length >= c.index || !c.world.StoresUsers {
		return c.Users()
	}
	return c.pastUsers[i].users
}

// storedUsers is usersAt for a copy of the data; nil unless [Options.StoresUsers] is set.
func (c *Cluster) storedUsers(length uint64) *Users {
	if !c.world.StoresUsers {
		return nil
	}
	return c.usersAt(length)
}

// ChangeUsers applies requests of root.
func (c *Cluster) ChangeUsers(changes ...grants.Change) { c.changeUsers(c.enforced, changes...) }

func (c *Cluster) changeUsers(isEnforced bool, changes ...grants.Change) {
	c.pastUsers = append(c.pastUsers, pastUsers{c.index, c.Users()})
	u := c.Users()
	u.IsEnforced = isEnforced
	for _, change := range changes {
		u.Change(change)
		c.grow(1)
	}
	c.setUsers(u)
}

func (c *Cluster) setUsers(u *Users) { c.users, c.enforced, c.auth = *u, u.IsEnforced, u.Revision }

// Store makes a key so large, without a revision.
func (c *Cluster) Store(key string, size int64) {
	c.users = c.users.clone()
	c.users.stored[key] = size
	c.putBytes += float64(size)
}

// Stored returns the size of a key.
func (u *Users) Stored(key string) int64 { return u.stored[key] }

// OpenWatch opens a watch, if the server serves and permits it. It lasts as long as its connection.
func (n *Node) OpenWatch(r Right) {
	if n.Serves() && !n.IsOnLoopback() && !n.Sheds() && n.disk.cluster.Users().Permits(r) && !slices.Contains(n.proc.clients, r) {
		n.proc.clients = append(n.proc.clients, r)
	}
}

// Watches returns the applications' watches that get events.
func (n *Node) Watches() []Right {
	if n.proc == nil || len(n.proc.clients) == 0 || !n.Serves() {
		return nil
	}
	return n.proc.clients
}

// ResetClients implements [effects.Process].
func (v processView) ResetClients([]string) error {
	if v.proc != nil {
		v.proc.clients = nil
	}
	return nil
}

// Clients implements [effects.Process]. The fake's clients have no addresses.
func (processView) Clients() []string { return nil }

// RecordEpoch implements [effects.Disk].
func (v diskView) RecordEpoch(epoch states.Epoch) error {
	if v.DiskError == nil {
		v.epoch = epoch
	}
	return v.DiskError
}

// HandledEpoch implements [effects.Disk].
func (v diskView) HandledEpoch() states.Epoch { return v.epoch }

// asRoot sends a request that needs a quorum.
func (c *client) asRoot(a Action, endpoints []string, do func(*process) error) error {
	return c.change(a, endpoints, func(p *process) error {
		if err := p.serves(); err != nil {
			return err
		}
		return do(p)
	})
}

// Grants implements [effects.Users].
func (c *client) Grants(_ context.Context, endpoints []string) (s *grants.State, err error) {
	err = c.asRoot(Grants, endpoints, func(p *process) error { s = p.disk.cluster.Users().State(); return nil })
	return s, err
}

// Apply implements [effects.Users]. A full database takes these changes.
func (c *client) Apply(_ context.Context, endpoints []string, changes ...grants.Change) error {
	for _, change := range changes {
		if err := c.asRoot(ChangeUsers, endpoints, func(p *process) error { p.disk.cluster.ChangeUsers(change); return nil }); err != nil {
			return err
		}
	}
	return nil
}

// PutLeased implements [effects.Users]. The key outlasts its lease here.
func (c *client) PutLeased(_ context.Context, endpoint, key, value string, _ int64) error {
	return c.asRoot(Swap, []string{endpoint}, func(p *process) error {
		_, err := p.swap(effects.EtcdKey{Key: key, Value: value, Revision: p.disk.cluster.key(key).Revision}, nil)
		return err
	})
}

// AnchorLocks implements [effects.Users]. The fake has no Lock service.
func (*client) AnchorLocks(string) (stop func()) { return func() {} }

// Size implements [effects.Meter].
func (c *client) Size(_ context.Context, endpoint string, ranges []grants.Permission) (size int64, err error) {
	err = c.asRoot(Measure, []string{endpoint}, func(p *process) error {
		for key, bytes := range p.disk.cluster.users.stored { // in any order: it is a sum
			if slices.ContainsFunc(ranges, func(r grants.Permission) bool { return string(r.Key) <= key && key < string(r.End) }) {
				size += bytes
			}
		}
		return nil
	})
	return size, err
}

// SampleWrites implements [effects.Meter]. No application writes during the call, which takes no time.
func (c *client) SampleWrites(_ context.Context, endpoint string, over time.Duration, _ func(string, int)) (time.Duration, error) {
	return over, c.asRoot(Measure, []string{endpoint}, func(*process) error { return nil })
}
