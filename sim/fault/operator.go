package fault

import (
	"strconv"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/internal/operator"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
)

// The commands that an operator runs although no report asks for them.
const (
	restoreNewest = "restore"
	restoreAt     = "restore to a point in time"
	restoreKept   = "undo a restore"
	recoverAnyway = "recover"
	revertKeys    = "revert"
)

func drawCommand(f *Injector, s *plan.Random, e *plan.Fault) bool {
	e.Size = 20 + s.Below(300)
	return oneOf(restoreNewest, restoreAt, restoreAt, restoreKept, restoreKept, recoverAnyway, revertKeys, revertKeys)(f, s, e)
}

// runCommand is an operator who acts in the middle of other faults. He confirms one in three plans with a warning.
func runCommand(f *Injector, n *world.Node, e plan.Fault) {
	w := f.world
	if w.Plan.Archive == 0 || w.Served() == nil {
		return
	}
	order := &world.Order{Recover: e.What == recoverAnyway, Revert: e.What == revertKeys, Careful: e.Size%3 != 0}
	switch e.What {
	case restoreAt, revertKeys:
		order.At(w, time.Duration(e.Size)*time.Second)
	case restoreKept:
		kept := n.LastReplaced()
		if kept == 0 {
			return
		}
		order.Request.Kept, order.Request.Target.Cluster = true, archive.ClusterID(kept)
	}
	f.record(e)
	operator.NewHands(w, plan.NewRandom(w.Plan.Seed, "hands/"+strconv.Itoa(e.Size))).Type(n, order, nil)
}

// drawDeathInRestore draws the host that dies, and in Size after how many seconds.
func drawDeathInRestore(f *Injector, s *plan.Random, e *plan.Fault) bool {
	e.Other, e.Size = f.someNode(s).Number, s.Below(1<<s.Below(7))
	return oneOf(restoreNewest, restoreAt)(f, s, e)
}

func dieInRestore(f *Injector, n *world.Node, e plan.Fault) {
	w := f.world
	if w.Plan.Archive == 0 || w.Served() == nil {
		return
	}
	f.record(e)
	order := &world.Order{Thinks: 30 * time.Second}
	if e.What == restoreAt {
		order.At(w, time.Minute)
	}
	errand := w.Begin(n, order, nil)
	die := func() {
		if victim := w.RunningNode(e.Other); victim != nil && f.active {
			breakInstance(victim, awsfake.Dead, f.isNoticed(victim))
		}
	}
	var watch func()
	watch = func() {
		switch {
		case errand.Applied:
			w.At(time.Duration(e.Size)*time.Second, die)
		case !errand.Done:
			w.At(time.Second, watch)
		}
	}
	watch()
}

// The forms of damage to an object of the archive.
const (
	emptied = "emptied"
	cutOff  = "cut off"
	flipped = "a bit flipped"
)

func drawArchiveDamage(f *Injector, s *plan.Random, e *plan.Fault) bool {
	e.Size = s.Below(1 << s.Below(8)) // mostly a recent object, because a restore needs those
	return oneOf(emptied, cutOff, flipped)(f, s, e)
}

func damageArchive(f *Injector, _ *world.Node, e plan.Fault) {
	damaged := f.world.DamageArchive(e.Size, func(data []byte) []byte {
		switch e.What {
		case emptied:
			return nil
		case cutOff:
			return data[:len(data)/2]
		}
		data[len(data)-2] ^= 1
		return data
	})
	if damaged {
		f.record(e)
	}
}

func deleteClaim(f *Injector, _ *world.Node, e plan.Fault) {
	f.record(e)
	f.world.DeleteClaim()
}

// drawAccess draws the order, and in Size the application.
func drawAccess(f *Injector, s *plan.Random, e *plan.Fault) bool {
	e.Size = s.Below(2)
	return oneOf(world.Admit, world.Narrow, world.ReadOnly, world.RemoveRole, world.Dismiss, world.Leak, world.Unlimit)(f, s, e)
}

func changeAccess(f *Injector, _ *world.Node, e plan.Fault) {
	if f.world.OrderAccess(e.What, "app"+strconv.Itoa(e.Size)) {
		f.record(e)
	}
}
