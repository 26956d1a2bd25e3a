package archiver

import (
	"context"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Reader implements the port Archive of package effects.
type Reader struct {
	*Finder
	*Prober
	*Witness
	*Verifier
	*Recorder
	store archive.Store
}

// NewReader returns a reader that has sent no request yet.
func NewReader(p Ports) *Reader {
	return &Reader{
		Finder: NewFinder(p), Prober: NewProber(p), Witness: NewWitness(p), Verifier: NewVerifier(p), Recorder: &Recorder{ports: &p},
		store: p.Store,
	}
}

// NewestMark returns the archive's newest mark, and the reboots since.
func (r *Reader) NewestMark(ctx context.Context, now time.Time) (states.Mark, map[string]time.Time, error) {
	newest, err := archive.NewestMark(ctx, r.store, now)
	return states.Mark{ReadAt: now, Cluster: newest.Cluster, Time: newest.Time}, newest.Rebooted, err
}

// Removals returns the records of removed access.
func (r *Reader) Removals(ctx context.Context) (grants.Records, error) {
	return archive.Removals(ctx, r.store)
}
