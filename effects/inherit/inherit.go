// Package inherit decides which users and roles restored data gets: the newest ones of the cluster
// that it replaces, without any access that was removed. It opens no file, so the simulator runs it.
package inherit

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// headerTimeout is how long a restore waits for S3 if this instance has the replaced cluster's data.
const headerTimeout = 5 * time.Second

// Files reads the users and roles in databases.
type Files interface {
	// OwnAccess reads the data that is being restored.
	OwnAccess() (*archive.Access, error)
	// Origin returns the folder of the archive from which that data was built; empty if none.
	Origin() (folder string, first int64)
	// KeptAccess returns nil unless this instance has readable data of a cluster.
	KeptAccess(cluster uint64) *archive.Access
	// FetchAccess reads the first intact snapshot. It returns nil if there is none.
	FetchAccess(ctx context.Context, from archive.Store, snapshots []archive.Snapshot) (*archive.Access, error)
}

// Heir collects what the data of one restore inherits. The zero value inherits nothing.
type Heir struct {
	access   *archive.Access // nil: the data keeps its own
	removals grants.Records  // the removals that the restored users must not undo
}

// sources are where a cluster can have left its access.
type sources struct {
	Files
	store archive.Store // nil without an archive
}

// Inherit finds the newest users and roles of the clusters that c replaces. The store may be nil.
func (h *Heir) Inherit(ctx context.Context, files Files, store archive.Store, c states.RestoreData) error {
	own, err := files.OwnAccess()
	if err != nil {
		return err
	}
	from := sources{files, store}
	if err := h.findRemovals(ctx, from, c.Replaced); err != nil {
		return err
	}
	for _, cluster := range slices.Backward(c.Replaced) {
		var known *archive.Access
		if mayBeFrom(files, cluster, &c) {
			known = own
		}
		newest, err := from.newest(ctx, cluster, known)
		switch {
		case err != nil:
			return fmt.Errorf("find the users and roles of cluster %x: %w", cluster, err)
		case newest == nil: // the cluster was lost before it stored any users
			continue
		case c.BackupUsers:
			h.removals = append(h.removals, grants.RecordsIn(slices.Sorted(maps.Keys(newest.Roles())))...)
		case isSideLine(&c):
			other, err := from.newest(ctx, c.Clusters[0], own)
			h.access = archive.Later(newest, other)
			return err
		case newest != own:
			h.access = newest
		}
		return nil
	}
	return nil
}

// ReadRemovals adds the removals that an archive has recorded.
func (h *Heir) ReadRemovals(ctx context.Context, store archive.Store) error {
	removals, err := archive.Removals(ctx, store)
	h.removals = append(h.removals, removals...)
	return err
}

// findRemovals fails without the archive, unless a member's data of a replaced cluster is here. That
// data has the records of its cluster, and the next leader reads the others.
func (h *Heir) findRemovals(ctx context.Context, from sources, replaced []uint64) error {
	if from.store == nil {
		return nil
	}
	if len(replaced) == 0 || from.KeptAccess(replaced[len(replaced)-1]) == nil {
		return h.ReadRemovals(ctx, from.store)
	}
	ctx, cancel := context.WithTimeout(ctx, headerTimeout)
	defer cancel()
	_ = h.ReadRemovals(ctx, from.store)
	return nil
}

// Access returns the access to write into the restored data, or nil if that keeps its own. It calls
// own only if no newer access is inherited.
func (h *Heir) Access(own func() (*archive.Access, error)) (access *archive.Access, err error) {
	access = h.access
	if access == nil {
		access, err = own()
	}
	if err != nil {
		return nil, err
	}
	state, err := StateOf(access)
	if err != nil {
		return nil, err
	}
	plan := state.Plan(time.Time{})
	plan.Repeat(h.removals)
	if h.access == nil && plan.IsEmpty() {
		return nil, nil //nolint:nilnil // nothing is to be written
	}
	if err := applyTo(access, plan); err != nil {
		return nil, fmt.Errorf("write the users and roles: %w", err)
	}
	return access, nil
}

// mayBeFrom reports whether the restored data can come from a cluster. After an interrupted
// restore, the next one also names the unfinished cluster, which may never have had any data.
func mayBeFrom(files Files, cluster uint64, c *states.RestoreData) bool {
	folder, _ := files.Origin()
	i := slices.Index(c.Clusters, cluster)
	return i >= 0 && (i == len(c.Clusters)-1 || strings.HasPrefix(folder, archive.ClusterID(cluster)))
}

// isSideLine reports whether the data is from an archived cluster that this group has not replaced, such
// as the one that took over in a failover. That cluster can have the newest access.
func isSideLine(c *states.RestoreData) bool {
	return !c.Kept && !slices.Contains(c.Replaced, c.Clusters[0])
}

// newest returns the latest access of a cluster that is known, kept here or archived; nil if
// there is none.
func (s sources) newest(ctx context.Context, cluster uint64, known *archive.Access) (*archive.Access, error) {
	kept := s.KeptAccess(cluster)
	known = archive.Later(known, kept)
	if s.store == nil {
		return known, nil
	}
	listing := ctx
	if kept != nil {
		var cancel context.CancelFunc
		listing, cancel = context.WithTimeout(ctx, headerTimeout)
		defer cancel()
	}
	copied, err := archive.CopiedAccess(listing, s.store, cluster)
	known = archive.Later(known, copied)
	var later []archive.Snapshot
	if err == nil {
		later, err = archive.AccessAfter(listing, s.store, cluster, known)
	}
	if err != nil && kept != nil { // a member's data is what a recovery without S3 continues with
		return known, nil
	}
	if err != nil {
		return nil, err
	}
	archived, err := s.FetchAccess(ctx, s.store, later)
	return archive.Later(known, archived), err
}
