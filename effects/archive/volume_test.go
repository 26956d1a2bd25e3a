package archive

import (
	"context"
	"strings"
	"testing"
	"time"
)

const testVolume = 1 << 20

func withTestVolume(c *Config) { c.SnapshotVolume = testVolume }

// rewrite writes a tenth of testVolume several times, each into an object of its own. It compresses
// to almost nothing, but a restore must still replay it.
func (b *bench) rewrite(tenths int) {
	for range tenths {
		b.etcd.put(strings.Repeat("v", testVolume/10), "k")
		time.Sleep(10 * time.Second)
	}
}

func (b *bench) wantHourly(want int) {
	b.Helper()
	list, err := b.store.List(b.Context(), hourlyDir, "", "")
	if err != nil || len(list) != want {
		b.Errorf("snapshots that may expire = %v, %v, want %d", list, err, want)
	}
}

func TestWriter_SnapshotsAfterVolumeOfChanges(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.write(3, 0)
		_, stop := b.run(withTestVolume)
		defer stop()
		time.Sleep(time.Second)
		b.rewrite(9)
		b.wantHourly(0)
		b.rewrite(2)
		b.wantHourly(1)
		b.rewrite(5)
		b.wantHourly(1)
	})
}

func TestWriter_WaitsForAsManyChangesAsSnapshotIsLarge(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.etcd.put(strings.Repeat("v", 3*testVolume), "large")
		_, stop := b.run(withTestVolume)
		defer stop()
		time.Sleep(time.Second)
		var first SnapshotHeader
		kept, _ := b.store.List(b.Context(), keptDir, "", "")
		if _, err := header(b.Context(), b.store, kept[0].Name, &first); err != nil {
			b.Fatal(err)
		}
		b.rewrite(int(10*first.Size/testVolume) - 1)
		b.wantHourly(0)
		b.rewrite(3)
		b.wantHourly(1)
	})
}

func TestWriter_CountsChangesOfEarlierLeaders(t *testing.T) {
	for name, objects := range map[string]int{"all are read": 9, "the last are read": 3 * comparedObjects} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(b *bench) {
				b.write(3, 0)
				_, stop := b.run(withTestVolume)
				time.Sleep(time.Second)
				for range objects {
					b.etcd.put(strings.Repeat("v", testVolume*9/10/objects), "k")
					time.Sleep(10 * time.Second)
				}
				stop()
				_, stop = b.run(withTestVolume)
				defer stop()
				time.Sleep(time.Minute)
				b.wantHourly(0)
				b.rewrite(2)
				b.wantHourly(1)
			})
		})
	}
}

// slowSnapshots takes a minute for each.
type slowSnapshots struct{ *fakeEtcd }

func (e slowSnapshots) Snapshot(ctx context.Context) (Database, error) {
	defer time.Sleep(time.Minute)
	return e.fakeEtcd.Snapshot(ctx)
}

func TestWriter_RestsBeforeSnapshotForVolume(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.write(3, 0)
		_, stop := b.run(withTestVolume, func(c *Config) { c.Etcd = slowSnapshots{b.etcd} })
		defer stop()
		time.Sleep(time.Second)
		b.rewrite(12) // half of it during the first snapshot
		time.Sleep(8 * time.Minute)
		b.wantHourly(0)
		time.Sleep(3 * time.Minute)
		b.wantHourly(1)
	})
}
