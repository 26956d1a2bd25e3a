package fault

import (
	"strings"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// A point is the site at which faults strike a command of the rules, right before and after its effect.

// The requests that store a record in the archive. Events and snapshots are too many to be points.
const (
	putRemoval    = "archive PutObject of a removal"
	putUsers      = "archive PutObject of the users"
	putVolumes    = "archive PutObject of the volumes"
	putFinalState = "archive PutObject of a final state"
	putNotice     = "archive PutObject of a notice"
)

// recordPoints are these points, by the start of the object's name (docs/dev/archive-format.md).
var recordPoints = []struct{ prefix, site string }{
	{"access/removed/", putRemoval}, {"access/copies/", putUsers}, {"volumes/", putVolumes},
	{"final/", putFinalState}, {"kept/", putNotice},
}

// siteOf returns the name by which plans know a call to AWS.
func siteOf(c awsfake.Call) string {
	object, isToArchive := world.ToArchive(c)
	if !isToArchive {
		return c.Action
	}
	for _, p := range recordPoints {
		if strings.HasPrefix(object, p.prefix) {
			return p.site
		}
	}
	return "archive " + c.Action
}

// Execute strikes a daemon right before and after a local command that has no point at a port.
func (f *Injector) Execute(d *world.Daemon, c states.Command) (after func()) {
	if site := localPoint(c); site != "" {
		return f.Command(d, site)
	}
	return func() {}
}

func localPoints() (sites []string) {
	for _, c := range states.Commands() {
		if site := localPoint(c); site != "" {
			sites = append(sites, site)
		}
	}
	return sites
}

// localPoint returns the point at which [Injector.Execute] strikes a command; empty if it does not.
func localPoint(c states.Command) string {
	switch c.(type) {
	case states.UseKey:
		return "use key"
	case states.ShedClients:
		return "shed clients"
	case states.AdmitClients:
		return "admit clients"
	case states.EndWatches:
		return "end watches"
	case states.AnchorLocks:
		return "anchor locks"
	case states.StartArchive:
		return "start archive"
	case states.StopArchive:
		return "stop archive"
	case states.FinishArchive:
		return "finish archive"
	case states.VerifyArchive:
		return "verify archive"
	case states.BuildEarly:
		return "build early"
	}
	return ""
}
