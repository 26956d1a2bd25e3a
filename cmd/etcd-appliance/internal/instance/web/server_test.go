package web

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"

	"github.com/rs/zerolog"
)

func get(t *testing.T, h http.Handler, path string) *httptest.ResponseRecorder {
	t.Helper()
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
	return w
}

func TestProbes_FailWithAReason(t *testing.T) {
	ill := leading()
	ill.Cluster.Local.Leader = 0
	late := func() time.Time { return noon.Add(time.Minute) }
	for what, c := range map[string]struct {
		board                    func() *Server
		healthz, readyz, details int
		says                     string // of readyz
	}{
		"before the first turn": {newBoard, 503, 503, 503, "is still starting"},
		"healthy":               {board, 200, 200, 200, "ok"},
		"no leader":             {func() *Server { b := newBoard(); b.turn(ill, follows); return b }, 200, 503, 200, "the member has no leader"},
		"the loop is stalled":   {func() *Server { b := board(); b.Now = late; return b }, 503, 503, 200, "stalled: it has made no progress for 1m0s"},
	} {
		h := c.board().Handler()
		for path, want := range map[string]int{"/healthz": c.healthz, "/readyz": c.readyz, "/status": c.details, "/view": c.details, "/": 200, "/metrics": 200, "/nothing": 404} {
			if got := get(t, h, path); got.Code != want {
				t.Errorf("%s: %s answers %d, want %d: %s", what, path, got.Code, want, got.Body)
			}
		}
		if got := strings.TrimSpace(get(t, h, "/readyz").Body.String()); !strings.Contains(got, c.says) {
			t.Errorf("%s: /readyz says %q, want %q", what, got, c.says)
		}
		var s status.Status
		if err := json.Unmarshal(get(t, h, "/status").Body.Bytes(), &s); err == nil && (s.Ready != (c.readyz == 200) || !s.Ready && !strings.Contains(s.NotReady, c.says)) {
			t.Errorf("%s: /status says ready %t, %q", what, s.Ready, s.NotReady)
		}
	}
}

func TestHandler_RejectsPost(t *testing.T) {
	w := httptest.NewRecorder()
	board().Handler().ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/status", nil))
	if w.Code != http.StatusMethodNotAllowed {
		t.Errorf("POST is answered with %d", w.Code)
	}
}

// lockedBuffer is a buffer that one goroutine writes and another one reads.
type lockedBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

func until(t *testing.T, what string, is func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !is(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("not within a minute: %s", what)
		}
	}
}

func TestServe_LogsAUsedAddressOnceAndRetries(t *testing.T) {
	other, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := other.Addr().String()
	var log lockedBuffer
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		serve(ctx, address, board().Handler(), zerolog.New(&log), 5*time.Millisecond, statusMessages)
	}()
	until(t, "it logs the error", func() bool { return strings.Contains(log.String(), "cannot serve") })
	time.Sleep(50 * time.Millisecond) // several more attempts
	if said := log.String(); strings.Count(said, "cannot serve") != 1 || !strings.Contains(said, `"level":"error"`) || !strings.Contains(said, "address already in use") {
		t.Errorf("log: %s", said)
	}
	_ = other.Close()
	until(t, "it serves", func() bool { return strings.Contains(log.String(), "serving the status") })
	s, err := status.Ask(t.Context(), http.DefaultClient, address)
	if err != nil || s.Instance != "i-a" {
		t.Errorf("%+v, %v", s, err)
	}
	cancel()
	<-ended
	if _, err := net.Dial("tcp", address); err == nil {
		t.Error("the server still listens after the end of its context")
	}
}

// untimed accepts connections on which no read times out, so silent clients stay forever.
type untimed struct{ net.Listener }

func (l untimed) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return untimedConn{c}, err
}

type untimedConn struct{ net.Conn }

func (c untimedConn) SetReadDeadline(at time.Time) error {
	if at.After(time.Now()) { // net/http uses one in the past to interrupt a read
		at = time.Time{}
	}
	return c.Conn.SetReadDeadline(at)
}

// Silent clients may be anywhere: on this machine too, from where the probe of a container or a tunnel comes.
func TestServe_AnswersWhileSilentClientsConnect(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = serveOn(t.Context(), untimed{l}, board().Handler()) }()
	for n := range 4 * most {
		silent := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, byte(1+n%16))}}
		c, err := silent.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Skipf("SKIPPED: no second address to connect from: %v", err)
		}
		defer c.Close()
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: time.Minute}
	for range 2 * most { // the server forgets closed connections
		r, err := client.Get("http://" + l.Addr().String() + "/healthz")
		if err != nil {
			t.Fatal(err)
		}
		_ = r.Body.Close()
	}
}

// stalled is the response to a client that reads nothing until it is told to.
type stalled struct {
	http.ResponseWriter
	began func()
	reads <-chan struct{}
}

func (w stalled) Write(p []byte) (int, error) {
	w.began()
	<-w.reads
	return len(p), nil
}

// The race detector also checks that no reader sees a snapshot that is being written.
func TestTurned_DoesNotWaitForReaders(t *testing.T) {
	b := board()
	server := httptest.NewServer(b.Handler())
	defer server.Close()
	stop := make(chan struct{})
	var readers sync.WaitGroup
	for _, path := range []string{"/status", "/metrics", "/view", "/readyz"} {
		began := make(chan struct{})
		w := stalled{httptest.NewRecorder(), sync.OnceFunc(func() { close(began) }), stop}
		readers.Go(func() { b.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil)) })
		<-began
		readers.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				if r, err := http.Get(server.URL + path); err == nil {
					_, _ = io.Copy(io.Discard, r.Body)
					_ = r.Body.Close()
				}
			}
		})
	}
	var turned atomic.Bool
	go func() {
		o := leading()
		for i := range 2000 {
			o.Cluster.Members = slices.Clone(o.Cluster.Members) // readers can still use the members of the last turn
			o.Cluster.Members[0].Unhealthy = noon.Add(time.Duration(i))
			b.turn(o, follows)
		}
		turned.Store(true)
	}()
	defer readers.Wait()
	defer close(stop)
	until(t, "the turns end before the stalled responses", turned.Load)
}

func TestInput_RequestHeadersHaveLimit(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = serveOn(t.Context(), l, http.NotFoundHandler()) }()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	for size, want := range map[int]int{19 << 10: http.StatusNotFound, 20 << 10: http.StatusRequestHeaderFieldsTooLarge} {
		r, err := client.Get("http://" + l.Addr().String() + "/" + strings.Repeat("a", size))
		if err != nil {
			t.Fatal(err)
		}
		if r.Body.Close(); r.StatusCode != want {
			t.Errorf("%d bytes: %s", size, r.Status)
		}
	}
}
