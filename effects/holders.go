package effects

import (
	"context"
	"slices"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// askHolders asks the daemons of the other instances whether they have data. On its peer port,
// a member whose etcd does not start looks like an empty instance.
func (e *Effects) askHolders() task {
	holders, before := states.Holders{At: e.Now()}, e.facts.Holders.Instances
	peers := slices.DeleteFunc(slices.Clone(e.facts.Peers), func(p states.Peer) bool {
		return e.PeerDisk == nil || !states.IsInstanceID(p.InstanceID) // the hosts of --join run no daemon
	})
	return func(ctx context.Context) (func(), error) {
		disks := make([]states.DiskState, len(peers))
		e.Parallel(len(peers), func(i int) { disks[i] = e.PeerDisk(ctx, peers[i].Address) })
		for i, disk := range disks {
			switch id := peers[i].InstanceID; {
			case disk == states.DiskEmpty:
				holders.Empty = append(holders.Empty, id)
			case disk != states.DiskUnknown || slices.Contains(before, id): // a daemon that restarts keeps its data
				holders.Instances = append(holders.Instances, id)
			}
		}
		return func() { e.facts.Holders = holders }, nil
	}
}
