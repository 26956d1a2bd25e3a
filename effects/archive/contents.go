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

// Contents are the keys of a member that has stopped, at its last revision.
type Contents struct {
	Revision     int64
	AuthRevision uint64
	AuthEnabled  bool
	Members      int               // how many the database lists
	Records      map[string][]byte // by key: an encoded mvccpb.KeyValue, which can stay in the mapped file
	Ignore       string            // a prefix of keys that are not compared; empty: all are
	// Deleted has the revision of the last deletion of each key since Compacted. If it is nil, any
	// key that is absent counts as deleted.
	Deleted   map[string]int64
	Compacted int64
	Applied   int64 // the revision of the database, if later ones were replayed from its log; else 0
	Alarms    []*etcdserverpb.AlarmMember
}

// HasAlarm reports whether an alarm is active for any member.
func (c *Contents) HasAlarm(kind etcdserverpb.AlarmType) bool {
	return slices.ContainsFunc(c.Alarms, func(a *etcdserverpb.AlarmMember) bool { return a.GetAlarm() == kind })
}

// Past is a cluster whose earlier revisions can be read.
type Past interface {
	// State reads through quorum.
	State(ctx context.Context) (State, error)
	// Range calls each for the keys that existed at a revision, until it returns false. It returns
	// [ErrCompacted] if that revision is gone.
	Range(ctx context.Context, revision int64, each func(*mvccpb.KeyValue) bool) error
	// KeyAt is [Etcd.KeyAt].
	KeyAt(ctx context.Context, key string, revision int64) (*mvccpb.KeyValue, error)
}

// Missing is a key whose state in some [Contents] the cluster does not have.
type Missing struct {
	Difference // Then is in the contents, and Now in the cluster
	// Unsure is set if the cluster may have had that state: it has compacted the revision, and
	// changed the key since.
	Unsure bool
	// OnlyLogged is set for a write that the member has not applied. etcd may have refused it.
	OnlyLogged bool
	Cause      Cause
}

// Finding is the result of a comparison of a data directory with the cluster.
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
		return "differs from the cluster, but shows no write that the cluster lacks"
	}
	return "has nothing that the cluster lacks"
}

// Compare compares the contents with what the cluster had at the same revision, or else at the
// nearest one that it still has. It calls found for each difference. Cluster IDs and revisions alone
// prove nothing: a server that was started with --force-new-cluster uses the same ones for other data.
func (c *Contents) Compare(ctx context.Context, cluster Past, found func(Missing)) (Finding, error) {
	p := &comparison{Contents: c, cluster: cluster, found: found, noted: map[string]bool{}}
	p.finding.Alone = c.Members == 1
	// The nearest revision is the first that a compaction removes. Then the next one serves as well.
	err := p.pass(ctx)
	for n := 0; errors.Is(err, ErrCompacted); n++ {
		if n == mostCompactions {
			return Finding{}, fmt.Errorf("the cluster compacts its history faster than its keys can be read: %w", err)
		}
		err = p.pass(ctx)
	}
	if err != nil {
		return Finding{}, err
	}
	return p.finding, nil
}

// mostCompactions is how many may interrupt a comparison.
const mostCompactions = 5

// comparison is what the passes of [Contents.Compare] have found.
type comparison struct {
	*Contents
	cluster Past
	found   func(Missing)
	finding Finding
	noted   map[string]bool // the keys that found has got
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
	j, err := newJudge(ctx, c.Contents, c.cluster, at)
	if err != nil {
		return err
	}
	var failed error
	unseen := maps.Clone(c.Records)
	err = c.cluster.Range(ctx, at, func(now *mvccpb.KeyValue) bool {
		key, later := string(now.GetKey()), now.GetModRevision() > c.Revision
		then := c.Get(key)
		delete(unseen, key)
		if then == nil && !later || then != nil && !bytes.Equal(then.GetValue(), now.GetValue()) {
			failed = c.note(ctx, j, Missing{Difference: Difference{Key: key, Now: now, Then: then}, Unsure: later})
		}
		return failed == nil
	})
	if err := cmp.Or(err, failed); err != nil {
		return err
	}
	for _, key := range slices.Sorted(maps.Keys(unseen)) {
		if err := c.note(ctx, j, Missing{Difference: Difference{Key: key, Then: c.Get(key)}, Unsure: at > c.Revision}); err != nil {
			return err
		}
	}
	has := auth{max(state.AuthRevision, 1), state.AuthEnabled} // some versions count from 1
	if (auth{c.AuthRevision, c.AuthEnabled}).follows(has) {
		c.finding.Unknown = "it has later changes of users or roles"
	}
	return nil
}

func (c *comparison) note(ctx context.Context, j *judge, m Missing) error {
	if c.noted[m.Key] || c.Ignore != "" && strings.HasPrefix(m.Key, c.Ignore) {
		return nil
	}
	switch isOurs, err := j.explain(ctx, &m); {
	case !isOurs:
		return err
	case m.Cause != CauseWrite:
		c.finding.Differing++
	case m.Unsure:
		c.finding.Unknown = fmt.Sprintf("the cluster has compacted revision %d", c.Revision)
	default:
		c.finding.Missing++
	}
	c.noted[m.Key] = true
	c.found(m)
	return nil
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
