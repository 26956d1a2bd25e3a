package archive

import (
	"errors"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

// Each revision gives one key a new lease, as a lock does. Another key keeps its first lease.
func TestReplay_ForgetsLeasesThatNoKeyHas(t *testing.T) {
	const first, revisions, perObject = 502, 3 * manyLeases, 1000
	path := manyChanges(t)
	db, err := bolt.Open(path, 0o600, openOptions)
	if err != nil {
		t.Fatal(err)
	}
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	r := &replay{draft: &draft{file: file}, db: db, appender: appender{leases: newReplayedLeases(first - 1)}}
	var header *EventsHeader
	most := 0
	for revision := int64(first); revision < first+revisions; revision++ {
		if (revision-first)%perObject == 0 {
			header = &EventsHeader{Leases: map[string]int64{}}
			for id := revision; id < revision+perObject; id++ {
				header.Leases[strconv.FormatInt(id, 10)] = 10 * id
			}
		}
		kv := &mvccpb.KeyValue{Key: []byte("lock"), ModRevision: revision, Version: revision - first, Lease: revision}
		if revision == first {
			kv.Key, kv.Version = []byte("steady"), 1
		}
		record, err := proto.Marshal(kv)
		if err := errors.Join(err, r.apply(&change{revision: revision, kv: record, header: header})); err != nil {
			t.Fatal(err)
		}
		most = max(most, len(r.leases.ttls))
	}
	if err := errors.Join(r.finish(), db.Close()); err != nil {
		t.Fatal(err)
	}
	if most > 2*manyLeases {
		t.Errorf("%d leases were in memory", most)
	}
	if got := ttls(t, path); got["steady"] != 10*first || got["lock"] != 10*(first+revisions-1) {
		t.Errorf("the keys have the TTLs %v", got)
	}
	edit(t, path, func(tx *bolt.Tx) error {
		if n := tx.Bucket(leaseBucket).Stats().KeyN; n != 2 {
			t.Errorf("the database has %d leases, want 2", n)
		}
		return nil
	})
}

// A hash covers all versions after its compaction, so the replay must keep them until it is compared.
func TestReplay_KeepsHistoryThatHashesCover(t *testing.T) {
	ShrinkReplay(t)
	inBubble(t, func(b *bench) {
		b.write(1, 0)
		_, stop := b.run()
		time.Sleep(time.Second)
		for i := range int64(600) {
			b.etcd.put(strings.Repeat("v", 500)+number(i), "k"+number(i%7))
		}
		time.Sleep(time.Minute)
		stop()
		plan, err := NewPlan(b.Context(), b.store, Target{})
		if err != nil || plan.Revision-plan.Base.Revision != 600 {
			b.Fatalf("%+v: %v", plan, err)
		}
		want := []Hash{{Revision: 300, Compact: 100}, {Revision: plan.Revision, Compact: 400}}
		for i, h := range want {
			if want[i], err = b.etcd.HashKV(b.Context(), h.Revision, h.Compact); err != nil {
				b.Fatal(err)
			}
		}
		same, err := CompareIn(b.TempDir())(b.Context(), plan, want, nil)
		if err != nil || !slices.Equal(same, []bool{true, true}) {
			b.Errorf("the hashes %v: %v, %v", want, same, err)
		}
	})
}
