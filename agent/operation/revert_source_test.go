package operation

import (
	"errors"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

// newOwnWorld returns the cluster whose archive it is, and whether the old keys were built from that.
func newOwnWorld(then, now string) (w *revertWorld, isBuilt *bool) {
	w = newRevertWorld(then, "")
	w.id = 0xc1
	for _, kv := range w.old {
		kv.ModRevision = 1
		w.history[string(kv.Key)] = append(w.history[string(kv.Key)], kv)
	}
	w.put(now)
	isBuilt = new(bool)
	w.before["build"] = func() { *isBuilt = true }
	return w, isBuilt
}

func TestRevert_BuildsOldKeysOnlyIfClusterHasCompactedThem(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(*revertWorld)
		isBuilt bool
	}{
		"the cluster has them": {func(*revertWorld) {}, false},
		"compacted before":     {(*revertWorld).compact, true},
		"compacted midway":     {func(w *revertWorld) { w.before["read"] = w.compact }, true},
		"of another cluster":   {func(w *revertWorld) { w.id = 0xc2 }, true},
	} {
		t.Run(name, func(t *testing.T) {
			w, isBuilt := newOwnWorld("a/1=old a/2=old a/3=old@7 b=old", "a/1=bad a/3=bad a/4=bad b=new")
			w.delete("a/2")
			c.prepare(w)
			_, err := w.run(t.Context(), RevertRequest{Apply: true, Prefixes: []string{"a/"}})
			if want := "a/1=old a/2=old a/3=bad b=new"; err != nil || w.keys() != want {
				t.Errorf("keys = %q, %v, want %q", w.keys(), err, want)
			}
			if *isBuilt != c.isBuilt {
				t.Errorf("the old keys were built: %t, want %t", *isBuilt, c.isBuilt)
			}
		})
	}
}

func TestRevert_NeedsOldRevisionOnlyUntilItIsRead(t *testing.T) {
	then := revertMany(2500, "old")
	w, isBuilt := newOwnWorld(then, revertMany(2500, "bad"))
	w.before["change"] = func() { w.compacted = 2 }
	if got, err := w.run(t.Context(), RevertRequest{Apply: true}); err != nil || w.keys() != then || *isBuilt {
		t.Errorf("result = %+v, %v, built: %t, want all keys from the cluster", got, err, *isBuilt)
	}
}

// Half of the plan has been shown by then.
func TestRevert_DoesNotStartOverIfComparedRevisionIsCompacted(t *testing.T) {
	w, isBuilt := newOwnWorld("a=old b=old", "a=bad b=bad")
	w.before["change"] = w.compact
	if _, err := w.run(t.Context(), RevertRequest{Apply: true}); !errors.Is(err, archive.ErrCompacted) || *isBuilt {
		t.Errorf("error = %v, built: %t, want %v", err, *isBuilt, archive.ErrCompacted)
	}
}
