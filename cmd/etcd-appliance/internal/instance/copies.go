package instance

import (
	"path/filepath"
	"slices"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// copiesIn returns the source of /copies, which must not be called concurrently. It adds the revisions
// of replaced clusters: a member acknowledges a write only after it has applied it, so the highest
// of them includes every acknowledged write.
func copiesIn(dir *datadir.Dir) func() []states.DataCopy {
	revisions := map[string]int64{} // such data never changes, and its check reads the whole database
	return func() []states.DataCopy {
		copies := dir.Copies()
		aside, _ := dir.ListAside() // without it, the revisions are unknown
		for _, a := range aside {
			i := slices.IndexFunc(copies, func(c states.DataCopy) bool { return c.Name == a.Name })
			if i < 0 || !a.Replaced {
				continue
			}
			if _, known := revisions[a.Name]; !known {
				revisions[a.Name] = revisionOf(filepath.Join(datadir.EtcdDirIn(dir.AsidePath(a)), "member", "snap", "db"))
			}
			copies[i].Revision = revisions[a.Name]
		}
		return copies
	}
}

// revisionOf returns 0 for a damaged database, which could crash its reader.
func revisionOf(path string) int64 {
	if _, err := archive.CheckFile(path); err != nil {
		return 0
	}
	revision, _ := archive.RevisionOf(path)
	return revision
}
