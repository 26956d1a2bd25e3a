package etcdv3

import (
	"context"
	"errors"
	"slices"

	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// Grant makes sure that a user without a password exists, and has a role of the same name that may
// read or also write prefixes. It changes only what is missing, because each change of a user or a
// role invalidates every JWT token (server/auth/store.go ErrAuthOldRevision).
func (e *Etcd) Grant(ctx context.Context, endpoints []string, user string, prefixes []string, readOnly bool) error {
	kind := clientv3.PermissionType(clientv3.PermReadWrite)
	if readOnly {
		kind = clientv3.PermissionType(clientv3.PermRead)
	}
	return e.change(ctx, endpoints, connected, func(ctx context.Context, s *server) error {
		role, err := s.RoleGet(ctx, user)
		if errors.Is(err, rpctypes.ErrRoleNotFound) {
			role = &clientv3.AuthRoleGetResponse{}
			_, err = s.RoleAdd(ctx, user)
		}
		for _, prefix := range prefixes {
			end := clientv3.GetPrefixRangeEnd(prefix)
			same := func(p *authpb.Permission) bool {
				return string(p.GetKey()) == prefix && string(p.GetRangeEnd()) == end && clientv3.PermissionType(p.GetPermType()) == kind
			}
			if err == nil && !slices.ContainsFunc(role.Perm, same) {
				_, err = s.RoleGrantPermission(ctx, user, prefix, end, kind)
			}
		}
		if err != nil {
			return err
		}
		known, err := s.UserGet(ctx, user)
		if errors.Is(err, rpctypes.ErrUserNotFound) {
			known = &clientv3.AuthUserGetResponse{}
			_, err = s.UserAddWithOptions(ctx, user, "", &clientv3.UserAddOptions{NoPassword: true})
		}
		if err == nil && !slices.Contains(known.Roles, user) {
			_, err = s.UserGrantRole(ctx, user, user)
		}
		return err
	})
}

// Range is the keys from Key up to End, which is empty for one key and "\x00" for all later ones.
type Range struct{ Key, End []byte }

// User is a user of etcd, with the keys that its roles may access.
type User struct {
	Name   string
	IsRoot bool
	Ranges []Range
}

// Users returns all users. It needs the rights of the user root.
func (e *Etcd) Users(ctx context.Context, endpoints []string) (users []User, err error) {
	var names []string
	if err := e.read(ctx, endpoints, func(ctx context.Context, s *server) error {
		list, err := s.UserList(ctx)
		if err == nil {
			names = list.Users
		}
		return err
	}); err != nil {
		return nil, err
	}
	for _, name := range names {
		user, err := e.user(ctx, endpoints, name)
		if err != nil {
			return nil, err
		}
		users = append(users, user)
	}
	return users, nil
}

func (e *Etcd) user(ctx context.Context, endpoints []string, name string) (User, error) {
	roles, _, err := e.Roles(ctx, endpoints, name)
	user := User{Name: name, IsRoot: slices.Contains(roles, "root")} // that role need not exist
	for i := 0; i < len(roles) && err == nil && !user.IsRoot; i++ {
		err = e.read(ctx, endpoints, func(ctx context.Context, s *server) error {
			role, err := s.RoleGet(ctx, roles[i])
			if err != nil {
				return err
			}
			for _, p := range role.Perm {
				user.Ranges = append(user.Ranges, Range{p.GetKey(), p.GetRangeEnd()})
			}
			return nil
		})
	}
	return user, err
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
	return e.change(ctx, endpoints, connected, func(ctx context.Context, s *server) error {
		_, err := s.UserAddWithOptions(ctx, "root", "", &clientv3.UserAddOptions{NoPassword: true})
		if err == nil || errors.Is(err, rpctypes.ErrUserAlreadyExist) {
			_, err = s.UserGrantRole(ctx, "root", "root")
		}
		if err == nil {
			_, err = s.AuthEnable(ctx)
		}
		return err
	})
}
