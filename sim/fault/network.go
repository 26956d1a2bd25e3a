package fault

import (
	"github.com/etcd-appliance/etcd-appliance/sim/etcdfake"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
)

// The forms of partitions.
const (
	completely = "wholly"
	outbound   = "outbound"
	inbound    = "inbound"
	peerPort   = "peer port"
	clientPort = "client port"
)

// partition cuts an instance off from all others, or from the one that the fault names.
func partition(f *Injector, n *world.Node, e plan.Fault) {
	ports := etcdfake.AllPorts
	switch e.What {
	case peerPort:
		ports = etcdfake.PeerPort
	case clientPort:
		ports = etcdfake.ClientPort
	}
	var cuts []etcdfake.Break
	for _, other := range f.world.Nodes {
		if other == n || e.Other > 0 && other.Number != e.Other {
			continue
		}
		if e.What != inbound {
			cuts = append(cuts, etcdfake.Break{From: n.Address, To: other.Address, Ports: ports})
		}
		if e.What != outbound {
			cuts = append(cuts, etcdfake.Break{From: other.Address, To: n.Address, Ports: ports})
		}
	}
	f.cut(n, e, cuts)
}

func drawPartition(f *Injector, s *plan.Random, e *plan.Fault) bool {
	return oneOf(completely, completely, outbound, inbound, peerPort, clientPort)(f, s, e)
}

func drawLink(f *Injector, s *plan.Random, e *plan.Fault) bool {
	return drawOther(f, s, e) && drawPartition(f, s, e)
}

func cutZone(f *Injector, n *world.Node, e plan.Fault) {
	f.cut(nil, e, f.world.Network.Between(func(a, b *world.Node) bool { return (zoneOf(a) == zoneOf(n)) != (zoneOf(b) == zoneOf(n)) }))
}

func cutRegion(f *Injector, _ *world.Node, e plan.Fault) {
	f.cut(nil, e, f.world.Network.Between(func(a, b *world.Node) bool { return a.Region != b.Region }))
}

// drawRegion draws a region, if there are several.
func drawRegion(f *Injector, s *plan.Random, e *plan.Fault) bool {
	if f.world.Plan.Regions < 2 {
		return false
	}
	e.What = world.Regions[s.Below(len(world.Regions))]
	return true
}

// cut cuts connections until the fault ends.
func (f *Injector) cut(n *world.Node, e plan.Fault, cuts []etcdfake.Break) {
	var restore func()
	if len(cuts) > 0 && f.begin(n, e, func() { restore() }) {
		restore = f.world.Network.Cut(cuts)
	}
}
