// Package volume makes the data on the volumes of former members readable. A laptop has each volume
// attached to an instance just long enough to copy its data directory to the archive. Any instance
// can then unpack that copy, however often it is compared or written back.
package volume

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/effects/kept"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// IsName reports whether a name of kept data stands for volumes: a volume's ID, or a possible loss.
func IsName(name string) bool { return archive.IsVolumeID(name) || archive.IsLoss(name) }

// source is what a name stands for, with the copies that the archive has of it.
type source struct {
	name   string
	loss   archive.Loss         // zero for a single volume
	copies []archive.VolumeCopy // the newest log first
}

func readSource(ctx context.Context, store archive.Store, name string) (*source, error) {
	s := &source{name: name}
	if archive.IsLoss(name) {
		var err error
		if s.loss, err = archive.ReadLoss(ctx, store, name); errors.Is(err, archive.ErrNotFound) {
			return nil, errNoSuchData(name)
		} else if err != nil {
			return nil, cluster.ExplainArchive(err)
		}
	}
	return s, s.readCopies(ctx, store)
}

func errNoSuchData(name string) error {
	return cli.WithHint(fmt.Errorf("no kept data is named %q", name), "etcd-appliance kept list shows the names")
}

func (s *source) readCopies(ctx context.Context, store archive.Store) (err error) {
	key := s.name
	if s.loss.Cluster != 0 {
		key = archive.ClusterID(s.loss.Cluster)
	}
	if s.copies, err = archive.VolumeCopies(ctx, store, key); err != nil {
		return cluster.ExplainArchive(err)
	}
	slices.SortStableFunc(s.copies, func(a, b archive.VolumeCopy) int { return endOf(&b).Compare(endOf(&a)) })
	return nil
}

func endOf(c *archive.VolumeCopy) states.LogEnd { return states.LogEnd{Term: c.Term, Index: c.Index} }

func (s *source) hasCopyOf(instance string) bool {
	return slices.ContainsFunc(s.copies, func(c archive.VolumeCopy) bool { return c.Instance == instance })
}

// isComplete reports whether no further volume can add an acknowledged write.
func (s *source) isComplete() bool { return len(s.copies) > 0 && s.unknown() == "" }

// unknown returns why the newest copy may lack acknowledged writes. Each of those is in the logs of
// a majority of the voters, so the newest log of any majority has them all (Raft, section 5.4.1).
func (s *source) unknown() string {
	if s.loss.Cluster == 0 {
		return ""
	}
	voters := s.copies[0].Voters
	unread := slices.DeleteFunc(slices.Clone(voters), func(voter string) bool {
		return slices.ContainsFunc(s.copies, func(c archive.VolumeCopy) bool { return c.Instance == voter && c.Term != 0 })
	})
	switch read := len(voters) - len(unread); {
	case len(voters) == 0:
		return "the newest data does not name the voters of its cluster"
	case 2*read <= len(voters):
		return fmt.Sprintf("only %d of %d voters were read; the data of %s is missing", read, len(voters), strings.Join(unread, ", "))
	}
	return ""
}

// Data is an unpacked copy.
type Data struct {
	Dir string
	// Unknown is why there may be acknowledged writes that Dir lacks; empty if there are none.
	Unknown string
	// Notice is the notice that ends once the cluster has all of the data; empty for one volume.
	Notice string
	// Revision is the last revision that the data's cluster has passed on; 0 if that is unknown.
	Revision int64
	Close    func()
}

// Open unpacks the copy with the newest log below a directory, if a member's disk has room for it.
func Open(ctx context.Context, store archive.Store, name, spool string) (*Data, error) {
	s, err := readSource(ctx, store, name)
	if err != nil {
		return nil, err
	}
	if len(s.copies) == 0 {
		return nil, cli.WithHint(fmt.Errorf("the archive has no copy of the data of %s yet", name),
			"run the command on another machine, with the cluster's name: an instance may not attach volumes")
	}
	data := &Data{Unknown: s.unknown()}
	if s.loss.Cluster != 0 {
		data.Notice = name
	}
	if data.Revision, err = restoredRevision(ctx, store, s.copies[0].Cluster); err != nil {
		return nil, cluster.ExplainArchive(err)
	}
	if data.Dir, data.Close, err = datadir.Scratch(spool); err != nil {
		return nil, err
	}
	if err := unpack(ctx, store, &s.copies[0], data.Dir); err != nil {
		data.Close()
		return nil, err
	}
	return data, nil
}

func restoredRevision(ctx context.Context, store archive.Store, clusterID string) (int64, error) {
	id, _ := strconv.ParseUint(clusterID, 16, 64) // no notice has the cluster 0
	loss, err := archive.ReadLoss(ctx, store, archive.Loss{Cluster: id}.Name())
	if errors.Is(err, archive.ErrNotFound) {
		return 0, nil
	}
	return loss.Revision, err
}

func unpack(ctx context.Context, store archive.Store, c *archive.VolumeCopy, dir string) error {
	if err := archive.CheckSpace(dir, c.Size); err != nil {
		return cli.WithHint(err, "choose another instance with --instance, or delete kept data on this one")
	}
	object, err := store.Get(ctx, c.Object)
	if err != nil {
		return cluster.ExplainArchive(fmt.Errorf("read %s: %w", c.Object, err))
	}
	defer object.Close()
	if err := kept.Unpack(object, dir); err != nil {
		return fmt.Errorf("unpack %s: %w", c.Object, err)
	}
	return nil
}
