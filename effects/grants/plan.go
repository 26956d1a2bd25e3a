package grants

import (
	"bytes"
	"slices"
	"strconv"
	"time"
)

// Plan is a list of changes. etcd has no transaction for users and roles. So the order is such that
// stopping anywhere grants nothing that neither the old nor the new state grants, and a new plan
// completes the rest.
type Plan struct {
	Before, After *State
	changes       []Change
	at            time.Time
}

// Plan returns a plan without changes. The time names the records of its removals.
func (s *State) Plan(at time.Time) *Plan { return &Plan{Before: s, After: s.Clone(), at: at} }

// do adds the changes that would have an effect.
func (p *Plan) do(changes ...Change) {
	for _, c := range changes {
		if p.After.apply(c) {
			p.changes = append(p.changes, c)
		}
	}
}

func add(r Record) Change    { return Change{Op: AddRole, Role: r.Role()} }
func remove(r Record) Change { return Change{Op: DeleteRole, Role: r.Role()} }

// IsEmpty reports whether the plan changes nothing.
func (p *Plan) IsEmpty() bool { return len(p.changes) == 0 }

// Changes returns the requests. If they raise [State.Removals] although every watch may continue, the
// last request records that, and the daemons disconnect no client.
func (p *Plan) Changes() []Change {
	from := p.Before.Removals()
	if p.After.Removals() == from || !p.Before.IsEnforced || p.Before.Revision == 0 {
		return p.changes
	}
	if earlier, until := p.Before.Harmless(); until == from {
		from = earlier
	}
	all := &Plan{After: p.After.Clone(), changes: slices.Clone(p.changes)}
	endsWatches := p.Disconnects()
	for _, r := range all.After.Records() {
		if r.Kind == harmless || (r.Kind == confirmed && endsWatches) {
			all.do(remove(r))
		}
	}
	if !endsWatches {
		all.do(add(Record{harmless, strconv.FormatInt(from, 10), strconv.FormatInt(all.After.Removals(), 10)}))
	}
	return all.changes
}

// Disconnects reports whether an open watch can lose its permission. etcd checks a write when it
// applies the write, but a watch only when it creates the watch.
func (p *Plan) Disconnects() bool {
	for user := range p.Before.Users { // in any order: one is enough
		if len(Beyond(readsOf(p.Before.permissionsOf(user)), p.After.permissionsOf(user))) > 0 {
			return true
		}
	}
	return slices.ContainsFunc(p.changes, func(c Change) bool {
		return c.Op == DeleteUser || c.Op == ChangePassword || (c.Op == RevokeRole && c.Role == Root)
	})
}

func readsOf(permissions []Permission) (reads []Permission) {
	for _, p := range permissions {
		if p.Read {
			reads = append(reads, Permission{Key: p.Key, End: p.End, Read: true})
		}
	}
	return reads
}

// Import moves the records out of keys. It precedes all other changes.
func (p *Plan) Import() {
	if p.After.Records().AreImported() {
		return
	}
	for _, r := range p.After.InKeys {
		p.do(add(r))
	}
	p.After.InKeys = nil
	p.do(add(Record{Kind: imported}))
}

// AddUser creates the user of an application. Without a password, only certificates work.
func (p *Plan) AddUser(name, password string) {
	p.do(Change{Op: AddUser, User: p.After.Records().UserFor(name), Password: password})
}

// Grant gives an application exactly these permissions, and no other user any.
func (p *Plan) Grant(name string, permissions []Permission) {
	app := p.After.Application(name)
	if app.IsStopped && slices.EqualFunc(app.Permissions, sorted(permissions), Permission.equal) {
		return
	}
	p.setPermissions(&app, permissions)
	p.recordLosses(name, app.Permissions, permissions)
}

func (p *Plan) setPermissions(app *Application, permissions []Permission) {
	p.setRecords(stopped, app.User)
	p.setRole(app, permissions)
}

// setRole leaves the users of an application with one role, which has these permissions.
func (p *Plan) setRole(app *Application, permissions []Permission) {
	role := p.After.ownRole(app.User)
	p.do(Change{Op: AddRole, Role: role})
	current := p.After.Roles[role]
	for _, wanted := range permissions {
		if wouldKeepOld(current, wanted) {
			p.do(Change{Op: RevokePermission, Role: role, Permission: wanted})
		}
		if !slices.ContainsFunc(p.After.Roles[role], wanted.equal) {
			p.do(Change{Op: GrantPermission, Role: role, Permission: wanted})
		}
	}
	for _, old := range current {
		if !slices.ContainsFunc(permissions, old.hasRangeOf) {
			p.do(Change{Op: RevokePermission, Role: role, Permission: old})
		}
	}
	p.do(Change{Op: AddUser, User: app.User})
	p.setRoles(app.User, []string{role})
	p.followUser(app.Name)
}

// wouldKeepOld reports whether a grant could leave another permission for the same range. etcd
// replaces only the first of a role's permissions that start at one key (server/auth/store.go).
func wouldKeepOld(current []Permission, wanted Permission) bool {
	startsElsewhere := func(p Permission) bool { return !bytes.Equal(p.Key, wanted.Key) }
	fromKey := slices.DeleteFunc(slices.Clone(current), startsElsewhere)
	isOld := func(p Permission) bool { return p.hasRangeOf(wanted) && !p.equal(wanted) }
	return len(fromKey) > 1 && slices.ContainsFunc(fromKey, isOld)
}

func (p *Plan) setRoles(user string, roles []string) {
	for _, role := range roles {
		p.do(Change{Op: GrantRole, User: user, Role: role})
	}
	for _, role := range p.After.Users[user] {
		if !slices.Contains(roles, role) {
			p.do(Change{Op: RevokeRole, User: user, Role: role})
		}
	}
}

// setRecords leaves a user with exactly these records of a kind.
func (p *Plan) setRecords(kind, user string, values ...string) {
	for _, value := range values {
		p.do(add(Record{kind, user, value}))
	}
	for _, old := range p.After.Records().values(kind, user) {
		if !slices.Contains(values, old) {
			p.do(remove(Record{kind, user, old}))
		}
	}
}

// SetLife sets [Application.Life].
func (p *Plan) SetLife(name string, life time.Duration) {
	p.setRecords(validFor, p.After.Records().UserFor(name), life.String())
}

// SetPassword gives an existing user another password. etcd silently ignores the password of a user
// that was added without one, so such a user is added again.
func (p *Plan) SetPassword(name, password string, hasOne bool) {
	user := p.After.Records().UserFor(name)
	if hasOne {
		p.do(Change{Op: ChangePassword, User: user, Password: password})
	} else {
		roles := p.After.Users[user]
		p.do(Change{Op: DeleteUser, User: user}, Change{Op: AddUser, User: user, Password: password})
		p.setRoles(user, roles)
	}
	p.do(add(Record{replaced, user, p.stamp()}))
}

// Dismiss ends an application's access for good. The main user is the last, so an interrupted
// dismissal leaves the same application, with fewer IAM roles.
func (p *Plan) Dismiss(name string) {
	for _, user := range p.After.roleUsers(name) {
		p.dismissUser(user)
	}
	p.dismissUser(p.After.Records().UserFor(name))
}

// dismissUser writes the record first. Once the user is gone, nothing else shows that its certificates exist.
func (p *Plan) dismissUser(user string) {
	p.do(add(Record{Kind: dismissed, User: user}))
	p.forget(user)
}

// FinishDismissals adds what interrupted dismissals have left to do.
func (p *Plan) FinishDismissals() {
	for _, r := range p.After.Records() {
		if r.Kind == dismissed {
			p.forget(r.User)
		}
	}
}

// Forget deletes an application that has never had a certificate, so its name stays free.
func (p *Plan) Forget(name string) {
	for _, user := range append(p.After.roleUsers(name), p.After.Records().UserFor(name)) {
		p.forget(user)
	}
}

// forget deletes a user, its settings, and a role that admit has made for it and no other user has.
func (p *Plan) forget(user string) {
	held := p.After.Users[user]
	p.do(Change{Op: DeleteUser, User: user})
	for _, r := range p.After.Records() {
		if r.User == user && r.isSetting() {
			p.do(remove(r))
		}
	}
	for _, role := range append([]string{user}, held...) {
		isUnused := !p.After.isHeld(role, func(string) bool { return true })
		if isUnused && isMadeFor(role, NameOf(user)) {
			p.do(Change{Op: DeleteRole, Role: role})
		}
	}
}

// ChangesAccess reports whether the plan does more than to give the same permissions through other roles.
func (p *Plan) ChangesAccess() bool {
	for user, roles := range p.Before.Users { // in any order: one is enough
		isSame := slices.EqualFunc(sorted(p.Before.permissionsOf(user)), sorted(p.After.permissionsOf(user)), Permission.equal)
		if !isSame || slices.Contains(roles, Root) != slices.Contains(p.After.Users[user], Root) {
			return true
		}
	}
	isOfUser := func(c Change) bool { return c.Op == AddUser || c.Op == DeleteUser || c.Op == ChangePassword }
	return slices.ContainsFunc(p.changes, isOfUser) || !slices.Equal(p.Before.Records(), p.After.Records())
}
