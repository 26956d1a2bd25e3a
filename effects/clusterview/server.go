package clusterview

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdv3"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
)

// serverTimeout bounds the requests to one server.
const serverTimeout = time.Second

// servers asks etcd servers, over connections that it keeps open.
type servers struct {
	clientPort, peerPort int
	tls                  *tls.Config // nil: they serve without TLS
	http                 http.Client
	etcd                 effects.Etcd
	client               *Client
}

func newServers(t *Target) *servers {
	s := &servers{
		clientPort: t.ClientPort, peerPort: t.PeerPort, tls: t.TLS,
		http: http.Client{Transport: &http.Transport{TLSClientConfig: t.TLS, MaxIdleConnsPerHost: 1, IdleConnTimeout: 30 * time.Second}},
		// Measurements need to see at once that a server is back.
		client: NewClient(etcdv3.Config{TLS: tlsfiles.Fixed(t.TLS), Reconnect: 100 * time.Millisecond}),
	}
	s.etcd = s.client.Etcd
	if t.V2 {
		s.etcd = s.client.Any
	}
	return s
}

func (s *servers) close() {
	s.client.Close()
	s.http.CloseIdleConnections()
}

// url returns the client URL of a server.
func (s *servers) url(address string) string {
	return s.scheme() + net.JoinHostPort(address, strconv.Itoa(s.clientPort))
}

func (s *servers) scheme() string {
	if s.tls != nil {
		return "https://"
	}
	return "http://"
}

// ask returns the answers of a server. The peer port comes first: if it is closed, no etcd runs, which is known at once.
func (s *servers) ask(ctx context.Context, address string) (e Etcd) {
	ctx, cancel := context.WithTimeout(ctx, serverTimeout)
	defer cancel()
	e.URL = s.url(address)
	closed := s.tls != nil // only peers can connect to the peer port, and the client port is asked instead
	if !closed {
		e.ClusterID, e.Members, e.Err = s.askPeerPort(ctx, address)
		if closed = errors.Is(e.Err, errPeersOnly); e.Err != nil && !closed {
			return e
		}
	}
	h := effects.CheckHealth(ctx, s.etcd, context.WithTimeout, e.URL, 0)
	if e.Err = h.Err; h.MemberID == 0 {
		return e
	}
	e.ClusterID = h.ClusterID
	e.MemberID = h.MemberID
	e.Leader = h.Leader
	e.Learner = h.Learner
	e.Version = h.Version.String()
	if closed && !e.Learner { // a learner lists no members
		var err error
		e.Members, err = s.askClientPort(ctx, e.URL)
		e.Err = cmp.Or(e.Err, err)
	}
	e.Serves = e.Err == nil && !e.Learner
	return e
}

func (s *servers) askClientPort(ctx context.Context, url string) (members []Member, err error) {
	list, err := s.client.KnownMembers(ctx, url)
	for _, m := range list {
		members = append(members, Member{m.ID, m.Name, m.PeerURLs, m.ClientURLs, m.IsLearner})
	}
	slices.SortFunc(members, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
	return members, err
}

// tlsAlert begins the answer of a TLS server to a request without TLS, as package net/http quotes it.
const tlsAlert = `malformed HTTP response "\x15\x03`

// errPeersOnly means that the peer port uses TLS although clients can use HTTP.
var errPeersOnly = errors.New("peer port: it requires TLS")

func (s *servers) askPeerPort(ctx context.Context, address string) (cluster uint64, members []Member, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.scheme()+net.JoinHostPort(address, strconv.Itoa(s.peerPort))+"/members", nil)
	if err != nil {
		return 0, nil, err
	}
	res, err := s.http.Do(req)
	if err != nil {
		if errors.Is(err, io.EOF) || strings.Contains(err.Error(), tlsAlert) { // etcd closes a connection without TLS, up to 3.4 after an alert
			return 0, nil, errPeersOnly
		}
		if call, ok := errors.AsType[*url.Error](err); ok {
			err = call.Err // without the URL, which is known
		}
		if op, ok := errors.AsType[*net.OpError](err); ok {
			err = op.Err // without the address
		}
		return 0, nil, fmt.Errorf("peer port: %w", err)
	}
	defer res.Body.Close()
	text, err := effects.ReadAtMost(res.Body, 1<<20)
	if err == nil {
		err = json.Unmarshal(text, &members)
	}
	if err != nil {
		return 0, nil, fmt.Errorf("peer port: %w", err)
	}
	if cluster, err = strconv.ParseUint(res.Header.Get("X-Etcd-Cluster-ID"), 16, 64); err != nil {
		return 0, nil, fmt.Errorf("peer port: cluster ID: %w", err)
	}
	slices.SortFunc(members, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
	return cluster, members, nil
}
