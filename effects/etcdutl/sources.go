package etcdutl

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/archiver"
)

// StagingAside returns the newest data of a cluster that this instance has set aside, to be staged
// for the cluster with a token.
func (d Databases) StagingAside(token string, cluster uint64) (archiver.Database, error) {
	from, err := d.Dir.KeptDatabase(cluster)
	if err != nil {
		return nil, err
	}
	return staging{d, token}.member(memberOf(from))
}

// StagingFile returns the database that write creates and checks at a path, to be staged for the
// cluster with a token.
func (d Databases) StagingFile(token string, write func(path string) error) (archiver.Database, error) {
	d.isFile = true
	return toBeStaged(staging{d, token}.fetch(write))
}

// StagedSize returns the size of the database that is staged for the cluster with a token.
func (d Databases) StagedSize(token string) (int64, error) {
	return archive.FileSize(databaseIn(d.Dir.StagedDir(token)))
}

// Saved is a snapshot file of a member's data.
type Saved struct {
	Path     string
	Revision int64
	Missing  []string // what the member may have had, and the file lacks
}

// Save writes a snapshot of this instance's member into an empty directory, with the writes that
// only its log has. The member must be stopped, or have no quorum. Its data is not changed.
func (d Databases) Save(dir string) (Saved, error) {
	dir = filepath.Join(dir, "member") // a failed attempt deletes its directory
	if err := os.Mkdir(dir, 0o700); err != nil {
		return Saved{}, err
	}
	data, err := d.openMember(dir, d.Dir.EtcdDir(), true)
	if err != nil {
		return Saved{}, err
	}
	return Saved{data.path, data.revision, data.missing}, errors.Join(archive.ForgetDowngrade(data.path), archive.Seal(data.path))
}
