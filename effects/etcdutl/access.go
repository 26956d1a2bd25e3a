package etcdutl

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// headerTimeout is how long a restore waits for S3 if this instance has the replaced cluster's data.
const headerTimeout = 5 * time.Second

// InheritAccess implements [archiver.Database].
func (d *database) InheritAccess(ctx context.Context, store archive.Store, c states.RestoreData) error {
	if d.IsCopy {
		return nil
	}
	own, err := archive.ReadAccess(d.path)
	if err != nil {
		return err
	}
	if err := d.readRemovals(ctx, store, c.Replaced); err != nil {
		return err
	}
	for _, cluster := range slices.Backward(c.Replaced) {
		var known *archive.Access
		if slices.Contains(c.Clusters, cluster) {
			known = own
		}
		newest, err := d.newestAccess(ctx, store, cluster, known)
		switch {
		case err != nil:
			return fmt.Errorf("find the users and roles of cluster %x: %w", cluster, err)
		case newest == nil: // it was lost before it left any
			continue
		case c.BackupUsers:
			d.removals = append(d.removals, grants.RecordsIn(slices.Sorted(maps.Keys(newest.Roles())))...)
		case isSideLine(&c):
			other, err := d.newestAccess(ctx, store, c.Clusters[0], own)
			d.access = archive.Later(newest, other)
			return err
		case newest != own:
			d.access = newest
		}
		return nil
	}
	return nil
}

// readRemovals fails without the archive, unless a member's data of a replaced cluster is here. That
// data has the records of its cluster, and the next leader reads the others.
func (d *database) readRemovals(ctx context.Context, store archive.Store, replaced []uint64) error {
	if store == nil {
		return nil
	}
	hasKept := len(replaced) > 0 && d.keptAccess(replaced[len(replaced)-1]) != nil
	if hasKept {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, headerTimeout)
		defer cancel()
	}
	removals, err := archive.Removals(ctx, store)
	d.removals = append(d.removals, removals...)
	if hasKept {
		return nil
	}
	return err
}

// writeAccess gives the prepared data the access that it inherits, without any that was removed.
func (d *database) writeAccess() (err error) {
	path, access := databaseIn(d.dir), d.access
	if access == nil {
		if access, err = archive.ReadAccess(path); err != nil {
			return err
		}
	}
	state, err := stateOf(access)
	if err != nil {
		return err
	}
	plan := state.Plan(time.Time{})
	if !d.IsCopy {
		plan.Repeat(d.removals)
	}
	if d.access == nil && plan.IsEmpty() {
		return nil
	}
	if err := errors.Join(applyTo(access, plan), access.Write(path)); err != nil {
		return fmt.Errorf("write the users and roles: %w", err)
	}
	return nil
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
		for _, p := range slices.SortedFunc(slices.Values(permissions), func(a, b grants.Permission) int { return bytes.Compare(a.Key, b.Key) }) {
			role.KeyPermission = append(role.KeyPermission, &authpb.Permission{PermType: p.Type(), Key: p.Key, RangeEnd: p.End})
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

// isSideLine reports whether the data is from an archived cluster that this group has not replaced, such
// as the one that took over in a failover. That cluster can have the newest access.
func isSideLine(c *states.RestoreData) bool {
	return !c.Kept && !slices.Contains(c.Replaced, c.Clusters[0])
}

// dropAccess keeps the applications of a cluster from getting certificates for foreign data. A copy
// keeps only root, which the daemons need, and which then works only with a certificate.
func (d Databases) dropAccess(path string) error {
	access, err := archive.ReadAccess(path)
	if err != nil {
		return err
	}
	const root = "root" // etcd's name for both the user and the role
	maps.DeleteFunc(access.Roles(), func(role string, _ []byte) bool { return grants.AllowsIAMRole(role) || d.IsCopy && role != root })
	if users := access.Users(); d.IsCopy {
		maps.DeleteFunc(users, func(user string, _ []byte) bool { return user != root })
		if len(users) > 0 {
			users[root], err = proto.Marshal(&authpb.User{Name: []byte(root), Roles: []string{root}, Options: &authpb.UserAddOptions{NoPassword: true}})
		}
	}
	if err != nil {
		return err
	}
	return access.Write(path)
}

// newestAccess returns the latest access of a cluster that is known, kept here or archived; nil if
// there is none.
func (d *database) newestAccess(ctx context.Context, store archive.Store, cluster uint64, known *archive.Access) (*archive.Access, error) {
	kept := d.keptAccess(cluster)
	known = archive.Later(known, kept)
	if store == nil {
		return known, nil
	}
	listing := ctx
	if kept != nil {
		var cancel context.CancelFunc
		listing, cancel = context.WithTimeout(ctx, headerTimeout)
		defer cancel()
	}
	copied, err := archive.CopiedAccess(listing, store, cluster)
	known = archive.Later(known, copied)
	var later []archive.Snapshot
	if err == nil {
		later, err = archive.AccessAfter(listing, store, cluster, known)
	}
	if err != nil && kept != nil { // a member's data is what a recovery without S3 continues with
		return known, nil
	}
	if err != nil {
		return nil, err
	}
	archived, err := archive.FetchAccess(ctx, store, later, d.dir)
	return archive.Later(known, archived), err
}

// keptAccess returns nil unless this instance has readable data of a cluster.
func (d *database) keptAccess(cluster uint64) *archive.Access {
	path, err := d.Dir.KeptDatabase(cluster)
	if err != nil {
		return nil
	}
	access, err := archive.ReadAccess(path)
	if err != nil {
		return nil
	}
	return access
}

// stateOf has no revision, because nothing is to be disconnected.
func stateOf(access *archive.Access) (s *grants.State, err error) {
	s = &grants.State{IsEnforced: access.IsEnforced(), Users: map[string][]string{}, Roles: map[string][]grants.Permission{}}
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

// StagedGrants returns the users and roles in the data that is staged for the cluster with a token.
func (d Databases) StagedGrants(token string) (*grants.State, error) {
	path := databaseIn(d.Dir.StagedDir(token))
	access, err := archive.ReadAccess(path)
	if err != nil {
		return nil, err
	}
	s, err := stateOf(access)
	if err != nil || s.Records().AreImported() {
		return s, err
	}
	stored, err := archive.ReadKeys(path, effects.KeyPrefix)
	for _, kv := range stored {
		s.InKeys = append(s.InKeys, grants.RecordsOfKey(string(kv.GetKey()), string(kv.GetValue()))...)
	}
	return s, err
}
