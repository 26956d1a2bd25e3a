package etcdv3

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// acrossReset sends idempotent requests again if they have lost their connection. The daemons reset all
// connections when access is taken away, also that of the command that is taking it.
func acrossReset(send func() error) error {
	if err := send(); status.Code(err) != codes.Unavailable {
		return err
	}
	return send()
}

// Grants returns the users and roles as they were at one moment. It needs the rights of the user root.
func (e *Etcd) Grants(ctx context.Context, endpoints []string) (s *grants.State, err error) {
	err = acrossReset(func() error {
		s, err = e.readGrants(ctx, endpoints)
		return err
	})
	return s, err
}

func (e *Etcd) readGrants(ctx context.Context, endpoints []string) (*grants.State, error) {
	before, err := e.authStatus(ctx, endpoints)
	for err == nil {
		s := &grants.State{IsEnforced: before.GetEnabled(), Revision: before.GetAuthRevision()}
		listErr := e.listGrants(ctx, endpoints, s)
		if before, err = e.authStatus(ctx, endpoints); err == nil && before.GetAuthRevision() == s.Revision {
			return s, listErr // during a change, it can be a user that was deleted after it was listed
		}
	}
	return nil, err
}

func (e *Etcd) listGrants(ctx context.Context, endpoints []string, s *grants.State) error {
	users, err := request(ctx, e, endpoints, (*server).UserList)
	if err != nil {
		return err
	}
	s.Users = map[string][]string{}
	for _, user := range users.Users {
		if s.Users[user], _, err = e.Roles(ctx, endpoints, user); err != nil {
			return err
		}
	}
	roles, err := request(ctx, e, endpoints, (*server).RoleList)
	if err != nil {
		return err
	}
	s.Roles = map[string][]grants.Permission{}
	for _, role := range roles.Roles {
		s.Roles[role] = nil
		if grants.IsRecord(role) || role == grants.Root { // etcd makes up a permission for root
			continue
		}
		found, err := request(ctx, e, endpoints, func(s *server, ctx context.Context) (*clientv3.AuthRoleGetResponse, error) {
			return s.RoleGet(ctx, role)
		})
		if err != nil {
			return err
		}
		s.Roles[role] = grants.PermissionsOf(found.Perm)
	}
	s.InKeys, err = e.recordsInKeys(ctx, endpoints, grants.RecordsIn(roles.Roles))
	return err
}

// request returns the first response of a server.
func request[T any](ctx context.Context, e *Etcd, endpoints []string, send func(*server, context.Context) (T, error)) (response T, err error) {
	err = e.read(ctx, endpoints, func(ctx context.Context, s *server) (err error) {
		response, err = send(s, ctx)
		return err
	})
	return response, err
}

// Records returns [grants.State.Records] with one request. Each request about users is an entry of
// the raft log.
func (e *Etcd) Records(ctx context.Context, endpoints []string) (grants.Records, error) {
	roles, err := request(ctx, e, endpoints, (*server).RoleList)
	if err != nil {
		return nil, err
	}
	records := grants.RecordsIn(roles.Roles)
	inKeys, err := e.recordsInKeys(ctx, endpoints, records)
	return append(records, inKeys...), err
}

func (e *Etcd) recordsInKeys(ctx context.Context, endpoints []string, stored grants.Records) (grants.Records, error) {
	if stored.AreImported() {
		return nil, nil
	}
	allowed, err := e.Keys(ctx, endpoints, grants.AllowedKeys)
	if err != nil {
		return nil, err
	}
	lives, err := e.Keys(ctx, endpoints, grants.ValidForKeys)
	var records grants.Records
	for _, key := range append(allowed, lives...) {
		records = append(records, grants.RecordsOfKey(key.Key, key.Value)...)
	}
	return records, err
}

// Apply makes changes in their order. One that is made already succeeds.
func (e *Etcd) Apply(ctx context.Context, endpoints []string, changes ...grants.Change) error {
	for _, c := range changes {
		if err := e.changeAccess(ctx, endpoints, func(ctx context.Context, s *server) error { return s.apply(ctx, c) }); err != nil {
			return err
		}
	}
	return nil
}

func (e *Etcd) changeAccess(ctx context.Context, endpoints []string, send func(context.Context, *server) error) error {
	return acrossReset(func() error { return e.change(ctx, endpoints, connected, send) })
}

func (s *server) apply(ctx context.Context, c grants.Change) (err error) {
	key, end := string(c.Permission.Key), string(c.Permission.End)
	var done error
	switch c.Op {
	case grants.AddUser: // a server before 3.4 ignores the option, and would accept an empty password
		_, err = s.UserAddWithOptions(ctx, c.User, cmp.Or(c.Password, rand.Text()), &clientv3.UserAddOptions{NoPassword: c.Password == ""})
		done = rpctypes.ErrUserAlreadyExist
	case grants.ChangePassword:
		_, err = s.UserChangePassword(ctx, c.User, cmp.Or(c.Password, rand.Text()))
	case grants.AddRole:
		_, err = s.RoleAdd(ctx, c.Role)
		done = rpctypes.ErrRoleAlreadyExist
	case grants.GrantRole:
		_, err = s.UserGrantRole(ctx, c.User, c.Role)
	case grants.GrantPermission:
		_, err = s.RoleGrantPermission(ctx, c.Role, key, end, clientv3.PermissionType(c.Permission.Type()))
	case grants.RevokePermission:
		_, err = s.RoleRevokePermission(ctx, c.Role, key, end)
		done = rpctypes.ErrPermissionNotGranted
	case grants.RevokeRole:
		_, err = s.UserRevokeRole(ctx, c.User, c.Role)
		done = rpctypes.ErrRoleNotGranted
	case grants.DeleteRole:
		_, err = s.RoleDelete(ctx, c.Role)
		done = rpctypes.ErrRoleNotFound
	case grants.DeleteUser:
		_, err = s.UserDelete(ctx, c.User)
		done = rpctypes.ErrUserNotFound
	}
	if errors.Is(err, done) {
		return nil
	}
	return err
}

// HasPassword tries to log in as an existing user, because etcd shows that in no other way. It is
// unknown while authentication is disabled.
func (e *Etcd) HasPassword(ctx context.Context, endpoints []string, user string) (has states.Fact, err error) {
	err = e.changeAccess(ctx, endpoints, func(ctx context.Context, s *server) error {
		_, err := s.Authenticate(ctx, user, rand.Text())
		switch {
		case errors.Is(err, rpctypes.ErrAuthFailed):
			has = states.Yes
		case strings.Contains(fmt.Sprint(err), "no password user"): // server/auth/store.go; the client has no such error
			has = states.No
		case !errors.Is(err, rpctypes.ErrAuthNotEnabled):
			return err
		}
		return nil
	})
	return has, err
}

// FirstKey returns the first key that is not less than from; an empty string if there is none.
func (e *Etcd) FirstKey(ctx context.Context, endpoints []string, from string) (key string, err error) {
	err = e.read(ctx, endpoints, func(ctx context.Context, s *server) error {
		r, err := s.Get(ctx, from, clientv3.WithFromKey(), clientv3.WithKeysOnly(), clientv3.WithLimit(1))
		if err == nil && len(r.Kvs) > 0 {
			key = string(r.Kvs[0].Key)
		}
		return err
	})
	return key, err
}

// EnableAuth enables authentication, after it has made sure that root exists. A new root has no
// password, so only a certificate can log in as it.
func (e *Etcd) EnableAuth(ctx context.Context, endpoints []string) error {
	err := e.Apply(ctx, endpoints,
		grants.Change{Op: grants.AddUser, User: grants.Root},
		grants.Change{Op: grants.GrantRole, User: grants.Root, Role: grants.Root})
	if err != nil {
		return err
	}
	return e.changeAccess(ctx, endpoints, func(ctx context.Context, s *server) error {
		_, err := s.AuthEnable(ctx)
		return err
	})
}
