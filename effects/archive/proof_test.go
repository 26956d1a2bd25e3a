package archive

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// twin returns another cluster with the same ID, which is archived to the same store.
func (b *bench) twin() *bench {
	return &bench{b.T, &fakeEtcd{t: b.T, auth: 1, changed: make(chan struct{})}, b.store}
}

// archived runs a writer for a while, and returns its folder and its log.
func (b *bench) archived(change ...func(*Config)) (folder, log string) {
	var out bytes.Buffer
	w, stop := b.run(append(change, func(c *Config) { c.Log = zerolog.New(&out) })...)
	time.Sleep(20 * time.Second)
	stop()
	return w.Facts().Folder, out.String()
}

// has checks that a folder has exactly the keys of this cluster.
func (b *bench) has(folder string) {
	b.Helper()
	plan, err := NewPlan(b.Context(), b.store, Target{Folder: folder})
	if err != nil {
		b.Error(err)
		return
	}
	path := filepath.Join(b.TempDir(), "snapshot.db")
	if err := plan.Build(b.Context(), path, nil); err != nil {
		b.Error(err)
		return
	}
	want := map[string]string{}
	for _, events := range b.etcd.history {
		for _, e := range events {
			want[string(e.Kv.Key)] = string(e.Kv.Value)
		}
	}
	if got := values(b.T, path); fmt.Sprint(got) != fmt.Sprint(want) || plan.Revision != b.etcd.revision() {
		b.Errorf("%s has revision %d with %.300v instead of %d with %.300v", folder, plan.Revision, got, b.etcd.revision(), want)
	}
}

// Servers that were restored without a new token share the ID of their cluster, and those that were
// made from one template.
func TestWriter_ClustersWithTheSameIDHaveTheirOwnFolders(t *testing.T) {
	fixtures := func(e *fakeEtcd, n int) {
		for i := range n {
			e.put("the same everywhere", fmt.Sprintf("fixture-%d", i))
		}
	}
	for name, write := range map[string]func(a, b *bench){
		"and other values": func(a, b *bench) {
			a.etcd.put("a", "k")
			a.etcd.put("a", "k")
			a.archived()
			b.etcd.put("b", "k")
		},
		"and the same last revision": func(a, b *bench) {
			for value, e := range map[string]*fakeEtcd{"a": a.etcd, "b": b.etcd} {
				e.put(value, "team")
				e.put("x", "tick")
			}
		},
		"and were restored from the same snapshot": func(a, b *bench) {
			fixtures(a.etcd, 5)
			fixtures(b.etcd, 5)
			a.archived()
			a.etcd.put("1", "lost")
			a.archived()
			b.etcd.put("1", "new")
			b.etcd.put("2", "new")
		},
		"and one of them is far ahead": func(a, b *bench) {
			a.etcd.put("a", "k")
			a.archived()
			b.etcd.put("b", "k")
			fixtures(b.etcd, 21_000)
		},
		"and one of them has compacted what the other has": func(a, b *bench) {
			a.etcd.put("a", "k")
			a.archived()
			a.etcd.put("b", "k")
			a.archived()
			fixtures(b.etcd, 50)
			b.etcd.compacted = 40
		},
		"and thousands of the same changes after another one": func(a, b *bench) {
			a.archived()
			a.etcd.put("a", "team")
			b.etcd.put("b", "team")
			fixtures(a.etcd, 3000)
			fixtures(b.etcd, 3000)
		},
		"and differ only in what was there before the archive began": func(a, b *bench) {
			a.etcd.put("a", "team")
			b.etcd.put("b", "team")
			a.archived()
			fixtures(a.etcd, 30)
			fixtures(b.etcd, 30)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(a *bench) {
				b := a.twin()
				write(a, b)
				first, _ := a.archived()
				second, log := b.archived()
				if second == first || !strings.Contains(log, "starting a separate backup") {
					t.Errorf("both are archived to %s: %s", first, log)
				}
				for range 2 { // each continues its own
					for _, c := range []struct {
						*bench
						folder string
					}{{a, first}, {b, second}} {
						c.etcd.put("again", "k")
						if folder, log := c.archived(); folder != c.folder {
							t.Errorf("it continues %s in %s: %s", c.folder, folder, log)
						}
						c.has(c.folder)
						if plan, err := NewPlan(a.Context(), c.store, Target{Cluster: fullName(c.folder)}); err != nil || plan.Folder != c.folder {
							t.Errorf("the plan for %s: %+v, %v", fullName(c.folder), plan, err)
						}
						if folder, err := FolderOf(a.Context(), c.store, c.etcd); err != nil || folder != c.folder {
							t.Errorf("the folder is %s, and not %s: %v", c.folder, folder, err)
						}
					}
				}
			})
		})
	}
}

// To restore the younger one without a word would bring the wrong data back.
func TestPlan_AsksWhichOfTwoClustersWithTheSameID(t *testing.T) {
	inBubble(t, func(a *bench) {
		b := a.twin()
		a.write(3, 0)
		_, stop := a.run()
		defer stop()
		time.Sleep(time.Second)
		b.etcd.put("b", "k")
		b.archived()
		if _, err := NewPlan(t.Context(), a.store, Target{}); err != nil {
			t.Error(err)
		}
		a.write(30, 10*time.Minute)
		if _, err := NewPlan(t.Context(), a.store, Target{}); !errors.Is(err, ErrAmbiguous) || !strings.Contains(err.Error(), "00000000000000c1-001 and 00000000000000c1-002") {
			t.Error(err)
		}
	})
}

// Both writers run when the clusters part.
func TestWriter_ClustersWithTheSameIDPart(t *testing.T) {
	inBubble(t, func(a *bench) {
		b := a.twin()
		a.write(5, 0)
		b.write(5, 0)
		first, stopA := a.run()
		time.Sleep(10 * time.Second)
		second, stopB := b.run()
		time.Sleep(10 * time.Second)
		for i := range 100 {
			a.etcd.put(number(int64(i)), "a")
			b.etcd.put(number(int64(i)), "b")
			if i%3 == 0 {
				a.etcd.put("", "tick")
				b.etcd.put("", "tick")
			}
			time.Sleep(time.Second)
		}
		time.Sleep(2 * time.Minute)
		stopA()
		stopB()
		if first.Facts().Folder == second.Facts().Folder {
			t.Errorf("both are archived to %s", first.Facts().Folder)
		}
		a.has(first.Facts().Folder)
		b.has(second.Facts().Folder)
	})
}

// A cluster that is replaced while its writer runs, by one with the same ID and other users, needs
// a snapshot at once: but not in the old folder.
func TestWriter_RestoredWhileItRuns(t *testing.T) {
	inBubble(t, func(a *bench) {
		a.write(20, 0)
		w, stop := a.run()
		time.Sleep(20 * time.Second)
		a.write(5, 0)
		time.Sleep(time.Second)
		old := a.twin()
		old.etcd.history = slices.Clone(a.etcd.history)
		a.etcd.stop(true)
		time.Sleep(3 * time.Second)
		a.etcd.mu.Lock()
		a.etcd.history, a.etcd.auth = slices.Clone(a.etcd.history[:10]), 7
		a.etcd.mu.Unlock()
		for range 15 {
			a.etcd.put("restored", "k")
		}
		a.etcd.stop(false)
		time.Sleep(time.Minute)
		stop()
		old.has("00000000000000c1")
		a.has(w.Facts().Folder)
	})
}

// Nothing can be compared with a cluster that has changed every key and compacted the past.
func TestWriter_BeginsNewFolderIfNothingIsLeftToCompare(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.etcd.put("1", "k")
		b.archived()
		b.etcd.put("2", "k")
		b.archived()
		for range 10 {
			b.etcd.put("3", "k")
		}
		b.etcd.compacted = b.etcd.revision() - 1
		folder, log := b.archived()
		if folder != "00000000000000c1-002" || !strings.Contains(log, errUnproven.Error()) {
			t.Errorf("it continues in %s: %s", folder, log)
		}
		b.has(folder)
	})
}

// The cluster may be a forced member that lacks what the folder has before the damage.
func TestWriter_NotesFolderWhoseEndIsDamaged(t *testing.T) {
	exclusive := func(c *Config) { c.Exclusive = true }
	inBubble(t, func(b *bench) {
		b.archived(exclusive)
		b.etcd.put("1", "k")
		old, _ := b.archived(exclusive)
		b.store.objects[eventsName(old, b.etcd.revision())] = []byte{}
		if folder, log := b.archived(exclusive); folder != old+"-002" {
			t.Errorf("it continues in %s: %s", folder, log)
		}
		b.expectNotices(old)
	})
}

// A member that was forced has the keys of a snapshot from before. Damage to the last events must not
// leave that snapshot as the only proof.
func TestWriter_ComparesEndWhoseEventsAreDamaged(t *testing.T) {
	for value, want := range map[string]string{"original": "00000000000000c1", "forced": "00000000000000c1-002"} {
		t.Run(value, func(t *testing.T) {
			inBubble(t, func(a *bench) {
				b := a.twin()
				a.etcd.put("shared", "k")
				b.etcd.put("shared", "k")
				a.archived()
				a.etcd.put("original", "k")
				b.etcd.put(value, "k")
				folder, _ := a.archived()
				last := a.store.objects[eventsName(folder, a.etcd.revision())]
				last[len(last)-6] ^= 1
				if folder, log := b.archived(); folder != want {
					t.Errorf("it continues in %s: %s", folder, log)
				}
			})
		})
	}
}

// A gap that ends with a deletion has no tail, so only a snapshot after it shows whose end it is.
func TestWriter_NewLeaderNeedsMoreThanAnOlderSnapshot(t *testing.T) {
	exclusive := func(c *Config) { c.Exclusive = true }
	inBubble(t, func(a *bench) {
		b := a.twin()
		for _, e := range []*fakeEtcd{a.etcd, b.etcd} {
			e.put("shared", "k")
		}
		a.archived(exclusive)
		a.etcd.put("lost", "k")
		a.archived(exclusive)
		for range 3 {
			a.etcd.put("1", "other")
			b.etcd.put("2", "other")
		}
		a.revoke(7, "other")
		a.etcd.compacted = a.etcd.revision()
		b.write(5, 0)
		a.store.fails(func(name string) (before, after error) {
			if strings.HasSuffix(name, ".db.zst") {
				before = errors.New("S3 is down")
			}
			return before, nil
		})
		old, _ := a.archived(exclusive)
		a.store.fails(nil)
		if folder, log := b.archived(exclusive); folder != old+"-002" {
			t.Errorf("it continues in %s: %s", folder, log)
		}
		b.expectNotices(old)
	})
}

// A member that was forced lacks the last archived writes, but has the older ones. Once it has
// compacted, the keys that it shares with the folder prove nothing about those writes.
func TestWriter_NewLeaderNeedsProofOfTheLastRevision(t *testing.T) {
	exclusive := func(c *Config) { c.Exclusive = true }
	for _, c := range []struct {
		name, first, last, want string
	}{
		{"only an older key is unchanged", "shared", "k", "00000000000000c1-002"},
		{"the only snapshot is empty", "k", "k", "00000000000000c1-002"},
		{"the last key is unchanged", "k", "shared", "00000000000000c1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			inBubble(t, func(b *bench) {
				b.archived(exclusive)
				b.etcd.put("1", c.first)
				b.etcd.put("2", c.last)
				b.archived(exclusive)
				for range 10 {
					b.etcd.put("3", "k")
				}
				b.etcd.compacted = b.etcd.revision() - 1
				if folder, log := b.archived(exclusive); folder != c.want {
					t.Errorf("it continues in %s: %s", folder, log)
				}
			})
		})
	}
}

// Clients can write the same value at the same revision on both sides of a fork. Once the cluster has
// compacted, that key does not show that it has the rest of the last archived transaction.
func TestWriter_NewLeaderNeedsProofOfTheWholeLastTransaction(t *testing.T) {
	exclusive := func(c *Config) { c.Exclusive = true }
	for name, c := range map[string]struct {
		written  []string
		isForked bool
	}{
		"the cluster has all of it":    {[]string{"shared", "order"}, false},
		"the cluster has only one key": {[]string{"shared"}, true},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(a *bench) {
				b := a.twin()
				a.archived(exclusive)
				a.etcd.put("1", "shared", "order")
				old, _ := a.archived(exclusive)
				b.etcd.put("1", c.written...)
				for range 10 {
					b.etcd.put("2", "k")
				}
				b.etcd.compacted = b.etcd.revision() - 1
				folder, log := b.archived(exclusive)
				if (folder != old) != c.isForked {
					t.Errorf("it continues %s in %s: %s", old, folder, log)
				}
				b.has(folder)
				if c.isForked {
					a.has(old)
					b.expectNotices(old)
				}
			})
		})
	}
}

func TestPlan_TakesLastFolderOfClusterIfClockWasSetBack(t *testing.T) {
	store, now := &memory{objects: map[string][]byte{}}, time.Now()
	for folder, at := range map[string]time.Time{
		"00000000000000c2":     now.Add(-time.Hour),
		"00000000000000c1":     now,
		"00000000000000c1-002": now.Add(-2 * time.Hour),
	} {
		store.objects[snapshotName(keptDir, folder, 1, at)] = nil
	}
	if folder, _, err := choose(t.Context(), store, Target{Cluster: "00000000000000c1"}); folder != "00000000000000c1-002" {
		t.Errorf("it takes folder %q: %v", folder, err)
	}
	if clusters, err := Clusters(t.Context(), store); fmt.Sprintf("%x", clusters) != "[c2 c1 c1]" {
		t.Errorf("the clusters are in the order %x: %v", clusters, err)
	}
}

// A restore takes the last folder, so a new one would hide what the other members have archived.
func TestFinish_MemberThatLagsBeginsNoFolder(t *testing.T) {
	exclusive := func(c *Config) { c.Exclusive = true }
	for name, eventsFail := range map[string]bool{"events are ahead": false, "only a snapshot is ahead": true} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(b *bench) {
				_, stop := b.run(exclusive)
				time.Sleep(time.Second)
				b.etcd.put("1", "shared")
				b.etcd.put("2", "k")
				time.Sleep(time.Minute)
				if eventsFail {
					b.store.fails(func(name string) (error, error) {
						if strings.HasPrefix(name, eventsDir) {
							return errors.New("connection reset"), nil
						}
						return nil, nil
					})
				}
				b.revoke(0, "k")
				lagging := b.twin().etcd
				lagging.history, lagging.compacted = slices.Clone(b.etcd.history), b.etcd.revision()
				clear(lagging.history[1:]) // before 3.5.18, the compaction leaves no record of k or of its deletion
				b.write(5, 20*time.Minute)
				time.Sleep(time.Hour)
				stop()
				b.store.fails(nil)
				w := NewWriter(Config{Etcd: finalEtcd{lagging}, Store: b.store, Exclusive: true, Temp: func() (File, error) { return TempFile("") }})
				if err := w.Finish(b.Context()); err != nil {
					b.Error(err)
				}
				if revision, _, err := restoreValue(b.T, b.store, Target{Cluster: "00000000000000c1"}, "k"); err != nil || revision != b.etcd.revision() {
					b.Errorf("a restore has revision %d instead of %d: %v", revision, b.etcd.revision(), err)
				}
				b.expectNotices()
			})
		})
	}
}

// Before 3.5.18, etcd has no record of a deletion that was the last change before a compaction.
func TestWriter_ContinuesAfterCompactedDeletion(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.write(3, 0)
		b.archived()
		b.write(3, 0)
		b.revoke(7, "only-v2")
		b.archived()
		b.etcd.history[len(b.etcd.history)-1] = []*mvccpb.Event{}
		b.etcd.history[0] = b.etcd.history[0][:1] // and none of the key
		b.etcd.compacted = b.etcd.revision()
		w, stop := b.run()
		time.Sleep(25 * time.Hour)
		stop()
		if f := w.Facts(); f.Folder != "00000000000000c1" || f.Err != nil || time.Since(f.Snapshot.Time) > 2*time.Hour {
			t.Errorf("%+v", f)
		}
	})
}

// written returns what the writer of an earlier version has written.
func written(t *testing.T, version string) *memory {
	t.Helper()
	store := &memory{objects: map[string][]byte{}}
	dir := filepath.Join("testdata", version)
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		name, _ := filepath.Rel(dir, path)
		store.objects[filepath.ToSlash(name)], err = os.ReadFile(path)
		return err
	})
	if err != nil || len(store.objects) == 0 {
		t.Fatalf("%d objects of %s: %v", len(store.objects), version, err)
	}
	return store
}

// An archive of every released version can be opened and continued. testdata/50674ae is what
// `bench.write(13)` has left there.
func TestWriter_ContinuesEarlierArchives(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.store = written(t, "50674ae")
		for i := int64(2); i <= 14; i++ {
			b.etcd.put(number(i), "k", "other")
		}
		for _, e := range slices.Concat(b.etcd.history...) { // as in that archive
			e.Kv.CreateRevision, e.Kv.Version = e.Kv.ModRevision, 1
		}
		b.restores(4, 14)
		time.Sleep(time.Minute)
		b.write(10, time.Second)
		folder, log := b.archived()
		if folder != "00000000000000c1" || strings.Contains(log, "error") || strings.Contains(log, "missing") {
			t.Errorf("it continues in %s: %s", folder, log)
		}
		b.restores(4, b.etcd.revision())
	})
}

// A restore takes the folder with the highest number, so the cluster must not continue in another.
func TestWriter_ExclusiveEndsInTheLastFolder(t *testing.T) {
	exclusive := func(c *Config) { c.Exclusive = true }
	for name, whileRunning := range map[string]bool{"another folder begins while it runs": true, "it finds another folder at its start": false} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(b *bench) {
				b.write(5, 0)
				_, stop := b.run(exclusive)
				time.Sleep(20 * time.Second)
				if !whileRunning {
					stop()
				}
				other := b.twin()
				other.etcd.put("another history", "k")
				if folder, _ := other.archived(exclusive); folder != "00000000000000c1-002" {
					b.Fatalf("the other writer has the folder %s", folder)
				}
				if !whileRunning {
					_, stop = b.run(exclusive)
				}
				b.write(3, time.Second)
				time.Sleep(80 * time.Second)
				stop()
				revision, value, err := restoreValue(b.T, b.store, Target{Cluster: "00000000000000c1"}, "k")
				if err != nil || revision != b.etcd.revision() || value != number(revision) {
					b.Errorf("a restore has revision %d with %q instead of %d: %v", revision, value, b.etcd.revision(), err)
				}
			})
		})
	}
}

// A follower of a forced member may verify the archive before the leader has begun its own folder.
func TestVerifyAndRepair_WaitsForTheFolderOfAnotherHistory(t *testing.T) {
	inBubble(t, func(a *bench) {
		b := a.twin()
		a.write(5, 0)
		b.write(5, 0)
		_, stop := a.run()
		time.Sleep(20 * time.Second)
		for _, both := range []*bench{a, b} {
			both.write(5, 0)
		}
		a.etcd.put("a", "k")
		b.etcd.put("b", "k")
		time.Sleep(20 * time.Second)
		stop()
		b.etcd.put("b", "later")
		c := Config{Store: b.store, Temp: func() (File, error) { return TempFile("") }}
		if result, err := VerifyAndRepair(b.Context(), c, b.etcd, CompareIn(b.TempDir()), nil); err == nil || !strings.Contains(err.Error(), "no writer") {
			b.Errorf("without a writer: result %+v, error %v", result, err)
		}
		go func() {
			time.Sleep(10 * time.Second)
			b.archived()
		}()
		result, err := VerifyAndRepair(b.Context(), c, b.etcd, CompareIn(b.TempDir()), nil)
		if err != nil || result.Damage != "" {
			b.Errorf("result %+v, error %v", result, err)
		}
		time.Sleep(time.Minute)
	})
}
