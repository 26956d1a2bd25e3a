package archive

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// endWith archives ten writes, and stores a final state for each word. "a" is a member at the last
// revision, and "a+2" one that is two revisions further.
func (b *bench) endWith(members string) (last int64) {
	_, stop := b.run(marking)
	time.Sleep(2 * time.Second)
	b.write(10, time.Second)
	time.Sleep(10 * time.Minute)
	stop()
	last = b.etcd.revision()
	for _, word := range strings.Fields(members) {
		state := FinalState{Instance: word[:1], Revision: last, Index: 50, Voters: []string{"a", "b", "c"}}
		switch word[1:] {
		case "+2":
			state.Revision += 2
		case "-2":
			state.Revision -= 2
		case "/old": // from before the cluster replaced x with c
			state.Index, state.Voters = 20, []string{"a", "b", "x"}
		case "/new":
			state.Index, state.Voters = 60, []string{"a", "b", "c", "d"}
		}
		if err := StoreFinalState(b.Context(), b.store, 0xc1, state); err != nil {
			b.Fatal(err)
		}
	}
	return last
}

func (b *bench) noteLosses(replaced []uint64, next Successor) {
	b.Helper()
	next.Cluster, next.Started = 0xd1, time.Now()
	if err := NoteLosses(b.Context(), b.store, replaced, next); err != nil {
		b.Fatal(err)
	}
}

func TestNoteLosses_NotesUnlessFinalStatesProveEveryWrite(t *testing.T) {
	for _, c := range []struct {
		what, members, survivor string
		restored                int64 // beyond the archive
		isProven                bool
	}{
		{what: "all ended", members: "a b-2 c", isProven: true},
		{what: "a former member ended earlier", members: "x/old a b c", isProven: true},
		{what: "the third has survived", members: "a+2 b", survivor: "c", restored: 3, isProven: true},
		{what: "none ended"},
		{what: "a majority ended", members: "a b"},
		{what: "a new voter has not ended", members: "a b c/new"},
		{what: "one has not archived all", members: "a b c+2"},
		{what: "the restore began too early", members: "a b c", restored: -1},
		{what: "the cluster has served again", members: "a-2 b-2 c-2"},
		{what: "the survivor is behind", members: "a+2 b", survivor: "c", restored: 1},
		{what: "only the survivor is known", members: "a", survivor: "c"},
	} {
		t.Run(c.what, func(t *testing.T) {
			inBubble(t, func(b *bench) {
				last := b.endWith(c.members)
				b.noteLosses([]uint64{0xc1}, Successor{Revision: last + c.restored, Survivor: c.survivor})
				b.noteLosses([]uint64{0xc1}, Successor{}) // the next leader knows less
				if c.isProven {
					b.expectNotices()
				} else {
					b.expectNotices("lost-00000000000000c1")
				}
			})
		})
	}
}

func TestNoteLosses_WindowBeginsWhereTheSuccessorIsComplete(t *testing.T) {
	for _, c := range []struct {
		what, survivor string
		restored       int64
		least, most    time.Duration
	}{
		{what: "an idle cluster has left marks", most: time.Minute + 2*time.Second},
		{what: "a survivor has more than the archive", restored: 5, survivor: "c", most: time.Minute + 2*time.Second},
		{what: "the archive has more than the successor", restored: -5, least: 10*time.Minute + 4*time.Second, most: 11 * time.Minute},
	} {
		t.Run(c.what, func(t *testing.T) {
			inBubble(t, func(b *bench) {
				restored := b.endWith("") + c.restored
				b.noteLosses([]uint64{0xc1}, Successor{Revision: restored, Survivor: c.survivor})
				loss, err := ReadLoss(b.Context(), b.store, Loss{Cluster: 0xc1}.Name())
				length := loss.Until.Sub(loss.From)
				if err != nil || loss.Revision != restored || loss.Until.Before(time.Now()) || length < c.least || length > c.most {
					b.Errorf("the loss is %+v, of %s: %v", loss, length, err)
				}
			})
		})
	}
}

func TestNoteLosses_KeepsTheProofOfAClusterInBetween(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.noteLosses([]uint64{0xc1}, Successor{Revision: b.endWith("a b c")})
		if err := NoteLosses(b.Context(), b.store, []uint64{0xc1, 0xd1}, Successor{Cluster: 0xe1, Started: time.Now()}); err != nil {
			b.Fatal(err)
		}
		b.expectNotices("lost-00000000000000d1")
	})
}

// The cluster in between has started without two writes, and has then written beyond their revisions.
func TestNoteLosses_RevisionOfALaterClusterProvesNothing(t *testing.T) {
	inBubble(t, func(b *bench) {
		last := b.endWith("a b c+2")
		b.noteLosses([]uint64{0xc1, 0xc2}, Successor{Revision: last + 50, Survivor: "x"})
		b.expectNotices("lost-00000000000000c1", "lost-00000000000000c2")
		if i := slices.IndexFunc(b.store.names(), func(name string) bool { return !IsObject(name) }); i >= 0 {
			b.Errorf("a purge would leave %s", b.store.names()[i])
		}
	})
}

// A member that was cut off ends long after its last write, while the others have written on.
func TestFinish_DoesNotShowThatNothingFollowed(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.endWith("")
		b.write(3, 0)
		cutOff := time.Now()
		time.Sleep(time.Hour)
		b.finish()
		b.noteLosses([]uint64{0xc1}, Successor{Revision: b.etcd.revision()})
		if loss, err := ReadLoss(b.Context(), b.store, Loss{Cluster: 0xc1}.Name()); err != nil || loss.From.After(cutOff) {
			b.Errorf("the member was cut off at %s, and the loss is %+v: %v", cutOff.UTC(), loss, err)
		}
	})
}
