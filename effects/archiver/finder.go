package archiver

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// findAgain is the time between two searches: replication may still be copying the archive.
const findAgain = 30 * time.Second

// Finder looks for archived data before a group forms its first cluster.
type Finder struct {
	ports *Ports

	mu      sync.Mutex
	found   states.Earlier
	reading bool
	pause   time.Duration
	next    time.Time
}

// NewFinder returns a finder that does nothing yet.
func NewFinder(p Ports) *Finder { return &Finder{ports: &p} }

// Earlier returns the last result, and searches again when that is due.
func (f *Finder) Earlier() states.Earlier {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := f.ports.Clock.Now()
	if f.reading || now.Before(f.next) {
		return f.found
	}
	if now.Sub(f.next) > findAgain { // a cluster may have been archived since
		f.found = states.Earlier{}
	}
	f.reading = true
	f.ports.Beside(func(ctx context.Context) {
		found, err := f.find(ctx)
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.pause = min(2*f.pause+time.Second, findAgain); err == nil {
			f.pause = findAgain
		} else {
			found = states.Earlier{Error: err.Error()}
		}
		f.found, f.reading, f.next = found, false, f.ports.Clock.Now().Add(f.pause)
	})
	return f.found
}

func (f *Finder) find(ctx context.Context) (found states.Earlier, err error) {
	clusters, bare, err := archive.AllClusters(ctx, f.ports.Store)
	if err != nil {
		return found, fmt.Errorf("read the archive: %w", err)
	}
	found.HasRemains = len(bare) > 0
	if len(clusters) > 0 {
		found.Own = clusters[len(clusters)-1]
	}
	if point := f.ports.FromPoint; point.Cluster != 0 { // create has checked it, and the restore reports what has changed since
		found.Source = point.Cluster
		found.Revision = point.Revision
	} else if f.ports.From != nil {
		// Waiting for a snapshot costs time. Starting without it would serve old data, and clients
		// would write on top of that.
		switch found.Source, err = archive.NewestCluster(ctx, f.ports.From); {
		case errors.Is(err, archive.ErrIncomplete):
			return found, fmt.Errorf("--restore-from: %w: wait for the replication, or accept the loss with etcd-appliance restore --cluster URL", err)
		case err != nil:
			return found, fmt.Errorf("read the archive of --restore-from: %w", err)
		}
	}
	found.Known = true
	return found, nil
}
