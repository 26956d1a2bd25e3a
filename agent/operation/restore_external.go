package operation

import (
	"context"
	"errors"
	"slices"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// askExternal returns an error if an external member responds, and else those that may run nevertheless.
// The daemon has no current member list while it is cut off, or has not joined.
func (r *restoration) askExternal(ctx context.Context) (silent []string, err error) {
	external := slices.DeleteFunc(slices.Clone(r.members), func(m states.ClaimMember) bool {
		isItsInstance := func(in states.ClaimMember) bool { return in.Address == m.Address } // a member has no name before its first start
		return states.IsInstanceID(m.ID) || slices.ContainsFunc(r.daemon.Instances, isItsInstance)
	})
	answers, failed := make([]effects.PeerAnswer, len(external)), make([]error, len(external))
	r.Parallel(len(external), func(i int) { answers[i], failed[i] = r.Peers.Ask(ctx, external[i].Address) })
	for i, err := range failed {
		if err == nil && answers[i].ClusterID == r.old {
			return nil, refuseExternal()
		}
		if err != nil && !errors.Is(err, effects.ErrRefused) {
			silent = append(silent, external[i].Address)
		}
	}
	return silent, nil
}

// recheckExternal returns an error if an external member may run of which the plan has not warned.
func (r *restoration) recheckExternal(ctx context.Context) error {
	silent, err := r.askExternal(ctx)
	for _, address := range silent {
		if !slices.Contains(r.silent, address) {
			return refuse("the external member at "+address+" no longer refuses connections, and may be running", runAgain)
		}
	}
	return err
}
