package archive

import (
	"context"
	"errors"
	"fmt"

	bolt "go.etcd.io/bbolt"
)

// mostContinued is the [weight] of the changes that [Plan.Continue] holds in memory.
const mostContinued = 64 << 20

// Continue appends the plan's revisions after one to a database that was built from the same folder.
// etcdutl may have raised its revision. The file is either unchanged or complete, also after a crash.
func (p *Plan) Continue(ctx context.Context, path string, after int64) error {
	if p.Base.Revision > after { // it can be the repair of changes that the database has
		return fmt.Errorf("the archive has got a full snapshot after revision %d", after)
	}
	db, err := bolt.Open(path, 0o600, &bolt.Options{FreelistType: bolt.FreelistMapType})
	if err != nil {
		return err
	}
	err = db.Update(func(tx *bolt.Tx) error { return p.appendTo(ctx, tx, after) })
	return errors.Join(err, db.Close())
}

// appendTo writes the events before the record that has raised the revision. etcd deletes what they
// replace when it starts, because its compaction is then unfinished.
func (p *Plan) appendTo(ctx context.Context, tx *bolt.Tx, after int64) error {
	a, keys := appender{leases: newReplayedLeases(after)}, tx.Bucket(keyBucket)
	err := p.scanEvents(ctx, after, func(c *change) error {
		if a.size > mostContinued {
			return fmt.Errorf("more than %d MiB were written after revision %d", mostContinued>>20, after)
		}
		return a.append(keys, c)
	})
	if err != nil {
		return err
	}
	if finished, _ := compactions(tx); finished > after {
		if err := (compaction{revision: after}).mark(tx); err != nil {
			return err
		}
	}
	return a.leases.write(tx, a.leases.inUse(tx))
}

// ContinuedTo returns the last revision that a database has before the one to which etcdutl has
// raised it; 0 if it has none.
func ContinuedTo(path string, raised int64) (revision int64, err error) {
	err = viewFile(path, func(tx *bolt.Tx) error {
		for k := range recordsBefore(tx, recordKey(raised, 0, false), 0) {
			revision = revisionOf(k)
			break
		}
		return nil
	})
	return revision, err
}
