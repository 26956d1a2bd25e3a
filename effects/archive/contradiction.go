package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"

	bolt "go.etcd.io/bbolt"
)

// Contradicts reports whether a database file has other changes than the plan, after a revision and
// up to the plan's revision, which the file must reach.
func (p *Plan) Contradicts(ctx context.Context, path string, after int64) (bool, error) {
	if p.Base.Revision > after { // the events before a snapshot may not be archived yet
		return p.contradictsKeys(ctx, path)
	}
	errContradicted := errors.New("contradicted")
	err := viewFile(path, func(tx *bolt.Tx) error {
		if last := latest(tx); last < p.Revision {
			return fmt.Errorf("the database ends at revision %d, before %d", last, p.Revision)
		}
		records := tx.Bucket(keyBucket)
		finished, scheduled := compactions(tx)
		var end []byte // of the changes so far
		hasOther := func(before []byte) bool {
			k, _ := records.Cursor().Seek(end)
			return end != nil && k != nil && bytes.Compare(k, before) < 0
		}
		differs := false // it counts only if the checksums are right
		err := p.scanEvents(ctx, after, func(c *change) error {
			key := c.key()
			record := records.Get(key)
			isCompacted := record == nil && c.revision <= max(finished, scheduled)
			if end == nil {
				end = recordKey(c.revision, 0, false)
			}
			differs = differs || hasOther(key) || !isCompacted && !bytes.Equal(record, c.appendRecord(nil))
			end = append(key, 0)
			return nil
		})
		if err == nil && (differs || hasOther(recordKey(p.Revision+1, 0, false))) {
			return errContradicted
		}
		return err
	})
	if errors.Is(err, errContradicted) {
		return true, nil
	}
	return false, err
}

// contradictsKeys builds the plan beside the file, and compares the keys at its revision.
func (p *Plan) contradictsKeys(ctx context.Context, path string) (differs bool, err error) {
	own, err := HashFile(path, p.Revision, p.Revision)
	if err != nil {
		return false, err
	}
	err = p.BuildTemp(ctx, filepath.Dir(path), nil, func(built string) error {
		archived, err := HashFile(built, p.Revision, p.Revision)
		differs = err == nil && archived != own
		return err
	})
	return differs, err
}

// EndsElsewhere reports whether a database file that reaches the plan's revision is known to have
// another history: that revision differs. It reads one object, and builds nothing.
func (p *Plan) EndsElsewhere(ctx context.Context, path string) (bool, error) {
	if p.Base.Revision < p.Revision {
		return p.Contradicts(ctx, path, p.Revision-1)
	}
	var h SnapshotHeader
	if _, err := header(ctx, p.Store, p.Base.Name, &h); err != nil || h.Present == nil {
		return false, err
	}
	own, err := HashFile(path, h.Present.Revision, h.Present.Compact)
	if errors.Is(err, ErrCompacted) {
		return false, nil
	}
	return err == nil && own.Hash != h.Present.Hash, err
}
