package fault

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/internal/operator"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/result"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Injector makes the faults of a run: those that its plan lists, or others that it draws from the plan's rates.
type Injector struct {
	Happened []plan.Fault   // oldest first
	Commands func(Boundary) // called for every command of a daemon; nil: not needed

	world   *world.World
	planted func(*world.World, plan.Fault)
	active  bool // faults are made
	byHand  bool // an operator acts, whose calls do not fail

	classes []*class                // of the rates of the plan
	drawn   [len(callPlaces)][]int  // which of them are drawn at which calls
	until   map[where]time.Duration // when a fault ends that lasts
	met     []*progress             // of each instance, in order of launch
	timeout time.Duration           // of the current answer
}

// where is a class and the instance that it strikes; 0: it strikes everywhere.
type where struct {
	kind plan.Kind
	node int
}

// New returns the faults of a world.
func New(w *world.World, planted func(*world.World, plan.Fault)) *Injector {
	f := &Injector{world: w, planted: planted, active: true, until: map[where]time.Duration{}}
	w.Pausable = w.Plan.Makes(PauseAtCall)
	for i, r := range w.Plan.Rates {
		c := byName[r.Kind]
		f.classes = append(f.classes, c)
		for p, at := range callPlaces {
			if c.at&at != 0 {
				f.drawn[p] = append(f.drawn[p], i)
			}
		}
	}
	return f
}

// Run makes faults for as long as the plan says.
func (f *Injector) Run() {
	p := &f.world.Plan
	f.ScheduleListed()
	if p.Only == nil {
		for _, r := range p.Rates {
			if !StrikesCalls(r.Kind) {
				f.repeat(r, plan.NewRandom(p.Seed, r.Kind.String()))
			}
		}
	}
	if p.Only == nil && p.Tier == plan.Guarantees {
		f.strikeWhenWhole(plan.NewRandom(p.Seed, "failures"))
	}
	if p.InPlace {
		f.world.At(time.Duration(p.Newer), f.reconfigure)
	}
	if p.Rekey > 0 {
		f.world.At(time.Duration(p.Rekey), func() { f.world.ChangeKeys("old new", "new old", "new") })
	}
	if p.Finish > 0 {
		operator.Migrate(f.world)
	}
	f.world.Run(time.Duration(p.Chaos))
}

// ScheduleListed schedules the faults of the world that the plan lists.
func (f *Injector) ScheduleListed() {
	for _, e := range f.world.Plan.Only {
		if !StrikesCalls(e.Kind) {
			f.world.At(time.Duration(e.At), func() { f.happen(e) })
		}
	}
}

// Stop ends all faults.
func (f *Injector) Stop() {
	f.active = false
	clear(f.until)
	f.world.EndFaults()
}

// Resume allows faults again.
func (f *Injector) Resume() { f.active = true }

// reconfigure gives running daemons the configuration that new ones get.
func (f *Injector) reconfigure() {
	f.world.Trace.Say("", "the configuration changes to etcd %s", f.world.Wanted())
	for _, n := range f.world.Nodes {
		if n.Daemon.Effects != nil {
			n.Daemon.Wants = n.Configured()
			n.Daemon.Effects.Want(n.Daemon.Wants, states.Version{})
		}
	}
}

// repeat draws faults of the world, one after the other.
func (f *Injector) repeat(r plan.Rate, s *plan.Random) {
	f.world.At(s.Pause(time.Duration(r.Every)), func() {
		if f.active {
			if e, ok := f.drawWorld(r, s); ok {
				f.happen(e)
			}
			f.repeat(r, s)
		}
	})
}

// drawWorld draws where a fault of the world strikes, and its details.
func (f *Injector) drawWorld(r plan.Rate, s *plan.Random) (plan.Fault, bool) {
	e := plan.Fault{Kind: r.Kind}
	c := byName[r.Kind]
	if c.most > 0 {
		e.For = plan.Span(s.Between(c.least, time.Duration(r.Most)))
	}
	if strikesNode(r.Kind) {
		n := f.someNode(s)
		if n == nil {
			return e, false
		}
		e.Node = n.Number
	}
	return e, c.draw == nil || c.draw(f, s, &e)
}

// someNode draws a running instance; nil if none runs.
func (f *Injector) someNode(s *plan.Random) *world.Node {
	running := f.world.Running()
	if len(running) == 0 {
		return nil
	}
	return running[s.Below(len(running))]
}

// happen makes a fault of the world, unless it is impossible now.
func (f *Injector) happen(e plan.Fault) {
	var n *world.Node
	if e.Node > 0 {
		n = f.world.RunningNode(e.Node)
		if n == nil || !f.active {
			return
		}
	}
	e.At = plan.Span(f.world.Now)
	byName[e.Kind].happen(f, n, e)
}

// begin records a fault that lasts, and calls end when it is over. It returns false if a fault of the same class already lasts here.
func (f *Injector) begin(n *world.Node, e plan.Fault, end func()) bool {
	here := where{kind: e.Kind}
	if n != nil {
		here.node = n.Number
	}
	if f.until[here] > f.world.Now {
		return false
	}
	f.record(e)
	f.until[here] = f.world.Now + time.Duration(e.For)
	if end != nil {
		f.world.Lasts(time.Duration(e.For), end)
	}
	return true
}

// record notes a fault that happens.
func (f *Injector) record(e plan.Fault) {
	w := f.world
	f.Happened = append(f.Happened, e)
	w.History.IsTampered = w.History.IsTampered || byName[e.Kind].tampers
	if w.Plan.Tier == plan.Guarantees && e.Kind != world.AccessChanges {
		w.History.Failures, w.History.IsSettled = append(w.History.Failures, e), false
	}
	w.Note(e.Kind.String())
	w.Result.Coverage.Faults[e.Kind]++
	for _, n := range w.Launched() {
		if e.Node == n.Number || e.Other == n.Number || !strikesNode(e.Kind) {
			n.Struck[e.Kind] = max(w.Now, 1)
		}
	}
	if w.Trace.On() {
		f.trace(&e)
	}
	if f.planted != nil {
		f.planted(w, e)
	}
}

// soon is how much later than recorded a fault can strike in a replay that leaves out others.
const soon = time.Minute

// Boundary is a command of a daemon: its instance, its name, and how often the instance had commands of this name by then.
type Boundary struct {
	Node    int
	Site    string
	Command int
}

// progress is how far the daemon of an instance has come, and what will strike it.
type progress struct {
	dice     []plan.Dice    // each class has its own, so that a new one does not change the others
	at       time.Duration  // of the last call or command
	nth      int            // how many there were at that time
	commands map[string]int // how many there were of each name
	armed    map[string]int // the last command of each name that a scenario has armed
	due      []plan.Fault   // in a replay: what strikes calls, in order
	dueThen  []plan.Fault   // and what strikes commands
}

// progress returns that of an instance, by its number.
func (f *Injector) progress(number int) *progress {
	p := &f.world.Plan
	for len(f.met) < number {
		next := len(f.met) + 1
		c := &progress{dice: make([]plan.Dice, len(p.Rates)), commands: map[string]int{}, armed: map[string]int{}}
		for i, r := range p.Rates {
			c.dice[i].Random = *plan.NewRandom(p.Seed, r.Kind.String()+"/"+strconv.Itoa(next))
		}
		for _, e := range p.Only {
			switch {
			case e.Node != next || !StrikesCalls(e.Kind):
			case e.Command > 0:
				c.dueThen = append(c.dueThen, e)
			default:
				c.due = append(c.due, e)
			}
		}
		f.met = append(f.met, c)
	}
	return f.met[number-1]
}

// Arm makes a fault strike the next command of its name on its instance, which may not even be launched yet. The next fault that is armed
// strikes the command after that.
func (f *Injector) Arm(e plan.Fault) {
	c := f.progress(e.Node)
	e.Command = max(c.armed[e.Site], c.commands[e.Site]) + 1
	c.armed[e.Site] = e.Command
	c.dueThen = append(c.dueThen, e)
}

// strikes returns the fault that strikes a call or command, if one does: in a replay one that the plan lists, else one that is drawn.
func (f *Injector) strikes(n *world.Node, at place, site string) (e plan.Fault, ok bool) {
	w := f.world
	if !f.active || f.byHand || w.Repeating {
		return e, false
	}
	c := f.progress(n.Number)
	if c.at != w.Now {
		c.at = w.Now
		c.nth = 0
	}
	c.nth++
	command := 0
	if at&(atAWS|atEtcd|atCommand) != 0 && changes[site] {
		c.commands[site]++
		command = c.commands[site]
		if f.Commands != nil {
			f.Commands(Boundary{n.Number, site, command})
		}
	}
	switch {
	case w.Plan.Only == nil:
		e, ok = f.drawCall(n, c, at, site)
	case command > 0:
		e, ok = c.nextCommand(site, command)
	default:
		e, ok = c.next(site)
	}
	if ok {
		e.At = plan.Span(w.Now)
		e.Node = n.Number
		e.Site = site
		e.Nth = c.nth
		e.Command = command
		f.record(e)
	}
	return e, ok
}

// drawCall rolls the dice of each class that can strike here. If several strike, the others wait for the next call.
func (f *Injector) drawCall(n *world.Node, c *progress, at place, site string) (e plan.Fault, ok bool) {
	for _, i := range f.drawn[at.index()] {
		rate, class, dice := &f.world.Plan.Rates[i], f.classes[i], &c.dice[i]
		if !dice.Strikes(rate.Chance, !ok && class.strikes(site)) {
			continue
		}
		made := plan.Fault{Kind: rate.Kind, Node: n.Number}
		if class.most > 0 {
			made.For = plan.Span(dice.Between(class.least, time.Duration(rate.Most)))
		}
		if class.draw == nil || class.draw(f, &dice.Random, &made) {
			e = made
			ok = true
		}
	}
	return e, ok
}

// nextCommand takes the fault that is due at this command.
func (c *progress) nextCommand(site string, number int) (plan.Fault, bool) {
	for i, e := range c.dueThen {
		if e.Site == site && e.Command == number {
			c.dueThen = slices.Delete(c.dueThen, i, i+1)
			return e, true
		}
	}
	return plan.Fault{}, false
}

// next takes the first fault that is due at this call.
func (c *progress) next(site string) (plan.Fault, bool) {
	for i := 0; i < len(c.due); i++ {
		e := c.due[i]
		switch at := time.Duration(e.At); {
		case at > c.at:
			return plan.Fault{}, false
		case at+soon < c.at: // the call that it was to strike never came
			c.due = slices.Delete(c.due, i, i+1)
			i--
		case e.Site == site && (at < c.at || e.Nth <= c.nth):
			c.due = slices.Delete(c.due, i, i+1)
			return e, true
		}
	}
	return plan.Fault{}, false
}

// trace adds a fault to the trace.
func (f *Injector) trace(e *plan.Fault) {
	var at *world.Node // stays nil if the plan names an instance only to check the quorum without it
	text := describe(e)
	if strikesNode(e.Kind) && e.Node > 0 {
		if i := slices.IndexFunc(f.world.Nodes, func(n *world.Node) bool { return n.Number == e.Node }); i >= 0 {
			at = f.world.Nodes[i]
		} else {
			text += fmt.Sprintf(", node %d", e.Node) // it has not booted yet
		}
	}
	sort := result.FaultMade
	if StrikesCalls(e.Kind) && e.Kind != DaemonCrash && e.Kind != CrashAfter && e.Kind != PauseAtCall && e.Kind != EndAtCall {
		sort = result.CallFault
	}
	lane := ""
	switch strikes := byName[e.Kind].at; {
	case strikes == onGroup || e.Kind == Terminate:
		lane = "group"
	case strikes == onZone:
		lane = "dns"
	case strikes == onEtcd:
		lane = "etcd"
	}
	f.world.Trace.Emit(sort, at, lane, text)
}

// describe says what a fault is, without its time and instance, which have columns of their own.
func describe(e *plan.Fault) string {
	s := words(e)
	if e.For > 0 {
		s += ", " + time.Duration(e.For).Round(time.Millisecond).String()
	}
	return s
}

func words(e *plan.Fault) string {
	switch e.Kind {
	case Terminate:
		return "the group terminates the instance"
	case DaemonRestart:
		return "daemon gets SIGTERM"
	case LoseDisk:
		return "disk is lost"
	case Resize, ResizeFar:
		return fmt.Sprintf("group is resized to %d", e.Size)
	case DNSTamper:
		return "an operator deletes " + e.What
	case Outage:
		return "AWS does not answer any more"
	case SlowAnswer:
		return "slow answer"
	case DaemonCrash:
		return "daemon crashes before " + e.Site
	case CrashAfter:
		return "daemon crashes after " + e.Site
	case PauseAtCall:
		return "daemon is paused before " + e.Site
	case EndAtCall:
		return "the instance is terminated before " + e.Site
	}
	s := e.Kind.String()
	if e.Site != "" {
		s += " at " + e.Site
	}
	if e.What != "" {
		s += ": " + e.What
	}
	if e.Size > 0 {
		s += fmt.Sprintf(" (%d)", e.Size)
	}
	if e.Other > 0 {
		s += fmt.Sprintf(", with node %d", e.Other)
	}
	return s
}
