package archiver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// recorder is an instance whose archive ends with a snapshot of cluster 7. It records what happens to
// its databases.
type recorder struct {
	Databases
	bench
	archived snapshots
	steps    []string
	buildErr error
}

func (r *recorder) archive(revision int64) {
	name := fmt.Sprintf("snapshot/%s/%020d-20261220T000000Z.db.zst", archive.ClusterID(7), revision)
	r.archived.names = []string{name}
}

func (r *recorder) archiver(staged Database) *Archiver {
	r.now = time.Unix(1e9, 0)
	p := r.ports()
	p.Store = &r.archived
	p.Data = r
	p.Servers = func() ([]states.MinorVersion, error) { return []states.MinorVersion{{Major: 3, Minor: 7}}, nil }
	p.Staged = func(string) Database { return staged }
	return New(p)
}

func (r *recorder) Build(_ context.Context, p *archive.Plan, _ archive.Progress) (Database, error) {
	r.steps = append(r.steps, fmt.Sprint("build ", p.Revision))
	if r.buildErr != nil {
		return nil, r.buildErr
	}
	return &recorded{recorder: r, folder: p.Folder, revision: p.Revision}, nil
}

func (r *recorder) wantSteps(t *testing.T, want ...string) {
	t.Helper()
	if !slices.Equal(r.steps, want) {
		t.Errorf("steps = %q, want %q", r.steps, want)
	}
}

type recorded struct {
	built
	recorder        *recorder
	folder          string
	revision, first int64
	continueErr     error
	isPlaced        bool
}

func (d *recorded) record(step string) {
	d.recorder.steps = append(d.recorder.steps, fmt.Sprint(step, " ", d.revision))
}

func (d *recorded) Revision() int64         { return d.revision }
func (d *recorded) Origin() (string, int64) { return d.folder, d.first }

func (d *recorded) Close() {
	if !d.isPlaced {
		d.record("delete")
	}
}

func (d *recorded) Continue(_ context.Context, p *archive.Plan) error {
	if d.continueErr == nil {
		d.revision = p.Revision
		d.record("continue to")
	}
	return d.continueErr
}

func (d *recorded) Place(context.Context, int64, states.StartEtcd) error {
	d.isPlaced = true
	d.record("place")
	return nil
}

var restoreNewest = states.RestoreData{Clusters: []uint64{7}}

func TestRestore_ContinuesStagedData(t *testing.T) {
	folder, tooMany := archive.ClusterID(7), errors.New("too many changes")
	rebuilt := []string{"build 20", "place 20", "delete 10"}
	for name, test := range map[string]struct {
		staged   recorded
		buildErr error
		want     []string
	}{
		"nothing was written since": {recorded{folder: folder, revision: 20, first: 1000}, nil, []string{"place 20"}},
		"some changes":              {recorded{folder: folder, revision: 10, first: 1000}, nil, []string{"continue to 20", "place 20"}},
		"another history":           {recorded{folder: folder + "-002", revision: 10, first: 1000}, nil, rebuilt},
		"an earlier release":        {recorded{revision: 10}, nil, rebuilt},
		"its first revision passed": {recorded{folder: folder, revision: 10, first: 11}, nil, rebuilt},
		"its first revision near":   {recorded{folder: folder, revision: 10, first: 25}, nil, rebuilt},
		"too many changes":          {recorded{folder: folder, revision: 10, first: 1000, continueErr: tooMany}, nil, rebuilt},
		"and no space to build": {
			recorded{folder: folder, revision: 10, first: 1000, continueErr: tooMany},
			errors.New("no space"), []string{"build 20", "place 10"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := &recorder{buildErr: test.buildErr}
			r.archive(20)
			test.staged.recorder = r
			a := r.archiver(&test.staged)
			a.Restore(restoreNewest)
			r.run()
			r.wantSteps(t, test.want...)
		})
	}
}

func TestBuildEarly_IsContinuedByRestore(t *testing.T) {
	for archived, want := range map[int64][]string{
		10: {"build 10", "place 10"},
		20: {"build 10", "continue to 20", "place 20"},
		5:  {"build 10", "delete 10", "build 5", "place 5"},
	} {
		t.Run(fmt.Sprint("the archive ends at ", archived), func(t *testing.T) {
			r := &recorder{}
			r.archive(10)
			a := r.archiver(nil)
			for range 2 { // every turn has the command
				a.BuildEarly(states.BuildEarly{Clusters: []uint64{7}})
				r.run()
			}
			r.archive(archived)
			a.Restore(restoreNewest)
			r.run()
			r.wantSteps(t, want...)
		})
	}
}

// A daemon whose restore runs does not change the claim.
func TestBuildEarly_IsShownOnlyWhenRestoreWaitsForIt(t *testing.T) {
	r := &recorder{}
	r.archive(10)
	a := r.archiver(nil)
	a.BuildEarly(states.BuildEarly{Clusters: []uint64{7}})
	if step := a.Inspect().Restoring; step != "" {
		t.Errorf("before the restore, Restoring = %q, want none", step)
	}
	a.Restore(restoreNewest)
	if a.Inspect().Restoring == "" {
		t.Error("the restore waits for the build, and Restoring is empty")
	}
	r.run()
	r.wantSteps(t, "build 10")
	a.Restore(restoreNewest)
	r.run()
	r.wantSteps(t, "build 10", "place 10")
}

func TestBuildEarly_FailureDoesNotDelayRestore(t *testing.T) {
	r := &recorder{buildErr: errors.New("no credentials yet")}
	r.archive(10)
	a := r.archiver(nil)
	a.BuildEarly(states.BuildEarly{Clusters: []uint64{7}})
	r.run()
	if problem := a.Inspect().RestoreError; problem != "" {
		t.Errorf("RestoreError = %q, want none", problem)
	}
	r.buildErr = nil
	a.Restore(restoreNewest)
	r.run()
	r.wantSteps(t, "build 10", "build 10", "place 10")
}

func TestDiscardEarly_DeletesData(t *testing.T) {
	for name, hasEnded := range map[string]bool{"during the build": false, "after it": true} {
		t.Run(name, func(t *testing.T) {
			r := &recorder{}
			r.archive(10)
			a := r.archiver(nil)
			a.BuildEarly(states.BuildEarly{Clusters: []uint64{7}})
			if hasEnded {
				r.run()
			}
			a.DiscardEarly()
			r.run()
			r.wantSteps(t, "build 10", "delete 10")
		})
	}
}
