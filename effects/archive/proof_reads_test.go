package archive

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// versionsOnly has the versions of one key, by revision. A watch would panic.
type versionsOnly struct {
	Etcd
	at        map[int64]*mvccpb.KeyValue
	compacted int64
}

func (v versionsOnly) KeyAt(_ context.Context, _ string, revision int64) (*mvccpb.KeyValue, error) {
	if revision < v.compacted {
		return nil, ErrCompacted
	}
	return v.at[revision], nil
}

func TestTrail_ComparesWithoutExpensiveWatch(t *testing.T) {
	version := func(value string) *mvccpb.KeyValue {
		return &mvccpb.KeyValue{Key: []byte("k"), Value: []byte(value), ModRevision: 9, Version: 1}
	}
	put := []*mvccpb.Event{{Kv: version("a")}}
	deletes := slices.Repeat([]*mvccpb.Event{{Type: mvccpb.Event_DELETE, Kv: &mvccpb.KeyValue{Key: []byte("k"), ModRevision: 9}}}, 100_000)
	type at = map[int64]*mvccpb.KeyValue
	for name, c := range map[string]struct {
		archived []*mvccpb.Event
		cluster  versionsOnly
		now      int64
		same     int
		err      error
	}{
		"far behind":                {put, versionsOnly{at: at{9: version("a")}}, 100_000, 1, nil},
		"another value":             {put, versionsOnly{at: at{9: version("b")}}, 100_000, 0, errDiverged},
		"no such key":               {put, versionsOnly{}, 100_000, 0, errDiverged},
		"compacted":                 {put, versionsOnly{compacted: 10}, 100_000, 0, nil},
		"a large deletion":          {deletes, versionsOnly{at: at{8: version("a")}}, 9, 1, nil},
		"the key was not deleted":   {deletes, versionsOnly{at: at{9: version("a")}}, 9, 0, errDiverged},
		"the key has never existed": {deletes, versionsOnly{}, 9, 0, nil},
	} {
		var archived recentHistory
		archived.add(Revision{Revision: 9, Events: c.archived})
		if same, err := archived.sameEvents(t.Context(), c.cluster, c.now); same != c.same || !errors.Is(err, c.err) {
			t.Errorf("%s: %d are the same, %v", name, same, err)
		}
	}
}

func TestRead_PartsChangeNoResult(t *testing.T) {
	defer func(size int) { partEvents = size }(partEvents)
	inBubble(t, func(b *bench) {
		b.write(3, 0)
		_, stop := b.run()
		time.Sleep(time.Second)
		b.etcd.put("1", "a", "b", "c", "d", "e")
		b.etcd.put("2", "a", "b", "c", "d")
		stop()
		var hashes []Hash
		for _, partEvents = range []int{100, 2, 1} {
			path := b.restored()
			d, err := Inspect(path, 0)
			if _, other := FolderOf(b.Context(), b.store, b.etcd); errors.Join(err, other) != nil {
				b.Fatalf("parts of %d: %v, %v", partEvents, err, other)
			}
			hashes = append(hashes, *d.Hash)
		}
		if len(slices.Compact(slices.Clone(hashes))) != 1 {
			b.Errorf("the hashes are %v", hashes)
		}
	})
}

func TestStopped_KeyAtReturnsWhatTheServerHad(t *testing.T) {
	etcd := &fakeEtcd{t: t, changed: make(chan struct{})}
	etcd.put("1", "a", "b")
	etcd.put("2", "a")
	etcd.commit(&mvccpb.Event{Type: mvccpb.Event_DELETE, Kv: &mvccpb.KeyValue{Key: []byte("b")}})
	etcd.put("3", "c")
	snapshot, err := etcd.Snapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer snapshot.File.Close()
	db, err := bolt.Open(snapshot.File.(namedFile).Name(), 0o400, &bolt.Options{ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	stopped := &Stopped{db: db}
	defer stopped.Close()
	for revision, want := range map[int64]string{1: ",,", 2: "1,1,", 3: "2,1,", 4: "2,,", 5: "2,,3"} {
		var values []string
		for _, key := range []string{"a", "b", "c"} {
			kv, err := stopped.KeyAt(t.Context(), key, revision)
			if err != nil {
				t.Fatal(err)
			}
			values = append(values, string(kv.GetValue()))
		}
		if got := strings.Join(values, ","); got != want {
			t.Errorf("values at revision %d = %q, want %q", revision, got, want)
		}
	}
}
