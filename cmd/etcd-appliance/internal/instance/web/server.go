// Package web is the daemon's HTTP server: its status, its page, its metrics and its health checks.
package web

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/rs/zerolog"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/effects/openconns"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Server serves a board, and counts what the daemon does.
type Server struct {
	*status.Board
	// Copies reads the data directories of this instance. It can be nil.
	Copies func() []states.DataCopy
	// EtcdMetrics reads the metrics of a server. It can be nil.
	EtcdMetrics func(ctx context.Context, endpoint string) ([]byte, error)

	scraping sync.Mutex
	counters *counters
	copies   copiesCache
}

// NewServer returns a server that does not listen yet.
func NewServer(b *status.Board) *Server { return &Server{Board: b, counters: newCounters()} }

// Handler serves the board. It reads only the latest snapshot of the loop. For the page it also checks the other members,
// and for /copies it reads the disk.
func (b *Server) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) {
		answer(w)(b.Latest().Alive(b.Now()))
	})
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		answer(w)(b.Latest().Ready(b.Now()))
	})
	mux.HandleFunc("GET /takes-clients", b.health)
	mux.HandleFunc("GET /status", b.serveJSON(func(_ *http.Request, s *status.Snapshot) ([]byte, error) {
		return json.MarshalIndent(b.Status(s), "", "  ")
	}))
	mux.HandleFunc("GET /{$}", servePage)
	mux.HandleFunc("GET /view", b.serveJSON(func(r *http.Request, s *status.Snapshot) ([]byte, error) {
		return json.Marshal(b.View(r.Context(), s, r.Host))
	}))
	if b.Copies != nil {
		mux.HandleFunc("GET /copies", b.serveJSON(func(*http.Request, *status.Snapshot) ([]byte, error) {
			return json.MarshalIndent(b.copies.latest(b), "", "  ")
		}))
	}
	mux.Handle("GET /metrics", promhttp.HandlerFor(b.Registry(), promhttp.HandlerOpts{MaxRequestsInFlight: 4}))
	if b.EtcdMetrics != nil {
		mux.HandleFunc("GET /metrics/etcd", b.serveEtcdMetrics)
	}
	return mux
}

// answer returns a function that responds with ok, or with 503 and the reason.
func answer(w http.ResponseWriter) func(bool, string) {
	return func(ok bool, why string) {
		plain(w)
		if !ok {
			w.WriteHeader(http.StatusServiceUnavailable)
			fmt.Fprintln(w, why)
			return
		}
		fmt.Fprintln(w, "ok")
	}
}

func plain(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
}

// serveJSON responds with what encode makes of the latest snapshot, or with 503 before the first.
func (b *Server) serveJSON(encode func(*http.Request, *status.Snapshot) ([]byte, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		s := b.Latest()
		if s == nil {
			answer(w)(s.Alive(b.Now()))
			return
		}
		text, err := encode(r, s)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		plain(w)
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(append(text, '\n'))
	}
}

const (
	// most is the maximum number of open connections. Memory and file descriptors are for etcd.
	most = 128
	// again is the delay before the daemon retries to listen on an address that was in use.
	again = 10 * time.Second
)

// Serve serves the board at an address until ctx ends. If the address is not available, it logs an error and retries.
func (b *Server) Serve(ctx context.Context, address string, log zerolog.Logger) {
	serve(ctx, address, b.onlyOwnHost(b.Handler()), log, again, statusMessages)
}

// messages are what a server logs.
type messages struct{ serving, failed string }

var statusMessages = messages{
	serving: "serving the status",
	failed: "cannot serve the status: health, metrics and `etcd-appliance status` are not available on this instance; " +
		"retrying. Free the address, or choose another one with --status-address",
}

func serve(ctx context.Context, address string, handler http.Handler, log zerolog.Logger, pause time.Duration, say messages) {
	complained := false
	for {
		l, err := net.Listen("tcp", address)
		if err == nil {
			log.Info().Str("address", l.Addr().String()).Msg(say.serving)
			complained, err = false, serveOn(ctx, l, handler)
		}
		if ctx.Err() != nil {
			return
		}
		if !complained {
			complained = true
			log.Error().Err(err).Str("address", address).Msg(say.failed)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

// serveOn serves until ctx ends, and closes all connections before it returns.
func serveOn(ctx context.Context, l net.Listener, handler http.Handler) error {
	server := &http.Server{
		Handler: handler, ReadTimeout: 5 * time.Second, WriteTimeout: 10 * time.Second, IdleTimeout: 30 * time.Second, MaxHeaderBytes: 16 << 10,
		ConnState: openconns.Limit(most),
	}
	stop := context.AfterFunc(ctx, func() { _ = server.Close() })
	defer stop()
	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		_ = server.Close()
		return err
	}
	return nil
}
