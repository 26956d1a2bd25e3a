package archive

import (
	"bytes"
	"context"
	"errors"
	"path/filepath"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// protect enables or disables authentication. As in etcd, only disabling raises the auth revision.
func (e *fakeEtcd) protect(on bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.protected = on; !on {
		e.auth++
	}
}

// expectProtected checks whether a restored cluster has authentication enabled.
func (b *bench) expectProtected(want bool) {
	b.Helper()
	plan, err := NewPlan(b.Context(), b.store, Target{})
	if err != nil {
		b.Fatal(err)
	}
	path := filepath.Join(b.TempDir(), "snapshot.db")
	if err := plan.Build(b.Context(), path, nil); err != nil {
		b.Fatal(err)
	}
	err = viewFile(path, func(tx *bolt.Tx) error {
		if got := bytes.Equal(tx.Bucket(authBucket).Get([]byte("authEnabled")), []byte{1}); got != want {
			b.Errorf("restored from %s, authentication is enabled: %v", plan.Base.Name, got)
		}
		return nil
	})
	if err != nil {
		b.Fatal(err)
	}
}

func (b *bench) finish() {
	b.Helper()
	w := NewWriter(Config{Etcd: finalEtcd{b.etcd}, Store: b.store, Temp: func() (File, error) { return TempFile("") }})
	if err := w.Finish(b.Context()); err != nil {
		b.Error(err)
	}
}

// Uploads are slow here, so the pause between snapshots for changed users has not ended.
func TestWriter_SnapshotsWhenAuthenticationIsSwitched(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.write(3, 0)
		b.store.delays(3 * time.Second)
		w, stop := b.run()
		defer stop()
		time.Sleep(15 * time.Second)
		for _, on := range []bool{true, false, true} {
			b.etcd.protect(on)
			time.Sleep(9 * time.Second)
			b.expectProtected(on)
		}
		last := w.Facts().Snapshot
		if time.Sleep(10 * time.Minute); w.Facts().Snapshot != last {
			b.Error("writes more snapshots without a change")
		}
	})
}

func TestWriter_NoticesAuthenticationSwitchedBeforeItStarted(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.write(3, 0)
		for _, on := range []bool{false, true, false} {
			b.etcd.protect(on)
			_, stop := b.run()
			b.write(3, time.Second)
			stop()
			b.expectProtected(on)
		}
	})
}

// The members of a group that is scaled to zero stop at the same revision, before and after the
// switch. Either may archive first, also within the second that is part of a snapshot's name.
func TestFinish_KeepsLatestAuthentication(t *testing.T) {
	for _, pause := range []time.Duration{0, time.Minute} {
		inBubble(t, func(b *bench) {
			b.write(3, 0)
			member := func(auth uint64, on, want bool) {
				b.Helper()
				time.Sleep(pause)
				b.etcd.auth, b.etcd.protected = auth, on
				b.finish()
				b.expectProtected(want)
			}
			member(3, false, false)
			member(3, true, true)
			member(3, false, true)
			member(2, false, true)
			member(4, false, false)
			member(3, true, false)
		})
	}
}

func TestVerify_NoticesOtherAuthenticationSwitch(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.write(3, 0)
		_, stop := b.run()
		b.write(3, time.Minute)
		stop()
		verify := func() error {
			_, err := Verify(b.Context(), b.store, "", b.TempDir(), b.etcd, nil)
			return err
		}
		for _, on := range []bool{true, false} {
			time.Sleep(time.Minute)
			b.etcd.protect(on)
			if err := verify(); !errors.Is(err, ErrIncomplete) {
				b.Errorf("enabled only in the cluster: %v, and verify returns: %v", on, err)
			}
			c := Config{Store: b.store, Temp: func() (File, error) { return TempFile("") }}
			if _, err := VerifyAndRepair(b.Context(), c, b.etcd, CompareIn(b.TempDir()), nil); errors.Join(err, verify()) != nil {
				b.Errorf("repair: %v; then verify: %v", err, verify())
			}
			b.expectProtected(on)
		}
	})
}

// emptyPast is a cluster without keys.
type emptyPast struct{ *fakeEtcd }

func (emptyPast) Range(context.Context, int64, func(*mvccpb.KeyValue) bool) error { return nil }

func TestCompare_IsNoProofIfOnlyContentsHaveAuthentication(t *testing.T) {
	contents := &Contents{Revision: 1, AuthRevision: 3, AuthEnabled: true}
	for _, on := range []bool{false, true} {
		f, err := contents.Compare(t.Context(), emptyPast{&fakeEtcd{auth: 3, protected: on}}, func(Missing) {})
		if err != nil || f.IsProof() != on {
			t.Errorf("enabled in the cluster: %v, and the data %s: %v", on, f, err)
		}
	}
}
