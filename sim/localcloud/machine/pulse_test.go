package machine_test

import (
	"context"
	"crypto/tls"
	"sync"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdv3"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
)

const (
	pulseEvery = 200 * time.Millisecond
	// pause is the shortest silence for which a daemon can call a member unhealthy.
	pause = time.Second
)

// pulse probes each server continuously. Views are more than a second apart, so a server can pause
// between two of them, as it does on a busy host.
type pulse struct {
	client *etcdv3.Etcd
	probes sync.WaitGroup

	mu        sync.Mutex
	responded map[string]time.Time // by instance ID
	hasPaused map[string]bool      // since the last call of steady
}

func newPulse(config *tls.Config) *pulse {
	return &pulse{
		client:    etcdv3.New(etcdv3.Config{TLS: tlsfiles.Fixed(config), Reconnect: pulseEvery}),
		responded: map[string]time.Time{}, hasPaused: map[string]bool{},
	}
}

// close waits for the probes, whose context must have ended.
func (p *pulse) close() {
	p.probes.Wait()
	p.client.Close()
}

// steady returns the instances that have served in every second since the last call. It starts to
// probe the new servers of a view, until ctx ends.
func (p *pulse) steady(ctx context.Context, v *clusterview.View) (ids []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, i := range v.Instances {
		switch last, isProbed := p.responded[i.ID]; {
		case !i.Etcd.Serves:
		case !isProbed:
			p.responded[i.ID] = time.Now()
			p.probes.Go(func() { p.probe(ctx, i.ID, i.Etcd.URL) })
		case !p.hasPaused[i.ID] && time.Since(last) < pause:
			ids = append(ids, i.ID)
		}
	}
	clear(p.hasPaused)
	return ids
}

func (p *pulse) probe(ctx context.Context, id, url string) {
	for ; ctx.Err() == nil; time.Sleep(pulseEvery) {
		if effects.CheckHealth(ctx, p.client, context.WithTimeout, url, 0).Err != nil {
			continue
		}
		p.mu.Lock()
		p.hasPaused[id] = p.hasPaused[id] || time.Since(p.responded[id]) >= pause
		p.responded[id] = time.Now()
		p.mu.Unlock()
	}
}
