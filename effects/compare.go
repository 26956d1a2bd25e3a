package effects

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

var (
	// ErrDiffers is the error of [CompareData] if two members have different data.
	ErrDiffers = errors.New("the members have different data")
	// ErrIncomparable means that a member has compacted a revision that others have not.
	ErrIncomparable = errors.New("the data cannot be compared, because the members have compacted different revisions")
	// ErrNoHash means that a server is too old to return a hash of its data: the client port does since 3.3, the peer port since 3.4.
	ErrNoHash = errors.New("the data cannot be compared, because this version of etcd returns no hash of it")
)

const compareTimeout = 5 * time.Minute

// CompareData compares the data of members at the last revision that all of them have, which it returns. Members have parts of one history, so the one with the
// highest revision has all that the others have; but a damaged one can be the furthest. The function ask is like [Peers.Data].
func CompareData(ctx context.Context, members []string, ask func(ctx context.Context, member string, revision int64) (EtcdData, error)) (revision int64, err error) {
	if len(members) < 2 {
		return 0, nil // a server reads its whole database to answer
	}
	revision, data, err := dataOf(ctx, members, ask)
	if err != nil {
		return revision, err
	}
	for i, m := range members {
		switch first := data[0]; {
		case data[i].Compacted != first.Compacted:
			return revision, fmt.Errorf("%s and %s: %w", members[0], m, ErrIncomparable)
		case data[i].Hash != first.Hash:
			return revision, fmt.Errorf("%s and %s at revision %d: %w", members[0], m, revision, ErrDiffers)
		}
	}
	return revision, nil
}

// dataOf asks members for their data at the last revision that all of them have.
func dataOf(ctx context.Context, members []string, ask func(ctx context.Context, member string, revision int64) (EtcdData, error)) (revision int64, data []EtcdData, err error) {
	data = make([]EtcdData, len(members))
	revision = math.MaxInt64
	for i, m := range members {
		if data[i], err = ask(ctx, m, 0); err != nil {
			return 0, nil, fmt.Errorf("compare the data of the members: %w", err)
		}
		revision = min(revision, data[i].Revision)
	}
	for i, m := range members {
		if data[i].Revision > revision {
			if data[i], err = ask(ctx, m, revision); err != nil {
				return revision, nil, fmt.Errorf("compare the data of the members at revision %d: %w", revision, err)
			}
		}
	}
	return revision, data, nil
}

// compareVoters compares the data of the voters for [states.CompareData]. If one does not answer, nothing is known of any.
func (e *Effects) compareVoters() task {
	var ids []uint64
	var addresses []string
	for i := range e.facts.Cluster.Members {
		if m := &e.facts.Cluster.Members[i]; !m.Learner {
			ids, addresses = append(ids, m.ID), append(addresses, m.Address)
		}
	}
	return func(ctx context.Context) (func(), error) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), compareTimeout) // as for a change of the claim
		defer cancel()
		_, data, err := dataOf(ctx, addresses, e.Peers.Data)
		var members []states.MemberData
		for i, d := range data {
			members = append(members, states.MemberData{ID: ids[i], Compacted: d.Compacted, Hash: d.Hash})
		}
		return func() { e.facts.Upkeep.Compared = states.Comparison{At: e.Now(), Members: members} }, err
	}
}

// compareCopy executes [states.CompareCopy]. A server applies nothing while it hashes its database
// (mvcc/kvstore.go hashByRev), so the leader is spared unless something is wrong.
func (e *Effects) compareCopy(c states.CompareCopy) task {
	local := e.facts.Local()
	var pair, rest []states.Member
	for _, m := range e.facts.Cluster.Members {
		if m.ID == local.MemberID || m.ID == c.With {
			pair = append(pair, m)
		} else if !m.Learner && m.Health != states.No {
			rest = append(rest, m)
		}
	}
	const slowestRead = 500 << 20 // bytes a second: a cached file is hashed faster, and the transfer takes five times as long
	revision, limit := local.Revision, min(compareTimeout, 5*time.Second+time.Duration(local.Database.Size/slowestRead)*time.Second)
	return func(ctx context.Context) (func(), error) {
		ask := func(members []states.Member) ([]states.MemberData, error) {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
			defer cancel()
			return e.dataAt(ctx, members, revision)
		}
		data, err := ask(pair)
		if len(data) == 2 && data[0].Hash != data[1].Hash && data[0].Compacted == data[1].Compacted {
			var more []states.MemberData
			more, err = ask(rest)
			data = append(data, more...)
		}
		return func() { e.facts.Upkeep.Compared = states.Comparison{At: e.Now(), Members: data} }, err
	}
}

// dataAt returns the data of those members that respond, at a revision.
func (o *Options) dataAt(ctx context.Context, members []states.Member, revision int64) (list []states.MemberData, err error) {
	data, failed := make([]EtcdData, len(members)), make([]error, len(members))
	o.Parallel(len(members), func(i int) { data[i], failed[i] = o.Peers.Data(ctx, members[i].Address, revision) })
	for i, d := range data {
		if failed[i] == nil {
			list = append(list, states.MemberData{ID: members[i].ID, Compacted: d.Compacted, Hash: d.Hash})
		}
	}
	return list, errors.Join(failed...)
}

func (e *Effects) raiseCorrupt(endpoints []string) task {
	return silent(func(ctx context.Context) error { return e.V3.RaiseCorrupt(ctx, endpoints) })
}

func (e *Effects) consultArchive() {
	voters := slices.DeleteFunc(slices.Clone(e.facts.Cluster.Members), func(m states.Member) bool { return m.Learner })
	if e.Archive != nil {
		e.Archive.StartMatch(e.facts.Cluster.ID, func(ctx context.Context, revision int64) ([]states.MemberData, error) {
			ctx, cancel := context.WithTimeout(ctx, compareTimeout)
			defer cancel()
			return e.dataAt(ctx, voters, revision)
		})
	}
}
