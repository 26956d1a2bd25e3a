package world

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/etcdfake"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/result"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Node is an EC2 instance of the cluster with its etcd and its daemon. It exists from the launch on.
type Node struct {
	World      *World
	ID         string
	Address    string
	Number     int // in order of launch, from 1
	Region     int // index in Regions
	On         bool
	Terminated bool
	Hung       bool // EC2 lists it as running, but it does nothing until it is rebooted

	// ShutsDown is set if the guest stops its services when EC2 stops or terminates it. Otherwise
	// its processes end at once, as on a host that fails.
	ShutsDown  bool
	isStopping bool               // the guest is stopping its services
	Volume     []etcdfake.Content // what its volume had when it was terminated

	Etcd   *etcdfake.Node // nil until the instance boots for the first time
	Daemon *Daemon
	Second *Daemon // a second daemon on the instance, by mistake; nil: there is none
	Clock  Clock
	staged map[string]*toStage // on its disk, by token
	stager *Errand             // has the lock for staging; nil: none has

	// What faults did to it.
	DataDamaged   bool                // its data is unreadable, or somebody has replaced it
	DiskLost      bool                // its disk was replaced by an empty one
	RecordDamaged bool                // the record beside its data is wrong, and was not written completely since
	RanBefore     states.MinorVersion // the minor that ran when the record was damaged, which may name another; zero once that minor is started again
	RejoinGoal    result.Goal         // reached when its member has joined again; result.Goals: none
	MayEndUntil   time.Duration       // until then it can be terminated at any time
	RolledBack    bool                // its configuration names the oldest minor

	Delays *plan.Random                // each instance has its own, so that faults of one do not change the delays of others
	Struck map[plan.Kind]time.Duration // when a fault of the class last struck it, for the coverage
	column int                         // in the trace
}

// launch returns the node of an instance, and makes it at the first call.
func (w *World) launch(in awsfake.Instance) *Node {
	if i := slices.IndexFunc(w.launched, func(n *Node) bool { return n.ID == in.ID }); i >= 0 {
		return w.launched[i]
	}
	n := &Node{
		World:      w,
		ID:         in.ID,
		Address:    in.PrivateIP,
		Number:     len(w.launched) + 1,
		Region:     regionOf(in),
		RejoinGoal: result.Goals,
		staged:     map[string]*toStage{},
		Struck:     map[plan.Kind]time.Duration{},
	}
	n.Daemon = &Daemon{Node: n}
	n.Delays = plan.NewRandom(w.Plan.Seed, "delays/"+strconv.Itoa(n.Number))
	w.launched = append(w.launched, n)
	return n
}

// Node finds an instance that has booted by its ID; nil if there is none.
func (w *World) Node(id string) *Node { return w.byID[id] }

// Launched lists all instances in order of launch, those that have not booted too.
func (w *World) Launched() []*Node { return w.launched }

// Running lists the instances that run.
func (w *World) Running() (list []*Node) {
	for _, n := range w.Nodes {
		if n.On && !n.Terminated {
			list = append(list, n)
		}
	}
	return list
}

// RunningNode finds a running instance by its number; nil if it does not run.
func (w *World) RunningNode(number int) *Node {
	for _, n := range w.Nodes {
		if n.Number == number && n.On && !n.Terminated {
			return n
		}
	}
	return nil
}

// instanceRuns is called when AWS boots an instance. It must not call AWS, so the boot is an event of its own.
func (w *World) instanceRuns(in awsfake.Instance) {
	if !w.ours(in.Group) {
		return // it belongs to another cluster
	}
	n := w.launch(in)
	w.At(w.Faults.Boot(n), func() {
		if now, ok := w.Cloud.Instance(in.ID); !ok || now.State != awsfake.Running {
			return
		}
		if n.Etcd == nil {
			n.Etcd = w.Etcd.Node(in.ID, in.PrivateIP)
			if w.Plan.Rekey > 0 || w.Plan.Stack {
				n.Etcd.Key = "old"
			}
			n.column = len(w.Nodes)
			w.Nodes = append(w.Nodes, n)
			w.byID[in.ID] = n
			w.Network.applyRules()
		}
		if n.Terminated || n.On {
			return
		}
		text := "instance boots"
		if w.Plan.Regions > 1 {
			text += " in " + in.Region()
		}
		w.Trace.Node(n, text)
		w.Etcd.PowerOn(in.ID)
		n.On, n.Hung = true, false
		n.Daemon.Start()
	})
}

// instanceStops is called when AWS stops, reboots or terminates an instance.
func (w *World) instanceStops(in awsfake.Instance) {
	w.At(0, func() {
		switch n := w.byID[in.ID]; {
		case n == nil:
		case n.ShutsDown && n.On && n.Daemon.Agent != nil && in.State != awsfake.Running:
			n.shutDown()
		default:
			n.powerOff()
		}
	})
}

// shutDown sends SIGTERM to the daemon, and powers off when that has exited, or the time is up.
func (n *Node) shutDown() {
	n.isStopping = true
	n.World.At(ShutdownDelay-time.Second, n.endShutdown)
	n.Daemon.Terminate()
}

func (n *Node) endShutdown() {
	if n.isStopping {
		n.powerOff()
	}
}

// powerOff ends all processes at once.
func (n *Node) powerOff() {
	w := n.World
	n.On, n.ShutsDown, n.isStopping = false, false, false
	w.Checks.Ended(n.Daemon)
	n.Daemon.End()
	n.killErrands()
	if !n.noteTermination() {
		w.Etcd.PowerOff(n.ID)
		w.Trace.Node(n, "instance stops")
	}
}

// Hang lets the instance hang, as after a kernel lockup: it responds to nothing, and EC2 still lists
// it as running.
func (n *Node) Hang() {
	w := n.World
	n.On, n.Hung = false, true
	w.Checks.Ended(n.Daemon)
	n.Daemon.End()
	n.killErrands()
	w.Etcd.PowerOff(n.ID)
}

// noteTermination reports whether the instance is terminated. AWS does not call again for one that is terminated while it is stopped, so
// it looks once a second while the instance is down.
func (n *Node) noteTermination() bool {
	w := n.World
	if in, ok := w.Cloud.Instance(n.ID); ok && in.State != awsfake.ShuttingDown && in.State != awsfake.Terminated {
		w.At(time.Second, func() {
			if !n.On && !n.Terminated {
				n.noteTermination()
			}
		})
		return false
	}
	n.Terminated = true
	if w.Outage {
		w.Reached(result.EndedInOutage)
	}
	w.Etcd.PowerOff(n.ID)
	n.Etcd.Contents(func(_ etcdfake.Place, content etcdfake.Content) { n.Volume = append(n.Volume, content) })
	w.Etcd.Kill(n.ID)
	// Its address can belong to another instance now. A server that still ran would cross its partition.
	w.Network.applyRules()
	w.Trace.Node(n, "instance is terminated")
	return true
}

// Terminate lets Auto Scaling terminate the instance and launch another.
func (n *Node) Terminate() {
	_, _ = n.World.Cloud.AutoScaling(Operator).TerminateInstanceInAutoScalingGroup(context.Background(), &autoscaling.TerminateInstanceInAutoScalingGroupInput{
		InstanceId: aws.String(n.ID), ShouldDecrementDesiredCapacity: aws.Bool(false),
	})
}

// Serves reports whether the server responds to quorum reads.
func (n *Node) Serves() bool { return n.On && n.Etcd.Serves() }

// Configured is the minor in the configuration of this instance.
func (n *Node) Configured() states.MinorVersion {
	if n.RolledBack {
		return n.World.Plan.Oldest()
	}
	return n.World.Wanted()
}

// installed lists the versions of the servers on this instance.
func (n *Node) installed() []states.Version {
	servers := n.World.Plan.Servers()
	list := make([]states.Version, len(servers))
	for i, minor := range servers {
		list[i] = n.Etcd.Installed(minor)
	}
	return list
}

// short is the instance ID as the trace prints it.
func (n *Node) short() string {
	id := strings.TrimLeft(strings.TrimPrefix(n.ID, "i-"), "0")
	return id[:min(8, len(id))]
}

func (n *Node) String() string { return fmt.Sprintf("%s (%s)", n.ID, n.Address) }

// LoseRecord deletes or damages the record beside the data, and restarts the daemon.
func (n *Node) LoseRecord(loss etcdfake.Loss) {
	n.World.Etcd.LoseRecord(n.ID, loss)
	// A joining member has no data yet. After an earlier damage, an older server may have run on the data.
	if ran := cmp.Or(n.Etcd.Ran().MinorOf(), n.Etcd.Process().Inspect().Minor); n.RanBefore.Less(ran) {
		n.RanBefore = ran
	}
	n.RecordDamaged = true
	n.Daemon.Kill()
}
