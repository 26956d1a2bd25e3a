package archiver

import (
	"context"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// replica has a snapshot of cluster 7, and only changes of the later cluster 8.
type replica struct {
	snapshots
	created []string
}

func newReplica() *replica {
	return &replica{snapshots: snapshots{names: []string{
		"snapshot/" + archive.ClusterID(7) + "/00000000000000000001-20261220T000000Z.db.zst",
		"events/" + archive.ClusterID(8) + "/00000000000000000002.zst",
	}}}
}

// Get returns the same header for every object.
func (snapshots) Get(context.Context, string) (io.ReadCloser, error) {
	const header = `{"format":1,"first":2,"last":2,"since":2,"times":[{"second":1800000000,"revision":2}]}`
	return io.NopCloser(strings.NewReader("\x50\x2a\x4d\x18" + string([]byte{byte(len(header)), 0, 0, 0}) + header)), nil
}

func (r *replica) Create(_ context.Context, name string, _ archive.Content) error {
	r.created = append(r.created, name)
	return nil
}

func TestFinder_WaitsForSnapshotOfLaterCluster(t *testing.T) {
	bench, from := &bench{now: time.Unix(1e9, 0)}, newReplica()
	p := bench.ports()
	p.Store, p.From = snapshots{}, from
	f := NewFinder(p)
	find := func() states.Earlier {
		f.Earlier()
		bench.run()
		return f.Earlier()
	}
	if found := find(); found.Known || !strings.Contains(found.Error, archive.ClusterID(8)) {
		t.Errorf("without the snapshot: %+v", found)
	}
	from.names = append(from.names, "snapshot/"+archive.ClusterID(8)+"/00000000000000000001-20261221T000000Z.db.zst")
	bench.now = bench.now.Add(findAgain)
	if found := find(); !found.Known || found.Source != 8 {
		t.Errorf("with the snapshot: %+v", found)
	}
}

func TestRestore_NotesWhatIsMissing(t *testing.T) {
	for name, claim := range map[string]states.RestoreData{
		"the claim does not know the later cluster": {Clusters: []uint64{7}},
		"it was restored to a revision":             {Clusters: []uint64{8, 7}, Revision: 1},
	} {
		bench, store, data := &bench{now: time.Unix(1e9, 0)}, newReplica(), &histories{}
		p := bench.ports()
		p.Store, p.Data = store, data
		p.Servers = func() ([]states.MinorVersion, error) { return []states.MinorVersion{{Major: 3, Minor: 7}}, nil }
		New(p).Restore(claim)
		if bench.run(); data.placed != archive.ClusterID(7) || !slices.Equal(store.created, []string{"kept/" + archive.ClusterID(8) + ".txt"}) {
			t.Errorf("%s: it has restored %q, and noted %q", name, data.placed, store.created)
		}
	}
}

// damaged has no intact snapshot of cluster 8.
type damaged struct{ histories }

func (d *damaged) Build(ctx context.Context, p *archive.Plan, progress archive.Progress) (Database, error) {
	if p.Folder == archive.ClusterID(8) {
		return nil, archive.ErrDamaged
	}
	return d.histories.Build(ctx, p, progress)
}

func TestRestore_PassesOverClusterWithoutIntactSnapshot(t *testing.T) {
	for want, clusters := range map[string][]uint64{archive.ClusterID(7): {8, 7}, "": {8}} {
		bench, store, data := &bench{now: time.Unix(1e9, 0)}, newReplica(), &damaged{}
		store.names = append(store.names, "snapshot/"+archive.ClusterID(8)+"/00000000000000000001-20261221T000000Z.db.zst")
		p := bench.ports()
		p.Store, p.Data = store, data
		p.Servers = func() ([]states.MinorVersion, error) { return []states.MinorVersion{{Major: 3, Minor: 7}}, nil }
		a := New(p)
		a.Restore(states.RestoreData{Clusters: clusters})
		if bench.run(); data.placed != want || !slices.Equal(slices.Compact(store.created), []string{"kept/" + archive.ClusterID(8) + ".txt"}) {
			t.Errorf("%x: it has restored %q, and noted %q", clusters, data.placed, store.created)
		}
		if problem := a.Inspect().RestoreError; strings.Contains(problem, "damaged") != (want == "") {
			t.Errorf("%x: the error is %q", clusters, problem)
		}
	}
}
