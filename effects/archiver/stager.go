package archiver

import (
	"context"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Stage prepares the data with which this instance replaces a cluster that has lost its quorum,
// while the old server still runs, and returns its revision. It is the restore of kept data, with
// [Ports.Staging] in place of the disk.
func Stage(ctx context.Context, p Ports, c states.RestoreData, progress archive.Progress) (int64, error) {
	p.Data, p.Others = p.Staging(c.Token), nil
	c.Stage = true
	r := &restorer{ports: &p, watcher: progress}
	err := r.rebuild(ctx, c, 0)
	return r.placed, err
}

// staging returns what the restorer has staged.
func (r *restorer) staging() states.Staging {
	_, problem := r.progress()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.done != "" && r.ports.Staged(r.done) == nil { // it was used, or deleted
		r.done = ""
	}
	return states.Staging{Token: r.done, Error: problem}
}
