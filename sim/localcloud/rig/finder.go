package rig

import (
	"context"
	"crypto/tls"
	"fmt"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// resolveEvery is how often an application resolves the members.
const resolveEvery = time.Second

// Finder provides an application with a client of all members in DNS. Only one goroutine may use it.
type Finder struct {
	tls      *tls.Config
	find     func(context.Context) ([]string, error) // client URLs
	client   *clientv3.Client
	resolved time.Time
	isEager  bool
}

// Finder returns a Finder that resolves the SRV records.
func (r *Rig) Finder() *Finder { return &Finder{tls: r.options.TLS, find: r.ClientURLs} }

// FinderOf returns the Finder of an application that has its own certificate and endpoints.
func FinderOf(tls *tls.Config, endpoints func() []string) *Finder {
	return &Finder{tls: tls, find: func(context.Context) ([]string, error) { return endpoints(), nil }}
}

// FinderInGroup returns a Finder that reads the instances from the cloud, for a cluster without DNS.
func (r *Rig) FinderInGroup() *Finder {
	return &Finder{tls: r.options.TLS, find: func(context.Context) (urls []string, err error) {
		for _, i := range r.group() {
			urls = append(urls, r.url(i.PrivateIP, "2379"))
		}
		return urls, nil
	}}
}

// As returns a Finder of the same members for a client with another certificate.
func (f *Finder) As(tls *tls.Config) *Finder { return &Finder{tls: tls, find: f.find} }

// Eager returns a Finder of the same members whose client reconnects at every use. Otherwise the
// backoff of gRPC, which grows with an outage, would be measured with it.
func (f *Finder) Eager() *Finder { return &Finder{tls: f.tls, find: f.find, isEager: true} }

// Client returns the client, or nil as long as DNS has no member.
func (f *Finder) Client(ctx context.Context) (*clientv3.Client, error) {
	if f.isEager && f.client != nil {
		f.client.ActiveConnection().ResetConnectBackoff()
	}
	if time.Since(f.resolved) < resolveEvery {
		return f.client, nil
	}
	urls, err := f.urls(ctx)
	if found := err == nil && len(urls) > 0; !found {
		return f.client, nil // the old members may still serve
	}
	switch {
	case f.client == nil:
		if f.client, err = clientv3.New(clientv3.Config{Endpoints: urls, TLS: f.tls, Logger: zap.NewNop()}); err != nil {
			return nil, fmt.Errorf("client of %v: %w", urls, err)
		}
	case !slices.Equal(urls, f.client.Endpoints()):
		f.client.SetEndpoints(urls...)
	}
	f.resolved = time.Now()
	return f.client, nil
}

// urls resolves the members.
func (f *Finder) urls(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, writeAttempt)
	defer cancel()
	return f.find(ctx)
}

// Close closes the connections.
func (f *Finder) Close() {
	if f.client != nil {
		f.client.Close()
	}
}
