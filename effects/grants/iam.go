package grants

import (
	"hash/fnv"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Each IAM role has its own user in etcd, with the etcd roles of the application's main user. So the
// certificates of one IAM role can be made useless alone.

// roleUser matches the users of IAM roles. No application is dismissed that often.
var roleUser = regexp.MustCompile(`\+[0-9]{10}$`)

// roleUserFor returns a user that was never dismissed. The name follows from the IAM role, so the
// role's certificates work again when it is admitted to a cluster that has started empty.
func (s *State) roleUserFor(name, iamRole string) string {
	hash := fnv.New32a()
	_, _ = hash.Write([]byte(iamRole)) // a hash takes everything
	records := s.Records()
	for n := 1_000_000_000 + int64(hash.Sum32()); ; n++ {
		user := name + "+" + strconv.FormatInt(n, 10)
		isOfOther := slices.ContainsFunc(records.values(allowed, user), func(role string) bool { return role != iamRole })
		if !records.IsDismissed(user) && !isOfOther {
			return user
		}
	}
}

// roleUsers returns the users of an application's IAM roles.
func (s *State) roleUsers(name string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.Users)), func(user string) bool {
		return !roleUser.MatchString(user) || NameOf(user) != name
	})
}

// followUser gives the users of an application's IAM roles the etcd roles of its main user, except root.
func (p *Plan) followUser(name string) {
	roles := slices.Clone(p.After.Users[p.After.Records().UserFor(name)])
	roles = slices.DeleteFunc(roles, func(role string) bool { return role == Root })
	for _, user := range p.After.roleUsers(name) {
		p.setRoles(user, roles)
	}
}

// Allow lets an IAM role get certificates for an application, and for no other.
func (p *Plan) Allow(iamRole, name string) {
	current := p.After.Records().UserOf(iamRole)
	if current != "" && NameOf(current) == name {
		return
	}
	p.Disallow(iamRole)
	main := p.After.Records().UserFor(name)
	if _, exists := p.After.Users[main]; exists || p.After.IsEnforced {
		p.addRoleUser(name, iamRole)
	} else { // a certificate needs no user yet; see [Plan.SeparateRoles]
		p.do(add(Record{allowed, main, iamRole}))
	}
}

func (p *Plan) addRoleUser(name, iamRole string) {
	user := p.After.roleUserFor(name, iamRole)
	p.do(Change{Op: AddUser, User: user})
	p.followUser(name)
	p.do(add(Record{allowed, user, iamRole}))
}

// SeparateRoles gives a user to each IAM role that gets certificates for a main user. The record for
// the main user stays, and shows that the role may still have such certificates.
func (p *Plan) SeparateRoles() {
	for _, app := range p.After.Applications() {
		p.separateRoles(&app)
	}
}

func (p *Plan) separateRoles(app *Application) {
	for _, iamRole := range app.IAMRoles {
		if app.Exists && !app.IsRoot && p.After.Records().UserOf(iamRole) == app.User {
			p.addRoleUser(app.Name, iamRole)
		}
	}
}

// Disallow makes the certificates of an IAM role useless. If the role has had certificates for the
// main user, the application gets the next main user, and the plan [Plan.Retires] the present one.
func (p *Plan) Disallow(iamRole string) {
	user := p.After.Records().UserOf(iamRole)
	if user == "" {
		return
	}
	app := p.After.Application(NameOf(user))
	shared := Record{allowed, app.User, iamRole}
	if app.Exists && !app.IsRoot && slices.Contains(p.After.Records(), shared) {
		p.separateRoles(&app)
		p.replaceMainUser(&app)
	}
	p.do(remove(shared))
	if own := p.After.Records().UserOf(iamRole); own != "" {
		p.dismissUser(own)
	}
}

func (p *Plan) replaceMainUser(app *Application) {
	records := p.After.Records()
	next := append(records, Record{Kind: dismissed, User: app.User}).UserFor(app.Name)
	p.do(Change{Op: AddUser, User: next})
	p.setRoles(next, p.After.Users[app.User])
	for _, r := range records {
		if r.User == app.User && r.isSetting() && r.Kind != allowed {
			p.do(add(Record{r.Kind, next, r.Value}))
		}
	}
	p.dismissUser(app.User)
}

// Retires reports whether an application stays, and its main user is replaced.
func (p *Plan) Retires(name string) bool {
	before, after := p.Before.Application(name), p.After.Application(name)
	return before.Exists && after.Exists && before.User != after.User
}

// ownSuffix follows the name of a role while users of other applications have that name's role.
const ownSuffix = "+own"

func isMadeFor(role, name string) bool {
	return NameOf(strings.ReplaceAll(role, ownSuffix, "")) == name
}

// ownRole returns a role that no other application has: one that admit has made for the user, or else
// the one with the user's name.
func (s *State) ownRole(user string) string {
	isOther := func(other string) bool { return NameOf(other) != NameOf(user) }
	for _, role := range s.Users[user] {
		if isMadeFor(role, NameOf(user)) && !s.isHeld(role, isOther) {
			return role
		}
	}
	role := user
	for s.isHeld(role, isOther) {
		role += ownSuffix
	}
	return role
}

func (s *State) isHeld(role string, by func(user string) bool) bool {
	for user, roles := range s.Users { // in any order: one is enough
		if by(user) && slices.Contains(roles, role) {
			return true
		}
	}
	return false
}
