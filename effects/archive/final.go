package archive

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	bolt "go.etcd.io/bbolt"
)

// finalDir has the final states of members, and the proofs that follow from them.
const finalDir = "final/"

// FinalState records what a member had applied when its server stopped for good. A member
// acknowledges only applied writes, so the final states of all voters bound the acknowledged writes
// of a cluster.
type FinalState struct {
	Format   int      `json:"format"`
	Instance string   `json:"instance"`
	Revision int64    `json:"revision"`
	Index    uint64   `json:"index"`  // the raft index of the last applied entry
	Voters   []string `json:"voters"` // the instance IDs of the voters at Index
}

// FinalState returns the state of the database, without the instance.
func (s *Stopped) FinalState() (state FinalState, err error) {
	err = s.db.View(func(tx *bolt.Tx) error {
		meta, members := tx.Bucket(metaBucket), tx.Bucket(membersBucket)
		if meta == nil || members == nil || len(meta.Get(appliedKey)) != 8 {
			return fmt.Errorf("%s does not show its members", s.db.Path())
		}
		state.Revision = latest(tx)
		state.Index = binary.BigEndian.Uint64(meta.Get(appliedKey))
		return members.ForEach(func(_, value []byte) error {
			var m struct { // etcd's membership.Member
				Name      string `json:"name"`
				IsLearner bool   `json:"isLearner"`
			}
			if err := json.Unmarshal(value, &m); err != nil {
				return fmt.Errorf("read a member: %w", err)
			}
			if !m.IsLearner {
				state.Voters = append(state.Voters, m.Name)
			}
			return nil
		})
	})
	return state, err
}

// StoreFinalState adds the final state of a member of a cluster.
func StoreFinalState(ctx context.Context, store Store, cluster uint64, state FinalState) error {
	state.Format = Version
	name := fmt.Sprintf("%s%s/%s-%020d.json", finalDir, ClusterID(cluster), state.Instance, state.Index)
	return createJSON(ctx, store, name, state)
}

// finalStates holds the objects that [finalDir] has for a cluster.
type finalStates struct {
	states []FinalState
	proofs []string // the names of the proofs; see [proofName]
}

// proofName returns the empty object which says that a successor has every write of a cluster.
func proofName(cluster, successor uint64) string {
	return finalDir + ClusterID(cluster) + "/all-in-" + ClusterID(successor)
}

// readFinalStates skips a damaged state, whose member then counts as unaccounted for.
func readFinalStates(ctx context.Context, store Store, cluster uint64) (f finalStates, err error) {
	objects, err := store.List(ctx, finalDir+ClusterID(cluster)+"/", "", "")
	if err != nil {
		return f, err
	}
	for _, o := range objects {
		if !strings.HasSuffix(o.Name, ".json") {
			f.proofs = append(f.proofs, o.Name)
			continue
		}
		text, err := readSmall(ctx, store, o.Name)
		if err != nil {
			return f, err
		}
		var state FinalState
		if json.Unmarshal(text, &state) == nil && state.Format == Version {
			f.states = append(f.states, state)
		}
	}
	return f, nil
}

// revision returns the last revision that any of the members has applied.
func (f *finalStates) revision() (last int64) {
	for _, s := range f.states {
		last = max(last, s.Revision)
	}
	return last
}

// unaccounted returns the last known voters that have no final state. It reports false if no voter
// is known.
func (f *finalStates) unaccounted() (voters []string, isKnown bool) {
	var newest uint64
	for _, s := range f.states {
		newest = max(newest, s.Index)
	}
	for _, s := range f.states {
		if s.Index == newest {
			voters = append(voters, s.Voters...)
		}
	}
	slices.Sort(voters)
	isKnown = len(voters) > 0
	hasState := func(voter string) bool {
		return slices.ContainsFunc(f.states, func(s FinalState) bool { return s.Instance == voter })
	}
	return slices.DeleteFunc(slices.Compact(voters), hasState), isKnown
}

func createJSON(ctx context.Context, store Store, name string, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return createIfAbsent(ctx, store, name, bytes.NewReader(append(text, '\n')))
}

// readSmall returns the first 64 KiB of an object.
func readSmall(ctx context.Context, store Store, name string) ([]byte, error) {
	in, err := store.Get(ctx, name)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	defer in.Close()
	text, err := io.ReadAll(io.LimitReader(in, 64<<10))
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	return text, nil
}
