package world

import (
	"bytes"
	"context"
	"errors"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/sim/etcdfake"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// The data has users only in a run that changes access.

// InheritAccess implements [archiver.Database].
func (d *database) InheritAccess(ctx context.Context, store archive.Store, c states.RestoreData) error {
	if d.data.Users == nil {
		return nil
	}
	return d.heir.Inherit(ctx, d, store, c)
}

func (d *database) writeAccess() error {
	if d.data.Users == nil {
		return nil
	}
	access, err := d.heir.Access(d.OwnAccess)
	if access != nil {
		d.data.Users, err = d.data.Users.WithAccess(access)
	}
	return err
}

// OwnAccess implements [inherit.Files].
func (d *database) OwnAccess() (*archive.Access, error) { return d.data.Users.Access() }

// KeptAccess implements [inherit.Files].
func (d *database) KeptAccess(cluster uint64) *archive.Access {
	users := d.daemon.Node.Etcd.KeptUsers(cluster)
	if users == nil {
		return nil
	}
	access, err := users.Access()
	must(err)
	return access
}

// FetchAccess implements [inherit.Files].
func (*database) FetchAccess(ctx context.Context, from archive.Store, all []archive.Snapshot) (*archive.Access, error) {
	for _, s := range all {
		var file bytes.Buffer
		err := (&archive.Plan{Store: from, Base: s}).Fetch(ctx, &file)
		if errors.Is(err, archive.ErrDamaged) {
			continue
		}
		if err != nil {
			return nil, err
		}
		data, err := etcdfake.ReadSnapshot(file.Bytes())
		if err != nil {
			return nil, err
		}
		return data.Users.Access()
	}
	return nil, nil //nolint:nilnil // all are damaged
}
