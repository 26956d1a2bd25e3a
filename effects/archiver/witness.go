package archiver

import (
	"context"
	"sync"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Witness implements the port of that name in package effects.
type Witness struct {
	ports *Ports

	mu   sync.Mutex
	last states.ArchiveMatch
}

// NewWitness returns a witness that does nothing yet.
func NewWitness(p Ports) *Witness { return &Witness{ports: &p} }

// Match returns the result of the last comparison.
func (w *Witness) Match() states.ArchiveMatch {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.last
}

// StartMatch compares the members of a cluster with its archive, unless that runs.
func (w *Witness) StartMatch(cluster uint64, ask func(context.Context, int64) ([]states.MemberData, error)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.last.Running {
		return
	}
	w.last.Running = true
	w.ports.Beside(func(ctx context.Context) {
		right, err := w.testify(ctx, cluster, ask)
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.last = (states.ArchiveMatch{At: w.ports.Clock.Now(), Right: right}); err != nil {
			w.last.Error = err.Error()
		}
	})
}

func (w *Witness) testify(ctx context.Context, cluster uint64, ask func(context.Context, int64) ([]states.MemberData, error)) (right []uint64, err error) {
	var members []states.MemberData
	var hashes []archive.Hash
	archived, err := archive.Testify(ctx, w.ports.Store, cluster, w.ports.Compare, func(revision int64) (_ []archive.Hash, err error) {
		members, err = ask(ctx, revision)
		for _, m := range members {
			hashes = append(hashes, archive.Hash{Hash: m.Hash, Revision: revision, Compact: m.Compacted})
		}
		return hashes, err
	})
	if err != nil {
		return nil, err
	}
	for i, m := range members {
		if hashes[i] == archived {
			right = append(right, m.ID)
		}
	}
	return right, nil
}
