package etcdutl

import (
	"context"
	"fmt"
	"maps"

	"go.etcd.io/etcd/api/v3/authpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/effects/inherit"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// InheritAccess implements [archiver.Database].
func (d *database) InheritAccess(ctx context.Context, store archive.Store, c states.RestoreData) error {
	if d.IsCopy {
		return nil
	}
	return d.heir.Inherit(ctx, d, store, c)
}

// writeAccess gives the prepared data the access that it inherits, without any that was removed.
func (d *database) writeAccess() error {
	if d.IsCopy {
		return nil
	}
	path := databaseIn(d.dir)
	access, err := d.heir.Access(func() (*archive.Access, error) { return archive.ReadAccess(path) })
	if access == nil || err != nil {
		return err
	}
	if err := access.Write(path); err != nil {
		return fmt.Errorf("write the users and roles: %w", err)
	}
	return nil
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

// OwnAccess implements [inherit.Files].
func (d *database) OwnAccess() (*archive.Access, error) { return archive.ReadAccess(d.path) }

// FetchAccess implements [inherit.Files].
func (d *database) FetchAccess(ctx context.Context, from archive.Store, s []archive.Snapshot) (*archive.Access, error) {
	return archive.FetchAccess(ctx, from, s, d.dir)
}

// KeptAccess implements [inherit.Files].
func (d *database) KeptAccess(cluster uint64) *archive.Access {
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

// StagedGrants returns the users and roles in the data that is staged for the cluster with a token.
func (d Databases) StagedGrants(token string) (*grants.State, error) {
	path := databaseIn(d.Dir.StagedDir(token))
	access, err := archive.ReadAccess(path)
	if err != nil {
		return nil, err
	}
	s, err := inherit.StateOf(access)
	if err != nil || s.Records().AreImported() {
		return s, err
	}
	stored, err := archive.ReadKeys(path, effects.KeyPrefix)
	for _, kv := range stored {
		s.InKeys = append(s.InKeys, grants.RecordsOfKey(string(kv.GetKey()), string(kv.GetValue()))...)
	}
	return s, err
}
