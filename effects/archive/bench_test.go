package archive

import (
	"crypto/sha256"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

// BenchmarkBuild builds a revision from a snapshot of 64 MiB and the 60,000 events of an hour. ARCHIVE_SCALE=16 makes that 1 GiB and 1 million events.
func BenchmarkBuild(b *testing.B) {
	scale, _ := strconv.Atoi(os.Getenv("ARCHIVE_SCALE"))
	scale = max(scale, 1)
	store := &memory{objects: map[string][]byte{}}
	records, changes, objects := 60_000*scale, 62_500*scale, 720
	began := time.Now()
	path := filepath.Join(b.TempDir(), "base.db")
	fill(b, path, int64(records))
	archiveFile(b, store, path)
	next := int64(records) + 2
	var previous string
	for range objects {
		previous = archiveEvents(b, store, next, changes/objects, previous)
		next += int64(changes / objects)
	}
	b.Logf("prepared in %s: snapshot of %d MiB, %d events", time.Since(began), len(store.objects[store.names()[len(store.names())-1]])>>20, changes)
	for b.Loop() {
		plan, err := NewPlan(b.Context(), store, Target{})
		if err != nil {
			b.Fatal(err)
		}
		out := filepath.Join(b.TempDir(), "out.db")
		steps := map[string]time.Duration{}
		began, step := time.Now(), ""
		if err := plan.Build(b.Context(), out, func(s string, _, _ int64) {
			if s != step {
				steps[s], step = time.Since(began), s
			}
		}); err != nil || plan.Revision != next-1 {
			b.Fatal(plan.Revision, err)
		}
		b.Logf("built in %s; steps began at %v", time.Since(began), steps)
		os.Remove(out)
	}
}

// text is long enough that zstd finds no repetition.
var text = sync.OnceValue(func() []byte {
	random, text := rand.New(rand.NewPCG(1, 1)), make([]byte, 16<<20)
	for i := range text {
		text[i] = "0123456789abcdef"[random.IntN(16)]
	}
	return text
})

func value(random *rand.Rand, size int) []byte {
	at := random.IntN(len(text()) - size)
	return text()[at : at+size]
}

// fill makes a database whose records have 1 KiB.
func fill(b *testing.B, path string, records int64) {
	db, err := bolt.Open(path, 0o600, &bolt.Options{NoSync: true, NoFreelistSync: true, FreelistType: bolt.FreelistMapType})
	if err != nil {
		b.Fatal(err)
	}
	const batch = 50_000
	random := rand.New(rand.NewPCG(1, 1))
	for first := int64(2); first < records+2; first += batch {
		err = errors.Join(err, db.Update(func(tx *bolt.Tx) error {
			for _, name := range [][]byte{keyBucket, metaBucket, leaseBucket} {
				if _, err := tx.CreateBucketIfNotExists(name); err != nil {
					return err
				}
			}
			keys := tx.Bucket(keyBucket)
			keys.FillPercent = 0.9
			for i := first; i < min(first+batch, records+2); i++ {
				kv := &mvccpb.KeyValue{Key: []byte("key" + strconv.FormatInt(i, 10)), Value: value(random, 1000), CreateRevision: i, ModRevision: i, Version: 1}
				record, err := proto.Marshal(kv)
				if err != nil {
					return err
				}
				if err := keys.Put(recordKey(i, 0, false), record); err != nil {
					return err
				}
			}
			return nil
		}))
	}
	if err := errors.Join(err, db.Close()); err != nil {
		b.Fatal(err)
	}
}

func archiveFile(b *testing.B, store Store, path string) {
	d, err := Inspect(path, 1)
	if err != nil {
		b.Fatal(err)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		b.Fatal(err)
	}
	sum := sha256.Sum256(data)
	data = append(data, sum[:]...)
	put(b, store, snapshotName(keptDir, "c1", d.Revision, time.Now()), data, func(body string) any {
		return &SnapshotHeader{Format: Version, Revision: d.Revision, Size: int64(len(data)), Body: body}
	})
}

func archiveEvents(b *testing.B, store Store, first int64, n int, previous string) string {
	random := rand.New(rand.NewPCG(1, uint64(first)))
	var data []byte
	for i := first; i < first+int64(n); i++ {
		kv := &mvccpb.KeyValue{Key: []byte("key" + strconv.FormatInt(i%1000, 10)), Value: value(random, 200), CreateRevision: 2, ModRevision: i, Version: 2}
		records, err := encode([]*mvccpb.Event{{Kv: kv}})
		if err != nil {
			b.Fatal(err)
		}
		data = append(data, records...)
	}
	return put(b, store, eventsName("c1", first), data, func(body string) any {
		return &EventsHeader{Format: Version, First: first, Last: first + int64(n) - 1, Times: []Mark{{Revision: first + int64(n) - 1}}, Previous: previous, Body: body}
	})
}

func put(b *testing.B, store Store, name string, data []byte, header func(body string) any) string {
	content, err := newBody(func() (File, error) { return TempFile("") })
	if err != nil {
		b.Fatal(err)
	}
	defer content.Close()
	if _, err := content.Write(data); err != nil {
		b.Fatal(err)
	}
	body, err := content.finish()
	if err != nil {
		b.Fatal(err)
	}
	o, err := content.object(header(body))
	if err := errors.Join(err, store.Create(b.Context(), name, o)); err != nil {
		b.Fatal(err)
	}
	return o.sum()
}

// AppendDay continues an archive with the objects of a day that has two writes a second.
func AppendDay(b *testing.B, store Store, keys int64, size int) {
	plan, err := NewPlan(b.Context(), store, Target{})
	if err != nil {
		b.Fatal(err)
	}
	end, err := headOf(b.Context(), store, plan.Folder, nil)
	if err != nil {
		b.Fatal(err)
	}
	random, now := rand.New(rand.NewPCG(1, 1)), time.Now().Unix()
	for range 86400 / 5 {
		h := EventsHeader{Format: Version, Cluster: plan.Folder, First: end.last + 1, Last: end.last + 10, Since: end.since, Previous: end.sum}
		h.Times = []Mark{{Second: now, Revision: h.Last}}
		var events []*mvccpb.Event
		for i := h.First; i <= h.Last; i++ {
			kv := &mvccpb.KeyValue{Key: []byte("/day/" + strconv.FormatInt(i%keys, 10)), Value: value(random, size), CreateRevision: 2, ModRevision: i, Version: 2}
			events = append(events, &mvccpb.Event{Kv: kv})
		}
		data, err := encode(events)
		if err != nil {
			b.Fatal(err)
		}
		end.last, end.sum = h.Last, put(b, store, eventsName(plan.Folder, h.First), data, func(body string) any { h.Body = body; return &h })
	}
}
