package fault

import (
	"fmt"
	"math/bits"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
)

// class is a class of faults: a line of the table.
type class struct {
	name plan.Kind // as in plan files
	at   place     // what it strikes
	does string    // what happens, for people

	tampers bool // only the tier of tampering has it

	share float64       // of the runs that have it; 0: only if it is asked for
	rate  between       // how often: a chance for each call, or the mean seconds between two
	least time.Duration // how long one lasts: from least to most
	most  time.Duration // 0: it is over at once

	needs []plan.Kind // classes without which it has no effect
	acts  []string    // how the names of the calls or commands begin that it strikes; nil: all
	draw  drawFunc    // chooses the details; nil: there are none

	happen happenFunc                                     // makes a fault of the world
	spoil  func(*world.Daemon, *plan.Fault) awsfake.Fault // makes a fault of a call to AWS
}

// between are the bounds that a run draws its rate from.
type between struct{ low, high float64 }

type (
	// drawFunc sets the details of a fault. It returns false if the fault is impossible now. Everything that is random belongs here, and
	// goes into the plan.Fault, so that a replay is the same run.
	drawFunc func(*Injector, *plan.Random, *plan.Fault) bool
	// happenFunc makes a fault. It calls record or begin, unless the fault is impossible now. The node is nil if the fault strikes the group
	// or the zone.
	happenFunc func(*Injector, *world.Node, plan.Fault)
)

// place is what a class strikes: kinds of calls, or a part of the world.
type place uint16

const (
	atAWS      place = 1 << iota // calls to AWS
	atIMDS                       // calls to the instance metadata service
	atEtcd                       // calls to etcd
	atCommand                    // commands of a daemon, right before they take effect
	atAnswer                     // answers on their way to the daemon
	atBoot                       // boots of instances
	onDaemon                     // a daemon, at any time
	onInstance                   // an instance and its disk
	onEtcd                       // etcd servers
	onNetwork                    // connections between instances
	onGroup                      // the group, or the whole cluster
	onZone                       // the hosted zone

	atCalls = atAWS | atIMDS | atEtcd | atCommand | atAnswer | atBoot
)

// callPlaces are the places in atCalls. Each has a list of its own in the Injector, so that a call asks only the classes that can strike it.
var callPlaces = [...]place{atAWS, atIMDS, atEtcd, atCommand, atAnswer, atBoot}

// index is the index of a single place in callPlaces, which begins with the first bit.
func (p place) index() int { return bits.TrailingZeros16(uint16(p)) }

var placeNames = [...]string{"AWS call", "metadata call", "etcd call", "command", "answer", "boot", "daemon", "instance", "etcd", "network", "group", "zone"}

func (p place) String() string {
	var names []string
	for i, name := range placeNames {
		if p&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}

// classes is the table. init fills it, since the functions in it use it.
var (
	classes []class
	byName  = map[plan.Kind]*class{}
)

// KindNamed finds a class of faults by its name.
func KindNamed(name string) (plan.Kind, error) {
	if byName[plan.Kind(name)] == nil {
		return "", fmt.Errorf("no class of fault is called %q", name)
	}
	return plan.Kind(name), nil
}

// StrikesCalls reports whether faults of the class strike calls and commands of daemons, and not the world.
func StrikesCalls(k plan.Kind) bool { return byName[k].at&atCalls != 0 }

// strikesNode reports whether a fault of the class strikes a single instance.
func strikesNode(k plan.Kind) bool { return byName[k].at&(onGroup|onZone) == 0 }

// strikes reports whether the class strikes calls or commands of this name.
func (c *class) strikes(site string) bool {
	if c.acts == nil {
		return true
	}
	for _, a := range c.acts {
		if strings.HasPrefix(site, a) {
			return true
		}
	}
	return false
}

// FaultTable lists the classes of faults for people.
func FaultTable() string {
	var b strings.Builder
	t := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "FAULT\tSTRIKES\tHOW OFTEN\tHOW LONG\tWHAT HAPPENS")
	for i := range classes {
		c := &classes[i]
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\n", c.name, c.at, c.often(), c.lasts(), c.does)
	}
	t.Flush()
	return b.String()
}

func (c *class) often() string {
	switch low, high := c.rate.low, c.rate.high; {
	case low == high:
		return fmt.Sprintf("%g %%", low*100)
	case c.at&atCalls != 0:
		return fmt.Sprintf("%g to %g %%", low*100, high*100)
	default:
		return fmt.Sprintf("every %s to %s", short(time.Duration(low*float64(time.Second))), short(time.Duration(high*float64(time.Second))))
	}
}

func (c *class) lasts() string {
	switch {
	case c.most == 0:
		return ""
	case c.least == 0:
		return "up to " + short(c.most)
	default:
		return short(c.least) + " to " + short(c.most)
	}
}

// short is a duration without zeros at its end.
func short(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = s[:len(s)-2]
	}
	if strings.HasSuffix(s, "h0m") {
		s = s[:len(s)-2]
	}
	return s
}
