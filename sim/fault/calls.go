package fault

import (
	"context"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/etcdfake"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
)

var (
	errInternal  = awsfake.Error("InternalError", "An internal error has occurred")
	errThrottled = awsfake.Error("RequestLimitExceeded", "Request limit exceeded.")
	errOutage    = awsfake.Error("ServiceUnavailable", "Service is unavailable")
)

// reads are the calls that can get an old answer.
var reads = []string{"Describe", "List"}

// ChangesOfAWS are the calls that change something in AWS.
var ChangesOfAWS = []string{
	"ChangeResourceRecordSets", "PutObject", "RecordLifecycleActionHeartbeat", "CompleteLifecycleAction", "SetInstanceHealth",
	"AuthorizeSecurityGroupIngress", "RevokeSecurityGroupIngress", "RebootInstances",
	putRemoval, putUsers, putVolumes, putFinalState, putNotice,
}

// ChangesOfEtcd are the calls that change something in etcd.
var ChangesOfEtcd = []string{
	"AddMember", "UpdateMember", "RemoveMember", "PromoteMember", "MoveLeader", "HoldLock", "ReleaseLock", "Swap",
	"Advance", "Compact", "Defragment", "Disarm", "EnableAuth", "ChangeUsers", "RaiseAlarm",
}

// commands are what a daemon can die right after.
var commands = slices.Concat(ChangesOfAWS, localPoints(), []string{
	"add member", "update member", "remove member", "promote member", "move leader", "advance log", "defragment", "disarm", "start etcd", "stop etcd",
	"take " + effects.UpgradeLockKey, "release " + effects.UpgradeLockKey, "take " + effects.UpgradeHaltKey, "release " + effects.UpgradeHaltKey,
	"take " + effects.HistoryKey, "take " + effects.MigrationKey, "compact", "raise alarm",
	"enable authentication", "change users", "write receipt", "record certificates",
	"set data aside", "delete what was set aside", "keep data", "record start", "record joined", "restore data",
})

// pausable is where a daemon can be paused: at its questions and before its commands. Between a command and its call it decides nothing.
var pausable = append([]string{"Describe", "List", "Get", "HoldLock", "ReleaseLock", "Status", "Members", "Ask"}, commands...)

// changes are the calls and commands that change something. There are few, so plans know them by their number, whenever they come.
// Questions are asked all the time, so plans know them by their time.
var changes = func() map[string]bool {
	all := map[string]bool{"hold lock": true, "release lock": true}
	for _, names := range [][]string{ChangesOfAWS, ChangesOfEtcd, commands} {
		for _, name := range names {
			all[name] = true
		}
	}
	return all
}()

// IsCommand reports whether a site is a command of a daemon, and not a call that is part of one. Changes of AWS are both.
func IsCommand(site string) bool { return changes[site] && !slices.Contains(ChangesOfEtcd, site) }

// caller is the daemon that makes a call; nil if no fault can strike it.
func (f *Injector) caller(id string) *world.Daemon {
	if !f.active || f.byHand || f.world.Repeating {
		return nil
	}
	if d := f.world.Acting; d != nil && d.Node.ID == id {
		return d // there can be a second one on the instance
	}
	if n := f.world.Node(id); n != nil {
		return n.Daemon
	}
	return nil
}

// AWSCall decides what happens to a call to AWS.
func (f *Injector) AWSCall(c awsfake.Call) awsfake.Fault {
	d := f.caller(c.Caller)
	if d == nil {
		return awsfake.Fault{}
	}
	if d.Late() {
		return awsfake.Fault{Err: context.DeadlineExceeded}
	}
	at := atAWS
	if c.Service == "imds" {
		at = atIMDS
	}
	e, ok := f.strikes(d.Node, at, siteOf(c))
	switch {
	case ok && f.interrupts(d, &e):
		return awsfake.Fault{}
	case f.world.Outage && at == atAWS:
		return awsfake.Fault{Err: errOutage}
	case ok && byName[e.Kind].spoil != nil:
		return byName[e.Kind].spoil(d, &e)
	default:
		return awsfake.Fault{}
	}
}

// Answered is called after a call to AWS took effect. A daemon that is to die after the call dies here.
func (f *Injector) Answered(c awsfake.Call) {
	if d := f.caller(c.Caller); d != nil && d.DiesAfter && changes[siteOf(c)] {
		f.crashAfter(d)
	}
}

func fail(err error) func(*world.Daemon, *plan.Fault) awsfake.Fault {
	return func(*world.Daemon, *plan.Fault) awsfake.Fault { return awsfake.Fault{Err: err} }
}

func loseAnswer(*world.Daemon, *plan.Fault) awsfake.Fault {
	return awsfake.Fault{Err: context.DeadlineExceeded, Apply: true}
}

func answerStale(_ *world.Daemon, e *plan.Fault) awsfake.Fault {
	return awsfake.Fault{Stale: time.Duration(e.For), OmitNewest: e.Omit}
}

func drawOmission(_ *Injector, s *plan.Random, e *plan.Fault) bool {
	e.Omit = s.Chance(0.2)
	return true
}

// delay lets a request take effect after its caller gave up. By then the caller can have done something else.
func delay(_ *world.Daemon, e *plan.Fault) awsfake.Fault {
	return awsfake.Fault{Err: context.DeadlineExceeded, ApplyAfter: time.Duration(e.For)}
}

func hangCall(d *world.Daemon, e *plan.Fault) awsfake.Fault {
	d.CallHangs = true
	return awsfake.Fault{Err: context.DeadlineExceeded, Apply: e.What == applied}
}

// applied marks a call that took effect although its answer never comes.
const applied = "applied"

func drawApplied(_ *Injector, s *plan.Random, e *plan.Fault) bool {
	if s.Chance(0.5) {
		e.What = applied
	}
	return true
}

// EtcdCall decides what happens to a call to etcd.
func (f *Injector) EtcdCall(c etcdfake.Call) etcdfake.Fault {
	d := f.caller(c.Caller)
	if d == nil {
		return etcdfake.Fault{}
	}
	if d.Late() {
		return etcdfake.Fault{Err: etcdfake.Timeout}
	}
	e, ok := f.strikes(d.Node, atEtcd, string(c.Action))
	if !ok || f.interrupts(d, &e) {
		return etcdfake.Fault{}
	}
	d.CallHangs = d.CallHangs || e.Kind == EtcdHangs
	return etcdfake.Fault{Err: etcdfake.Timeout, Apply: e.Kind == EtcdLost || e.Kind == EtcdHangs && e.What == applied}
}

// Answer is how long an answer takes.
func (f *Injector) Answer(d *world.Daemon, timeout time.Duration) time.Duration {
	usual := d.Node.Delays.Between(time.Millisecond, 30*time.Millisecond)
	f.timeout = timeout
	if e, ok := f.strikes(d.Node, atAnswer, "answer"); ok {
		return time.Duration(e.For)
	}
	return usual
}

func drawDelay(f *Injector, s *plan.Random, e *plan.Fault) bool {
	e.For = plan.Span(s.Between(0, f.timeout))
	return true
}

// Boot is how long after its instance a daemon starts.
func (f *Injector) Boot(n *world.Node) time.Duration {
	after := n.Delays.Between(time.Second, 3*time.Second)
	if e, ok := f.strikes(n, atBoot, "boot"); ok {
		after += time.Duration(e.For)
	}
	return after
}
