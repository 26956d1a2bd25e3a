package instance

import (
	"context"
	"errors"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/etcd-appliance/etcd-appliance/agent"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// renewal keeps the certificates of this instance valid beside the control loop, and tells the loop
// how that goes. The loop never waits for it, so the status port and the lifecycle hooks work while
// an AWS service is down.
type renewal struct {
	ready   chan struct{} // closed when the instance no longer waits for its first certificates
	failure atomic.Pointer[states.Failure]
	stop    func() // returns when no file is written any more
}

// useCertificates prepares the data directory for the configured kind of certificates. With an
// authority key it starts to renew those of this instance. A member with data is ready without
// them: they may still be valid, and its etcd starts as soon as they are there.
func useCertificates(
	ctx context.Context, c *config.Config, dir *datadir.Dir, keeper *authority.Keeper, log zerolog.Logger,
) (*renewal, error) {
	if err := prepareDir(c, dir); err != nil {
		return nil, err
	}
	r := &renewal{ready: make(chan struct{}), stop: func() {}}
	ready := sync.OnceFunc(func() { close(r.ready) })
	if !c.HasAuthority() || c.DryRun {
		ready()
		return r, nil
	}
	if dir.Inspect().State != states.DiskEmpty || keeper.Valid() == nil {
		ready()
	}
	keeper.IsReplaced = watchStoredKeys(c.DataDir)
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	r.stop = func() { cancel(); running.Wait() }
	running.Go(func() {
		keeper.Run(ctx, func(err error) {
			r.note(err, log)
			if keeper.Valid() == nil { // also if they still lack a name
				ready()
			}
		})
	})
	return r, nil
}

// watchStoredKeys returns whether other keys were stored since the call. On a filesystem without
// locks a second daemon can do that, and its successor could not use certificates of this one's keys.
func watchStoredKeys(dataDir string) (hasChanged func() bool) {
	read := func() string {
		text, _ := datadir.ReadFile(filepath.Join(dataDir, datadir.KeyFile)) // usually there is none
		return string(text)
	}
	first := read()
	return func() bool { now := read(); return now != "" && now != first }
}

// prepareDir records in the data directory where the certificates come from.
func prepareDir(c *config.Config, dir *datadir.Dir) error {
	if c.HasAuthority() {
		if err := dir.UseAuthority(); err != nil {
			return cli.WithHint(err, "remove --authority-key from the configuration of this instance:"+
				" a cluster with certificate files keeps them")
		}
		return nil
	}
	switch err := dir.UseTLS(c.TLS.Peers.Cert != ""); {
	case errors.Is(err, datadir.ErrOtherAuthority):
		return cli.WithHint(err, "add --authority-key to the configuration of this instance again")
	case err != nil:
		return cli.WithHint(err, "configure the peer certificates as when the member was created;"+
			" to enable TLS, see "+docs.Pages+"security.md#encrypt-a-running-cluster")
	}
	return nil
}

// requestID matches what differs between two errors of AWS with the same cause.
var requestID = regexp.MustCompile(`RequestID: [^,]*, `)

// note stores the outcome of an attempt. It logs each new cause, and the end of the problem.
func (r *renewal) note(err error, log zerolog.Logger) {
	last := r.failure.Load()
	if err == nil {
		if r.failure.Store(nil); last != nil {
			log.Info().Msg("the certificates of this instance are up to date")
		}
		return
	}
	now := time.Now()
	f := &states.Failure{
		Code: states.AuthorityFailing, What: "certificates of this instance",
		Error: requestID.ReplaceAllString(err.Error(), ""), Since: now, At: now,
	}
	if last != nil {
		f.Since = last.Since
	}
	r.failure.Store(f)
	if last != nil && last.Error == f.Error {
		return
	}
	line := log.Error().Err(err)
	if hint := cli.HintOf(connect.ExplainKey(err)); hint != "" {
		line.Str("hint", hint)
	}
	line.Msg("cannot create or renew the certificates of this instance, retrying")
}

// whenReady calls f on another goroutine once the instance is ready, unless ctx ends before.
func (r *renewal) whenReady(ctx context.Context, f func()) {
	go func() {
		select {
		case <-r.ready:
			f()
		case <-ctx.Done():
		}
	}()
}

// renewalObserver is an observer that also knows of the renewal.
type renewalObserver struct {
	agent.Observer
	renewal *renewal
}

// Observe adds a failing renewal to the facts, so that the decisions report it.
func (o renewalObserver) Observe() states.Observation {
	facts := o.Observer.Observe()
	if f := o.renewal.failure.Load(); f != nil {
		facts.Failures = append(slices.Clip(facts.Failures), *f)
	}
	return facts
}

// Refresh queries no peer before the first certificates exist, because no connection is possible.
// That also holds the instance back: no decision forms or joins a cluster before the peers were
// checked.
func (o renewalObserver) Refresh(needs states.Needs) {
	select {
	case <-o.renewal.ready:
	default:
		needs.Peers = 0
	}
	o.Observer.Refresh(needs)
}

// renewedDir is a data directory in which a renewal writes certificates.
type renewedDir struct {
	*datadir.Dir
	renewal *renewal
}

// UseKey ends the renewal first. Otherwise it could write a CA file for the old keys after they were
// deleted, and peers and clients would be checked against different keys from then on.
func (d renewedDir) UseKey(names string) error {
	d.renewal.stop()
	return d.Dir.UseKey(names)
}
