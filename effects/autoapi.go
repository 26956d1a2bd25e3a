package effects

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// AutoAPI talks to a cluster over the API that it serves. While the cluster version is 2.3 that is v2, even if its servers already run 3.0 (v3 is
// "not capable" then); from 3.0 on it is v3.
//
// When the version rises to 3.0, the member that was upgraded last still holds the upgrade lock, in the v2 store. So while the version is 3.0, the
// keys that remain there count as well, until their owner deletes them: see docs/decisions/0009-the-v2-api.md.
type AutoAPI struct {
	V2, V3 Etcd
	// ClusterVersion asks a server for the version of its cluster.
	ClusterVersion func(ctx context.Context, endpoint string) (states.MinorVersion, error)
	Now            func() time.Time

	mu      sync.Mutex
	above30 time.Time // when a server last reported a version above 3.0

	hasV2Keys atomic.Bool // the last reported version was 3.0 or older
}

// above30MaxAge is how long a version above 3.0 is remembered. A cluster never returns to 3.0 from there, but the instance may come to join
// another cluster.
const above30MaxAge = time.Minute

var _ Etcd = (*AutoAPI)(nil)

var (
	v30 = states.MinorVersion{Major: 3}
	v31 = states.MinorVersion{Major: 3, Minor: 1}
)

// api is the client to use for a cluster.
type api struct {
	Etcd
	old Etcd // the v2 client while keys may remain in the v2 store; else nil
}

// choose asks the servers in order until one reports the version. If none does, the next request may
// still succeed, and must not miss a lock in the v2 store.
func (c *AutoAPI) choose(ctx context.Context, endpoints ...string) api {
	if c.isAbove30() {
		return api{Etcd: c.V3}
	}
	for _, endpoint := range endpoints {
		version, err := c.ClusterVersion(ctx, endpoint)
		if err != nil {
			continue // the next may answer
		}
		c.hasV2Keys.Store(version.Less(v31))
		switch {
		case version.Less(v30):
			return api{Etcd: c.V2}
		case version.Less(v31):
			return api{Etcd: c.V3, old: c.V2}
		default:
			c.rememberAbove30()
			return api{Etcd: c.V3}
		}
	}
	if c.hasV2Keys.Load() {
		return api{Etcd: c.V3, old: c.V2}
	}
	return api{Etcd: c.V3}
}

// Client returns the client whose API the cluster serves, for requests that are not part of [Etcd].
func (c *AutoAPI) Client(ctx context.Context, endpoints ...string) Etcd {
	return c.choose(ctx, endpoints...).Etcd
}

func (c *AutoAPI) isAbove30() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.above30.IsZero() && c.Now().Sub(c.above30) < above30MaxAge
}

func (c *AutoAPI) rememberAbove30() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.above30 = c.Now()
}

// Status implements [Etcd].
func (c *AutoAPI) Status(ctx context.Context, endpoint string) (EtcdStatus, error) {
	return c.choose(ctx, endpoint).Status(ctx, endpoint)
}

// Members implements [Etcd].
func (c *AutoAPI) Members(ctx context.Context, endpoints []string) (EtcdMembers, error) {
	return c.choose(ctx, endpoints...).Members(ctx, endpoints)
}

// AddMember implements [Etcd].
func (c *AutoAPI) AddMember(ctx context.Context, endpoints []string, peerURL string, learner bool) (uint64, error) {
	return c.choose(ctx, endpoints...).AddMember(ctx, endpoints, peerURL, learner)
}

// UpdateMember implements [Etcd].
func (c *AutoAPI) UpdateMember(ctx context.Context, endpoints []string, id uint64, peerURL string) error {
	return c.choose(ctx, endpoints...).UpdateMember(ctx, endpoints, id, peerURL)
}

// RemoveMember implements [Etcd].
func (c *AutoAPI) RemoveMember(ctx context.Context, endpoints []string, id uint64) error {
	return c.choose(ctx, endpoints...).RemoveMember(ctx, endpoints, id)
}

// PromoteMember implements [Etcd].
func (c *AutoAPI) PromoteMember(ctx context.Context, endpoints []string, id uint64) error {
	return c.choose(ctx, endpoints...).PromoteMember(ctx, endpoints, id)
}

// MoveLeader implements [Etcd].
func (c *AutoAPI) MoveLeader(ctx context.Context, leaderEndpoint string, to uint64) error {
	return c.choose(ctx, leaderEndpoint).MoveLeader(ctx, leaderEndpoint, to)
}

// Advance implements [Etcd].
func (c *AutoAPI) Advance(ctx context.Context, endpoint string, n int) error {
	return c.choose(ctx, endpoint).Advance(ctx, endpoint, n)
}

// Compact implements [Etcd].
func (c *AutoAPI) Compact(ctx context.Context, endpoints []string, revision int64) error {
	return c.choose(ctx, endpoints...).Compact(ctx, endpoints, revision)
}

// Defragment implements [Etcd].
func (c *AutoAPI) Defragment(ctx context.Context, endpoint string) error {
	return c.choose(ctx, endpoint).Defragment(ctx, endpoint)
}

// Disarm implements [Etcd].
func (c *AutoAPI) Disarm(ctx context.Context, endpoints []string, alarm string) error {
	return c.choose(ctx, endpoints...).Disarm(ctx, endpoints, alarm)
}

// EnableAuth implements [Etcd].
func (c *AutoAPI) EnableAuth(ctx context.Context, endpoints []string) error {
	return c.choose(ctx, endpoints...).EnableAuth(ctx, endpoints)
}

// Forget implements [Etcd].
func (c *AutoAPI) Forget(keep []string) {
	c.V2.Forget(keep)
	c.V3.Forget(keep)
}

// Keys implements [Etcd]. A key that remains in the v2 store takes precedence over one of the same name.
func (c *AutoAPI) Keys(ctx context.Context, endpoints []string, prefix string) ([]EtcdKey, error) {
	a := c.choose(ctx, endpoints...)
	keys, err := a.Keys(ctx, endpoints, prefix)
	if err != nil || a.old == nil {
		return keys, err
	}
	old, err := a.old.Keys(ctx, endpoints, prefix)
	if err != nil {
		return nil, err
	}
	for _, key := range keys {
		if !slices.ContainsFunc(old, func(l EtcdKey) bool { return l.Key == key.Key }) {
			old = append(old, key)
		}
	}
	slices.SortFunc(old, func(a, b EtcdKey) int { return strings.Compare(a.Key, b.Key) })
	return old, nil
}

// oldKeys returns those of the named keys that remain in the v2 store.
func (a api) oldKeys(ctx context.Context, endpoints []string, names ...string) ([]EtcdKey, error) {
	if a.old == nil {
		return nil, nil
	}
	keys, err := a.old.Keys(ctx, endpoints, KeyPrefix)
	return slices.DeleteFunc(keys, func(k EtcdKey) bool { return !slices.Contains(names, k.Key) }), err
}

// Swap implements [Etcd].
func (c *AutoAPI) Swap(ctx context.Context, endpoints []string, key EtcdKey, absent ...string) (int64, error) {
	a := c.choose(ctx, endpoints...)
	old, err := a.oldKeys(ctx, endpoints, append(absent[:len(absent):len(absent)], key.Key)...)
	switch {
	case err != nil:
		return 0, err
	case len(old) == 1 && old[0].Key == key.Key && old[0].Revision == key.Revision:
		return a.old.Swap(ctx, endpoints, key, absent...)
	case len(old) > 0:
		return 0, ErrChanged
	}
	return a.Swap(ctx, endpoints, key, absent...)
}

// HoldLock implements [Etcd].
func (c *AutoAPI) HoldLock(ctx context.Context, endpoints []string, key, owner string, ttl time.Duration, absent ...string) (EtcdLock, error) {
	a := c.choose(ctx, endpoints...)
	old, err := a.oldKeys(ctx, endpoints, append(absent[:len(absent):len(absent)], key)...)
	if err != nil {
		return EtcdLock{}, err
	}
	for _, l := range old {
		switch {
		case l.Key != key:
			return EtcdLock{}, nil // the lock is not to be taken beside this key
		case l.Value != owner:
			return EtcdLock{Owner: l.Value, Revision: l.Revision}, nil
		}
	}
	return a.Etcd.HoldLock(ctx, endpoints, key, owner, ttl, absent...) // its own old key expires
}

// ReleaseLock implements [Etcd].
func (c *AutoAPI) ReleaseLock(ctx context.Context, endpoints []string, key, owner string) error {
	a := c.choose(ctx, endpoints...)
	if a.old != nil {
		if err := a.old.ReleaseLock(ctx, endpoints, key, owner); err != nil {
			return err
		}
	}
	return a.Etcd.ReleaseLock(ctx, endpoints, key, owner)
}
