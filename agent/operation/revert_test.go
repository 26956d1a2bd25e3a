package operation

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

// revertMany returns keys with a value, for [newRevertWorld].
func revertMany(n int, value string) string {
	list := make([]string, n)
	for i := range list {
		list[i] = fmt.Sprintf("k/%04d=%s", i, value)
	}
	return strings.Join(list, " ")
}

func TestRevert_KeepsWritesAfterItsStart(t *testing.T) {
	for _, point := range []string{"build", "change", "write"} {
		w := newRevertWorld("a=old b=old c=old d=old e=old f=old", "a=bad b=bad c=bad e=old f=old g=bad h=bad")
		w.before[point] = func() {
			w.put("b=client d=client e=client g=client new=client")
			w.delete("c")
			w.delete("f")
		}
		got, err := w.run(t.Context(), RevertRequest{Apply: true})
		if w.keys() != "a=old b=client d=client e=client g=client new=client" || !errors.Is(err, ErrRevertIncomplete) || got.Failed != 4 {
			t.Errorf("before %s: %s: %+v, %v", point, w.keys(), got, err)
		}
		for _, key := range []string{"b", "c", "d", "g"} {
			if !w.hasSaid(key + ": a client modified it") {
				t.Errorf("before %s: %s is not named in %q", point, key, w.said)
			}
		}
	}
}

func TestRevert_IsNotStoppedHalfwayByCompaction(t *testing.T) {
	then, now := revertMany(2500, "old"), revertMany(2500, "bad")
	for point, want := range map[string]error{"build": nil, "change": archive.ErrCompacted, "write": nil} {
		w := newRevertWorld(then, now)
		w.before[point] = w.compact
		got, err := w.run(t.Context(), RevertRequest{Apply: true})
		if !errors.Is(err, want) || err == nil && w.keys() != then || err != nil && (w.keys() != now || got.Applied) {
			t.Errorf("before %s: %+v, %v", point, got, err)
		}
		if w.hasSaid("has compacted") != (point == "build") {
			t.Errorf("before %s: it says %q", point, w.said)
		}
	}
}

func TestRevert_ResumesWithTheRevisionOfTheFirstRun(t *testing.T) {
	w, down := newRevertWorld(revertMany(250, "old"), "a=bad "+revertMany(250, "bad")), errors.New("connection refused")
	w.failing = map[string]error{"k/0150": down}
	first, err := w.run(t.Context(), RevertRequest{Apply: true})
	if !errors.Is(err, down) || !first.Applied || first.Restored != 99 || first.Deleted != 1 {
		t.Fatalf("%+v, %v", first, err)
	}
	w.failing = nil
	w.put("k/0000=client new=client")
	want := strings.Replace(revertMany(250, "old"), "old", "client", 1) + " new=client"
	for _, restored := range []int{151, 0} {
		got, err := w.run(t.Context(), RevertRequest{Apply: true, KeepAfter: first.Revision})
		if !errors.Is(err, ErrRevertIncomplete) || got.Restored != restored || got.Failed != 1 || w.keys() != want {
			t.Errorf("%+v, %v", got, err)
		}
	}
}

func TestRevert_DoesNotRevertASecondTime(t *testing.T) {
	w := newRevertWorld("a=old b=old", "a=bad b=bad")
	request := RevertRequest{Apply: true}
	if _, err := w.run(t.Context(), request); err != nil {
		t.Fatal(err)
	}
	w.put("a=client new=client")
	if got, _ := w.run(t.Context(), request); w.keys() != "a=client b=old new=client" || !got.Resumed || !w.hasSaid("--again") {
		t.Errorf("%s: %+v", w.keys(), got)
	}
	request.Again = true
	if got, err := w.run(t.Context(), request); w.keys() != "a=old b=old" {
		t.Errorf("with --again, %s: %+v, %v", w.keys(), got, err)
	}
}

func TestRevert_TakesRelativeTimeForNewRequestOnceFinished(t *testing.T) {
	for line, resumes := range map[string]bool{"%s 7 100": true, "%s 7 100" + finishedMark: false, "%s 7 200" + finishedMark: true} {
		r := &reverter{RevertRequest: RevertRequest{At: "10s", Target: archive.Target{Time: time.Unix(200, 0)}}}
		if _, _, got := r.earlierPlan(fmt.Sprintf(line, r.id())); got != resumes {
			t.Errorf("after %q it resumes: %t, want %t", line, got, resumes)
		}
	}
}

func TestRevert_ResumesBothOfTwoConcurrentCommands(t *testing.T) {
	w := newRevertWorld("a=old b=old", "a=bad b=bad")
	mine, other := RevertRequest{Apply: true, Prefixes: []string{"a"}}, RevertRequest{Apply: true, Prefixes: []string{"b"}}
	w.before["change"] = func() {
		delete(w.before, "change")
		if _, err := w.run(t.Context(), other); err != nil {
			t.Error(err)
		}
	}
	if _, err := w.run(t.Context(), mine); err != nil || w.keys() != "a=old b=old" {
		t.Fatalf("%s: %v", w.keys(), err)
	}
	w.put("a=client b=client")
	for _, request := range []RevertRequest{mine, other} {
		if got, _ := w.run(t.Context(), request); w.keys() != "a=client b=client" || !got.Resumed {
			t.Errorf("%s: %s: %+v", request.Prefixes, w.keys(), got)
		}
	}
}

func TestRevert_RefusesIfItHasMissedAnEarlierPlan(t *testing.T) {
	w, request := newRevertWorld("a=old", "a=bad"), RevertRequest{Apply: true}
	if _, err := w.run(t.Context(), request); err != nil {
		t.Fatal(err)
	}
	w.put("a=client")
	w.unreadable = true
	w.before["change"] = func() { w.unreadable = false }
	if _, err := w.run(t.Context(), request); !strings.Contains(fmt.Sprint(err), "run it again to resume") || w.keys() != "a=client" {
		t.Errorf("%s: %v", w.keys(), err)
	}
}

func TestRevert_WorksWithoutThePermissionToRecordItsPlan(t *testing.T) {
	w := newRevertWorld("a=old", "a=bad")
	w.failing = map[string]error{revertKey: archive.ErrTransactionRefused}
	if _, err := w.run(t.Context(), RevertRequest{Apply: true}); err != nil || w.keys() != "a=old" || !w.hasSaid("cannot be saved") {
		t.Errorf("%s: %v, %q", w.keys(), err, w.said)
	}
}

func TestRevert_RefusesAndChangesNothing(t *testing.T) {
	for says, prepare := range map[string]func(*revertWorld, *RevertRequest){
		"may belong to another cluster": func(w *revertWorld, _ *RevertRequest) { w.foreign = errors.New("a key differs") },
		"has not reached revision 99":   func(_ *revertWorld, r *RevertRequest) { r.KeepAfter = 99 },
		"it has no revision 2":          func(w *revertWorld, r *RevertRequest) { r.KeepAfter, w.unarchived = 2, 2; w.compact() },
		"was replaced":                  func(w *revertWorld, _ *RevertRequest) { w.before["change"] = func() { w.id++ } },
		"find the archive":              func(_ *revertWorld, r *RevertRequest) { r.Target.Cluster = "" },
	} {
		w, request := newRevertWorld("a=old", "a=bad"), RevertRequest{Apply: true, UntilNow: true, Target: archive.Target{Cluster: archive.ClusterID(0xc1)}}
		prepare(w, &request)
		if got, err := Revert(t.Context(), w.ports(), request); !strings.Contains(fmt.Sprint(err), says) || got.Applied || w.keys() != "a=bad" {
			t.Errorf("want %q: %s: %+v, %v", says, w.keys(), got, err)
		}
	}
}

func TestRevert_StopsWhenTheClusterIsReplaced(t *testing.T) {
	w := newRevertWorld(revertMany(2500, "old"), "")
	w.before["write"] = func() { w.id++ }
	if got, err := w.run(t.Context(), RevertRequest{Apply: true}); !strings.Contains(fmt.Sprint(err), "was replaced") || got.Restored != revertPartKeys {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestRevert_PreviewWarnsOfAnotherCluster(t *testing.T) {
	w := newRevertWorld("a=old", "a=bad")
	w.foreign = errors.New("a key differs")
	if got, err := w.run(t.Context(), RevertRequest{}); err != nil || got.Restored != 1 || !w.hasSaid("--yes would refuse") {
		t.Errorf("%+v, %v: %q", got, err, w.said)
	}
}

func TestRevert_TreatsEachKindOfKey(t *testing.T) {
	const (
		then = "changed=1 deleted=1 expired=1@7 gained=1 lost=1@7 renewed=1@7"
		now  = "changed=2 gained=1@7 leased=2@7 lost=1 newer=2 renewed=1@8"
	)
	for _, c := range []struct {
		request RevertRequest
		keys    string
		counts  [3]int // restored, deleted, skipped
	}{
		{RevertRequest{}, now, [3]int{3, 1, 3}},
		{RevertRequest{Apply: true}, "changed=1 deleted=1 gained=1 leased=2@7 lost=1 renewed=1@8", [3]int{3, 1, 3}},
		{RevertRequest{Apply: true, NoDelete: true}, "changed=1 deleted=1 gained=1 leased=2@7 lost=1 newer=2 renewed=1@8", [3]int{3, 0, 4}},
		{RevertRequest{Apply: true, OnlyDeleted: true}, "changed=2 deleted=1 gained=1@7 leased=2@7 lost=1 newer=2 renewed=1@8", [3]int{1, 0, 6}},
	} {
		w := newRevertWorld(then, now)
		got, err := w.run(t.Context(), c.request)
		if err != nil || w.keys() != c.keys || [3]int{got.Restored, got.Deleted, got.Skipped} != c.counts || !w.hasSaid("expired: it had a lease") {
			t.Errorf("%+v: %s: %+v, %v", c.request, w.keys(), got, err)
		}
	}
}

func TestRevert_PutsDeletedKeyBackOnItsLease(t *testing.T) {
	w := newRevertWorld("changed=1@9 deleted=1@9 expired=1@7", "changed=2@9")
	got, err := w.run(t.Context(), RevertRequest{Apply: true})
	if err != nil || w.keys() != "changed=2@9 deleted=1@9" || got.Skipped != 2 || !w.hasSaid("expired: it had a lease that has ended") {
		t.Errorf("%s: %+v, %v: %q", w.keys(), got, err, w.said)
	}
}

func TestRevert_LeavesLockReleased(t *testing.T) {
	w := newRevertWorld("jobs/9=1 lock/9=@9 service/19=1@9", "")
	got, err := w.run(t.Context(), RevertRequest{Apply: true})
	if err != nil || w.keys() != "jobs/9=1 service/19=1@9" || got.Skipped != 1 || !w.hasSaid("lock/9: it was a lock") {
		t.Errorf("%s: %+v, %v: %q", w.keys(), got, err, w.said)
	}
}

func TestRevert_WritesOnlySelectedKeys(t *testing.T) {
	const all = "/a/1 /a/b/1 /ab /c/shop /c/shop-2/x /c/shop/x /c/specs/shop/x _etcd-appliance/allowed _etcd-appliance/lock"
	for _, c := range []struct{ prefixes, patterns, want, warns string }{
		{"/c/shop/ /a/", "", "/a/1 /a/b/1 /c/shop/x", ""},
		{"/a/b/ /a /a/ /a", "", "/a/1 /a/b/1 /ab", ""},
		{"", "/*/shop/* /c/shop", "/c/shop /c/shop/x /c/specs/shop/x", ""},
		{"/a/ /c/s", "*/x */b/*1", "/a/b/1 /c/shop-2/x /c/shop/x /c/specs/shop/x", ""},
		{"/a/ /typo", "", "/a/1 /a/b/1", `"/typo" selects no key`},
		{"", "/ab*b", "", `"/ab*b" selects no key`},
		{"_", "", "", "lock: it belongs to etcd-appliance"},
		{"_ _etcd-appliance/allowed", "", "_etcd-appliance/allowed", "lock: it belongs to etcd-appliance"},
	} {
		with := func(value string) string { return strings.ReplaceAll(all+" ", " ", "="+value+" ") }
		for _, w := range []*revertWorld{newRevertWorld(with("old"), with("bad")), newRevertWorld(with("old"), ""), newRevertWorld("", with("bad"))} {
			start := w.revision
			got, err := w.run(t.Context(), RevertRequest{Apply: true, Prefixes: strings.Fields(c.prefixes), Patterns: strings.Fields(c.patterns)})
			var written []string
			for key := range strings.FieldsSeq(all) {
				if w.get(key, 0) != w.get(key, start) {
					written = append(written, key)
				}
			}
			if once := got.Restored+got.Deleted+got.Already == len(written); err != nil || strings.Join(written, " ") != c.want || !once {
				t.Errorf("%+v: wrote %q: %+v, %v", c, written, got, err)
			}
			if !w.hasSaid(c.warns) || w.hasSaid("selects no") != strings.Contains(c.warns, "selects no") {
				t.Errorf("%+v: said %q", c, w.said)
			}
		}
	}
}

func TestRevert_RevertsAllThatEtcdAccepts(t *testing.T) {
	for _, operations := range []int{128, 50, 1} {
		w := newRevertWorld("", revertMany(130, "bad"))
		w.operations, w.failing = operations, map[string]error{"k/0129": fmt.Errorf("permission denied: %w", archive.ErrTransactionRefused)}
		got, err := w.run(t.Context(), RevertRequest{Apply: true})
		if !errors.Is(err, ErrRevertIncomplete) || got.Deleted != 129 || w.keys() != "k/0129=bad" || !w.hasSaid("k/0129: permission denied") {
			t.Errorf("%d operations: %+v, %v: %q", operations, got, err, w.said)
		}
	}
}

func TestRevert_WritesManyKeysInSmallTransactions(t *testing.T) {
	for keys, longest := range map[int]int{100: 100, 2500: 8} {
		w := newRevertWorld(revertMany(keys, strings.Repeat("v", 1000)), "")
		if got, err := w.run(t.Context(), RevertRequest{Apply: true}); err != nil || got.Restored != keys || len(w.history) != keys+1 || w.longest != longest {
			t.Errorf("%d keys, up to %d at once: %+v, %v", keys, w.longest, got, err)
		}
	}
}
