package grants

import (
	"maps"
	"slices"
)

// Op is one of etcd's requests.
type Op uint8

// The requests that change users and roles.
const (
	AddUser Op = iota + 1
	AddRole
	GrantRole
	GrantPermission
	RevokePermission
	RevokeRole
	DeleteRole
	DeleteUser
	ChangePassword
)

// Change is one request.
type Change struct {
	Op         Op
	User, Role string
	Permission Permission
	Password   string // empty: no password works
}

// Clone returns a copy that shares no map with the state.
func (s *State) Clone() *State {
	c := &State{IsEnforced: s.IsEnforced, Revision: s.Revision, InKeys: s.InKeys, Users: map[string][]string{}, Roles: map[string][]Permission{}}
	maps.Copy(c.Users, s.Users)
	maps.Copy(c.Roles, s.Roles)
	return c
}

// apply predicts a change, and reports whether etcd would count it (server/auth/store.go). It replaces
// the slices that it changes, because a clone shares them.
func (s *State) apply(c Change) bool {
	roles, hasUser := s.Users[c.User]
	permissions, hasRole := s.Roles[c.Role]
	isRole := func(role string) bool { return role == c.Role }
	others := slices.DeleteFunc(slices.Clone(permissions), c.Permission.hasRangeOf)
	switch {
	case c.Op == AddUser && !hasUser:
		s.Users[c.User] = nil
	case c.Op == AddRole && !hasRole:
		s.Roles[c.Role] = nil
	case c.Op == GrantRole && !slices.Contains(roles, c.Role):
		s.Users[c.User] = append(slices.Clone(roles), c.Role)
	case c.Op == GrantPermission:
		s.Roles[c.Role] = append(others, c.Permission)
	case c.Op == RevokePermission && len(others) < len(permissions):
		s.Roles[c.Role] = others
	case c.Op == RevokeRole && slices.Contains(roles, c.Role):
		s.Users[c.User] = slices.DeleteFunc(slices.Clone(roles), isRole)
	case c.Op == DeleteRole && hasRole:
		delete(s.Roles, c.Role)
		for user, held := range s.Users { // in any order: each has its own list
			s.Users[user] = slices.DeleteFunc(slices.Clone(held), isRole)
		}
	case c.Op == DeleteUser && hasUser:
		delete(s.Users, c.User)
	case c.Op != ChangePassword:
		return false
	}
	s.Revision++
	return true
}
