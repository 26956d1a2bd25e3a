package archive

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func marking(c *Config) { c.MarkEvery = time.Minute }

func (b *bench) marks() (list []Current) {
	b.Helper()
	objects, _ := b.store.List(b.Context(), currentDir, "", "")
	for _, o := range objects {
		c, ok := parseCurrent(o.Name)
		if !ok || c.Cluster != 0xc1 {
			b.Fatalf("%s is no mark of the cluster", o.Name)
		}
		list = append(list, c)
	}
	return list
}

// markedWithin checks that the newest mark is at most that old.
func (b *bench) markedWithin(age time.Duration) {
	b.Helper()
	if c, err := NewestMark(b.Context(), b.store, time.Now()); err != nil || time.Since(c.Time) > age {
		b.Errorf("the newest mark at %s is %+v: %v", time.Now().UTC(), c, err)
	}
}

// unmarkedAfter checks that no mark is later than a moment.
func (b *bench) unmarkedAfter(at time.Time) {
	b.Helper()
	if list := b.marks(); len(list) > 0 && list[len(list)-1].Time.After(at) {
		b.Errorf("a mark of %s, after %s", list[len(list)-1].Time, at.UTC())
	}
}

// refuse fails the creation of the objects in a directory.
func (b *bench) refuse(dir string) {
	b.store.fails(func(name string) (before, after error) {
		if strings.HasPrefix(name, dir) {
			return errors.New("access denied"), nil
		}
		return nil, nil
	})
}

// loseNewest deletes the last object of a directory, and returns when the writer has had the time
// to notice. No snapshot can repair it.
func (b *bench) loseNewest(dir string) {
	b.refuse(keptDir)
	list, _ := b.store.List(b.Context(), dir, "", "")
	b.store.mu.Lock()
	delete(b.store.objects, list[len(list)-1].Name)
	b.store.mu.Unlock()
	time.Sleep(lookInterval + 10*time.Second)
}

func TestMarks_IdleClusterGetsOneEachMinute(t *testing.T) {
	inBubble(t, func(b *bench) {
		_, stop := b.run(marking)
		defer stop()
		time.Sleep(3 * time.Second)
		b.markedWithin(3 * time.Second)
		time.Sleep(10 * time.Minute)
		if list := b.marks(); len(list) != 11 {
			b.Errorf("%d marks: %v", len(list), list)
		}
	})
}

func TestMarks_BusyClusterCanBeRestoredUpToEach(t *testing.T) {
	for _, interval := range []time.Duration{5 * time.Second, 3 * time.Minute} {
		inBubble(t, func(b *bench) {
			_, stop := b.run(marking, func(c *Config) { c.Interval = interval })
			defer stop()
			time.Sleep(2500 * time.Millisecond)
			began, seen := time.Now(), len(b.marks())
			for range 600 {
				b.write(1, time.Second)
				if list := b.marks(); len(list) > seen {
					seen = len(list)
					want := 2 + int64(list[seen-1].Time.Sub(began)/time.Second)
					if p, err := NewPlan(b.Context(), b.store, Target{}); err != nil || p.Revision < want {
						b.Fatalf("the mark %v promises revision %d: %+v, %v", list[seen-1], want, p, err)
					}
				}
				b.markedWithin(max(time.Minute, interval) + interval + 3*time.Second)
			}
		})
	}
}

// cutOff is a member that can lose its quorum, while its watch stays open.
type cutOff struct {
	*fakeEtcd
	is atomic.Bool
}

func (e *cutOff) State(ctx context.Context) (State, error) {
	if e.is.Load() {
		return State{}, errors.New("etcdserver: request timed out")
	}
	return e.fakeEtcd.State(ctx)
}

// The events that it stores late advance Facts.Complete.
func TestMarks_NoneWithoutQuorum(t *testing.T) {
	inBubble(t, func(b *bench) {
		member := &cutOff{fakeEtcd: b.etcd}
		_, stop := b.run(marking, func(c *Config) { c.Etcd = member })
		defer stop()
		time.Sleep(10 * time.Second)
		b.refuse(eventsDir)
		b.write(3, time.Second)
		member.is.Store(true)
		lost := time.Now()
		time.Sleep(2 * time.Minute)
		b.store.fails(nil)
		time.Sleep(5 * time.Minute)
		b.restores(4, 4)
		b.unmarkedAfter(lost)
		member.is.Store(false)
		time.Sleep(3 * time.Second)
		b.markedWithin(3 * time.Second)
	})
}

func TestMarks_NoneWhileArchiveLacksSomething(t *testing.T) {
	for name, harm := range map[string]func(*bench){
		"events": func(b *bench) {
			b.refuse(eventsDir)
			b.write(1, 0)
		},
		"the snapshot after a gap": func(b *bench) {
			b.refuse(keptDir)
			b.etcd.stop(true)
			time.Sleep(time.Second)
			b.write(20, 0)
			b.etcd.compacted = b.etcd.revision()
			b.etcd.stop(false)
		},
		"a deleted snapshot": func(b *bench) { b.loseNewest(keptDir) },
		"deleted events": func(b *bench) {
			b.write(1, 10*time.Second)
			b.loseNewest(eventsDir)
		},
		"the history of a cluster that has lost revisions": func(b *bench) {
			b.refuse(keptDir)
			b.etcd.mu.Lock()
			b.etcd.history = b.etcd.history[:1]
			b.etcd.mu.Unlock()
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(b *bench) {
				b.write(3, 0)
				_, stop := b.run(marking)
				defer stop()
				time.Sleep(10 * time.Second)
				b.markedWithin(10 * time.Second)
				harm(b)
				harmed := time.Now()
				time.Sleep(10 * time.Minute)
				b.unmarkedAfter(harmed)
				b.store.fails(nil)
				b.etcd.stop(true) // a cluster loses revisions only in a restart
				time.Sleep(time.Second)
				b.etcd.stop(false)
				time.Sleep(7 * time.Minute)
				b.markedWithin(61 * time.Second)
			})
		})
	}
}

// unwatchable is a member that can refuse new watches.
type unwatchable struct {
	*fakeEtcd
	is atomic.Bool
}

func (e *unwatchable) Watch(ctx context.Context, revision int64) (Watch, error) {
	if e.is.Load() {
		return nil, errDown
	}
	return e.fakeEtcd.Watch(ctx, revision)
}

func TestMarks_NoneUntilRestartedClusterIsCompared(t *testing.T) {
	inBubble(t, func(b *bench) {
		member := &unwatchable{fakeEtcd: b.etcd}
		_, stop := b.run(marking, func(c *Config) { c.Etcd = member })
		defer stop()
		b.write(3, 10*time.Second)
		member.is.Store(true)
		b.etcd.stop(true)
		time.Sleep(time.Second)
		replaced := time.Now()
		b.etcd.mu.Lock()
		b.etcd.history = b.etcd.history[:2]
		b.etcd.mu.Unlock()
		b.etcd.put("another history with the same revision", "k")
		b.etcd.stop(false)
		time.Sleep(5 * time.Minute)
		b.unmarkedAfter(replaced)
	})
}

func TestMarks_NoneBeforeFirstSnapshot(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.refuse(keptDir)
		_, stop := b.run(marking)
		defer stop()
		time.Sleep(5 * time.Minute)
		b.unmarkedAfter(time.Time{})
	})
}

func TestMarks_NoneOfStoppedMemberOrUnlessConfigured(t *testing.T) {
	inBubble(t, func(b *bench) {
		_, stop := b.run()
		b.write(3, time.Minute)
		stop()
		b.write(3, 0)
		c := Config{Etcd: finalEtcd{b.etcd}, Store: b.store, Temp: func() (File, error) { return TempFile("") }, MarkEvery: time.Minute}
		if err := NewWriter(c).Finish(b.Context()); err != nil {
			b.Fatal(err)
		}
		b.unmarkedAfter(time.Time{})
	})
}

// hanging is a store in which the creation of objects in a directory times out.
type hanging struct {
	Store
	dir      string
	requests atomic.Int64
}

func (s *hanging) Create(ctx context.Context, name string, content Content) error {
	if !strings.HasPrefix(name, s.dir) {
		return s.Store.Create(ctx, name, content)
	}
	s.requests.Add(1)
	SystemClock{}.Sleep(ctx, 5*time.Minute)
	return context.DeadlineExceeded
}

func TestMarks_HangingOneDelaysNoEvents(t *testing.T) {
	inBubble(t, func(b *bench) {
		store := &hanging{Store: b.store, dir: currentDir}
		w, stop := b.run(marking, func(c *Config) { c.Store = store })
		defer stop()
		for range 40 {
			b.write(10, time.Second)
			if f := w.Facts(); f.Err != nil || f.Revision < b.etcd.revision()-5 {
				b.Fatalf("at revision %d: %+v", b.etcd.revision(), f)
			}
		}
		if store.requests.Load() == 0 {
			b.Error("no mark was tried")
		}
	})
}

func TestMarks_ContinueDuringSlowSnapshot(t *testing.T) {
	inBubble(t, func(b *bench) {
		store := &hanging{Store: b.store, dir: hourlyDir + ClusterID(0xc1)}
		_, stop := b.run(marking, func(c *Config) { c.Store, c.SnapshotInterval = store, time.Minute })
		defer stop()
		b.write(30, 10*time.Second)
		b.markedWithin(67 * time.Second)
		if store.requests.Load() == 0 {
			b.Error("no snapshot was tried")
		}
	})
}

func TestMarks_RetriedWithBackoff(t *testing.T) {
	inBubble(t, func(b *bench) {
		var requests atomic.Int64
		_, stop := b.run(marking)
		defer stop()
		time.Sleep(10 * time.Second)
		b.store.fails(func(string) (before, after error) {
			requests.Add(1)
			return errors.New("slow down"), nil
		})
		time.Sleep(10 * time.Minute)
		b.store.fails(nil)
		time.Sleep(31 * time.Second)
		b.markedWithin(31 * time.Second)
		if n := requests.Load(); n > 25 {
			b.Errorf("%d requests", n)
		}
	})
}

// counted counts the pages that S3 would need for the listings of a store, or fails them.
type counted struct {
	Store
	pages int
	err   error
}

func (s *counted) List(ctx context.Context, prefix, after, before string) ([]Object, error) {
	list, _ := s.Store.List(ctx, prefix, after, before)
	s.pages += 1 + len(list)/1000
	return list, s.err
}

func (s *counted) Page(ctx context.Context, prefix, after, before string) ([]Object, bool, error) {
	list, err := s.List(ctx, prefix, after, before)
	return list, false, err
}

func TestNewestMark_FindsItInWeekOfMarks(t *testing.T) {
	last := Current{0xc1, time.Date(2026, 12, 17, 10, 32, 0, 0, time.UTC)}
	store := &memory{objects: map[string][]byte{}}
	for i := range 7 * 24 * 60 {
		store.objects[Current{0xc2, last.Time.Add(-time.Second - time.Duration(i)*time.Minute)}.name()] = nil
	}
	for _, name := range []string{
		"20261217T103200Z-00000000000000c1",
		"20261217T103201Z", "20261217T103202Z-", "20261217T103203Z-c3", "20261217T103204Z-0000000000000000", "20261217T103299Z-00000000000000c3",
		"20261217T103205Z-00000000000000c3.txt", "20261217T103206Z-00000000000000C3", "20261217T103207Z-00000000000000c3/a", "notes",
		"20361217T103200Z-00000000000000c3", // of a wrong clock
	} {
		store.objects["hourly/0-current/"+name] = nil
	}
	for _, c := range []struct {
		age   time.Duration
		want  Current
		pages int
	}{
		{-time.Minute, last, 1},
		{0, last, 1},
		{8 * time.Hour, last, 1},
		{8*time.Hour + time.Second, last, 2},
		{24 * time.Hour, last, 2},
		{24*time.Hour + time.Second, Current{}, 2},
	} {
		s := &counted{Store: store}
		now := last.Time.Add(c.age).In(time.FixedZone("east", 5*3600))
		if got, err := NewestMark(t.Context(), s, now); got.Current != c.want || err != nil || s.pages != c.pages {
			t.Errorf("after %s: %+v in %d pages, %v; want %+v in %d", c.age, got, s.pages, err, c.want, c.pages)
		}
	}
	if got, err := NewestMark(t.Context(), &counted{Store: store, err: errDown}, last.Time); !errors.Is(err, errDown) {
		t.Errorf("a failed listing gives %+v, %v", got, err)
	}
}
