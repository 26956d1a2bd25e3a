// Package peerport implements [effects.Peers] over HTTP. On its peer port, every etcd from 2.3 on reports its members and its cluster version without
// quorum and without authentication.
package peerport

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Config configures the client. The zero value uses port 2380 without TLS.
type Config struct {
	TLS     tlsfiles.Source // when set, https
	Port    int
	Timeout time.Duration // of one Ask, if the caller sets no shorter one; the default is 1 s
}

// Peers implements [effects.Peers]. It may be used concurrently.
type Peers struct {
	client  *http.Client
	scheme  string
	plain   atomic.Bool // see PermitHTTP
	port    string
	timeout time.Duration
}

var _ effects.Peers = (*Peers)(nil)

// New returns a client that has no connections yet.
func New(config Config) *Peers {
	p := &Peers{scheme: "http", port: "2380", timeout: time.Second}
	if config.TLS != nil {
		p.scheme = "https"
	}
	if config.Port != 0 {
		p.port = strconv.Itoa(config.Port)
	}
	if config.Timeout != 0 {
		p.timeout = config.Timeout
	}
	transport := &http.Transport{ // no proxy: instances of one group reach each other directly
		MaxIdleConnsPerHost: 1,
		IdleConnTimeout:     30 * time.Second,
	}
	if config.TLS != nil {
		transport.DialTLSContext = config.TLS.Dial
	}
	p.client = &http.Client{
		Transport:     transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }, // as in etcd's own client
	}
	return p
}

// PermitHTTP sets whether a server can be asked over HTTP if HTTPS is not possible. That is for a cluster that moves to TLS: otherwise an attacker who
// blocks TLS could provide the answer.
func (p *Peers) PermitHTTP(permitted bool) { p.plain.Store(permitted) }

// Ask asks one server.
func (p *Peers) Ask(ctx context.Context, address string) (effects.PeerAnswer, error) {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	var answer effects.PeerAnswer
	var members []member
	header, err := p.get(ctx, address, "/members", &members)
	if err != nil {
		return answer, err
	}
	if answer.ClusterID, err = strconv.ParseUint(header.Get("X-Etcd-Cluster-ID"), 16, 64); err != nil {
		return answer, fmt.Errorf("query %s: cluster ID: %w", address, err)
	}
	var version struct {
		Cluster string `json:"etcdcluster"`
	}
	// A server that was told that it is removed may end between the two requests. Its member list still counts.
	if _, err := p.get(ctx, address, "/version", &version); err != nil && !errors.Is(err, effects.ErrRefused) && !errors.As(err, new(*url.Error)) {
		return effects.PeerAnswer{}, err
	}
	if v, err := states.ParseVersion(version.Cluster); err == nil { // else it is "not_decided"
		answer.ClusterVersion = v.MinorOf()
	}
	answer.Members = make([]states.Member, len(members))
	for i := range members {
		answer.Members[i] = members[i].state()
	}
	slices.SortFunc(answer.Members, func(a, b states.Member) int {
		if a.ID < b.ID {
			return -1
		}
		return 1
	})
	return answer, nil
}

// Data implements [effects.Peers]. etcd compares its members in this way before it serves, with --initial-corrupt-check (server/etcdserver/corrupt.go).
func (p *Peers) Data(ctx context.Context, address string, revision int64) (effects.EtcdData, error) {
	var answer struct {
		Header    struct{ Revision int64 }
		Compacted int64 `json:"compact_revision"`
		Hash      uint32
	}
	_, err := p.getWith(ctx, address, "/members/hashkv", fmt.Sprintf(`{"revision":%d}`, revision), &answer)
	switch {
	case errors.Is(err, errNoSuchPath):
		err = fmt.Errorf("query %s: %w", address, effects.ErrNoHash)
	case err != nil && strings.Contains(err.Error(), "has been compacted"):
		err = fmt.Errorf("%w: %w", effects.ErrIncomparable, err)
	}
	return effects.EtcdData{Revision: answer.Header.Revision, Compacted: answer.Compacted, Hash: answer.Hash}, err
}

// member is a member in the answer of the peer port. Servers before 3.4 omit isLearner.
type member struct {
	ID         uint64   `json:"id"`
	PeerURLs   []string `json:"peerURLs"`
	Learner    bool     `json:"isLearner"`
	Name       string   `json:"name"`
	ClientURLs []string `json:"clientURLs"`
}

func (m *member) state() states.Member {
	s := states.Member{ID: m.ID, Name: m.Name, Learner: m.Learner, Encryption: states.EncryptionOf(m.PeerURLs, m.ClientURLs)}
	if len(m.PeerURLs) > 0 {
		if u, err := url.Parse(m.PeerURLs[0]); err == nil {
			s.Address = u.Hostname()
		}
	}
	if len(m.ClientURLs) > 0 {
		s.ClientURL = m.ClientURLs[0]
	}
	return s
}

// errNoSuchPath is the answer of a server that is too old for a request, or of something else than etcd.
var errNoSuchPath = errors.New("404 Not Found")

// maxBody is larger than any answer of etcd. What listens at the address may be something else.
const maxBody = 1 << 20

func (p *Peers) get(ctx context.Context, address, path string, into any) (http.Header, error) {
	return p.getWith(ctx, address, path, "", into)
}

func (p *Peers) getWith(ctx context.Context, address, path, body string, into any) (http.Header, error) {
	header, err := p.getOver(ctx, p.scheme, address, path, body, into)
	if p.plain.Load() && errors.Is(err, effects.ErrTLS) {
		if header, failed := p.getOver(ctx, "http", address, path, body, into); failed == nil {
			return header, nil
		}
	}
	return header, err
}

func (p *Peers) getOver(ctx context.Context, scheme, address, path, body string, into any) (http.Header, error) {
	where := scheme + "://" + net.JoinHostPort(address, p.port) + path
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, where, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	resp, err := p.client.Do(req)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return nil, fmt.Errorf("query %s: %w", address, effects.ErrRefused)
	}
	if errors.Is(err, http.ErrSchemeMismatch) {
		err = fmt.Errorf("%w: that member has no TLS, and an instance with TLS cannot join its cluster: run etcd-appliance secure to encrypt the cluster, or remove --authority-key or the peer certificates from the configuration of this instance", err)
	}
	if err != nil {
		return nil, fmt.Errorf("query %s: %w", address, effects.MarkTLS(err))
	}
	defer resp.Body.Close()
	text, err := effects.ReadAtMost(resp.Body, maxBody)
	switch {
	case resp.StatusCode == http.StatusNotFound:
		return nil, fmt.Errorf("query %s: %s: %w", address, path, errNoSuchPath)
	case resp.StatusCode == http.StatusBadRequest:
		return nil, fmt.Errorf("query %s: %s: %s", address, path, bytes.TrimSpace(text))
	case resp.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("query %s: %s: %s", address, path, resp.Status)
	case err != nil:
		return nil, fmt.Errorf("query %s: %w", address, err)
	}
	if err := json.Unmarshal(text, into); err != nil {
		return nil, fmt.Errorf("query %s: %s: %w", address, path, err)
	}
	return resp.Header, nil
}
