package etcdv2

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/noop"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// versions is the answer of a server of any version at /version.
type versions struct {
	Server  string `json:"etcdserver"`
	Cluster string `json:"etcdcluster"`
}

func (e *Etcd) version(ctx context.Context, endpoint string) (versions, error) {
	var v versions
	_, err := e.get(ctx, endpoint, "/version", &v)
	return v, err
}

// ClusterVersion asks a server of any version for the version of its cluster or, until the cluster has decided that, for its own.
func (e *Etcd) ClusterVersion(ctx context.Context, endpoint string) (states.MinorVersion, error) {
	var version states.MinorVersion
	err := e.attempt(ctx, endpoint, func(ctx context.Context, endpoint string) error {
		v, err := e.version(ctx, endpoint)
		if err != nil {
			return err
		}
		parsed, err := states.ParseVersion(v.Cluster)
		if err != nil { // "not_decided"
			parsed, err = states.ParseVersion(v.Server)
		}
		version = parsed.MinorOf()
		return err
	})
	return version, err
}

// Inspect returns the version that the cluster has decided on, and whether its v2 store has keys. What
// the server does not report is unknown. The read is local: one through quorum would write to the log.
func (e *Etcd) Inspect(ctx context.Context, endpoint string) (cluster states.MinorVersion, hasKeys states.Fact) {
	ctx, cancel := context.WithTimeout(ctx, e.config.Attempt)
	defer cancel()
	if v, err := e.version(ctx, endpoint); err == nil {
		decided, _ := states.ParseVersion(v.Cluster) // or "not_decided"
		cluster = decided.MinorOf()
	}
	var root struct{ Node *struct{ Nodes []any } }
	if _, err := e.get(ctx, endpoint, "/v2/keys/", &root); err == nil && root.Node != nil {
		hasKeys = states.Is(len(root.Node.Nodes) > 0)
	}
	return cluster, hasKeys
}

// KnowAuthStatus reports whether every member certainly knows the request AuthStatus. A server writes it to the log of the cluster (3.5
// etcdserver/v3_server.go), and one before 3.5 that reads it there panics, again after each start.
func (e *Etcd) KnowAuthStatus(ctx context.Context, endpoint string) bool {
	known := false
	err := e.attempt(ctx, endpoint, func(ctx context.Context, endpoint string) error {
		v, err := e.version(ctx, endpoint)
		if err != nil {
			return err
		}
		cluster, err := states.ParseVersion(v.Cluster) // the lowest version of all members
		known = err == nil && !cluster.MinorOf().Less(states.MinorVersion{Major: 3, Minor: 5})
		return err
	})
	return known && err == nil
}

// Status returns the status of one server. Only a 2.3 leader needs a quorum for that.
func (e *Etcd) Status(ctx context.Context, endpoint string) (effects.EtcdStatus, error) {
	var status effects.EtcdStatus
	err := e.attempt(ctx, endpoint, func(ctx context.Context, endpoint string) error {
		s, err := e.status(ctx, endpoint)
		if err == nil {
			status = s
		}
		return err
	})
	return status, err
}

func (e *Etcd) status(ctx context.Context, endpoint string) (s effects.EtcdStatus, err error) {
	v, err := e.version(ctx, endpoint)
	if err != nil {
		return s, err
	}
	if s.Version, err = states.ParseVersion(v.Server); err != nil {
		return s, fmt.Errorf("query %s: %w", endpoint, err)
	}
	var self member
	if _, err = e.get(ctx, endpoint, "/v2/stats/self", &self); err != nil {
		return s, err
	}
	if s.MemberID, err = strconv.ParseUint(self.ID, 16, 64); err != nil {
		return s, fmt.Errorf("query %s: its member ID: %w", endpoint, err)
	}
	if s.ClusterID, s.Leader, err = e.leader(ctx, endpoint); err != nil {
		return s, err
	}
	// The answer to a read of a key has the raft index that the server has applied. The root always exists.
	root, err := e.call(ctx, http.MethodHead, endpoint, "/v2/keys/", "", "")
	if err != nil {
		return s, err
	}
	if s.Applied, err = strconv.ParseUint(root.header.Get("X-Raft-Index"), 10, 64); err != nil {
		return s, fmt.Errorf("query %s: its raft index: %w", endpoint, err)
	}
	if s.Leader == s.MemberID && !s.Version.MinorOf().Less(checksQuorum) || s.Leader != s.MemberID {
		return s, nil
	}
	if e.quorumRead(ctx, endpoint) != nil {
		s.Leader = 0
	}
	return s, nil
}

// leader returns the member ID of the leader that a server knows, or 0.
func (e *Etcd) leader(ctx context.Context, endpoint string) (cluster, leader uint64, err error) {
	got, err := e.call(ctx, http.MethodGet, endpoint, "/v2/members/leader", "", "")
	if err != nil {
		return 0, 0, err
	}
	if cluster, err = clusterID(endpoint, got); err != nil || got.status == http.StatusServiceUnavailable { // "During election"
		return cluster, 0, err
	}
	var m member
	if err := m.parse(endpoint, got); err != nil {
		return 0, 0, err
	}
	leader, err = strconv.ParseUint(m.ID, 16, 64)
	return cluster, leader, err
}

// checksQuorum is the first minor whose leader steps down when it has lost the quorum (2.3.8 etcdserver/raft.go sets CheckQuorum only with the v3
// demo). An older leader keeps reporting itself as the leader.
var checksQuorum = states.MinorVersion{Major: 3, Minor: 0}

// quorumReadTimeout is the time that a leader has to prove its quorum: half of an attempt.
const quorumReadTimeout = 500 * time.Millisecond

func (e *Etcd) quorumRead(ctx context.Context, endpoint string) error {
	ctx, cancel := context.WithTimeout(ctx, quorumReadTimeout)
	defer cancel()
	_, _, err := e.keys(ctx, http.MethodGet, endpoint, noop.Key, url.Values{"quorum": {"true"}}, nil)
	return err
}

func clusterID(endpoint string, a answer) (uint64, error) {
	id, err := strconv.ParseUint(a.header.Get("X-Etcd-Cluster-ID"), 16, 64)
	if err != nil {
		return 0, fmt.Errorf("query %s: its cluster ID: %w", endpoint, err)
	}
	return id, nil
}
