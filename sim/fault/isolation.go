package fault

import (
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/internal/operator"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
)

// What an isolated availability zone loses, besides the other instances and the clients outside.
const (
	losesNothing = "network"
	losesAPIs    = "network, APIs"
	losesChecks  = "network, APIs, status checks"
)

// drawIsolation draws the second instance whose availability zone is isolated too, and in Size the
// minutes after which an operator runs recover. The guarantees have neither.
func drawIsolation(f *Injector, s *plan.Random, e *plan.Fault) bool {
	if f.world.Plan.Tier != plan.Guarantees && s.Chance(0.6) {
		e.Other, e.Size = f.someNode(s).Number, s.Below(4)
		e.For = max(e.For, plan.Span(10*time.Minute)) // an operator needs that time
	}
	return oneOf(losesNothing, losesAPIs, losesChecks, losesChecks)(f, s, e)
}

func isolateZones(f *Injector, n *world.Node, e plan.Fault) {
	w := f.world
	zones := []string{zoneOf(n)}
	if other := w.RunningNode(e.Other); other != nil {
		zones = append(zones, zoneOf(other))
	}
	isInside := func(n *world.Node) bool { return slices.Contains(zones, zoneOf(n)) }
	if !f.isolate(isInside, e) {
		return
	}
	if e.Size > 0 {
		w.At(time.Duration(e.Size)*2*time.Minute, func() { f.recoverOutside(isInside) })
	}
}

// Isolate cuts instances off from all others and from AWS, until the faults end.
func (f *Injector) Isolate(inside []*world.Node) {
	isInside := func(n *world.Node) bool { return slices.Contains(inside, n) }
	f.isolate(isInside, plan.Fault{Kind: "zone isolated", What: losesAPIs, For: plan.Span(1000 * time.Hour)})
}

// isolate cuts the instances inside off until the fault ends, and reports whether it has begun.
func (f *Injector) isolate(isInside func(*world.Node) bool, e plan.Fault) bool {
	w := f.world
	end := w.Now + time.Duration(e.For)
	var restore func()
	if !f.begin(nil, e, func() { restore() }) {
		return false
	}
	restore = w.Network.Isolate(isInside, func(n *world.Node) {
		if strings.HasPrefix(e.What, losesAPIs) {
			w.Cloud.Refuse(awsfake.Silence, awsfake.Who{Caller: n.ID}, end-w.Now)
		}
		if e.What == losesChecks {
			n.MayEndUntil = end + time.Minute
			w.Cloud.FailHealthCheck(n.ID, end-w.Now)
		}
	})
	return true
}

// drawMajorityIsolation draws in Size the minutes after which somebody terminates the majority. The
// guarantees do not have that.
func drawMajorityIsolation(f *Injector, s *plan.Random, e *plan.Fault) bool {
	e.What = losesChecks
	if f.world.Plan.Tier != plan.Guarantees && s.Chance(0.5) {
		e.Size = 1 + s.Below(5)
	}
	return true
}

// isolateMajority cuts all other instances off from this one, from later ones and from AWS. They
// fail their status checks and keep serving, also for a while after they are terminated.
func isolateMajority(f *Injector, outside *world.Node, e plan.Fault) {
	w := f.world
	inside := slices.DeleteFunc(w.Running(), func(n *world.Node) bool { return n == outside })
	if !f.isolate(func(n *world.Node) bool { return slices.Contains(inside, n) }, e) || e.Size == 0 {
		return
	}
	w.At(time.Duration(e.Size)*time.Minute, func() {
		if !f.active {
			return
		}
		w.Cloud.ShutDownSlowly(90*time.Second, time.Second)
		for _, n := range inside {
			f.endInstance(n)
		}
	})
}

// recoverOutside is an operator who takes the silent members for lost, and confirms every warning.
// He does not override a refusal.
func (f *Injector) recoverOutside(isInside func(*world.Node) bool) {
	w := f.world
	outside := slices.DeleteFunc(w.Running(), isInside)
	if f.active && len(outside) > 0 && w.Served() != nil && !w.Plan.Old {
		operator.NewHands(w, plan.NewRandom(w.Plan.Seed, "hands/isolation")).Type(outside[0], &world.Order{Recover: true}, nil)
	}
}

func zoneOf(n *world.Node) string {
	in, _ := n.World.Cloud.Instance(n.ID)
	return in.Zone
}
