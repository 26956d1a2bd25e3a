package archive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

// Contents holds the keys of a stopped member, at the member's last revision.
type Contents struct {
	Revision     int64
	AuthRevision uint64
	AuthEnabled  bool
	Members      int // the number of members that the database lists
	// Records maps each key to an encoded mvccpb.KeyValue, which can stay in the mapped file.
	Records map[string][]byte
	Ignore  string // keys with this prefix are not compared; if empty, all keys are compared
	// Deleted maps each key to the revision of its last deletion since Compacted. If the map is
	// nil, every absent key counts as deleted.
	Deleted   map[string]int64
	Compacted int64 // the revision of the member's last compaction
	// Applied is the revision of the database if later revisions were replayed from the member's
	// log. Otherwise Applied is 0.
	Applied int64
	Alarms  []*etcdserverpb.AlarmMember
	// Users and Roles hold etcd's records, by name.
	Users, Roles map[string][]byte

	Cluster uint64 // the ID of the member's cluster; 0 if unknown
	// Restored is the revision of this history up to which the running cluster was restored with
	// all writes, or 0 if unknown.
	Restored int64
	// Unexpired maps the ID of each lease that would still exist to its remaining seconds.
	Unexpired map[int64]int64
	// After, if not 0, means that the contents have only the changes after this revision.
	After int64
	// MayBeSplit is set if the member may have applied the same log differently than the others.
	MayBeSplit bool

	// stored looks up a change in the database. See [Contents.recordAt].
	stored func(key string, revision int64) (record []byte, found bool)
	added  map[keyVersion][]byte // the changes from [Contents.Put] and [Contents.Delete]
}

// HasAlarm reports whether an alarm is active for any member.
func (c *Contents) HasAlarm(kind etcdserverpb.AlarmType) bool {
	return slices.ContainsFunc(c.Alarms, func(a *etcdserverpb.AlarmMember) bool { return a.GetAlarm() == kind })
}

// Past reads the earlier revisions of a cluster.
type Past interface {
	// State reads the cluster's state through quorum.
	State(ctx context.Context) (State, error)
	// Range calls each for every key that existed at a revision, until each returns false. The
	// error is [ErrCompacted] if the revision is compacted.
	Range(ctx context.Context, revision int64, each func(*mvccpb.KeyValue) bool) error
	// KeyAt is [Etcd.KeyAt].
	KeyAt(ctx context.Context, key string, revision int64) (*mvccpb.KeyValue, error)
}

// Missing describes a key for which the cluster lacks the state in a [Contents].
type Missing struct {
	Difference // Then is the state in the contents, and Now is the state in the cluster
	// Unsure is set if the cluster may have had the same state: the cluster has compacted the
	// revision, and has changed the key since.
	Unsure bool
	// OnlyLogged is set for a write that the member has logged but not applied. etcd may have
	// refused the write.
	OnlyLogged bool
	Cause      Cause
	// Obstacle says why the write must not be repeated. [Contents.Settle] sets this field.
	Obstacle Obstacle
	// Grant is the TTL with which the lease of Then must be granted before the write is repeated.
	// Grant is 0 if no lease must be granted.
	Grant int64
}

// Finding is the result of comparing a data directory with the cluster. docs/reference/json.md is
// generated from the comments of the fields.
type Finding struct {
	// The number of writes that the cluster certainly lacks.
	Missing int `json:"missing"`
	// Why there may be more.
	Unknown string `json:"unknown,omitempty"`
	// True if the data lists a single member, as it does after --force-new-cluster. The cluster may
	// then not continue its history.
	Alone bool `json:"alone,omitempty"`
	// The number of keys that differ for another reason than a write.
	Differing int `json:"differing,omitempty"`
	// The number of writes that `kept restore` would bring back.
	Restorable int `json:"restorable,omitempty"`
}

// IsProof reports whether the cluster is shown to have everything.
func (f Finding) IsProof() bool { return f.Missing == 0 && f.Differing == 0 && f.Unknown == "" }

func (f Finding) String() string {
	switch {
	case f.Missing == 1:
		return "has a change of 1 key that the cluster lacks"
	case f.Missing > 0:
		return fmt.Sprintf("has changes of %d keys that the cluster lacks", f.Missing)
	case f.Unknown != "":
		return "may have writes that the cluster lacks (" + f.Unknown + ")"
	case f.Differing > 0:
		return "may have writes that the cluster lacks (keys differ, which can also be damage)"
	}
	return "has nothing that the cluster lacks"
}

// count adds a difference of some contents.
func (f *Finding) count(c *Contents, m *Missing) {
	switch {
	case m.Cause != CauseWrite:
		f.Differing++
	case m.Unsure:
		f.Unknown = cmp.Or(f.Unknown, fmt.Sprintf("the cluster has compacted revision %d", c.Revision))
	default:
		f.Missing++
	}
}

// Compare compares the contents with what the cluster had at the same revision, or else at the
// nearest one that it still has. It calls found for each difference. Cluster IDs and revisions alone
// prove nothing: a server that was started with --force-new-cluster uses the same ones for other data.
func (c *Contents) Compare(ctx context.Context, cluster Past, found func(Missing)) (Finding, error) {
	p := &comparison{Contents: c, cluster: cluster, noted: map[string]bool{}}
	p.found = func(m Missing) {
		p.finding.count(c, &m)
		found(m)
	}
	err := despiteCompactions(func() error { return p.pass(ctx) })
	if err != nil {
		return Finding{}, err
	}
	return p.finding, nil
}

// mostCompactions is how many may interrupt a comparison.
const mostCompactions = 5

// despiteCompactions repeats a pass over the keys while a compaction removes its revision.
func despiteCompactions(pass func() error) error {
	err := pass()
	for n := 0; errors.Is(err, ErrCompacted); n++ {
		if n == mostCompactions {
			return fmt.Errorf("the cluster compacts its history faster than its keys can be read: %w", err)
		}
		err = pass()
	}
	return err
}

// comparison collects the results of the passes of [Contents.Compare].
type comparison struct {
	*Contents
	cluster Past
	found   func(Missing)
	finding Finding
	noted   map[string]bool // the keys that were already passed to found
	judge   *judge          // the last pass's judge
}

// pass compares all keys at one revision.
func (c *comparison) pass(ctx context.Context) error {
	state, err := c.cluster.State(ctx)
	if err != nil {
		return err
	}
	at, err := nearest(ctx, c.cluster, min(c.Revision, state.Revision), state.Revision)
	if err != nil {
		return err
	}
	c.judge, err = newJudge(ctx, c.Contents, c.cluster, state.Cluster, at)
	if err != nil {
		return err
	}
	var failed error
	var untraced []Missing
	unseen := maps.Clone(c.Records)
	err = c.cluster.Range(ctx, at, func(now *mvccpb.KeyValue) bool {
		key := string(now.GetKey())
		m := Missing{Difference: Difference{Key: key, Now: now, Then: c.Get(key)}, Unsure: now.GetModRevision() > c.Revision}
		delete(unseen, key)
		if !c.judge.isRaised { // else the judge has seen all keys
			c.judge.see(now)
		}
		switch {
		case !m.isOtherWrite():
		case m.Then == nil && c.judge.isRaised && !m.Unsure && c.Deleted[key] == 0:
			untraced = append(untraced, m)
		default:
			failed = c.note(ctx, m)
		}
		return failed == nil
	})
	if err := cmp.Or(err, failed); err != nil {
		return err
	}
	for _, key := range slices.Sorted(maps.Keys(unseen)) {
		if err := c.note(ctx, Missing{Difference: Difference{Key: key, Then: c.Get(key)}, Unsure: at > c.Revision}); err != nil {
			return err
		}
	}
	for _, m := range untraced { // last, because the judge must have seen the keys with a damaged name
		if err := c.note(ctx, m); err != nil {
			return err
		}
	}
	c.finding.Alone = c.Members == 1
	has := auth{max(state.AuthRevision, 1), state.AuthEnabled} // some versions count from 1
	if (auth{c.AuthRevision, c.AuthEnabled}).follows(has) {
		c.finding.Unknown = "it has later changes of users or roles"
	}
	return nil
}

// isOtherWrite is [Difference.Differs], except that one write may have lost its lease in a restore.
func (m *Missing) isOtherWrite() bool {
	isSameRevision := m.Now != nil && m.Then != nil && m.Now.GetModRevision() == m.Then.GetModRevision()
	return m.Differs() && (!isSameRevision || !bytes.Equal(m.Now.GetValue(), m.Then.GetValue()))
}

func (c *comparison) note(ctx context.Context, m Missing) error {
	if c.noted[m.Key] || (c.Ignore != "" && strings.HasPrefix(m.Key, c.Ignore)) {
		return nil
	}
	isOurs, err := c.judge.explain(ctx, &m)
	if isOurs {
		c.noted[m.Key] = true
		c.found(m)
	}
	return err
}

// nearest returns the first revision between two that is not compacted. etcd's error does not say
// which that is.
func nearest(ctx context.Context, cluster Past, first, last int64) (int64, error) {
	for at := first; first < last; at = first + (last-first)/2 {
		switch err := cluster.Range(ctx, at, func(*mvccpb.KeyValue) bool { return false }); {
		case err == nil:
			last = at
		case errors.Is(err, ErrCompacted):
			first = at + 1
		default:
			return 0, err
		}
	}
	return first, nil
}

// Get returns the record of a key; nil if there is none. A damaged record equals no other.
func (c *Contents) Get(key string) *mvccpb.KeyValue {
	record := c.Records[key]
	if record == nil {
		return nil
	}
	kv := &mvccpb.KeyValue{}
	if err := proto.Unmarshal(record, kv); err != nil {
		return &mvccpb.KeyValue{Value: record}
	}
	return kv
}
