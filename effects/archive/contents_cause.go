package archive

import (
	"bytes"
	"cmp"
	"context"
	"errors"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// Cause is why a key differs between [Contents] and the cluster.
type Cause string

// The causes. Only a write is for an operator to repeat.
const (
	CauseWrite Cause = ""
	// CauseDamage is a difference within the history that both share, so no client has made it.
	CauseDamage Cause = "damage"
	// CauseUnknown is a difference whose origin a compaction has erased, and that is unlikely to be
	// a write.
	CauseUnknown Cause = "unknown"
)

// judge tells the writes of [Contents] from other differences. After a fork, each side has keys
// that the other never had, and old values of keys that the other has changed.
type judge struct {
	*Contents
	cluster Past
	at      int64 // the revision of the cluster that is compared
	shared  int64 // before this revision both have the same history; 0 if that is unknown
	corrupt bool  // etcd has found that members differ although they have the same log
}

func newJudge(ctx context.Context, c *Contents, cluster Past, at int64) (j *judge, err error) {
	j = &judge{Contents: c, cluster: cluster, at: at, corrupt: c.HasAlarm(etcdserverpb.AlarmType_CORRUPT)}
	if !j.corrupt {
		return j, j.shareNewest(ctx)
	}
	// The alarm blocks writes, so the contents have not forked. But the cluster may have been restored
	// to an earlier point, so only the revisions count that it still shows.
	return j, cluster.Range(ctx, at, func(kv *mvccpb.KeyValue) bool {
		if revision := kv.GetModRevision(); revision <= cmp.Or(c.Applied, c.Revision) {
			j.shared = max(j.shared, revision+1)
		}
		return true
	})
}

// shareNewest finds out whether the cluster has the last put of the database, at the same revision.
// Then it has the history before it too.
func (j *judge) shareNewest(ctx context.Context) error {
	var newest *mvccpb.KeyValue
	for key := range j.Records { // in any order: the key breaks a tie
		kv := j.Get(key)
		order := cmp.Or(cmp.Compare(kv.GetModRevision(), newest.GetModRevision()), bytes.Compare(kv.GetKey(), newest.GetKey()))
		if order > 0 && !j.isOnlyLogged(kv.GetModRevision()) {
			newest = kv
		}
	}
	has, err := j.had(ctx, newest, newest.GetModRevision())
	if errors.Is(err, ErrCompacted) {
		has, err = j.had(ctx, newest, j.at)
	}
	if has {
		j.shared = newest.GetModRevision()
	}
	return err
}

// had reports whether the cluster had a record at a revision.
func (j *judge) had(ctx context.Context, kv *mvccpb.KeyValue, revision int64) (bool, error) {
	if len(kv.GetKey()) == 0 || revision < 1 || revision > j.at {
		return false, nil
	}
	got, err := j.cluster.KeyAt(ctx, string(kv.GetKey()), revision)
	return got.GetModRevision() == kv.GetModRevision() && bytes.Equal(got.GetValue(), kv.GetValue()), err
}

// explain completes a difference. It returns false if only the cluster has changed the key.
func (j *judge) explain(ctx context.Context, m *Missing) (isOurs bool, err error) {
	if m.Then == nil {
		return j.explainAbsent(m), nil
	}
	revision := m.Then.GetModRevision()
	if !m.Unsure { // else the cluster has compacted that revision
		if had, err := j.had(ctx, m.Then, revision); had || err != nil && !errors.Is(err, ErrCompacted) {
			return false, err
		}
	}
	m.OnlyLogged = j.isOnlyLogged(revision)
	switch {
	case revision >= j.shared:
	case !m.Unsure:
		m.Cause = CauseDamage
	case j.corrupt: // it is damaged, or the cluster has changed it since
		m.Cause = CauseUnknown
	}
	return true, nil
}

// explainAbsent is explain for a key that only the cluster has.
func (j *judge) explainAbsent(m *Missing) (isOurs bool) {
	created := m.Now.GetCreateRevision()
	switch deleted := j.Deleted[m.Key]; {
	case j.Deleted == nil:
	case deleted > created && deleted >= j.shared:
		m.OnlyLogged = j.isOnlyLogged(deleted)
	case j.Compacted > created && j.Compacted >= j.shared: // the deletion may be compacted
		m.Cause = CauseUnknown
	case created < j.shared:
		m.Cause = CauseDamage
	default:
		return false
	}
	return true
}

func (c *Contents) isOnlyLogged(revision int64) bool {
	return c.Applied > 0 && c.Applied < revision && revision <= c.Revision
}
