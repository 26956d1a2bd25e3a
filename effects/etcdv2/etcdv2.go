// Package etcdv2 implements [effects.Etcd] over the v2 API, the only one that a cluster of version 2.3 serves.
//
// It needs only package net/http. The official client (go.etcd.io/etcd/client/v2) ended with etcd 3.5, does not support the statistics and the raft
// index that a status needs, and tries the next server after failures that may have changed something.
package etcdv2

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/internal/shed"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
)

// Config configures the client. The zero value uses no TLS.
type Config struct {
	TLS tlsfiles.Source // for https endpoints
	// Attempt is the timeout of one server to answer a read. The default is 1 s.
	Attempt time.Duration
	// Change is the timeout of a change if the caller sets no deadline. The default is 5 s.
	Change time.Duration
}

// Etcd implements [effects.Etcd]. It may be used concurrently.
type Etcd struct {
	config   Config
	client   http.Client
	separate sync.Map // the client URLs that serve only gRPC
}

var _ effects.Etcd = (*Etcd)(nil)

// New returns a client that has no connections yet.
func New(config Config) *Etcd {
	if config.Attempt <= 0 {
		config.Attempt = time.Second
	}
	if config.Change <= 0 {
		config.Change = 5 * time.Second
	}
	transport := &http.Transport{ // no proxy: instances of one group reach each other directly
		DialContext:         shed.Dialer().DialContext,
		MaxIdleConnsPerHost: 2,
		IdleConnTimeout:     30 * time.Second,
	}
	if config.TLS != nil {
		transport.DialTLSContext = config.TLS.Dial
	}
	return &Etcd{config: config, client: http.Client{
		Transport:     transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// Forget does nothing: idle connections are closed after a while.
func (e *Etcd) Forget([]string) {}

// Close closes every idle connection.
func (e *Etcd) Close() { e.client.CloseIdleConnections() }

var errNoEndpoint = errors.New("no endpoint to query")

// read asks the servers in order until one answers.
func (e *Etcd) read(ctx context.Context, endpoints []string, ask func(context.Context, string) error) error {
	last := errNoEndpoint
	for _, endpoint := range endpoints {
		if last = e.attempt(ctx, endpoint, ask); last == nil || ctx.Err() != nil {
			return last
		}
	}
	return last
}

// attempt asks one server, with the timeout of one attempt.
func (e *Etcd) attempt(ctx context.Context, endpoint string, ask func(context.Context, string) error) error {
	ctx, cancel := context.WithTimeout(ctx, e.config.Attempt)
	defer cancel()
	return ask(ctx, endpoint)
}

// change calls check on the servers in order, with the timeout of one attempt each, and sends the change to the first that passes. It tries no other
// after that: if a change was sent and failed, only a new read shows what has happened.
func (e *Etcd) change(ctx context.Context, endpoints []string, check, send func(context.Context, string) error) error {
	if _, limited := ctx.Deadline(); !limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, e.config.Change)
		defer cancel()
	}
	last := errNoEndpoint
	for _, endpoint := range endpoints {
		if last = e.attempt(ctx, endpoint, check); last == nil {
			return send(ctx, endpoint)
		}
		if ctx.Err() != nil {
			return last
		}
	}
	return last
}

// answers is a check that any answer passes.
func (e *Etcd) answers(ctx context.Context, endpoint string) error {
	_, err := e.version(ctx, endpoint)
	return err
}
