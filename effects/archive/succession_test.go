package archive

import (
	"context"
	"errors"
	"maps"
	"strings"
	"testing"
	"time"
)

// renamed is a cluster with another ID.
type renamed struct {
	*fakeEtcd
	id uint64
}

func (r renamed) State(ctx context.Context) (State, error) {
	s, err := r.fakeEtcd.State(ctx)
	s.Cluster = r.id
	return s, err
}

// live archives the short life of a cluster: a snapshot of revision 4, and changes up to 7.
func (b *bench) live(store *memory, id uint64) {
	life := &bench{b.T, &fakeEtcd{t: b.T, auth: 1, changed: make(chan struct{})}, store}
	life.write(3, 0)
	_, stop := life.run(func(c *Config) { c.Etcd = renamed{life.etcd, id} })
	time.Sleep(time.Minute)
	life.write(3, time.Minute)
	stop()
}

// without returns a copy of the store that lacks the objects with a prefix.
func (m *memory) without(prefix string) *memory {
	objects := maps.Clone(m.objects)
	maps.DeleteFunc(objects, func(name string, _ []byte) bool { return strings.HasPrefix(name, prefix) })
	return &memory{objects: objects}
}

// expectMissing checks what a restore of the newest data names, and which notices it leaves.
func (b *bench) expectMissing(store *memory, target Target, text string, notices ...string) {
	b.Helper()
	p, err := b.rebuild(store, target)
	if good := LastGood(err); good != nil {
		p, err = good, nil
	}
	if err != nil {
		b.Fatal(err)
	}
	own := &memory{objects: map[string][]byte{}}
	if err := p.NoteMissing(b.Context(), own); err != nil {
		b.Fatal(err)
	}
	noted, _ := Notices(b.Context(), own)
	missing := strings.Join(p.Missing(), "\n")
	if !strings.Contains(missing, text) || (text == "") != (missing == "") || strings.Join(noted, " ") != strings.Join(notices, " ") {
		b.Errorf("%+v: missing %q, with notices %v; want %q, with %v", target, missing, noted, text, notices)
	}
	if _, err := Verify(b.Context(), store, target.Cluster, b.TempDir(), nil, nil); target.Revision == 0 && (err == nil) != (text == "") {
		b.Errorf("missing %q, and verify returns: %v", missing, err)
	}
}

func TestMissing_NamesLaterClusterWithoutSnapshot(t *testing.T) {
	inBubble(t, func(b *bench) {
		first, second := ClusterID(0xb), ClusterID(0xa)
		b.live(b.store, 0xb)
		b.live(b.store, 0xa)
		b.expectMissing(b.store, Target{}, "")
		b.expectMissing(b.store.without(keptDir+first), Target{}, "")

		replica := b.store.without(keptDir + second)
		b.expectMissing(replica, Target{}, "the later cluster "+second, second)
		b.expectMissing(replica, Target{Cluster: first}, "the later cluster "+second, second)
		b.expectMissing(replica, Target{Cluster: first, Revision: 6}, "")
		if id, err := NewestCluster(b.Context(), replica); !errors.Is(err, ErrIncomplete) {
			b.Errorf("the newest cluster is %x: %v", id, err)
		}
		replica.objects[eventsName(second, 7)], replica.objects[eventsName(first, 6)] = []byte{}, []byte{}
		b.expectMissing(replica, Target{}, "the later cluster "+second, second, first)
	})
}

// replicating is a replica that becomes complete after a number of listings.
type replicating struct {
	*memory
	complete *memory
	listings int
}

func (r *replicating) List(ctx context.Context, prefix, after, before string) ([]Object, error) {
	if r.listings--; r.listings < 0 {
		r.memory = r.complete
	}
	return r.memory.List(ctx, prefix, after, before)
}

// IsSequential makes the number of listings before each one certain.
func (*replicating) IsSequential() bool { return true }

func (r *replicating) Page(ctx context.Context, prefix, after, before string) ([]Object, bool, error) {
	list, err := r.List(ctx, prefix, after, before)
	return list, false, err
}

func TestMissing_NamesLaterClusterWheneverItsSnapshotArrives(t *testing.T) {
	inBubble(t, func(b *bench) {
		later := ClusterID(0xa)
		b.live(b.store, 0xb)
		b.live(b.store, 0xa)
		for name, isNoticed := range map[string]func(Store) bool{
			"NewestCluster": func(s Store) bool {
				id, err := NewestCluster(b.Context(), s)
				return id == 0xa || errors.Is(err, ErrIncomplete)
			},
			"NewPlan": func(s Store) bool {
				p, err := NewPlan(b.Context(), s, Target{})
				return err == nil && (p.Folder == later || strings.Contains(strings.Join(p.Missing(), " "), later))
			},
		} {
			for n, arrived := 0, true; arrived; n++ {
				replica := &replicating{b.store.without(keptDir + later), b.store, n}
				if !isNoticed(replica) {
					b.Errorf("%s ignores a snapshot that arrives after %d listings", name, n)
				}
				arrived = replica.listings < 0
			}
		}
	})
}

func TestMissing_NamesWritesBeyondHoleOrGap(t *testing.T) {
	inBubble(t, func(b *bench) {
		folder := ClusterID(0xc1)
		b.live(b.store, 0xc1)
		b.expectMissing(b.store.without(eventsName(folder, 6)), Target{}, "the writes after revision 5", folder)

		b.write(10, 0)
		b.etcd.compacted = 10
		before := maps.Clone(b.store.objects)
		_, stop := b.run()
		b.write(2, time.Minute)
		stop()
		b.expectMissing(b.store, Target{}, "")
		replica := b.store.without(keptDir)
		maps.Copy(replica.objects, before)
		b.expectMissing(replica, Target{}, "missing writes made after", folder)
	})
}

// The old region restores its stale archive, before or after the other region has stopped.
func TestFailBack_DoesNotTakeStaleClusterForNewest(t *testing.T) {
	inBubble(t, func(b *bench) {
		const lost, failover, stale, back = 0xd, 0xc, 0xb, 0xa
		b.live(b.store, lost)
		replica := &memory{objects: maps.Clone(b.store.objects)}
		b.live(replica, failover)
		b.live(b.store, stale)
		b.expectMissing(b.store, Target{}, "")

		maps.Copy(b.store.objects, replica.objects)
		if id, err := NewestCluster(b.Context(), b.store); !errors.Is(err, ErrAmbiguous) || !strings.Contains(err.Error(), ClusterID(failover)) {
			b.Errorf("the newest cluster is %x: %v", id, err)
		}
		b.expectMissing(b.store, Target{Cluster: ClusterID(stale)}, "was copied into this archive", ClusterID(failover))
		b.expectMissing(b.store, Target{Cluster: ClusterID(failover)}, "")

		b.live(b.store, back)
		if id, err := NewestCluster(b.Context(), b.store); id != back {
			b.Errorf("after the restore, the newest cluster is %x: %v", id, err)
		}
		b.expectMissing(b.store, Target{}, "")
	})
}

// A cluster that had an archive of its own shares no folder with the one that it is copied to.
func TestFailBack_AcceptsSeparateArchive(t *testing.T) {
	inBubble(t, func(b *bench) {
		separate := &memory{objects: map[string][]byte{}}
		b.live(b.store, 0xa)
		b.live(separate, 0xb)
		b.live(separate, 0xc)
		maps.Copy(b.store.objects, separate.objects)
		b.expectMissing(b.store, Target{}, "")
	})
}
