package archive

import (
	"bytes"
	"context"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

const (
	secondsOfDay = 86400
	monthEnd     = 36 * secondsOfDay
)

// monthOld is S3 after 36 days of one write a second, with the lifecycle rules of the template. A
// revision is written in the second of its number.
type monthOld struct {
	yearOld
	gets     atomic.Int64
	previous map[int64]string // the checksums that the objects refer to; see chain
}

func newMonthOld() *monthOld {
	m := &monthOld{}
	for second := int64(5); second < monthEnd; second += 5 {
		if second%secondsOfDay == 5 {
			m.names = append(m.names, snapshotName(keptDir, "c", second+2, time.Unix(second+3, 0)))
		} else if second%3600 == 5 && second > monthEnd-7*secondsOfDay {
			m.names = append(m.names, snapshotName(hourlyDir, "c", second+2, time.Unix(second+3, 0)))
		}
		m.names = append(m.names, eventsName("c", second))
	}
	slices.Sort(m.names)
	return m
}

func (m *monthOld) GetObject(ctx context.Context, in *s3.GetObjectInput, _ ...func(*s3.Options)) (*s3.GetObjectOutput, error) {
	m.gets.Add(1)
	if _, found := slices.BinarySearch(m.names, *in.Key); !found || !strings.HasPrefix(*in.Key, eventsDir) {
		return m.yearOld.GetObject(ctx, in)
	}
	o, err := m.object(firstOf(*in.Key))
	if err != nil {
		return nil, err
	}
	return &s3.GetObjectOutput{Body: io.NopCloser(io.NewSectionReader(o, 0, o.Size()))}, nil
}

// chain links the objects around an hour. The whole month would take seconds.
func (m *monthOld) chain(since int64) {
	m.previous = map[int64]string{}
	for first := since/5*5 - 200; first < since+3800; first += 5 {
		o, _ := m.object(first)
		m.previous[first+5] = o.sum()
	}
}

func (m *monthOld) object(first int64) (*object, error) {
	b, _ := newBody(func() (File, error) { return &bufferFile{}, nil })
	h := &EventsHeader{First: first, Last: first + 4, Since: 5, Previous: m.previous[first]}
	for revision := first; revision <= h.Last; revision++ {
		records, _ := encode([]*mvccpb.Event{{Kv: &mvccpb.KeyValue{Key: []byte("k"), ModRevision: revision}}})
		b.Write(records)
		h.Times = append(h.Times, Mark{Second: revision, Revision: revision})
	}
	h.Body, _ = b.finish()
	return b.object(h)
}

type bufferFile struct{ bytes.Buffer }

func (f *bufferFile) ReadAt(p []byte, at int64) (int, error) {
	return bytes.NewReader(f.Bytes()).ReadAt(p, at)
}
func (f *bufferFile) Close() error { return nil }

// requests returns the listings and downloads since the last call.
func (m *monthOld) requests() (lists, gets int) {
	lists, m.lists = m.lists, 0
	return lists, int(m.gets.Swap(0))
}

func TestChangesBetween_ReadsOldHourAsCheaplyAsTheLast(t *testing.T) {
	m := newMonthOld()
	for name, since := range map[string]int64{
		"the last hour":            monthEnd - 3600,
		"early, 30 days ago":       6*secondsOfDay + 600,
		"at noon, 30 days ago":     6*secondsOfDay + 12*3600 + 2,
		"late, 30 days ago":        7*secondsOfDay - 4000,
		"across a daily snapshot":  7*secondsOfDay - 1800,
		"between hourly snapshots": monthEnd - secondsOfDay + 1800,
	} {
		next := since
		m.chain(since)
		err := ChangesBetween(t.Context(), &Bucket{S3: m}, "c", time.Unix(since, 0), time.Unix(since+3599, 0), func(r Revision) error {
			if r.Revision == next && len(r.Events) > 0 {
				next++
			}
			return nil
		})
		lists, gets := m.requests()
		t.Logf("%s: %d listings and %d downloads", name, lists, gets)
		if err != nil || next != since+3600 || lists > 20 || gets > 720+80 {
			t.Errorf("%s: %d revisions, %v, want 3600 from at most 20 listings and 800 downloads", name, next-since, err)
		}
	}
}

func TestNewPlan_ListsOldDayOnlyOnce(t *testing.T) {
	m := newMonthOld()
	const old, pagesOfDay = 6*secondsOfDay + 23*3600, 18
	for name, target := range map[string]Target{"time": {Time: time.Unix(old+1, 0)}, "revision": {Revision: old}} {
		p, err := NewPlan(t.Context(), &Bucket{S3: m}, target)
		if err != nil || p.Revision != old {
			t.Fatalf("%s: plan = %v, %v, want revision %d", name, p, err, old)
		}
		lists, gets := m.requests()
		t.Logf("%s: %d listings and %d downloads", name, lists, gets)
		if lists > pagesOfDay+14 {
			t.Errorf("%s: want at most %d listings", name, pagesOfDay+14)
		}
	}
}

// unevenFolder returns a folder whose objects have very different numbers of revisions.
func unevenFolder(random *rand.Rand) (y *yearOld, firsts []int64, snapshots []Snapshot) {
	y = &yearOld{}
	for first, step := int64(1), int64(1); len(firsts) < 20_000; first += 1 + random.Int64N(step) {
		if random.IntN(1500) == 0 {
			step = 1 << random.IntN(24)
		}
		if random.IntN(8000) == 0 {
			snapshots = append(snapshots, Snapshot{Revision: first})
		}
		firsts = append(firsts, first)
		y.names = append(y.names, eventsName("c", first))
	}
	return y, firsts, snapshots
}

func TestObjectsBefore_FindsLastOnesAtAnyRateOfWrites(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 10 {
		y, firsts, snapshots := unevenFolder(random)
		for range 20 {
			n, some := random.IntN(len(firsts)+len(firsts)/10), 1+31*random.IntN(2)
			revision := int64(math.MaxInt64)
			if n < len(firsts) {
				revision = firsts[n]
			}
			n = min(n, len(firsts))
			got, err := objectsBefore(t.Context(), &Bucket{S3: y}, "c", snapshots, revision, some)
			isSuffix := slices.EqualFunc(got, y.names[max(0, n-len(got)):n], func(o Object, name string) bool { return o.Name == name })
			if err != nil || len(got) < min(some, n) || !isSuffix {
				t.Fatalf("before revision %d: %d objects, %v, want the last %d", revision, len(got), err, some)
			}
		}
	}
}

func TestBorder_NarrowsToAdjacentObjectsAtAnyRateOfWrites(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for range 10 {
		y, firsts, _ := unevenFolder(random)
		for i := range 20 {
			n := random.IntN(len(firsts) - 1)
			wide := border{late: []int64{math.MaxInt64, firsts[len(firsts)-1] + 1}[i%2]}
			y.lists = 0
			got, err := wide.narrow(t.Context(), &Bucket{S3: y}, "c", func(h *EventsHeader) bool { return h.First <= firsts[n] })
			if want := (border{firsts[n], firsts[n+1]}); err != nil || got != want || y.lists > 40 {
				t.Fatalf("border = %v, %v after %d listings, want %v", got, err, y.lists, want)
			}
		}
	}
}

func TestHistory_BeginsAfterOnlyEarlierSeconds(t *testing.T) {
	h := &History{Snapshots: []Snapshot{{Time: time.Unix(110, 0)}}, Runs: []Run{{From: Mark{Second: 100}.Time()}}}
	for second, want := range map[int64]bool{99: true, 100: false, 105: false} {
		if got := h.BeginsAfter(time.Unix(second, 0)); got != want {
			t.Errorf("it begins after second %d: %t, want %t", second, got, want)
		}
	}
}

// distant is a store whose requests take 25 ms, and a cluster that notes where watches start.
type distant struct {
	*memory
	*fakeEtcd
	watched int64
}

const roundTrip = 25 * time.Millisecond

func (d *distant) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	time.Sleep(roundTrip)
	return d.memory.Get(ctx, name)
}

func (d *distant) Watch(ctx context.Context, revision int64) (Watch, error) {
	d.watched = revision
	return d.fakeEtcd.Watch(ctx, revision)
}

func TestFolderOf_WaitsForFewResponses(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.write(3, 0)
		_, stop := b.run()
		for range comparedObjects {
			time.Sleep(10 * time.Second)
			b.write(50, 0)
		}
		stop()
		d, began := &distant{memory: b.store, fakeEtcd: b.etcd}, time.Now()
		_, err := FolderOf(b.Context(), d, d)
		if downloads := time.Since(began) / roundTrip; err != nil || downloads > 2 {
			b.Errorf("%d downloads in a row, %v, want the events and a header", downloads, err)
		}
		if n := b.etcd.revision() - d.watched + 1; n != watchBatch {
			b.Errorf("it watches %d revisions, want %d", n, watchBatch)
		}
	})
}

func TestNewPlan_FindsRevisionWithoutBisecting(t *testing.T) {
	m := newMonthOld()
	_, err := NewPlan(t.Context(), &Bucket{S3: m}, Target{Folder: "c", Revision: monthEnd - 100})
	if lists, gets := m.requests(); err != nil || lists+gets > 9 {
		t.Errorf("%d listings and %d downloads, %v, want 9 requests", lists, gets, err)
	}
}

func (*bufferFile) Release(int64) {}
