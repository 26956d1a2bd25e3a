package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
)

// Call is a call of a daemon to AWS or etcd.
type Call struct {
	daemon *daemon
	kind   callKind
	region int   // of a call to AWS, as an index in [world.Regions]
	err    error // of a call to AWS
}

// callKind is a kind of call that has a budget.
type callKind uint8

const (
	callOther callKind = iota // without a budget
	callGroups
	callOwn
	callInstances
	callZones
	callZone
	callRecords
	callChange
	callGetObject
	callPutObject
	callMembers
	callKeys
	callStatus
	callEdit
	callStart
	callKinds
)

// budgetWindow is the time that a budget is for.
const budgetWindow = 5 * time.Minute

// budgets are how many calls a daemon makes in five minutes at most, also while something fails. AWS is asked once a second at most, with
// two pages at most where nothing else is said; its limits are per account and action, and a group of five shares them with others. etcd is
// asked every 150 ms at most, and again after each command; a lane rests for 100 ms after a failure. A server that keeps exiting is started
// with delays that double up to 30 s, of which the jitter takes a quarter.
var budgets = [callKinds]struct {
	name    string
	most    uint16
	retries bool // the daemon waits after each failure, twice as long each time
}{
	callGroups:    {"DescribeAutoScalingGroups", 330, true},
	callOwn:       {"DescribeAutoScalingInstances", 440, false}, // once for each look at the metadata, every 3 s, and at a group that does not list the instance
	callInstances: {"DescribeInstances", 1650, true},            // each can take a page for each of up to five members
	callZones:     {"ListHostedZonesByName", 330, true},
	callZone:      {"GetHostedZone", 330, true},
	callRecords:   {"ListResourceRecordSets", 660, true},
	callChange:    {"ChangeResourceRecordSets", 330, true},
	callGetObject: {"GetObject", 330, true},
	callPutObject: {"PutObject", 330, true},
	callMembers:   {"Members", 4000, false},
	callKeys:      {"Keys", 20000, false},   // of each of up to five members
	callStatus:    {"Status", 20000, false}, // of each of up to five members
	callEdit:      {"changes of etcd", 1500, false},
	callStart:     {"starts of its server", 25, false}, // after the server exited by itself; the upgrade lock limits the others
}

var callsOfAWS = func() map[string]callKind {
	m := map[string]callKind{}
	for c := callGroups; c <= callPutObject; c++ {
		m[budgets[c].name] = c
	}
	return m
}()

// calls are how many calls of each kind a daemon has made since the window began, and how many in a row have failed.
type calls struct {
	begun time.Duration
	made  [callKinds]uint16
	rows  [len(world.Regions)][callKinds]struct { // a response of one region says nothing about another
		begun  time.Duration
		failed int
	}
}

// failsToDescribe reports whether the last request for the group or the instances of a region has failed.
func (c *calls) failsToDescribe(region int) bool {
	return c.rows[region][callGroups].failed+c.rows[region][callInstances].failed > 0
}

// checksOfCalls are those that look at calls. Calls are most of what happens in a run, so the others are not even asked.
var checksOfCalls = slices.DeleteFunc(slices.Clone(checks), func(k Check) bool { return k.Call == nil })

// count asks the checks after a call to etcd.
func (d *daemon) count(kind callKind) { d.countIn(0, kind, nil) }

// countIn asks the checks after a call to a region.
func (d *daemon) countIn(region int, kind callKind, err error) {
	for i := range checksOfCalls {
		k := &checksOfCalls[i]
		if err := k.Call(&Call{d, kind, region, err}); err != nil {
			d.world.Fail(k.ID, "%v", err)
		}
	}
}

// keepsBudget is C9.
func keepsBudget(c *Call) error {
	d := c.daemon
	made, now := &d.calls, d.world.Now
	if now-made.begun >= budgetWindow {
		made.begun = now
		made.made = [callKinds]uint16{}
	}
	made.made[c.kind]++
	name := budgets[c.kind].name
	if n := made.made[c.kind]; name != "" && n > budget(&d.world.Plan, c.kind) {
		if d.excuses(secondDaemon, c.kind == callStart && d.node.Second != nil) { // each undoes the halt of the other
			made.made[c.kind] = 0
			return nil
		}
		return fmt.Errorf("%s: %d calls of %s in %s", d.node, n, name, now-made.begun)
	}
	row := &made.rows[c.region][c.kind]
	if c.err == nil || !budgets[c.kind].retries {
		row.failed = 0
		return nil
	}
	if row.failed == 0 {
		row.begun = now
	}
	row.failed++
	if lasted := now - row.begun; row.failed > maxFailed(lasted) {
		return fmt.Errorf("%s: %d failed calls of %s in a row in %s", d.node, row.failed, name, lasted)
	}
	return nil
}

// budget is how many calls of a kind a daemon can make. Each region has limits of its own.
func budget(p *plan.Plan, c callKind) uint16 {
	most := budgets[c].most
	if c == callGroups || c == callInstances {
		most *= uint16(max(1, p.Regions))
	}
	return most
}

// maxFailed is how many calls of a kind can fail in a row. A source rests after each failure, twice as long each time up to 30 s, and is
// asked at once after each command of its lane, which rests in the same way: six in half a minute for each, some for clocks that run too
// fast, and then one for each rest.
func maxFailed(lasted time.Duration) int { return 16 + 2*int(lasted/(30*time.Second)) }
