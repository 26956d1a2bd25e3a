package archiver

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// snapshots is an archive that has only the names of its full snapshots.
type snapshots struct {
	archive.Store
	names []string
}

func (s snapshots) Folders(context.Context) (list []string, err error) {
	for _, name := range s.names {
		list = append(list, strings.Split(name, "/")[1])
	}
	return slices.Compact(list), nil
}

func (snapshots) IsSequential() bool { return true }

func (s snapshots) Page(ctx context.Context, prefix, after, before string) ([]archive.Object, bool, error) {
	list, err := s.List(ctx, prefix, after, before)
	return list, false, err
}

func (s snapshots) List(_ context.Context, prefix, _, _ string) (list []archive.Object, err error) {
	for _, name := range s.names {
		if strings.HasPrefix(name, prefix) {
			list = append(list, archive.Object{Name: name})
		}
	}
	return list, nil
}

// built is the data of an archived cluster.
type built struct {
	Database
	history states.History
	placed  func()
	later   int64 // than revision 1
}

func (d *built) Revision() int64                                                        { return 1 + d.later }
func (d *built) InheritAccess(context.Context, archive.Store, states.RestoreData) error { return nil }

func (d *built) Missing() []string                                     { return nil }
func (d *built) Diverges(context.Context, *archive.Plan) (bool, error) { return false, nil }
func (d *built) IsForked(context.Context, *archive.Plan) (bool, error) { return false, nil }

func (d *built) Origin() (string, int64)          { return "", 0 }
func (d *built) Needs() states.MinorVersion       { return states.MinorVersion{} }
func (d *built) History() (states.History, error) { return d.history, nil }
func (d *built) Close()                           {}
func (d *built) Place(context.Context, int64, states.StartEtcd) error {
	d.placed()
	return nil
}

type histories struct {
	Databases
	of     map[string]states.History
	placed string
}

func (h *histories) Build(_ context.Context, p *archive.Plan, _ archive.Progress) (Database, error) {
	return &built{history: h.of[p.Folder], placed: func() { h.placed = p.Folder }}, nil
}

// An old claim names a cluster that was replaced since. Only the data of the later ones shows that.
func TestRestore_PrefersWhatHasReplacedTheClaim(t *testing.T) {
	const a, b, c = 0xa, 0xb, 0xc // archived in this order
	main := func(clusters ...uint64) states.History { return states.History{Name: "main", Clusters: clusters} }
	for name, test := range map[string]struct {
		claim states.RestoreData
		b, c  states.History
		want  uint64
	}{
		"the claim is right":                {states.RestoreData{Clusters: []uint64{c}, Replaced: []uint64{a, b, c}}, main(a, b), main(a, b, c), c},
		"it is old":                         {states.RestoreData{Clusters: []uint64{a}, Replaced: []uint64{a}}, main(a, b), main(a, b, c), c},
		"it is old, and its cluster lost":   {states.RestoreData{Clusters: []uint64{0xf, a}, Replaced: []uint64{a, 0xf}}, main(a, b), main(a, b, c), c},
		"an operator wants an old cluster":  {states.RestoreData{Clusters: []uint64{a}, Replaced: []uint64{c}}, main(a, b), main(a, b, c), a},
		"a test of another name has a copy": {states.RestoreData{Clusters: []uint64{a}, Replaced: []uint64{a}}, main(a, b), states.History{Name: "test", Clusters: []uint64{a, b, c}}, b},
		"the copy never had a claim":        {states.RestoreData{Clusters: []uint64{b}, Replaced: []uint64{a, b}}, main(a, b), main(a, b), b},
		"another cluster is archived there": {states.RestoreData{Clusters: []uint64{b}, Replaced: []uint64{a, b}}, main(a, b), main(c), b},
	} {
		t.Run(name, func(t *testing.T) {
			bench := &bench{now: time.Unix(1e9, 0)}
			p, data := bench.ports(), &histories{of: map[string]states.History{archive.ClusterID(a): main(a), archive.ClusterID(b): test.b, archive.ClusterID(c): test.c}}
			all := snapshots{}
			for i, cluster := range []uint64{a, b, c} {
				all.names = append(all.names, "snapshot/"+archive.ClusterID(cluster)+"/00000000000000000001-2026122"+string(rune('0'+i))+"T000000Z.db.zst")
			}
			slices.Reverse(all.names) // their IDs are in no order
			p.Store, p.Data, p.Servers = all, data, func() ([]states.MinorVersion, error) { return []states.MinorVersion{{Major: 3, Minor: 7}}, nil }
			test.claim.Of = "main"
			archiver := New(p)
			archiver.Restore(test.claim)
			bench.run()
			if s := archiver.Inspect(); data.placed != archive.ClusterID(test.want) || s.RestoreError != "" {
				t.Errorf("it has restored %q instead of %x: %s", data.placed, test.want, s.RestoreError)
			}
		})
	}
}

// etcd 3.0 does not open what etcdutl writes, also if its own data is restored.
func TestServerFor(t *testing.T) {
	v := func(minor int) states.MinorVersion { return states.MinorVersion{Major: 3, Minor: minor} }
	installed := []states.MinorVersion{v(0), v(1), v(6), v(7)}
	for _, c := range []struct{ needed, wanted, want int }{{6, 7, 7}, {6, 6, 6}, {7, 6, 7}, {0, 6, 6}, {0, 0, 1}} {
		if got, err := ServerFor(v(c.needed), v(c.wanted), installed); got != v(c.want) || err != nil {
			t.Errorf("data that needs %s, and %s is wanted: %s, %v", v(c.needed), v(c.wanted), got, err)
		}
	}
	if got, err := ServerFor(v(7), v(6), installed[:3]); err == nil {
		t.Errorf("no server can read the data, and it chooses %s", got)
	}
}

func TestRestore_FallsBackToStagedData(t *testing.T) {
	archived := snapshots{names: []string{"snapshot/" + archive.ClusterID(7) + "/00000000000000000001-20261220T000000Z.db.zst"}}
	for name, test := range map[string]struct {
		revision int64
		store    snapshots
		later    int64 // what the staged data has more than the archive
		want     string
	}{
		"a fixed revision":                      {1, archived, 0, "staged"},
		"the newest":                            {0, archived, 0, archive.ClusterID(7)},
		"the newest, and no archive left":       {0, snapshots{}, 0, "staged"},
		"the newest, and its end damaged since": {0, archived, 12, "staged"},
	} {
		bench := &bench{now: time.Unix(1e9, 0)}
		p, data := bench.ports(), &histories{}
		p.Store, p.Data = test.store, data
		p.Servers = func() ([]states.MinorVersion, error) { return []states.MinorVersion{{Major: 3, Minor: 7}}, nil }
		p.Staged = func(string) Database { return &built{later: test.later, placed: func() { data.placed = "staged" }} }
		New(p).Restore(states.RestoreData{Clusters: []uint64{7}, Revision: test.revision})
		if bench.run(); data.placed != test.want {
			t.Errorf("%s: it has restored %q", name, data.placed)
		}
	}
}

func TestRestore_PrefersTheOwnArchive(t *testing.T) {
	with := func(cluster uint64) snapshots {
		return snapshots{names: []string{"snapshot/" + archive.ClusterID(cluster) + "/00000000000000000001-20261220T000000Z.db.zst"}}
	}
	for name, test := range map[string]struct {
		own     snapshots
		foreign bool
	}{"it is empty": {snapshots{}, true}, "it has the source": {with(7), false}, "it has a lost copy": {with(8), false}} {
		bench, own, other := &bench{now: time.Unix(1e9, 0)}, &histories{}, &histories{}
		p := bench.ports()
		p.Store, p.Data, p.Others = test.own, own, []Source{{with(7), other}}
		p.Servers = func() ([]states.MinorVersion, error) { return []states.MinorVersion{{Major: 3, Minor: 7}}, nil }
		New(p).Restore(states.RestoreData{Clusters: []uint64{8, 7}})
		if bench.run(); (other.placed != "") != test.foreign || (own.placed == "") != test.foreign {
			t.Errorf("%s: it has restored %q from it, and %q from the other", name, own.placed, other.placed)
		}
	}
}

type keptOnly struct {
	Databases
	data *built
}

func (k keptOnly) Kept(uint64) (Database, error) { return k.data, nil }

// The quorum can return between the staging and the stop.
func TestRestore_PrefersKeptDataThatIsLaterThanStaged(t *testing.T) {
	for later, want := range []string{"staged", "kept"} {
		bench, placed := &bench{now: time.Unix(1e9, 0)}, ""
		p := bench.ports()
		p.Store, p.Data = snapshots{}, keptOnly{data: &built{later: int64(later), placed: func() { placed = "kept" }}}
		p.Servers = func() ([]states.MinorVersion, error) { return []states.MinorVersion{{Major: 3, Minor: 7}}, nil }
		p.Staged = func(string) Database { return &built{placed: func() { placed = "staged" }} }
		New(p).Restore(states.RestoreData{Clusters: []uint64{7}, Kept: true})
		if bench.run(); placed != want {
			t.Errorf("it has restored %q instead of %q", placed, want)
		}
	}
}

// The claim has no field for the history in which the operator's plan has found its revision.
func TestRestore_FindsTheClaimedRevisionInAnEarlierHistory(t *testing.T) {
	first := archive.ClusterID(7)
	for revision, want := range map[int64]string{5: "", 10: first, 15: "", 20: first + "-002", 25: ""} {
		bench, data := &bench{now: time.Unix(1e9, 0)}, &histories{}
		p := bench.ports()
		p.Store, p.Data = snapshots{names: []string{
			"snapshot/" + first + "/00000000000000000010-20261220T000000Z.db.zst",
			"snapshot/" + first + "-002/00000000000000000020-20261221T000000Z.db.zst",
		}}, data
		p.Servers = func() ([]states.MinorVersion, error) { return []states.MinorVersion{{Major: 3, Minor: 7}}, nil }
		archiver := New(p)
		archiver.Restore(states.RestoreData{Clusters: []uint64{7}, Revision: revision})
		bench.run()
		if s := archiver.Inspect(); data.placed != want || s.HasNoSource != (want == "") {
			t.Errorf("revision %d: it has restored %q, and has no source: %v: %s", revision, data.placed, s.HasNoSource, s.RestoreError)
		}
	}
}
