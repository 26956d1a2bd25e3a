package archiver

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Prober finds out whether this instance could archive the cluster.
type Prober struct {
	ports *Ports

	mu      sync.Mutex
	access  states.ArchiveAccess
	running *probe // nil between two probes
}

type probe struct {
	began time.Time
	stop  func()
}

var errNoResponse = errors.New("S3 does not respond")

// NewProber returns a prober that does nothing yet.
func NewProber(p Ports) *Prober { return &Prober{ports: &p} }

// Access returns the last result, and probes again when that is due. It forgets the result if none
// is wanted.
func (p *Prober) Access(wanted bool) states.ArchiveAccess {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.ports.Clock.Now()
	switch {
	case !wanted:
		p.stop()
		p.access = states.ArchiveAccess{}
	case p.running != nil && now.Sub(p.running.began) >= states.ProbeTimeout:
		p.stop()
		p.note(errNoResponse)
	case p.running == nil && now.Sub(p.access.At) >= states.ProbePause:
		p.start(now)
	}
	return p.access
}

func (p *Prober) start(now time.Time) {
	this := &probe{began: now}
	p.running = this
	this.stop = p.ports.Beside(func(ctx context.Context) {
		_, err := archive.Check(ctx, p.ports.Store)
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.running != this {
			return
		}
		p.running = nil
		if p.ports.Clock.Now().Sub(now) <= states.ProbeTimeout { // else the daemon was paused, and the result is old
			p.note(err)
		}
	})
}

func (p *Prober) stop() {
	if p.running != nil {
		p.running.stop()
		p.running = nil
	}
}

func (p *Prober) note(err error) {
	a, works := &p.access, states.Is(err == nil)
	a.At = p.ports.Clock.Now()
	if a.Works == works {
		return
	}
	a.Works, a.Since = works, a.At
	if err != nil {
		p.ports.Log.Warn().Err(err).Msg("archive: this instance cannot reach it")
	}
}
