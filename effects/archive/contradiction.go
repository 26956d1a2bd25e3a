package archive

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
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
		return readEvents(ctx, p.Store, objectsAfter(p.Events, p.Folder, after), after, p.Revision, false, func(r Revision) error {
			if !hasRevision(tx, r) {
				return errContradicted
			}
			return nil
		})
	})
	if errors.Is(err, errContradicted) {
		return true, nil
	}
	return false, err
}

// objectsAfter omits the objects that end before a revision. Each is named by its first one.
func objectsAfter(events []Object, folder string, revision int64) []Object {
	for len(events) > 1 && events[1].Name <= eventsName(folder, revision+1) {
		events = events[1:]
	}
	return events
}

// hasRevision reports whether the records of a revision are its events, less those that a compaction
// may have deleted.
func hasRevision(tx *bolt.Tx, r Revision) bool {
	same, count := true, 0
	eachRecord(tx, r.Revision, r.Revision, func(_ int, k, v []byte) {
		count++
		position := binary.BigEndian.Uint64(k[9:])
		e, err := eventOf(k, v)
		same = same && err == nil && position < uint64(len(r.Events)) && sameEvent(e, r.Events[position])
	})
	finished, scheduled := compactions(tx)
	return same && (count == len(r.Events) || r.Revision <= max(finished, scheduled))
}

func sameEvent(a, b *mvccpb.Event) bool {
	return a.GetType() == b.GetType() && proto.Equal(a.GetKv(), b.GetKv())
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
