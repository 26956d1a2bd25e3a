package kept

import (
	"bytes"
	"slices"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

// root is the user that authentication needs, and the role that permits everything.
const root = "root"

// access replays the users and roles (server/auth/store.go). etcd checks the permissions of a write
// only when it applies the entry, so the log also has the writes that it has denied.
type access struct {
	contents *archive.Contents // has the switch and the revision
	users    map[string][]string
	roles    map[string][]*authpb.Permission
}

// newAccess gives a damaged record no permissions.
func newAccess(c *archive.Contents) *access {
	a := &access{contents: c, users: map[string][]string{}, roles: map[string][]*authpb.Permission{}}
	for name, record := range c.Users { // in any order: each has its own entry
		user := &authpb.User{}
		_ = proto.Unmarshal(record, user)
		a.users[name] = user.GetRoles()
	}
	for name, record := range c.Roles { // in any order: each has its own entry
		role := &authpb.Role{}
		_ = proto.Unmarshal(record, role)
		a.roles[name] = role.GetKeyPermission()
	}
	return a
}

func (a *access) isAdmin(who *pb.RequestHeader) bool {
	return !a.contents.AuthEnabled || slices.Contains(a.users[who.GetUsername()], root)
}

// change applies a request that changes users, roles or authentication. It reports whether it has.
func (a *access) change(in *pb.InternalRaftRequest) bool {
	c := a.contents
	switch {
	case !a.isAdmin(in.GetHeader()):
		return false
	case in.AuthEnable != nil: // the only change that keeps the revision
		c.AuthEnabled = slices.Contains(a.users[root], root)
		return true
	case in.AuthDisable != nil && c.AuthEnabled:
		c.AuthEnabled = false
	case !a.changeUser(in) && !a.changeRole(in):
		return false
	}
	c.AuthRevision = max(c.AuthRevision, 1) + 1
	return true
}

func (a *access) changeUser(in *pb.InternalRaftRequest) bool {
	isEnabled := a.contents.AuthEnabled
	switch {
	case in.AuthUserAdd != nil:
		name := in.AuthUserAdd.GetName()
		if name == "" || a.hasUser(name) {
			return false
		}
		a.users[name] = nil
	case in.AuthUserDelete != nil:
		name := in.AuthUserDelete.GetName()
		if !a.hasUser(name) || (isEnabled && name == root) {
			return false
		}
		delete(a.users, name)
	case in.AuthUserChangePassword != nil:
		return a.hasUser(in.AuthUserChangePassword.GetName())
	case in.AuthUserGrantRole != nil:
		name, role := in.AuthUserGrantRole.GetUser(), in.AuthUserGrantRole.GetRole()
		if !a.hasUser(name) || (role != root && !a.hasRole(role)) || slices.Contains(a.users[name], role) {
			return false
		}
		a.users[name] = append(a.users[name], role)
	case in.AuthUserRevokeRole != nil:
		name, role := in.AuthUserRevokeRole.GetName(), in.AuthUserRevokeRole.GetRole()
		if !slices.Contains(a.users[name], role) || (isEnabled && name == root && role == root) {
			return false
		}
		a.revokeRole(name, role)
	default:
		return false
	}
	return true
}

func (a *access) changeRole(in *pb.InternalRaftRequest) bool {
	switch {
	case in.AuthRoleAdd != nil:
		role := in.AuthRoleAdd.GetName()
		if role == "" || a.hasRole(role) {
			return false
		}
		a.roles[role] = nil
	case in.AuthRoleDelete != nil:
		role := in.AuthRoleDelete.GetRole()
		if !a.hasRole(role) || (a.contents.AuthEnabled && role == root) {
			return false
		}
		delete(a.roles, role)
		for name := range a.users { // in any order: each has its own entry
			a.revokeRole(name, role)
		}
	case in.AuthRoleGrantPermission != nil:
		role, p := in.AuthRoleGrantPermission.GetName(), in.AuthRoleGrantPermission.GetPerm()
		if !a.hasRole(role) || len(p.GetKey()) == 0 || !rangeOf(p.GetKey(), p.GetRangeEnd()).has(string(p.GetKey())) {
			return false
		}
		a.grantPermission(role, p)
	case in.AuthRoleRevokePermission != nil:
		r := in.AuthRoleRevokePermission
		return a.hasRole(r.GetRole()) && a.revokePermission(r.GetRole(), r.GetKey(), r.GetRangeEnd())
	default:
		return false
	}
	return true
}

func (a *access) hasUser(name string) bool {
	_, found := a.users[name]
	return found
}

func (a *access) hasRole(name string) bool {
	_, found := a.roles[name]
	return found
}

func (a *access) revokeRole(name, role string) {
	a.users[name] = slices.DeleteFunc(a.users[name], func(has string) bool { return has == role })
}

// grantPermission replaces only the first permission that starts at the same key, as etcd does. So
// a role can have several permissions for one range.
func (a *access) grantPermission(role string, p *authpb.Permission) {
	byKey := func(x, y *authpb.Permission) int { return bytes.Compare(x.GetKey(), y.GetKey()) }
	list := a.roles[role]
	i, found := slices.BinarySearchFunc(list, p, byKey)
	if found && bytes.Equal(list[i].GetRangeEnd(), p.GetRangeEnd()) {
		list[i] = p
		return
	}
	a.roles[role] = append(list, p)
	slices.SortFunc(a.roles[role], byKey)
}

// revokePermission reports whether the role had a permission for exactly that range.
func (a *access) revokePermission(role string, key, end []byte) bool {
	before := len(a.roles[role])
	a.roles[role] = slices.DeleteFunc(a.roles[role], func(p *authpb.Permission) bool {
		return bytes.Equal(p.GetKey(), key) && bytes.Equal(p.GetRangeEnd(), end)
	})
	return len(a.roles[role]) < before
}

// permits reports whether the roles of a user together cover a range.
func (a *access) permits(who *pb.RequestHeader, kind authpb.Permission_Type, key, end []byte) bool {
	if !a.contents.AuthEnabled {
		return true
	}
	if who.GetAuthRevision() < a.contents.AuthRevision {
		return false
	}
	if a.isAdmin(who) {
		return true
	}
	var granted []keyRange
	for _, role := range a.users[who.GetUsername()] {
		for _, p := range a.roles[role] {
			if p.GetPermType() == kind || p.GetPermType() == authpb.Permission_READWRITE {
				granted = append(granted, rangeOf(p.GetKey(), p.GetRangeEnd()))
			}
		}
	}
	for rest := rangeOf(key, end); ; {
		i := slices.IndexFunc(granted, func(g keyRange) bool { return g.has(rest.from) })
		if i < 0 {
			return false
		}
		rest.from = granted[i].end
		if rest.from == "" || !rest.has(rest.from) {
			return true
		}
	}
}

// keyRange has the keys from one up to an end. An empty end is no limit.
type keyRange struct{ from, end string }

// rangeOf converts a range of the API, in which no end is one key, and the end 0 is no limit.
func rangeOf(key, end []byte) keyRange {
	switch string(end) {
	case "":
		return keyRange{from: string(key), end: string(key) + "\x00"}
	case "\x00":
		return keyRange{from: string(key)}
	}
	return keyRange{from: string(key), end: string(end)}
}

func (r keyRange) has(key string) bool { return key >= r.from && (r.end == "" || key < r.end) }

// isPermitted reports whether the user of a request may make it (server/etcdserver/apply/auth.go). A
// transaction needs the permissions for both of its branches.
func (r *replay) isPermitted(in *pb.InternalRaftRequest) bool {
	who := in.GetHeader()
	if !r.AuthEnabled {
		return true
	}
	mayRead := func(key, end []byte) bool { return r.access.permits(who, authpb.Permission_READ, key, end) }
	mayWrite := func(key, end []byte, returnsOld bool) bool {
		return r.access.permits(who, authpb.Permission_WRITE, key, end) && (!returnsOld || mayRead(key, end))
	}
	mayUse := func(lease int64) bool {
		if lease == 0 || r.access.isAdmin(who) {
			return true
		}
		for key := range r.keysOf(lease) { // in any order: one is enough
			if !mayWrite([]byte(key), nil, false) {
				return false
			}
		}
		return true
	}
	mayDo := func(put *pb.PutRequest, remove *pb.DeleteRangeRequest, txn *pb.TxnRequest) bool {
		switch {
		case put != nil:
			return mayWrite(put.GetKey(), nil, put.GetPrevKv()) && mayUse(put.GetLease())
		case remove != nil:
			return mayWrite(remove.GetKey(), remove.GetRangeEnd(), remove.GetPrevKv())
		}
		return !slices.ContainsFunc(txn.GetCompare(), func(c *pb.Compare) bool { return !mayRead(c.GetKey(), c.GetRangeEnd()) })
	}
	isDenied := func(op *pb.RequestOp) bool {
		if read := op.GetRequestRange(); read != nil {
			return !mayRead(read.GetKey(), read.GetRangeEnd())
		}
		return !mayDo(op.GetRequestPut(), op.GetRequestDeleteRange(), op.GetRequestTxn())
	}
	return mayDo(in.Put, in.DeleteRange, in.Txn) && mayUse(in.LeaseRevoke.GetID()) && !slices.ContainsFunc(operationsOf(in.Txn), isDenied)
}
