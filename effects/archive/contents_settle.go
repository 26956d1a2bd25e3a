package archive

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"
)

// Obstacle says why a write that the cluster lacks must not be repeated.
type Obstacle string

// The obstacles.
const (
	NoObstacle Obstacle = ""
	// ObstacleChanged is a later write or deletion of the key in the cluster.
	ObstacleChanged Obstacle = "changed"
	// ObstacleLease is a lease that has ended, or the lease of a key to delete.
	ObstacleLease Obstacle = "lease"
	// ObstacleUnsure is an absent key that the cluster may have deleted in a compacted revision.
	ObstacleUnsure Obstacle = "unsure"
)

// Present gives access to a running cluster and its history.
type Present interface {
	Etcd
	Past
}

// Evidence holds the sources that [Contents.Settle] consults in addition to the cluster.
type Evidence struct {
	// Archive returns the archive, or nil. The function is called only if the comparison needs the
	// archive.
	Archive func() (Store, error)
	// Logged selects the keys whose current value a client has put, according to the member's log.
	// Logged may be nil.
	Logged func(keys []string) map[string]bool
}

// Settled holds what [Contents.Settle] has observed of a cluster.
type Settled struct {
	Cluster  uint64
	Revision int64 // the obstacles are known up to this revision; 0 if there is no difference
	IsOther  bool  // the contents are from another cluster
	// IsRelated is set if the cluster is shown to share some history with the contents.
	IsRelated bool
	// HasHole is set if the cluster may have created and deleted a key that has no obstacle.
	HasHole bool
	Unsure  int // the number of keys with [ObstacleUnsure]
}

// Settle is [Contents.Compare], continued up to the cluster's present. It leaves out a write whose
// result the cluster has now, and names the obstacle of each other write. Now is the present record.
func (c *Contents) Settle(ctx context.Context, cluster Present, e Evidence, found func(Missing)) (Finding, Settled, error) {
	s := &settlement{
		comparison: comparison{Contents: c, cluster: cluster, noted: map[string]bool{}},
		Evidence:   e, present: cluster, report: found, open: map[string]Missing{},
	}
	s.found = s.hold
	err := despiteCompactions(func() error { return s.pass(ctx) })
	if err == nil && len(s.open) > 0 {
		s.consultLog()
		err = despiteCompactions(func() error { return s.settle(ctx) })
	}
	if err != nil {
		return Finding{}, Settled{}, err
	}
	s.result.Cluster = s.judge.id
	s.result.IsOther = c.IsOfOther(s.judge.id)
	s.result.IsRelated = s.judge.common > 0 || s.judge.isUnforked
	return s.finding, s.result, nil
}

// settlement holds the state of a call to [Contents.Settle].
type settlement struct {
	comparison
	Evidence
	present Present
	report  func(Missing)
	open    map[string]Missing // the differences that are not reported yet, without their values
	result  Settled
	leases  *LiveLeases
	shared  map[int64]bool // the leases of records that the cluster also had; nil until needed
}

func (s *settlement) hold(m Missing) {
	m.Then = nil
	if m.Now != nil {
		m.Now = &mvccpb.KeyValue{ModRevision: m.Now.GetModRevision()}
	}
	s.open[m.Key] = m
}

// consultLog finds the writes among the differences that look like damage. Members that apply one
// log differently can have other values at the same revision, and damage yields no value of the log.
func (s *settlement) consultLog() {
	var suspects []string
	for key, m := range s.open { // in any order: the result is a set
		then := s.Get(key)
		isSuspect := m.Cause == CauseDamage || (m.Cause == CauseUnknown && s.MayBeSplit && m.Now == nil)
		if isSuspect && then != nil && then.GetModRevision() >= m.Now.GetModRevision() {
			suspects = append(suspects, key)
		}
	}
	if len(suspects) == 0 || s.Logged == nil {
		return
	}
	for key := range s.Logged(suspects) { // in any order: each has its own entry
		m := s.open[key]
		m.Cause = CauseWrite
		s.open[key] = m
	}
}

// settle reports the open differences, as they are at the current revision.
func (s *settlement) settle(ctx context.Context) error {
	state, err := s.present.State(ctx)
	if err != nil {
		return err
	}
	s.result.Revision = cmp.Or(s.result.Revision, state.Revision) // the first pass's revision stays
	s.leases = NewLiveLeases(s.present)
	var failed error
	err = s.cluster.Range(ctx, state.Revision, func(now *mvccpb.KeyValue) bool {
		if m, isOpen := s.open[string(now.GetKey())]; isOpen {
			m.Now, m.Then = now, s.Get(m.Key)
			if !s.descendsFrom(&m) {
				m.Obstacle = ObstacleChanged
			}
			failed = s.close(ctx, m)
		}
		return failed == nil
	})
	if err := cmp.Or(err, failed); err != nil {
		return err
	}
	return s.settleAbsent(ctx, state.Revision)
}

// descendsFrom reports whether the contents have replaced the very record that the cluster has. If
// they have compacted its revision, that must be in the history that both share.
func (s *settlement) descendsFrom(m *Missing) bool {
	revision := m.Now.GetModRevision()
	isEarlier := m.Then == nil || revision < m.Then.GetModRevision()
	isPlausible := revision <= s.forgotten() && (revision <= s.judge.common || s.judge.isUnforked)
	return isEarlier && (isPlausible || s.hasPut(m.Now))
}

// settleAbsent reports the open differences whose key the cluster does not have at a revision.
func (s *settlement) settleAbsent(ctx context.Context, revision int64) error {
	keys := slices.Sorted(maps.Keys(s.open))
	later := &laterDeletions{settlement: s, after: s.judge.common, keys: map[string]bool{}}
	hasPut := false
	for _, key := range keys {
		if then := s.Get(key); then != nil && s.open[key].Cause == CauseWrite {
			hasPut = true
			later.after = min(later.after, then.GetModRevision()-1)
		}
	}
	if hasPut {
		if err := later.read(ctx, revision); err != nil {
			return err
		}
	}
	for _, key := range keys {
		m := s.open[key]
		m.Now, m.Then = nil, s.Get(key)
		// Without a split, a key that is older than a common record was in the cluster too.
		hadKey := m.Then.GetCreateRevision() <= s.judge.common && (s.judge.isRaised || !later.isComplete)
		switch {
		case later.keys[key] || hadKey:
			m.Obstacle = ObstacleChanged
		case later.isComplete:
			m.Unsure = false
		case !s.judge.knowsStart():
			m.Obstacle = ObstacleUnsure
		default:
			s.result.HasHole = true
		}
		if err := s.close(ctx, m); err != nil {
			return err
		}
	}
	return nil
}

// close reports a difference, unless the cluster has caught up.
func (s *settlement) close(ctx context.Context, m Missing) error {
	switch {
	case m.Cause != CauseWrite:
		m.Obstacle = NoObstacle
	case !m.Differs():
		delete(s.open, m.Key)
		return nil
	case m.Unsure && s.MayBeSplit: // the daemon takes an unsure write for one that the cluster had
		m.Cause, m.Obstacle = CauseUnknown, NoObstacle
	case m.Obstacle != ObstacleChanged:
		isUsable, err := s.leases.Permit(ctx, &m.Difference)
		if err != nil {
			return err
		}
		if !isUsable {
			m.Grant = s.lostTTL(m.Then.GetLease())
		}
		if !isUsable && m.Grant == 0 {
			m.Obstacle = ObstacleLease
		}
	}
	delete(s.open, m.Key)
	s.finding.count(s.Contents, &m)
	if m.Cause == CauseWrite && m.Obstacle == NoObstacle {
		s.finding.Restorable++
	}
	if m.Obstacle == ObstacleUnsure {
		s.result.Unsure++
	}
	s.report(m)
	return nil
}

// lostTTL returns what is left of a lease whose grant the cluster lacks. It is 0 for a lease that the
// cluster has had, because a client may have revoked that one.
func (s *settlement) lostTTL(lease int64) int64 {
	if s.Unexpired[lease] == 0 {
		return 0
	}
	if s.shared == nil {
		s.shared = map[int64]bool{}
		for _, record := range s.Records { // in any order: the result is a set
			if numberIn(record, revisionField) <= max(s.judge.common, s.Restored) {
				s.shared[numberIn(record, leaseField)] = true
			}
		}
	}
	if s.shared[lease] {
		return 0
	}
	return s.Unexpired[lease]
}

// LiveLeases looks up which leases a cluster has. Each lease is queried only once.
type LiveLeases struct {
	etcd Etcd
	ttls map[int64]int64
}

// NewLiveLeases returns the leases of a cluster.
func NewLiveLeases(etcd Etcd) *LiveLeases { return &LiveLeases{etcd: etcd, ttls: map[int64]int64{}} }

// Permit reports whether the leases of a key permit to write its old state. An old value needs its
// lease. A key with a lease is not deleted, because its client may rely on it, as on a lock.
func (l *LiveLeases) Permit(ctx context.Context, d *Difference) (bool, error) {
	id := d.Then.GetLease()
	if id == 0 {
		return d.Then != nil || !d.Leased(), nil
	}
	if _, isKnown := l.ttls[id]; !isKnown {
		ttls, err := l.etcd.LeaseTTLs(ctx, []int64{id})
		if err != nil {
			return false, fmt.Errorf("read lease %x: %w", id, err)
		}
		l.ttls[id] = ttls[id]
	}
	return l.ttls[id] > 0, nil
}
