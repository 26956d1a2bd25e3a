package check

import (
	"strconv"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/etcdfake"
	"github.com/etcd-appliance/etcd-appliance/sim/internal/ledger"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Checker asks the checks, and keeps what they need to remember.
type Checker struct {
	noRoomUntil time.Duration // until when a migration has had no room for another voter

	world     *world.World
	daemons   map[*world.Daemon]*daemon
	instances map[*world.Node]*instance

	revision       uint64              // the fake etcd's revision at the last checked event
	seen           int                 // incidents of the fake etcd that were checked
	incidents      []etcdfake.Incident // those since the last event
	serving        map[uint64]bool     // the clusters that have ever served
	firstPublished ledger.Write        // the next write when DNS first listed an instance; 0 until then
	unclosed       int                 // how often a daemon has tried to replace a claim that was never closed
	disowned       map[uint64]bool     // the clusters that a daemon has named as replaced in the claim
	outvoted       map[uint64]bool     // the members whose data has differed from a majority's
	replacedClaim  states.ClaimRecord  // the last one that a daemon has tried to replace with another cluster's
	upgrade        upgrade
	goals          goals
	archived       archived
	operated       operated
	promises       promises

	clientsSeen time.Duration
	zoneLost    bool // as C14 last saw it
	destroyed   int  // data directories of the fake etcd, when the copies were last listed
	copyBuffer  []dataCopy
	onVolumes   []ledger.Write // whose last copy is on the volume of an instance that is shutting down

	rebootedAt, markedAt time.Duration // the last reboot of any instance, and the last mark in the archive

	mutations int // commands that could change something
	changes   int // those that succeeded: of etcd's members and keys, and of AWS
}

// New returns the checks of a world.
func New(w *world.World) *Checker {
	return &Checker{
		world: w, daemons: map[*world.Daemon]*daemon{}, instances: map[*world.Node]*instance{},
		serving: map[uint64]bool{}, disowned: map[uint64]bool{}, outvoted: map[uint64]bool{},
		promises: promises{client: client{world: w, random: plan.NewRandom(w.Plan.Seed, "connections")}},
		operated: operated{promised: map[*world.Errand][]dataCopy{}, tokens: map[*world.Order]string{}, checked: map[uint64]bool{}},
		archived: archived{
			objects: map[string][]byte{}, folders: map[string]*folder{}, heads: map[string]ledger.Write{},
			restored: map[uint64]bool{}, flushed: map[string]uint64{},
		},
	}
}

// Clusters is how many clusters have served.
func (c *Checker) Clusters() int { return len(c.serving) }

// daemon is what the checks remember of a daemon since its start.
type daemon struct {
	check   *Checker
	world   *world.World
	node    *world.Node
	process *world.Daemon
	seen    *instance
	answers answers
	calls   calls
	join    joinLock
	added   uint64        // the member that etcd has confirmed to it, until it starts a server
	reached time.Duration // when its own server last answered a request for its status

	shedding shedding
}

// instance is what the checks remember of an instance.
type instance struct {
	stopped     bool          // its daemon stopped its server for an upgrade, and it has not served since
	joins       bool          // its daemon has requested a member
	released    bool          // its daemon has completed the termination
	doomedBy    *world.Node   // whose daemon has caused its termination, until that has happened; nil if none has
	abandonedBy *world.Node   // whose daemon has asked to abandon its launch; nil again if it enters service
	healthy     bool          // its member was healthy at the last event
	since       time.Duration // when that changed
	idleSince   time.Duration // since when its server runs and does nothing for its cluster; zero if it does
	signalled   time.Duration // when its server was last asked to stop
	capacity    capacity

	reboot     reboot        // the last one that a daemon has asked for
	sawService time.Duration // when it last had a serving member in sight; only kept after a reboot

	listedAtZero time.Duration // see [daemon.noteZero]

	withdrawal withdrawal
	repeats    *plan.Random // which commands are repeated
}

func (c *Checker) instance(n *world.Node) *instance {
	i := c.instances[n]
	if i == nil {
		i = &instance{repeats: plan.NewRandom(c.world.Plan.Seed, "repeats/"+strconv.Itoa(n.Number))}
		c.instances[n] = i
	}
	return i
}

// Started replaces the ports of a daemon by checked ones.
func (c *Checker) Started(p *world.Daemon, o *effects.Options) {
	d := &daemon{check: c, world: c.world, node: p.Node, process: p, seen: c.instance(p.Node)}
	c.daemons[p] = d
	o.AutoScaling = checkedGroup{o.AutoScaling, d, 0}
	o.EC2 = checkedEC2{o.EC2, d}
	o.Process = checkedProcess{o.Process, d}
	o.Disk = checkedDisk{o.Disk, d}
	o.V3 = checkedV3{o.V3, d}
	if both, old := o.Etcd.(*effects.AutoAPI); old {
		both.V2 = checkedEtcd{both.V2, d}
		both.V3 = checkedEtcd{both.V3, d}
	} else {
		o.Etcd = checkedEtcd{o.Etcd, d}
	}
	for i := range o.Regions {
		r := &o.Regions[i]
		r.EC2 = checkedEC2{r.EC2, d}
		r.AutoScaling = checkedGroup{r.AutoScaling, d, i}
		if i == p.Node.Region {
			o.EC2 = r.EC2
			o.AutoScaling = r.AutoScaling
		}
	}
}

// Event asks the checks after an event. The fake etcd has a revision, so that most events cost nothing.
func (c *Checker) Event() {
	c.lookAtArchive()
	c.lookAtClients()
	revision := c.world.Etcd.Revision()
	if revision == c.revision {
		return
	}
	c.revision = revision
	all := c.world.Etcd.Incidents()
	c.incidents = all[c.seen:]
	c.seen = len(all)
	ask(c, c, func(k *Check) func(*Checker) error { return k.Event })
	if cluster := c.world.Served(); cluster != nil {
		c.noteHealth(cluster)
		c.noteService()
		c.noteOutvoted(cluster)
		c.noteUpgrade(cluster)
		c.clusterGoals(cluster)
	}
}

// noteHealth notes since when members are healthy or not.
func (c *Checker) noteHealth(cluster *etcdfake.Cluster) {
	members := cluster.Members()
	for i := range members {
		id := members[i].ID
		n := c.world.Node(members[i].Key())
		if n == nil {
			continue
		}
		works := cluster.Works(id)
		seen := c.instance(n)
		switch {
		case works || !n.Etcd.Running():
			seen.idleSince = 0
		case seen.idleSince == 0:
			seen.idleSince = c.world.Now
		}
		if seen.healthy != (works && cluster.ReportsLeader(id) && cluster.Healthy(id)) { // one that still receives its data reports its leader already
			seen.healthy = !seen.healthy
			seen.since = c.world.Now
		}
	}
}

// nodeAt finds an instance by its address; nil if no instance has it now.
func (c *Checker) nodeAt(address string) *world.Node {
	for _, n := range c.world.Nodes {
		if n.Address == address && !n.Terminated {
			return n
		}
	}
	return nil
}

// voterOf is the started voter that an instance is in a cluster; nil if it is none.
func voterOf(n *world.Node, c *etcdfake.Cluster) *states.Member {
	if c == nil {
		return nil
	}
	members := c.Members()
	for i := range members {
		if m := &members[i]; m.Address == n.Address && m.Name == n.ID && !m.Learner && m.Started() {
			return m
		}
	}
	return nil
}

// ending reports whether the daemon of an instance has learnt, rightly or not, that the instance is being terminated.
func ending(n *world.Node) bool {
	in, ok := n.World.Cloud.Instance(n.ID)
	return n.MayEndUntil > n.World.Now || !ok || in.State != awsfake.Running || strings.HasPrefix(in.Lifecycle, "Terminat")
}

// memberOf finds a member in any history of any cluster, by its ID.
func (c *Checker) memberOf(id uint64) (*etcdfake.Cluster, *states.Member) {
	for _, cluster := range c.world.Etcd.Clusters() {
		for _, history := range cluster.Forks() {
			members := history.Members()
			for i := range members {
				if members[i].ID == id {
					return history, &members[i]
				}
			}
		}
	}
	return nil, nil
}
