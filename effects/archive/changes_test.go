package archive

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestDamage_HidesNoOtherObject(t *testing.T) {
	inBubble(t, func(b *bench) {
		old := ClusterID(0xa)
		b.live(b.store, 0xa)
		b.live(b.store, 0xb)
		b.live(b.store, 0xc)
		for _, name := range b.store.names() {
			whole := b.store.objects[name]
			for _, data := range [][]byte{{}, whole[:len(whole)-1], bytes.Replace(whole, []byte(`"format":1`), []byte(`"format":3`), 1)} {
				if !strings.Contains(name, old) {
					continue
				}
				store := &memory{objects: maps.Clone(b.store.objects)}
				store.objects[name] = data
				list, err := Histories(b.Context(), store)
				if err != nil || len(list) != 3 || len(list[0].Runs) == 0 || len(list[2].Runs) != 1 {
					b.Fatalf("%s has %d bytes: %d histories: %v", name, len(data), len(list), err)
				}
				if isEnd := name == eventsName(old, 7) && len(data) == 0; isEnd && !strings.Contains(fmt.Sprint(list[0].Damage), name) {
					b.Errorf("%s is not named: %v", name, list[0].Damage)
				}
				b.expectMissing(store, Target{}, "")
			}
		}
	})
}

func TestChanges_ShowsExactlyWhatIsIntact(t *testing.T) {
	defer func(size int64) { heldBody = size }(heldBody)
	inBubble(t, func(b *bench) {
		b.write(3, 0)
		_, stop := b.run()
		for _, revisions := range []int{1, 2, 1} { // the first of two is complete before its object ends
			time.Sleep(time.Minute)
			b.write(revisions, 0)
		}
		time.Sleep(time.Minute)
		stop()
		name := eventsName(ClusterID(0xc1), 6)
		whole := b.store.objects[name]
		for _, heldBody = range []int64{1 << 20, 10} {
			otherValue := bytes.Clone(whole)
			otherValue[len(whole)-5] ^= 1 // the last byte before zstd's checksum
			otherSum := bytes.Replace(whole, []byte(`"sha256":"`), []byte(`"sha256":"0`), 1)
			otherSum[4]++ // the length of the header
			for i, data := range [][]byte{{}, whole[:len(whole)-1], otherValue, otherSum} {
				b.store.objects[name] = data
				var got []string
				err := Changes(b.Context(), b.store, "", time.Time{}, func(r Revision) error {
					if r.Damage != nil && strings.Contains(r.Damage.Error(), name) {
						got = append(got, fmt.Sprint("damage ", r.Revision))
					} else if len(r.Events) > 0 {
						got = append(got, number(r.Revision))
					}
					return nil
				})
				if !errors.Is(err, ErrDamaged) || !slices.Equal(got, []string{"v5", "damage 6", "v8"}) {
					b.Errorf("damage %d: %q: %v", i, got, err)
				}
			}
		}
	})
}

func TestChangesBetween_StopsReadingAtItsEnd(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.write(3, 0)
		_, stop := b.run()
		var times []time.Time
		for range 6 {
			time.Sleep(40 * time.Minute) // some have a snapshot between them
			times = append(times, time.Now())
			b.write(1, 0)
		}
		time.Sleep(time.Minute)
		stop()
		b.store.objects[eventsName(ClusterID(0xc1), 10)] = nil // a reader would report this
		for i, want := range []string{"v5", "v5 v6", "v5 v6 v7"} {
			var got []string
			err := ChangesBetween(b.Context(), b.store, "", times[0], times[i].Add(time.Second), func(r Revision) error {
				got = append(got, number(r.Revision))
				return nil
			})
			if err != nil || strings.Join(got, " ") != want {
				b.Errorf("changes = %q, %v, want %s", got, err, want)
			}
		}
	})
}

func TestChanges_HandsOnLargeRevisionInParts(t *testing.T) {
	defer func(n int) { partEvents = n }(partEvents)
	partEvents = 1
	inBubble(t, func(b *bench) {
		b.live(b.store, 0xa)
		var sizes []int
		err := ChangesAfter(b.Context(), b.store, ClusterID(0xa), 6, func(r Revision) error {
			sizes = append(sizes, len(r.Events))
			return nil
		})
		if err != nil || !slices.Equal(sizes, []int{1, 1}) {
			b.Errorf("parts of %v events: %v", sizes, err)
		}
	})
}
