package archive

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"

	bolt "go.etcd.io/bbolt"
)

// The buckets of users and roles (server/storage/schema/bucket.go). Each has a record for each name.
const (
	usersBucket = "authUsers"
	rolesBucket = "authRoles"
)

var accessBuckets = []string{string(authBucket), usersBucket, rolesBucket}

// Access holds a database's authentication data: whether authentication is enabled, the users with
// their passwords, and the roles.
type Access struct {
	auth
	buckets map[string]map[string][]byte // etcd's records, by bucket name and key
}

// ReadAccess reads a database, which may be damaged.
func ReadAccess(path string) (*Access, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	var a *Access
	err = viewUntrusted(file, func(tx *bolt.Tx, tree *pageTree) error {
		for _, name := range accessBuckets {
			if bucket := tx.Bucket([]byte(name)); bucket != nil {
				if err := tree.checkBucket(bucket); err != nil {
					return err
				}
			}
		}
		a = accessOf(tx)
		return nil
	})
	return a, err
}

func accessOf(tx *bolt.Tx) *Access {
	a := newAccess()
	for _, name := range accessBuckets {
		if bucket := tx.Bucket([]byte(name)); bucket != nil {
			_ = bucket.ForEach(func(k, v []byte) error { // this function returns no error
				a.buckets[name][string(k)] = bytes.Clone(v)
				return nil
			})
		}
	}
	a.revision, a.enabled = authOf(tx)
	return a
}

func newAccess() *Access {
	a := &Access{buckets: map[string]map[string][]byte{}}
	for _, name := range accessBuckets {
		a.buckets[name] = map[string][]byte{}
	}
	return a
}

// NewAccess returns an access without users and roles, for a database that is no file.
func NewAccess(revision uint64, isEnforced bool) *Access {
	a := newAccess()
	a.SetRevision(revision)
	a.enabled = isEnforced
	if isEnforced {
		a.buckets[string(authBucket)]["authEnabled"] = []byte{1}
	}
	return a
}

// Revision returns etcd's count of the changes of users and roles.
func (a *Access) Revision() uint64 { return a.revision }

// SetRevision counts changes that were made without etcd.
func (a *Access) SetRevision(revision uint64) {
	a.revision = revision
	a.buckets[string(authBucket)]["authRevision"] = binary.BigEndian.AppendUint64(nil, revision)
}

// IsEnforced reports whether authentication is enabled.
func (a *Access) IsEnforced() bool { return a.enabled }

// Users returns etcd's record of each user, by name.
func (a *Access) Users() map[string][]byte { return a.buckets[usersBucket] }

// Roles returns etcd's record of each role, by name. A change of the map changes the access.
func (a *Access) Roles() map[string][]byte { return a.buckets[rolesBucket] }

// Later returns the later of two states of one cluster. Either may be nil.
func Later(a, b *Access) *Access {
	if a == nil || b != nil && b.follows(a.auth) {
		return b
	}
	return a
}

// Write replaces the access of a database that no server has opened.
func (a *Access) Write(path string) error {
	db, err := bolt.Open(path, 0o600, openOptions)
	if err != nil {
		return err
	}
	err = db.Update(func(tx *bolt.Tx) error {
		for _, name := range slices.Sorted(maps.Keys(a.buckets)) {
			if tx.Bucket([]byte(name)) != nil {
				if err := tx.DeleteBucket([]byte(name)); err != nil {
					return err
				}
			}
			bucket, err := tx.CreateBucket([]byte(name))
			for _, key := range slices.Sorted(maps.Keys(a.buckets[name])) {
				if err == nil {
					err = bucket.Put([]byte(key), a.buckets[name][key])
				}
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	return errors.Join(err, db.Sync(), db.Close())
}

// AccessAfter returns the newest snapshots of a cluster whose access is later than a known one, the
// newest first. With nil, these are all. It reads only headers, and at most three.
func AccessAfter(ctx context.Context, store Store, cluster uint64, known *Access) ([]Snapshot, error) {
	histories, err := withSnapshots(ctx, store, ClusterID(cluster))
	if err != nil || len(histories) == 0 {
		return nil, err
	}
	snapshots := histories[len(histories)-1].Snapshots
	var later []Snapshot
	for _, s := range slices.Backward(snapshots[max(0, len(snapshots)-3):]) {
		var h SnapshotHeader
		switch _, err := header(ctx, store, s.Name, &h); {
		case errors.Is(err, ErrDamaged):
		case err != nil:
			return nil, err
		case known != nil && !(auth{h.AuthRevision, h.AuthEnabled}).follows(known.auth):
			return later, nil
		default:
			later = append(later, s)
		}
	}
	return later, nil
}

// FetchAccess returns the access of the first intact snapshot; nil if there is none. The snapshot must
// fit into the directory.
func FetchAccess(ctx context.Context, store Store, snapshots []Snapshot, dir string) (a *Access, err error) {
	for _, s := range snapshots {
		err := (&Plan{Store: store, Base: s}).BuildTemp(ctx, dir, nil, func(path string) (err error) {
			a, err = ReadAccess(path)
			return err
		})
		if !errors.Is(err, ErrDamaged) {
			return a, err
		}
	}
	return nil, nil //nolint:nilnil // all are damaged
}

// HasAccess reports whether the newest snapshot of a cluster has enforced access with an auth
// revision, or a later one.
func HasAccess(ctx context.Context, store Store, cluster, revision uint64) (bool, error) {
	later, err := AccessAfter(ctx, store, cluster, &Access{auth: auth{revision, false}})
	if err != nil {
		return false, fmt.Errorf("read the archive: %w", err)
	}
	return len(later) > 0, nil
}
