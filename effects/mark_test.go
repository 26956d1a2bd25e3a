package effects

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/states"
)

func TestAskMark_ReadsOnDemandAndKeepsResultAfterFailure(t *testing.T) {
	var failure error
	reads, need := 0, states.Needs{Mark: time.Second}
	r := newRig(t, func(r *rig, o *Options) {
		o.Archive = markedArchive{newest: func(now time.Time) (uint64, time.Time, error) {
			reads++
			r.now = r.now.Add(time.Millisecond)
			return 7, now.Add(-time.Minute), failure
		}}
	})
	r.know()
	if r.turn(states.Needs{}); reads != 0 {
		t.Fatalf("%d reads without a need", reads)
	}
	want := states.Mark{ReadAt: r.now, Cluster: 7, Time: r.now.Add(-time.Minute)}
	if r.Refresh(need); r.Observe().Mark != want {
		t.Errorf("got %+v, want %+v", r.Observe().Mark, want)
	}

	failure, reads, want.Error = errors.New("access denied"), 0, "access denied"
	for range 120 {
		r.now = r.now.Add(time.Second)
		r.Refresh(need)
	}
	o := r.Observe()
	if o.Mark != want || reads > 10 {
		t.Errorf("got %+v after %d reads, want %+v", o.Mark, reads, want)
	}
	if slices.ContainsFunc(o.Failures, func(f states.Failure) bool { return !f.IsTransient }) {
		t.Errorf("a report without a code would follow from %+v", o.Failures)
	}

	failure, r.now = nil, r.now.Add(maxPause)
	want = states.Mark{ReadAt: r.now, Cluster: 7, Time: r.now.Add(-time.Minute)}
	if r.Refresh(need); r.Observe().Mark != want {
		t.Errorf("got %+v, want %+v", r.Observe().Mark, want)
	}
}

func TestAskMark_StaysUnreadWithoutArchive(t *testing.T) {
	r := newRig(t, nil)
	r.know()
	if r.turn(states.Needs{Mark: time.Second}); r.Observe().Mark != (states.Mark{}) {
		t.Errorf("%+v", r.Observe().Mark)
	}
}

// markedArchive has only marks.
type markedArchive struct {
	newest func(now time.Time) (uint64, time.Time, error)
}

func (markedArchive) Earlier() states.Earlier                 { return states.Earlier{Known: true} }
func (markedArchive) Access(bool) states.ArchiveAccess        { return states.ArchiveAccess{} }
func (markedArchive) Match() states.ArchiveMatch              { return states.ArchiveMatch{} }
func (markedArchive) Verification(uint64) states.Verification { return states.Verification{} }
func (markedArchive) RecordVolumes(states.RecordVolumes)      {}
func (markedArchive) RecordReboot(string, time.Time)          {}
func (markedArchive) StartVerification(uint64, string)        {}

func (markedArchive) RecordRemovals(grants.Records) {}

func (markedArchive) Removals(context.Context) (grants.Records, error) { return nil, nil }

func (markedArchive) StartMatch(uint64, func(context.Context, int64) ([]states.MemberData, error)) {}

func (a markedArchive) NewestMark(_ context.Context, now time.Time) (states.Mark, map[string]time.Time, error) {
	cluster, at, err := a.newest(now)
	return states.Mark{ReadAt: now, Cluster: cluster, Time: at}, nil, err
}
