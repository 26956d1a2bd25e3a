package etcdfake

import (
	"encoding/json"
	"errors"
	"slices"

	"go.etcd.io/etcd/api/v3/authpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// The users and roles as snapshots and databases have them.

// usersFile is [Users] in the file of a snapshot.
type usersFile struct {
	IsEnforced bool
	Revision   uint64
	Roles      map[string][]string
	Ranges     map[string][]grants.Permission
	Stored     map[string]int64
}

// MarshalJSON implements [json.Marshaler].
func (u *Users) MarshalJSON() ([]byte, error) {
	return json.Marshal(usersFile{u.IsEnforced, u.Revision, u.roles, u.ranges, u.stored})
}

// UnmarshalJSON implements [json.Unmarshaler].
func (u *Users) UnmarshalJSON(text []byte) error {
	var f usersFile
	err := json.Unmarshal(text, &f)
	*u = Users{f.IsEnforced, f.Revision, f.Roles, f.Ranges, f.Stored}
	return err
}

// Access returns etcd's records of the users and roles (server/storage/schema/auth.go).
func (u *Users) Access() (_ *archive.Access, err error) {
	a := archive.NewAccess(u.Revision, u.IsEnforced)
	put := func(bucket map[string][]byte, name string, record proto.Message) {
		text, failed := proto.Marshal(record)
		bucket[name], err = text, errors.Join(err, failed)
	}
	for name, roles := range u.roles { // in any order: they are added to a map
		put(a.Users(), name, &authpb.User{Name: []byte(name), Roles: roles})
	}
	for name, ranges := range u.ranges { // in any order: they are added to a map
		role := &authpb.Role{Name: []byte(name)}
		for _, p := range ranges {
			permission := &authpb.Permission{PermType: p.Type(), Key: p.Key, RangeEnd: p.End}
			role.KeyPermission = append(role.KeyPermission, permission)
		}
		put(a.Roles(), name, role)
	}
	return a, err
}

// WithAccess returns what a server finds after the records of a database were replaced.
func (u *Users) WithAccess(a *archive.Access) (_ *Users, err error) {
	next := (&Users{IsEnforced: a.IsEnforced(), Revision: a.Revision(), stored: u.stored}).clone()
	for name, record := range a.Users() { // in any order: they are added to a map
		var user authpb.User
		err = errors.Join(err, proto.Unmarshal(record, &user))
		next.roles[name] = user.GetRoles()
	}
	for name, record := range a.Roles() { // in any order: they are added to a map
		var role authpb.Role
		err = errors.Join(err, proto.Unmarshal(record, &role))
		next.ranges[name] = grants.PermissionsOf(role.GetKeyPermission())
	}
	return &next, err
}

// KeptUsers returns the users in the database of [Node.Kept], without the changes in the log; nil
// if the instance has no such data.
func (n *Node) KeptUsers(cluster uint64) *Users {
	if d := n.keptDisk(cluster); d != nil {
		return d.cluster.storedUsers(d.written())
	}
	return nil
}

func (n *Node) keptDisk(cluster uint64) *disk {
	for _, d := range slices.Backward(n.allAside()) {
		if d.state == states.DiskMember && d.damage == intact && d.cluster.id == cluster {
			return d
		}
	}
	return nil
}
