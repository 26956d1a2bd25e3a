package inherit

import (
	"bytes"
	"errors"
	"slices"

	"go.etcd.io/etcd/api/v3/authpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
)

// StateOf decodes the records of a database. The state has no revision, because nothing is to be
// disconnected.
func StateOf(access *archive.Access) (s *grants.State, err error) {
	s = &grants.State{Users: map[string][]string{}, Roles: map[string][]grants.Permission{}}
	s.IsEnforced = access.IsEnforced()
	for name, record := range access.Users() { // in any order: they are added to a map
		var user authpb.User
		err = errors.Join(err, proto.Unmarshal(record, &user))
		s.Users[name] = user.GetRoles()
	}
	for name, record := range access.Roles() { // in any order: they are added to a map
		var role authpb.Role
		err = errors.Join(err, proto.Unmarshal(record, &role))
		s.Roles[name] = grants.PermissionsOf(role.GetKeyPermission())
	}
	return s, err
}

// applyTo makes the changes of a plan without a server. It sets no password, and only removes some.
func applyTo(access *archive.Access, plan *grants.Plan) (err error) {
	users, roles := access.Users(), access.Roles()
	for _, c := range plan.Changes() {
		held, hasUser := plan.After.Users[c.User]
		permissions, hasRole := plan.After.Roles[c.Role]
		user := &authpb.User{Name: []byte(c.User), Options: &authpb.UserAddOptions{NoPassword: true}}
		if old := users[c.User]; old != nil && c.Op != grants.ChangePassword {
			err = errors.Join(err, proto.Unmarshal(old, user))
		}
		user.Roles = slices.Sorted(slices.Values(held)) // etcd searches both lists
		role := &authpb.Role{Name: []byte(c.Role)}
		byKey := func(a, b grants.Permission) int { return bytes.Compare(a.Key, b.Key) }
		for _, p := range slices.SortedFunc(slices.Values(permissions), byKey) {
			permission := &authpb.Permission{PermType: p.Type(), Key: p.Key, RangeEnd: p.End}
			role.KeyPermission = append(role.KeyPermission, permission)
		}
		err = errors.Join(err, setRecord(users, c.User, user, hasUser), setRecord(roles, c.Role, role, hasRole))
		access.SetRevision(access.Revision() + 1)
	}
	return err
}

func setRecord(bucket map[string][]byte, name string, record proto.Message, exists bool) (err error) {
	if !exists {
		delete(bucket, name)
		return nil
	}
	bucket[name], err = proto.Marshal(record)
	return err
}
