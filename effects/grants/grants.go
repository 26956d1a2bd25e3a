// Package grants describes who may access a cluster, and plans changes to that. It does no I/O.
//
// All of it is in etcd's users and roles, and none in keys. So no deletion of keys changes it, and
// a restore can keep it by copying three buckets: docs/decisions/0022-access.md.
package grants

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
)

// Root is the user and the role that may do everything.
const Root = "root"

// noEnd is the end of a range that has all later keys.
const noEnd = "\x00"

// Permission is access to the keys from Key up to End, which is empty for one key.
type Permission struct {
	Key, End    []byte
	Read, Write bool
}

// prefixEnd is GetPrefixRangeEnd of etcd's client, which the simulator must not link.
func prefixEnd(prefix string) string {
	for end := []byte(prefix); len(end) > 0; end = end[:len(end)-1] {
		if end[len(end)-1]++; end[len(end)-1] != 0 {
			return string(end)
		}
	}
	return "\x00"
}

// ToPrefix returns the permission to read, or also write, the keys with a prefix.
func ToPrefix(prefix string, writes bool) Permission {
	return Permission{Key: []byte(prefix), End: []byte(prefixEnd(prefix)), Read: true, Write: writes}
}

// PermissionsOf converts the permissions of one of etcd's roles.
func PermissionsOf(list []*authpb.Permission) []Permission {
	var permissions []Permission
	for _, p := range list {
		permissions = append(permissions, Permission{
			Key: p.GetKey(), End: p.GetRangeEnd(),
			Read: p.GetPermType() != authpb.Permission_WRITE, Write: p.GetPermType() != authpb.Permission_READ,
		})
	}
	return permissions
}

// Type returns etcd's name for what is permitted.
func (p Permission) Type() authpb.Permission_Type {
	switch {
	case p.Read && p.Write:
		return authpb.Permission_READWRITE
	case p.Write:
		return authpb.Permission_WRITE
	}
	return authpb.Permission_READ
}

// IsPrefix reports whether the range has exactly the keys that begin with Key.
func (p Permission) IsPrefix() bool {
	return string(p.End) == prefixEnd(string(p.Key))
}

// Limit returns the first key after the range; an empty string if it has all later keys.
func (p Permission) Limit() string {
	if string(p.End) == noEnd {
		return ""
	}
	return cmp.Or(string(p.End), string(p.Key)+"\x00")
}

// Has reports whether a key is in the range.
func (p Permission) Has(key string) bool {
	return string(p.Key) <= key && (p.Limit() == "" || key < p.Limit())
}

// Overlaps reports whether a key is in both ranges.
func (p Permission) Overlaps(other Permission) bool {
	return p.Has(string(other.Key)) || other.Has(string(p.Key))
}

// Includes reports whether p permits all that another permission does.
func (p Permission) Includes(other Permission) bool {
	reachesEnd := p.Limit() == "" || other.Limit() != "" && other.Limit() <= p.Limit()
	return p.Has(string(other.Key)) && reachesEnd && (p.Read || !other.Read) && (p.Write || !other.Write)
}

func (p Permission) hasAllKeys() bool { return p.Limit() == "" && string(p.Key) <= noEnd }

func (p Permission) hasRangeOf(other Permission) bool {
	return bytes.Equal(p.Key, other.Key) && bytes.Equal(p.End, other.End)
}

func (p Permission) equal(other Permission) bool {
	return p.hasRangeOf(other) && p.Type() == other.Type()
}

// Beyond returns the permissions of a list that none of the others includes.
func Beyond(list, others []Permission) []Permission {
	return slices.DeleteFunc(slices.Clone(list), func(p Permission) bool {
		return slices.ContainsFunc(others, func(other Permission) bool { return other.Includes(p) })
	})
}

// State is the users and roles of a cluster.
type State struct {
	IsEnforced bool                    // authentication is enabled
	Revision   uint64                  // etcd's count of their changes; 0 if it does not tell
	Users      map[string][]string     // the roles of each
	Roles      map[string][]Permission // including the records
	// InKeys are the records that keys still hold, if the cluster has not imported them.
	InKeys Records
}

// Removals returns a number that stays the same while users, roles and permissions are only added,
// and grows with any other change. Each change raises etcd's revision by one, and adds at most one item.
func (s *State) Removals() int64 {
	items := len(s.Users) + len(s.Roles)
	for _, roles := range s.Users { // in any order: it is a sum
		items += len(roles)
	}
	for _, permissions := range s.Roles { // in any order: it is a sum
		items += len(permissions)
	}
	return int64(s.Revision) - int64(items) //nolint:gosec // no cluster has that many changes
}

// Harmless returns a rise of [State.Removals] during which every open watch has kept its permission.
// Both are 0 if none is recorded.
func (s *State) Harmless() (from, until int64) {
	for _, r := range s.Records() {
		if r.Kind == harmless {
			from, _ = strconv.ParseInt(r.User, 10, 64)
			until, _ = strconv.ParseInt(r.Value, 10, 64)
		}
	}
	return from, until
}

// Records returns what the roles record, and the keys before their import.
func (s *State) Records() Records {
	return append(RecordsIn(slices.Sorted(maps.Keys(s.Roles))), s.InKeys...)
}

// Application is a user of etcd, and what is recorded for it.
type Application struct {
	Name string // as an operator calls it
	// User is the main user, for a password and for certificates that an operator signs. It differs
	// from Name after a dismissal.
	User        string
	Exists      bool // without authentication, an IAM role can be allowed a user that etcd lacks
	IsRoot      bool
	Permissions []Permission // including the writes that are stopped
	IAMRoles    []string
	Life        time.Duration // of the certificates that the IAM roles get; 0: the default
	MaxSize     int64         // in bytes, of the keys that it may write; 0: no limit
	IsStopped   bool          // the application has exceeded MaxSize, and cannot write
}

// Applications returns all main users but root. A dismissed user is listed until it is deleted.
func (s *State) Applications() []Application {
	records := s.Records()
	users := append(slices.Sorted(maps.Keys(s.Users)), records.allowedUsers()...)
	for i, user := range users {
		if roleUser.MatchString(user) && !records.IsDismissed(user) {
			users[i] = records.UserFor(NameOf(user))
		}
	}
	slices.Sort(users)
	var list []Application
	for _, user := range slices.Compact(users) {
		if _, exists := s.Users[user]; user != Root && (exists || !records.IsDismissed(user)) {
			list = append(list, s.application(user, records))
		}
	}
	return list
}

// Application returns the application with a name. If there is none, it has the user that is next.
func (s *State) Application(name string) Application {
	records := s.Records()
	return s.application(records.UserFor(name), records)
}

func (s *State) application(user string, records Records) Application {
	roles, exists := s.Users[user]
	stops := records.values(stopped, user)
	a := Application{
		Name: NameOf(user), User: user, Exists: exists, IsRoot: slices.Contains(roles, Root),
		Permissions: sorted(withStopped(s.permissionsOf(user), stops)), IsStopped: len(stops) > 0,
		IAMRoles: records.IAMRolesOf(user), Life: records.Life(user),
	}
	for _, text := range records.values(maxSize, user) {
		a.MaxSize, _ = strconv.ParseInt(text, 10, 64)
	}
	return a
}

func (s *State) permissionsOf(user string) (permissions []Permission) {
	for _, role := range s.Users[user] {
		permissions = append(permissions, s.Roles[role]...)
	}
	return permissions
}

func sorted(permissions []Permission) []Permission {
	list := slices.SortedFunc(slices.Values(permissions), func(a, b Permission) int {
		return cmp.Or(bytes.Compare(a.Key, b.Key), bytes.Compare(a.End, b.End), cmp.Compare(a.Type(), b.Type()))
	})
	return slices.CompactFunc(list, Permission.equal)
}

// Overlap is a range that an application would share with another.
type Overlap struct {
	Own   Permission
	Other string // the application
	With  Permission
}

// Overlaps returns the ranges of other applications that an application would newly reach. It omits
// users of all keys, which every range overlaps.
func (s *State) Overlaps(name string, permissions []Permission) []Overlap {
	gained := Beyond(permissions, s.Application(name).Permissions)
	var overlaps []Overlap
	for _, other := range s.Applications() {
		for _, with := range other.Permissions {
			if i := slices.IndexFunc(gained, with.Overlaps); i >= 0 && other.Name != name && !with.hasAllKeys() {
				overlaps = append(overlaps, Overlap{gained[i], other.Name, with})
			}
		}
	}
	return overlaps
}

// IsKnown reports whether the cluster has anything of the application.
func (a *Application) IsKnown() bool { return a.Exists || len(a.IAMRoles) > 0 }

// Describe returns permissions as a phrase, such as `read and write /a/; read /b/`. quote makes a key readable.
func Describe(permissions []Permission, quote func([]byte) string) string {
	var parts []string
	for _, kind := range []struct {
		authpb.Permission_Type
		verb string
	}{{authpb.Permission_READWRITE, "read and write"}, {authpb.Permission_READ, "read"}, {authpb.Permission_WRITE, "write"}} {
		var ranges []string
		for _, p := range permissions {
			if p.Type() == kind.Permission_Type {
				ranges = append(ranges, p.Describe(quote))
			}
		}
		if len(ranges) > 0 {
			parts = append(parts, kind.verb+" "+strings.Join(ranges, ", "))
		}
	}
	return cmp.Or(strings.Join(parts, "; "), "use no keys")
}

// Describe names the range. A prefix stands alone, because admit grants nothing else.
func (p Permission) Describe(quote func([]byte) string) string {
	switch {
	case len(p.End) == 0:
		return "the key " + quote(p.Key)
	case p.hasAllKeys():
		return "all keys"
	case p.IsPrefix():
		return quote(p.Key)
	case p.Limit() == "":
		return "the keys from " + quote(p.Key)
	}
	return "the keys from " + quote(p.Key) + " to " + quote(p.End)
}
