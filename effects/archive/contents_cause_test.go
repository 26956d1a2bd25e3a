package archive

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

// script is a history from revision 2 on. "k=v" is a put, and "-k" a deletion.
type script struct {
	steps     string
	compacted int64
}

func (s script) last() int64 { return int64(len(strings.Fields(s.steps))) + 1 }

func (s script) at(revision int64) (keys map[string]*mvccpb.KeyValue, deleted map[string]int64) {
	keys, deleted = map[string]*mvccpb.KeyValue{}, map[string]int64{}
	for i, step := range strings.Fields(s.steps)[:revision-1] {
		now := int64(i) + 2
		key, value, isPut := strings.Cut(strings.TrimPrefix(step, "-"), "=")
		if !isPut {
			if delete(keys, key); now >= s.compacted {
				deleted[key] = now
			}
			continue
		}
		created := keys[key].GetCreateRevision()
		if created == 0 {
			created = now
		}
		keys[key] = &mvccpb.KeyValue{Key: []byte(key), Value: []byte(value), CreateRevision: created, ModRevision: now}
	}
	return keys, deleted
}

func (s script) State(context.Context) (State, error) { return State{Revision: s.last()}, nil }

func (s script) Range(_ context.Context, revision int64, each func(*mvccpb.KeyValue) bool) error {
	if revision < s.compacted {
		return ErrCompacted
	}
	keys, _ := s.at(revision)
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		if !each(keys[key]) {
			break
		}
	}
	return nil
}

func (s script) KeyAt(_ context.Context, key string, revision int64) (*mvccpb.KeyValue, error) {
	if revision < s.compacted {
		return nil, ErrCompacted
	}
	keys, _ := s.at(revision)
	return keys[key], nil
}

func (s script) contents() *Contents {
	keys, deleted := s.at(s.last())
	c := &Contents{Revision: s.last(), Records: map[string][]byte{}, Deleted: deleted, Compacted: s.compacted}
	for key, kv := range keys {
		c.Records[key], _ = proto.Marshal(kv)
	}
	return c
}

func TestCompare_TellsWritesFromOtherDifferences(t *testing.T) {
	for name, c := range map[string]struct {
		kept, cluster script
		applied       int64
		corrupt       bool
		want          string
	}{
		"a fork":                          {kept: script{steps: "a=1 b=1 c=1 -a d=1 e=1"}, cluster: script{steps: "a=1 b=1 c=1 x=1 b=2 -c"}, want: "-a d e"},
		"a key was created again":         {kept: script{steps: "a=1 -a b=1"}, cluster: script{steps: "a=1 -a a=2"}, want: "b"},
		"a compacted fork":                {kept: script{"a=1 -a b=1 c=1", 4}, cluster: script{steps: "a=1 x=1 y=1 z=1"}, want: "-a:unknown -x:unknown b c"},
		"only the log has it":             {kept: script{steps: "a=1 b=1 c=1 -a"}, cluster: script{steps: "a=1"}, applied: 3, want: "-a:log b c:log"},
		"a damaged value":                 {kept: script{steps: "a=9 b=1"}, cluster: script{steps: "a=1 b=1 c=1"}, want: "a:damage"},
		"a damaged key":                   {kept: script{steps: "A=1 b=1"}, cluster: script{steps: "a=1 b=1 c=1"}, want: "-a:damage A:damage"},
		"the last key is damaged":         {kept: script{steps: "a=1 B=1"}, cluster: script{steps: "a=1 b=1 c=1"}, corrupt: true, want: "-b:damage B:damage"},
		"CORRUPT, and compacted since":    {kept: script{steps: "a=1 b=9"}, cluster: script{"a=1 b=1 a=2", 4}, corrupt: true, want: "a:unknown b:damage"},
		"CORRUPT, and the cluster behind": {kept: script{steps: "a=1 b=1"}, cluster: script{steps: "a=1"}, corrupt: true, want: "b"},
	} {
		contents, got, writes := c.kept.contents(), []string{}, 0
		if contents.Applied = c.applied; c.corrupt {
			contents.Alarms = []*etcdserverpb.AlarmMember{{Alarm: etcdserverpb.AlarmType_CORRUPT}}
		}
		f, err := contents.Compare(t.Context(), c.cluster, func(m Missing) {
			text := m.Key
			if m.Then == nil {
				text = "-" + text
			}
			if m.OnlyLogged {
				text += ":log"
			}
			if m.Cause == CauseWrite {
				writes++
			} else {
				text += fmt.Sprint(":", m.Cause)
			}
			got = append(got, text)
		})
		if err != nil || strings.Join(got, " ") != c.want || f.Missing != writes || f.IsProof() {
			t.Errorf("%s: %q, want %q; it %v: %v", name, got, c.want, f, err)
		}
	}
}

// compacting compacts its history when a request for a page of keys is due, as Kubernetes does
// every five minutes.
type compacting struct {
	script
	keys, to int64 // it compacts up to a revision after it has returned that many keys
}

func (c *compacting) Range(ctx context.Context, revision int64, each func(*mvccpb.KeyValue) bool) error {
	var isGone bool
	err := c.script.Range(ctx, revision, func(kv *mvccpb.KeyValue) bool {
		if c.keys--; c.keys < 0 {
			c.compacted = c.to
		}
		isGone = revision < c.compacted
		return !isGone && each(kv)
	})
	if isGone {
		return ErrCompacted
	}
	return err
}

func TestCompare_ContinuesAfterCompaction(t *testing.T) {
	kept := script{steps: "a=1 b=1 c=1 d=9 a=9"}
	for keys := range int64(12) {
		cluster := &compacting{script{steps: "a=1 b=1 c=1 d=1 x=1 y=1 z=1"}, keys, 8}
		var got []string
		f, err := kept.contents().Compare(t.Context(), cluster, func(m Missing) { got = append(got, m.Key) })
		if err != nil || strings.Join(got, " ") != "a d" || f.Missing != 2 {
			t.Errorf("compacted after %d keys: found %q; it %v: %v", keys, got, f, err)
		}
	}
}
