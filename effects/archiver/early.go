package archiver

import (
	"context"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// early is data that is built while the daemon waits for a lost cluster. The build only reads the
// archive. The restore makes its own plan after the wait, and uses the data only if that continues it.
type early struct {
	isBegun  bool     // a failed build is not repeated: the restore reports the error
	isHidden bool     // it runs, and no restore waits for it
	stop     func()   // nil unless it runs
	data     Database // nil until it has succeeded
}

// buildEarly starts to build the newest data of the first of some clusters that has a snapshot.
func (r *restorer) buildEarly(c states.BuildEarly) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.step != "" || r.early.isBegun {
		return
	}
	r.step = "reading the archive"
	r.early = early{isBegun: true, isHidden: true}
	r.early.stop = r.ports.Beside(func(ctx context.Context) {
		wanted := states.RestoreData{Clusters: c.Clusters, Revision: c.Revision}
		data, err := firstArchived(wanted, func(target archive.Target) (data Database, err error) {
			_, err = archive.Rebuild(ctx, r.ports.Store, target, func(p *archive.Plan) (err error) {
				data, err = r.ports.Data.Build(ctx, p, r.report)
				return err
			})
			return data, err
		})
		r.mu.Lock()
		defer r.mu.Unlock()
		switch {
		case err == nil && r.early.isBegun:
			r.early.data = data
		case err == nil:
			data.Close()
		case r.early.isBegun:
			r.ports.Log.Warn().Err(err).Msg("cannot build the data before the restore")
		}
		r.step = ""
		r.early.stop = nil
		r.early.isHidden = false
	})
}

// discardEarly ends an early build, and deletes its data.
func (r *restorer) discardEarly() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.early.stop != nil {
		r.early.stop()
	}
	if r.early.data != nil {
		r.early.data.Close()
	}
	r.early = early{isHidden: r.early.isHidden}
}
