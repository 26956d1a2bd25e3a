package archive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"hash/crc32"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// Cause says why a key differs between a [Contents] and the cluster.
type Cause string

// The causes. Only a write is for an operator to repeat.
const (
	CauseWrite Cause = ""
	// CauseDamage is a difference within the history that both share. It is no proof of damage:
	// members that apply one log differently look the same.
	CauseDamage Cause = "damage"
	// CauseUnknown is a difference whose origin a compaction has erased, and that is unlikely to be
	// a write.
	CauseUnknown Cause = "unknown"
)

// judge distinguishes the writes of a [Contents] from other differences. After a fork, each side
// has keys that the other side never had, and old values of keys that the other side has changed.
type judge struct {
	*Contents
	cluster Past
	id      uint64 // the cluster's ID
	at      int64  // the cluster's revision that is compared
	shared  int64  // both sides have the same history before this revision; 0 if unknown
	corrupt bool   // members with the same log have different data, or may have

	// isRaised is set if the cluster has replaced the contents' cluster, and the cluster's writes
	// have higher revisions than any write in the contents, as after a restore.
	isRaised bool
	// isDescendant is set if the keys of such a cluster show that the cluster was restored from the
	// contents' history.
	isDescendant bool
	// isUnforked is set if no key of such a cluster contradicts the contents' history. At least one
	// key must confirm the history, unless Restored or After is set.
	isUnforked bool
	common     int64 // the last revision that both sides are seen to share; 0 if there is none
	hasLater   bool  // the cluster has a record that is newer than the contents
	// strays has the records of the shared history whose key the cluster lacks.
	strays map[namelessRecord]bool
}

// namelessRecord identifies a record without its key, because the key may be damaged.
type namelessRecord struct {
	revision int64
	value    uint32 // the CRC-32 of the value
}

func withoutName(kv *mvccpb.KeyValue) namelessRecord {
	return namelessRecord{revision: kv.GetModRevision(), value: crc32.ChecksumIEEE(kv.GetValue())}
}

func newJudge(ctx context.Context, c *Contents, cluster Past, id uint64, at int64) (j *judge, err error) {
	hasAlarm := c.HasAlarm(etcdserverpb.AlarmType_CORRUPT)
	j = &judge{
		Contents: c, cluster: cluster, id: id, at: at, corrupt: hasAlarm || c.MayBeSplit,
		isRaised: c.IsOfOther(id) && at > c.Revision, strays: map[namelessRecord]bool{},
	}
	if j.isRaised {
		return j, j.shareInherited(ctx)
	}
	if !hasAlarm {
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

// see takes note of a record of the cluster.
func (j *judge) see(now *mvccpb.KeyValue) {
	switch revision := now.GetModRevision(); {
	case revision > j.Revision:
		j.hasLater = true
	case revision > j.common && j.hasPut(now):
		j.common = revision
	}
}

// shareInherited finds the revision from which a cluster was restored, or a lower bound: a restore
// keeps the revisions of the keys, but clients may have changed the newest keys since. One record
// proves nothing: it can be damaged, and unrelated clusters can start with the same writes.
func (j *judge) shareInherited(ctx context.Context) error {
	var confirming, contradicting int
	err := j.cluster.Range(ctx, j.at, func(now *mvccpb.KeyValue) bool {
		j.hasLater = j.hasLater || now.GetModRevision() > j.Revision
		switch shared, contradicts := j.trace(now); {
		case contradicts:
			contradicting++
		case shared > 0:
			confirming++
			j.common = max(j.common, shared)
		}
		return true
	})
	j.isDescendant = confirming > contradicting
	j.isUnforked = contradicting == 0 && (confirming > 0 || j.Restored > 0 || j.After > 0)
	if !j.isDescendant && !j.isUnforked {
		j.common = 0
		return err
	}
	j.common = max(j.common, j.Restored)
	j.shared = j.common + 1
	return err
}

// trace returns a revision that a record of the cluster shows both to share, or 0. It also reports
// whether the history of the contents rules that record out.
func (j *judge) trace(now *mvccpb.KeyValue) (shared int64, contradicts bool) {
	revision, then := now.GetModRevision(), j.Get(string(now.GetKey()))
	switch {
	case revision > j.Revision:
		return 0, false
	case j.hasPut(now):
		return revision, false
	case revision > j.forgotten():
		return 0, true
	case then == nil || then.GetCreateRevision() > revision:
		return 0, false
	case then.GetCreateRevision() == now.GetCreateRevision() && then.GetModRevision() > revision:
		return now.GetCreateRevision(), false
	}
	return 0, true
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
	if !m.Unsure && !j.isRaised { // else the cluster has compacted that revision
		if had, err := j.had(ctx, m.Then, revision); had || err != nil && !errors.Is(err, ErrCompacted) {
			return false, err
		}
	}
	m.OnlyLogged = j.isOnlyLogged(revision)
	switch {
	case revision >= j.shared:
		m.Unsure = m.Unsure && !j.knowsStart()
	case j.isRaised && !j.corrupt && m.Now.GetModRevision() > revision: // the cluster has changed it since
		return false, nil
	case !m.Unsure:
		m.Cause = CauseDamage
	case j.corrupt: // it is damaged, or the cluster has changed it since
		m.Cause = CauseUnknown
	case j.isRaised: // the cluster has deleted it since, or its name is damaged
		j.strays[withoutName(m.Then)] = true
		return false, nil
	}
	return true, nil
}

// knowsStart reports whether the cluster certainly never had a write after the shared history.
func (j *judge) knowsStart() bool { return j.isRaised && j.Restored > 0 && j.shared > 0 }

// explainAbsent is explain for a key that only the cluster has.
func (j *judge) explainAbsent(m *Missing) (isOurs bool) {
	created, deleted := m.Now.GetCreateRevision(), j.Deleted[m.Key]
	switch {
	case m.Unsure: // the cluster has written the key since
		m.Unsure = !j.knowsStart()
		m.OnlyLogged = j.isOnlyLogged(deleted)
		return j.isRaised && deleted > created && deleted >= j.shared
	case j.Deleted == nil:
	case deleted > created && (deleted >= j.shared || deleted > m.Now.GetModRevision()):
		m.OnlyLogged = j.isOnlyLogged(deleted)
	case j.After > 0:
		return false
	case j.Compacted > created && j.Compacted >= j.shared: // the deletion may be compacted
		hadKey := j.isDescendant && created < j.shared
		if !hadKey || j.corrupt || j.strays[withoutName(m.Now)] {
			m.Cause = CauseUnknown
		}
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
