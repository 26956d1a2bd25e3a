package effects

import (
	"context"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// PeerDaemon is what the daemon of another instance reports. It is zero if that does not respond.
type PeerDaemon struct {
	Disk       states.DiskState
	SeesQuorum bool
	// SinceReboot is how long ago an instance was rebooted, by its ID. The two clocks may differ.
	SinceReboot map[string]time.Duration
	Forgotten   []string // see [states.Group.Forgotten]
}

// PeerDaemonOf returns the report of a daemon whose clock shows now.
func PeerDaemonOf(disk states.DiskState, served states.Fact, rebooted map[string]time.Time, forgotten []string, now time.Time) PeerDaemon {
	d := PeerDaemon{Disk: disk, SeesQuorum: served == states.Yes, SinceReboot: map[string]time.Duration{}, Forgotten: forgotten}
	for id, at := range rebooted { // in any order: each has its own key
		d.SinceReboot[id] = now.Sub(at)
	}
	return d
}

// askHolders asks the daemons of the other instances whether they have data, and what they see. On
// its peer port, a member whose etcd does not start looks like an empty instance.
func (e *Effects) askHolders() task {
	holders, before := states.Holders{At: e.Now()}, e.facts.Holders.Instances
	peers := slices.DeleteFunc(slices.Clone(e.facts.Peers), func(p states.Peer) bool {
		return !states.IsInstanceID(p.InstanceID) // the hosts of --join run no daemon
	})
	return func(ctx context.Context) (func(), error) {
		daemons := make([]PeerDaemon, len(peers))
		e.Parallel(len(peers), func(i int) { daemons[i] = e.Daemons.Ask(ctx, peers[i].Address) })
		for i, d := range daemons {
			id := peers[i].InstanceID
			switch {
			case d.Disk == states.DiskEmpty:
				holders.Empty = append(holders.Empty, id)
			case d.Disk != states.DiskUnknown || slices.Contains(before, id): // a daemon that restarts keeps its data
				holders.Instances = append(holders.Instances, id)
			}
			if d.SeesQuorum {
				holders.SeesQuorum = id
			}
		}
		return func() {
			e.facts.Holders = holders
			if holders.SeesQuorum != "" {
				e.noteService(holders.At)
			}
			for _, d := range daemons {
				e.confirmAbsences(d.Forgotten)
				for id, since := range d.SinceReboot { // in any order: each has its own key
					e.noteReboot(id, holders.At.Add(-since))
				}
			}
		}, nil
	}
}

// confirmAbsences accepts another daemon's proof for the instances that this daemon misses too. The
// status port has no authentication, so its response alone proves nothing.
func (e *Effects) confirmAbsences(forgotten []string) {
	absent := slices.Clone(e.facts.Group.Absent) // earlier observations keep theirs
	for i := range absent {
		if slices.Contains(forgotten, absent[i].Key) {
			absent[i].Confirmed = true
		}
	}
	e.facts.Group.Absent = absent
}
