package world

import (
	"context"
	"slices"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// statusAt returns the instance at an address, if its daemon responds to this instance on the status
// port; else nil. That needs no etcd on either. A partition cuts it together with the client port.
func (n *Node) statusAt(address string) *Node {
	w := n.World
	running := w.Running()
	i := slices.IndexFunc(running, func(other *Node) bool { return other.Address == address })
	if i < 0 {
		return nil
	}
	other := running[i]
	isOpen := w.Plan.Stack && !n.Etcd.IsCutFrom(other.Etcd) // other daemons serve their status on loopback
	if other.Daemon.Agent == nil || other.Daemon.Paused || other != n && !isOpen {
		return nil
	}
	return other
}

// askCopies implements operation.Ports.Copies.
func (n *Node) askCopies(_ context.Context, address string) ([]states.DataCopy, error) {
	if other := n.statusAt(address); other != nil {
		return other.Etcd.Copies(), nil
	}
	return nil, errNoDaemon
}

// daemons implements [effects.Daemons].
type daemons struct{ *Node }

func (n daemons) Ask(_ context.Context, address string) effects.PeerDaemon {
	other := n.statusAt(address)
	if other == nil {
		return effects.PeerDaemon{}
	}
	f := other.Daemon.Effects.Observe()
	return effects.PeerDaemonOf(other.Etcd.Disk().Inspect().State, f.Served(), f.Rebooted, f.Group.Forgotten(), f.Now)
}
