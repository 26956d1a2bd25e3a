package archive

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// commits is what a client knows: when it wrote each revision from 2 on.
type commits []time.Time

// at returns the last revision that was written before a moment.
func (c commits) at(moment time.Time) int64 {
	revision := int64(1)
	for _, at := range c {
		if at.Before(moment) {
			revision++
		}
	}
	return revision
}

// shows checks that a plan for a moment has what the client knows, to the second, or that it is
// refused with moments that are not. It reports whether it was refused.
func (b *bench) shows(known commits, target Target) (refused bool) {
	b.Helper()
	p, err := NewPlan(b.Context(), b.store, target)
	inexact := (*InexactError)(nil)
	switch {
	case err == nil:
		if low, high := known.at(target.Time.Add(-time.Second)), known.at(target.Time); p.Revision < low || p.Revision > high {
			b.Errorf("%v: got revision %d, and the cluster had %d to %d", target.Time, p.Revision, low, high)
		}
		return false
	case !errors.As(err, &inexact):
		b.Errorf("%v: %v", target.Time, err)
		return false
	case !inexact.Before.Before(target.Time) || !inexact.After.IsZero() && !inexact.After.After(target.Time):
		b.Errorf("%v is not between the moments of: %v", target.Time, err)
		return true
	}
	for _, moment := range []time.Time{inexact.Before, inexact.After} {
		if moment.IsZero() {
			continue
		}
		target.Time = moment
		if _, again := NewPlan(b.Context(), b.store, target); again != nil {
			b.Errorf("%v, but then: %v", err, again)
		} else {
			b.shows(known, target)
		}
	}
	return true
}

func TestPlan_HasMomentOrRefusesIt(t *testing.T) {
	seeds := uint64(40)
	if testing.Short() {
		seeds = 8
	}
	for seed := range seeds {
		inBubble(t, func(b *bench) {
			rng := rand.New(rand.NewPCG(seed, 0))
			var known commits
			write := func(n int) {
				for range n {
					b.write(1, 0)
					known = append(known, time.Now())
					time.Sleep(time.Duration(rng.IntN(2500)) * time.Millisecond)
				}
			}
			write(3)
			_, stop := b.run()
			time.Sleep(3 * time.Second)
			began := time.Now()
			for range 6 {
				write(rng.IntN(20))
				switch rng.IntN(7) {
				case 0: // the writer is away
					stop()
					write(rng.IntN(30))
					_, stop = b.run()
				case 1: // it is killed, and loses what it has
					b.store.fails(func(string) (before, after error) { return errDown, nil })
					write(rng.IntN(5))
					stop()
					b.store.fails(nil)
					_, stop = b.run()
				case 2: // the store is away, and responses are lost
					b.store.fails(func(string) (before, after error) { return nil, errDown })
					write(rng.IntN(10))
					b.store.fails(func(string) (before, after error) { return errDown, nil })
					write(rng.IntN(30))
					b.store.fails(nil)
				case 3: // the watch is away
					b.etcd.stop(true)
					write(rng.IntN(30))
					b.etcd.stop(false)
				case 5: // the cluster compacts what no writer has seen
					stop()
					write(1 + rng.IntN(30))
					b.etcd.compacted = b.etcd.revision() - int64(rng.IntN(2))
					_, stop = b.run()
				case 6: // the store is slow, and the events wait for the writer
					b.store.delays(time.Duration(2+rng.IntN(8)) * time.Second)
					write(rng.IntN(30))
					b.store.delays(0)
				case 4: // another writer
					_, other := b.run()
					write(rng.IntN(30))
					stop()
					stop = other
				}
			}
			write(20)
			time.Sleep(10 * time.Second)
			stop()
			refused, length := 0, time.Since(began)
			for range 60 {
				if b.shows(known, Target{Time: began.Add(time.Duration(rng.Int64N(int64(length))))}) {
					refused++
				}
			}
			b.Logf("seed %d: refused %d of 60 moments", seed, refused)
		})
	}
}

func TestPlan_NamesEarliestTargetThatWorks(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.write(3, 0)
		time.Sleep(1500 * time.Millisecond)
		_, stop := b.run()
		defer stop()
		time.Sleep(time.Minute)
		b.write(1, time.Minute)

		_, err := NewPlan(b.Context(), b.store, Target{Time: time.Now().Add(-10 * time.Minute)})
		_, named, _ := strings.Cut(Remedy(err), "--at ")
		earliest, unnamed := time.Parse("'"+time.DateTime+"'", named)
		if !errors.Is(err, ErrEarlier) || unnamed != nil {
			b.Fatalf("got the error %v with the remedy %q", err, Remedy(err))
		}
		if _, err := NewPlan(b.Context(), b.store, Target{Time: earliest}); err != nil {
			b.Errorf("the named time: %v", err)
		}
		if _, err := NewPlan(b.Context(), b.store, Target{Time: earliest.Add(-time.Second)}); !errors.Is(err, ErrEarlier) {
			b.Errorf("a second before the named time: %v", err)
		}
		if _, err := NewPlan(b.Context(), b.store, Target{Revision: 2}); !strings.HasPrefix(Remedy(err), "use --revision 4 or later") {
			b.Errorf("got the error %v with the remedy %q", err, Remedy(err))
		}
	})
}

func TestPlan_WaitsForRunningCluster(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.write(3, 0)
		_, stop := b.run()
		time.Sleep(time.Minute)
		b.write(1, 3*time.Second)
		moment := time.Now().Add(-time.Second)
		if p, err := NewPlan(b.Context(), b.store, Target{Time: moment}); err == nil {
			b.Errorf("the archive has not reached the moment, and the plan is %+v", p)
		}
		if p, err := NewPlan(b.Context(), b.store, Target{Time: moment, Live: b.etcd}); err != nil || p.Revision != 5 {
			b.Errorf("the plan %+v, error %v", p, err)
		}
		time.Sleep(time.Hour) // nothing changes
		if p, err := NewPlan(b.Context(), b.store, Target{Time: time.Now(), Live: b.etcd}); err != nil || p.Revision != 5 {
			b.Errorf("the plan %+v, error %v", p, err)
		}
		stop()
		b.write(1, 3*time.Second)
		began := time.Now()
		_, err := NewPlan(b.Context(), b.store, Target{Time: began.Add(-time.Second), Live: b.etcd})
		if err == nil || !strings.Contains(err.Error(), "where it ends") || time.Since(began) > 31*time.Second {
			b.Errorf("after %v without a writer: %v", time.Since(began), err)
		}
		b.Log(err, "Hint:", Remedy(err))
	})
}

// The watch continues during an outage of the store, so that the times stay exact.
func TestPlan_HasEveryMomentOfAnOutageOfTheStore(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.write(3, 0)
		_, stop := b.run()
		time.Sleep(3 * time.Second)
		var known commits
		for range 3 {
			known = append(known, time.Now().Add(-time.Minute))
		}
		write := func(n int) {
			for range n {
				b.write(1, 0)
				known = append(known, time.Now())
				time.Sleep(1700 * time.Millisecond)
			}
		}
		began := time.Now()
		write(10)
		b.store.fails(func(string) (before, after error) { return errDown, nil })
		write(300)
		b.store.fails(nil)
		write(30)
		stop()
		for second := 1; second < 340*17/10; second += 7 {
			if b.shows(known, Target{Time: began.Add(time.Duration(second) * time.Second)}) {
				b.Errorf("refused the moment after %d s", second)
			}
		}
	})
}

// Older archives do not say what a writer has caught up on.
func TestPlan_TrustsTimesOfOlderArchives(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.write(3, 0)
		_, stop := b.run()
		time.Sleep(3 * time.Second)
		b.write(10, time.Second)
		stop()
		away := time.Now()
		b.write(60, time.Second)
		_, stop = b.run()
		b.write(10, time.Second)
		stop()
		middle := Target{Time: away.Add(30 * time.Second)}
		if p, err := NewPlan(b.Context(), b.store, middle); err == nil {
			b.Fatalf("the plan %+v is not refused", p)
		}
		newer := regexp.MustCompile(`,"(after|complete)":\d+`)
		for name, data := range b.store.objects {
			if strings.HasPrefix(name, eventsDir) {
				size := binary.LittleEndian.Uint32(data[4:])
				head := newer.ReplaceAll(data[8:8+size], nil)
				older := binary.LittleEndian.AppendUint32(bytes.Clone(data[:4]), uint32(len(head)))
				b.store.objects[name] = slices.Concat(older, head, data[8+size:])
			}
		}
		if p, err := NewPlan(b.Context(), b.store, middle); err != nil || p.Revision != 14 {
			b.Errorf("the plan %+v, error %v", p, err)
		}
	})
}

// vanishing is a cluster that stops answering after it has sent its events.
type vanishing struct {
	*fakeEtcd
	gone atomic.Bool
}

func (e *vanishing) State(ctx context.Context) (State, error) {
	if e.gone.Load() {
		return State{}, errDown
	}
	return e.fakeEtcd.State(ctx)
}

func (e *vanishing) Watch(_ context.Context, revision int64) (Watch, error) {
	return &wholeWatch{fakeWatch{e.fakeEtcd, revision}}, nil
}

func TestWriter_ArchivesWhatWaitedForStoreWhenClusterIsLost(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.write(3, 0)
		etcd := &vanishing{fakeEtcd: b.etcd}
		_, stop := b.run(func(c *Config) { c.Etcd = etcd })
		time.Sleep(time.Minute)
		b.store.delays(20 * time.Second)
		b.write(1, 10*time.Second)
		b.write(5, 0)
		time.Sleep(time.Second)
		etcd.gone.Store(true)
		time.Sleep(2 * time.Minute)
		stop()
		if p, err := NewPlan(b.Context(), b.store, Target{}); err != nil || p.Revision != b.etcd.revision() {
			b.Errorf("the cluster had revision %d: plan %+v, error %v", b.etcd.revision(), p, err)
		}
	})
}

// slowState is a cluster that takes time to report its state.
type slowState struct {
	vanishing
	late   time.Duration
	isLost bool // as soon as its last revision is watched
}

func (e *slowState) State(ctx context.Context) (State, error) {
	state, err := e.vanishing.State(ctx)
	time.Sleep(e.late)
	return state, err
}

func (e *slowState) Watch(ctx context.Context, revision int64) (Watch, error) {
	e.gone.Store(e.isLost && revision == e.revision())
	return e.vanishing.Watch(ctx, revision)
}

// The last revision was written while no writer ran. It has an exact moment only if the cluster
// confirms afterwards that nothing has followed it.
func TestPlan_SuggestsLastExactMoment(t *testing.T) {
	for name, c := range map[string]struct {
		late   time.Duration
		isLost bool
		want   int64
	}{
		"the response comes in the next second": {990 * time.Millisecond, false, 3},
		"the response takes seconds":            {3 * time.Second, false, 3},
		"the cluster is lost":                   {3 * time.Second, true, 2},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(b *bench) {
				b.write(1, 0)
				_, stop := b.run()
				time.Sleep(time.Minute)
				stop()
				b.write(1, time.Minute+900*time.Millisecond)
				etcd := &slowState{vanishing: vanishing{fakeEtcd: b.etcd}, late: c.late, isLost: c.isLost}
				_, stop = b.run(func(c *Config) { c.Etcd = etcd })
				time.Sleep(time.Minute)
				stop()
				if p, err := NewPlan(b.Context(), b.store, Target{}); err != nil || p.Revision != 3 {
					b.Fatalf("the last revision is not archived: plan %+v, error %v", p, err)
				}
				inexact := (*InexactError)(nil)
				if _, err := NewPlan(b.Context(), b.store, Target{Time: time.Now()}); !errors.As(err, &inexact) {
					b.Fatalf("a moment after the end of the archive: error %v", err)
				}
				if p, err := NewPlan(b.Context(), b.store, Target{Time: inexact.Before}); err != nil || p.Revision != c.want {
					b.Errorf("%v, but then: plan %+v, error %v; want revision %d", inexact, p, err, c.want)
				}
			})
		})
	}
}

// lastWrites is a cluster that gets writes while a watch from a revision is opened, and is lost after it has sent them.
type lastWrites struct {
	vanishing
	from  int64
	write func()
}

func (e *lastWrites) Watch(ctx context.Context, revision int64) (Watch, error) {
	time.Sleep(time.Millisecond) // the goroutine of the snapshots asks first, or it would tell the writer of these writes
	if revision == e.from && !e.gone.Swap(true) {
		e.write()
	}
	return e.vanishing.Watch(ctx, revision)
}

// One response has the revisions that the writer catches up on, and later ones.
func TestWriter_ArchivesWholeResponseWhenClusterIsLost(t *testing.T) {
	inBubble(t, func(b *bench) {
		var known commits
		write := func() {
			for range 3 {
				known = append(known, time.Now())
				b.write(1, 2*time.Second)
			}
		}
		write()
		_, stop := b.run()
		time.Sleep(time.Minute)
		stop()
		began := time.Now()
		write()
		_, stop = b.run(func(c *Config) { c.Etcd = &lastWrites{vanishing{fakeEtcd: b.etcd}, 5, write} })
		time.Sleep(time.Minute)
		stop()
		if p, err := NewPlan(b.Context(), b.store, Target{}); err != nil || p.Revision != 10 {
			b.Fatalf("the cluster had revision 10: plan %+v, error %v", p, err)
		}
		for moment := began; moment.Before(time.Now()); moment = moment.Add(time.Second) {
			b.shows(known, Target{Time: moment})
		}
	})
}
