package operation

import (
	"cmp"
	"context"
	"fmt"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// sample is the metrics of one member at one time.
type sample struct {
	effects.EtcdMetrics
	err error
}

// checkClients prints the traffic of members, and refuses if clients may use one. own is the number
// of streams that belong to the daemons. hint tells the operator where to move the clients.
func (m *Migrate) checkClients(ctx context.Context, side string, members []states.Member, own int, hint string) error {
	if len(members) == 0 {
		return nil
	}
	var used, unknown bool
	m.Person.Say(fmt.Sprintf("Client traffic of %s in %s:", side, m.Observe))
	before := m.sample(ctx, members)
	m.Clock.Sleep(ctx, m.Observe)
	for i, after := range m.sample(ctx, members) {
		member, text := &members[i], "none"
		requests := after.Requests - before[i].Requests
		if reads := after.ClientReads - before[i].ClientReads; reads > 2 { // a sample can split a daemon's requests
			requests += reads
		}
		streams := int(min(before[i].Streams, after.Streams)) // a daemon renews its lease through a short one
		streams, own = max(0, streams-own), max(0, own-max(0, streams))
		switch err := cmp.Or(before[i].err, after.err); {
		case err != nil && member.Health != states.Yes:
			text = "none, because it is down"
		case err != nil:
			text, unknown = "unknown: "+err.Error(), true
		case requests > 0 || streams > 0:
			text, used = fmt.Sprintf("%.0f requests, %d open watch or lease streams", requests, streams), true
		}
		m.Person.Say(fmt.Sprintf("  %s (%s): %s", cmp.Or(member.Name, "not started"), member.Address, text))
	}
	switch {
	case m.Force:
	case used:
		return refuse("clients may still use "+side+": nothing was changed", hint)
	case unknown:
		return refuse("clients may still use "+side+", whose traffic could not be measured: nothing was changed",
			"check that /metrics responds at their client URLs, and run this again; if no client uses them, add --force")
	}
	return nil
}

func (m *Migrate) sample(ctx context.Context, members []states.Member) []sample {
	list := make([]sample, len(members))
	m.Parallel(len(members), func(i int) { list[i].EtcdMetrics, list[i].err = m.Metrics(ctx, members[i].ClientURL) })
	return list
}
