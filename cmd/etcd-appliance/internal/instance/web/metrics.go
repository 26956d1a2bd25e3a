package web

import (
	"errors"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
	"github.com/etcd-appliance/etcd-appliance/states"
)

const namespace = "etcd_appliance"

// counters are the metrics that add up while a daemon runs, and are not part of its last turn. They are lock-free after their creation, and those of
// the control loop are created in advance.
type counters struct {
	decisions   prometheus.Counter
	turns       prometheus.Histogram
	transitions map[states.Edge]prometheus.Counter
	perEdge     *prometheus.CounterVec
	aws         *prometheus.CounterVec
}

func newCounters() *counters {
	c := &counters{
		decisions: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: namespace, Name: "decisions_total", Help: "Number of times that the daemon's decision has changed.",
		}),
		turns: prometheus.NewHistogram(prometheus.HistogramOpts{
			Namespace: namespace, Name: "turn_duration_seconds", Help: "Duration of the iterations of the daemon's control loop.",
			Buckets: []float64{.0001, .0005, .001, .005, .01, .05, .1, .5, 1, 5},
		}),
		perEdge: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: namespace, Name: "transitions_total", Help: "Number of transitions between the daemon's states.",
		}, []string{"from", "to", "event"}),
		aws: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: namespace, Name: "aws_calls_total", Help: "Number of attempted AWS requests, by outcome: ok, throttled or failed.",
		}, []string{"service", "action", "outcome"}),
		transitions: make(map[states.Edge]prometheus.Counter, len(states.Edges())),
	}
	for _, e := range states.Edges() {
		c.transitions[e] = c.perEdge.WithLabelValues(string(e.From), string(e.To), string(e.On))
	}
	return c
}

// Decided counts a decision, and records it on the board.
func (b *Server) Decided(at time.Time, d *states.Decision) {
	b.counters.decisions.Inc()
	b.Board.Decided(at, d)
}

// Turned counts a turn, and publishes it on the board.
func (b *Server) Turned(facts *states.Observation, d *states.Decision) {
	b.Board.Turned(facts, d)
	b.counters.turns.Observe(b.Latest().Ended.Sub(facts.Now).Seconds())
	for _, e := range d.Edges() {
		b.counters.transitions[e].Inc()
	}
}

// Called counts an attempted call to AWS. Any goroutine may call it.
func (b *Server) Called(service, action string, outcome awsclient.Outcome) {
	b.counters.aws.WithLabelValues(service, action, string(outcome)).Inc()
}

// Registry returns the metrics for Prometheus. It is not the default registry, because linked packages could add metrics there.
func (b *Server) Registry() *prometheus.Registry {
	r := prometheus.NewRegistry()
	r.MustRegister(
		b.counters.decisions, b.counters.turns, b.counters.perEdge, b.counters.aws, gauges{b.Board},
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	)
	return r
}

// serveEtcdMetrics passes on the metrics of the local server, which serves them only to a client with
// a certificate. It sends one request at a time, because anyone who reaches the port can ask.
func (b *Server) serveEtcdMetrics(w http.ResponseWriter, r *http.Request) {
	b.scraping.Lock()
	text, err := []byte(nil), errors.New("etcd is not running")
	if endpoint := b.OwnURL(b.Latest()); endpoint != "" {
		text, err = b.EtcdMetrics(r.Context(), endpoint)
	}
	b.scraping.Unlock()
	if err != nil {
		answer(w)(false, err.Error())
		return
	}
	plain(w)
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	_, _ = w.Write(text)
}
