package etcdv3

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// Grant makes sure that a user without a password exists, and has a role of the same name that may
// read or also write prefixes. It changes only what is missing, because each change of a user or a
// role invalidates every JWT token (server/auth/store.go ErrAuthOldRevision).
func (e *Etcd) Grant(ctx context.Context, endpoints []string, user string, prefixes []string, readOnly bool) error {
	return e.change(ctx, endpoints, connected, func(ctx context.Context, s *server) error {
		role, err := s.RoleGet(ctx, user)
		if errors.Is(err, rpctypes.ErrRoleNotFound) {
			role = &clientv3.AuthRoleGetResponse{}
			_, err = s.RoleAdd(ctx, user)
		}
		for _, prefix := range prefixes {
			if err == nil && !permits(role, prefix, readOnly) {
				_, err = s.RoleGrantPermission(ctx, user, prefix, clientv3.GetPrefixRangeEnd(prefix), permission(readOnly))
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

func permission(readOnly bool) clientv3.PermissionType {
	if readOnly {
		return clientv3.PermissionType(clientv3.PermRead)
	}
	return clientv3.PermissionType(clientv3.PermReadWrite)
}

func permits(role *clientv3.AuthRoleGetResponse, prefix string, readOnly bool) bool {
	return slices.ContainsFunc(role.Perm, func(p *authpb.Permission) bool {
		return string(p.GetKey()) == prefix && string(p.GetRangeEnd()) == clientv3.GetPrefixRangeEnd(prefix) &&
			clientv3.PermissionType(p.GetPermType()) == permission(readOnly)
	})
}

// IsGranted reports whether a user exists, and [Etcd.Grant] would add no prefix.
func (e *Etcd) IsGranted(ctx context.Context, endpoints []string, user string, prefixes []string, readOnly bool) (bool, error) {
	roles, isGranted, err := e.Roles(ctx, endpoints, user)
	if err != nil || len(prefixes) == 0 || !slices.Contains(roles, user) {
		return isGranted && len(prefixes) == 0, err
	}
	err = e.read(ctx, endpoints, func(ctx context.Context, s *server) error {
		role, err := s.RoleGet(ctx, user)
		isGranted = err == nil && !slices.ContainsFunc(prefixes, func(prefix string) bool { return !permits(role, prefix, readOnly) })
		return err
	})
	return isGranted, err
}

// SetPassword gives a user the password with a bcrypt hash, on etcd 3.5 or later. It adds the user
// again, because etcd silently ignores the new password of one that was added without any. Only a
// change takes a hash (server/etcdserver/v3_server.go), so the user has a random password meanwhile.
func (e *Etcd) SetPassword(ctx context.Context, endpoints []string, user string, hash []byte) error {
	roles, _, err := e.Roles(ctx, endpoints, user)
	if err != nil {
		return err
	}
	err = e.change(ctx, endpoints, connected, func(ctx context.Context, s *server) error {
		_, err := s.UserDelete(ctx, user)
		if err == nil || errors.Is(err, rpctypes.ErrUserNotFound) {
			_, err = s.UserAdd(ctx, user, rand.Text())
		}
		for i := 0; i < len(roles) && err == nil; i++ {
			_, err = s.UserGrantRole(ctx, user, roles[i])
		}
		if err == nil {
			_, err = pb.NewAuthClient(s.ActiveConnection()).UserChangePassword(ctx,
				&pb.AuthUserChangePasswordRequest{Name: user, HashedPassword: base64.StdEncoding.EncodeToString(hash)})
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("%w; the user may have lost its roles %q", err, roles)
	}
	return nil
}

// DeleteUser undoes [Etcd.Grant]. The role stays if another user has it. Neither needs to exist.
func (e *Etcd) DeleteUser(ctx context.Context, endpoints []string, user string) error {
	users, err := e.userNames(ctx, endpoints)
	isShared := false
	for i := 0; i < len(users) && err == nil && !isShared; i++ {
		var roles []string
		roles, _, err = e.Roles(ctx, endpoints, users[i])
		isShared = users[i] != user && slices.Contains(roles, user)
	}
	if err != nil {
		return err
	}
	return e.change(ctx, endpoints, connected, func(ctx context.Context, s *server) error {
		if !isShared { // first, so that a repetition still finds the user
			if _, err := s.RoleDelete(ctx, user); err != nil && !errors.Is(err, rpctypes.ErrRoleNotFound) {
				return err
			}
		}
		if _, err := s.UserDelete(ctx, user); !errors.Is(err, rpctypes.ErrUserNotFound) {
			return err
		}
		return nil
	})
}

func (e *Etcd) userNames(ctx context.Context, endpoints []string) (names []string, err error) {
	err = e.read(ctx, endpoints, func(ctx context.Context, s *server) error {
		list, err := s.UserList(ctx)
		if err == nil {
			names = list.Users
		}
		return err
	})
	return names, err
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
	names, err := e.userNames(ctx, endpoints)
	if err != nil {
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
