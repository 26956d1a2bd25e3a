package etcdfake

import (
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// Options are how long things take, and which versions are installed. Zero values are replaced by those of a small etcd.
type Options struct {
	// StoresUsers says that snapshots and other copies of the data have the users and roles. That
	// takes time, which only a run that changes access needs to spend.
	StoresUsers bool

	Now        func() time.Time
	StartDelay time.Duration // from the start of the process until it listens
	StopDelay  time.Duration // from SIGTERM until the process is gone
	CatchUp    time.Duration // an empty member fetching the data of its cluster
	// SnapshotCount is --snapshot-count: after how many entries a server writes a snapshot and drops the log before it.
	SnapshotCount uint64
	// Election is how long a cluster with a quorum has no leader after it has lost one.
	Election func(cluster, term uint64) time.Duration
	// Release is the patch of each minor that is installed.
	Release func(states.MinorVersion) states.Version
	// Fault, if set, returns the fault of each call to Etcd and Peers.
	Fault func(Call) Fault
}

// World has all instances, data directories, clusters and network links.
type World struct {
	Options
	// Large is how long a new member takes to receive a database of gigabytes; zero for a small one. It can be changed at any time.
	Large time.Duration

	nodes     []*Node          // in order of appearance
	byAddress map[string]*Node // never ranged over
	clusters  []*Cluster       // in order of appearance
	links     map[link]linkState
	cutLinks  []link // in order; some can be restored since
	incidents []Incident
	next      time.Time // when something becomes due; zero if nothing does
	lastPID   int
	wrongs    int // how often the data of a member was changed
	lastLease int64
	destroyed []Content // see [World.Destroyed]
	revision  uint64
}

// New makes an empty world.
func New(o Options) *World {
	if o.StartDelay == 0 {
		o.StartDelay = 500 * time.Millisecond
	}
	if o.StopDelay == 0 {
		o.StopDelay = time.Second
	}
	if o.CatchUp == 0 {
		o.CatchUp = 2 * time.Second
	}
	if o.SnapshotCount == 0 {
		o.SnapshotCount = 10000
	}
	if o.Election == nil {
		o.Election = election
	}
	if o.Release == nil {
		o.Release = defaultRelease
	}
	return &World{Options: o, byAddress: map[string]*Node{}, links: map[link]linkState{}}
}

// Node finds the node of an instance, or makes it with an empty disk. With another address it moves the instance there. An address belongs to
// one node at a time: the last that got it.
func (w *World) Node(instanceID, address string) *Node {
	n := w.find(instanceID)
	if n == nil {
		n = &Node{
			ID: instanceID, Address: address, StartDelay: w.StartDelay, StopDelay: w.StopDelay, CatchUp: w.CatchUp,
			world: w, disk: &disk{state: states.DiskEmpty},
		}
		w.nodes = append(w.nodes, n)
		w.byAddress[address] = n
	}
	if n.Address != address {
		w.vacate(n)
		n.Address = address
		w.byAddress[address] = n
		w.settle()
	}
	return n
}

// Nodes lists the nodes that are there, in order of appearance. The slice belongs to the world.
func (w *World) Nodes() []*Node { return w.nodes }

func (w *World) find(instanceID string) *Node {
	for _, n := range w.nodes {
		if n.ID == instanceID {
			return n
		}
	}
	return nil
}

func (w *World) vacate(n *Node) {
	if w.byAddress[n.Address] == n {
		delete(w.byAddress, n.Address)
	}
}

// Advance applies everything that is due by Now. Every call to the world does so first.
func (w *World) Advance() {
	if !w.next.IsZero() && !w.Now().Before(w.next) {
		w.settle()
	}
}

// NextEvent returns when Advance has something to do next; false if it has nothing to do before another call.
func (w *World) NextEvent() (time.Time, bool) { return w.next, !w.next.IsZero() }

// Revision grows with every change but those of keys and locks, so that checks can skip events without a change.
func (w *World) Revision() uint64 { return w.revision }

// settle applies all consequences of a change, and notes when the next ones are due.
func (w *World) settle() {
	now := w.Now()
	w.revision++
	for again := true; again; {
		again = false
		w.next = time.Time{}
		for _, n := range w.nodes {
			again = n.settle(now) || again
		}
		for _, c := range w.clusters {
			again = c.settle(now) || again
		}
	}
}

// largeShare is the part of Large that a server takes to apply what was written while it received its snapshot, and to open its database at a
// start: both read the disk, while receiving waits for the network (seen: 13 s of 98 with 6.5 GB).
const largeShare = 8

// opens is how long a server takes to open its database.
func (w *World) opens(d *disk) time.Duration {
	if d.state == states.DiskEmpty {
		return 0
	}
	return w.Large / largeShare
}

// due reports whether t has come. If not, NextEvent includes it.
func (w *World) due(t, now time.Time) bool {
	if !now.Before(t) {
		return true
	}
	if w.next.IsZero() || t.Before(w.next) {
		w.next = t
	}
	return false
}

// election spreads elections over 1 to 1.6 s, as etcd's election timeout of 1 s and its randomisation do.
func election(cluster, term uint64) time.Duration {
	x := cluster ^ (term * 0x9E3779B97F4A7C15) // splitmix64
	x = (x ^ (x >> 30)) * 0xBF58476D1CE4E5B9
	x = (x ^ (x >> 27)) * 0x94D049BB133111EB
	return time.Second + time.Duration((x^(x>>31))%600)*time.Millisecond
}

// defaultRelease is the newest patch of each minor, since patches matter: 3.5.30 and 3.6.11 relaxed the connectivity rule of MemberAdd. For
// 3.7 it is the last patch that panics because of requests of 3.5 in the log, since the daemon must handle that.
func defaultRelease(m states.MinorVersion) states.Version {
	patch := map[states.MinorVersion]int{
		{Major: 2, Minor: 3}: 8, {Major: 3, Minor: 4}: 45, {Major: 3, Minor: 5}: 36, {Major: 3, Minor: 6}: 17, {Major: 3, Minor: 7}: 3,
	}[m]
	return states.Version{Major: m.Major, Minor: m.Minor, Patch: patch}
}

// host returns the host of a URL such as http://10.0.0.1:2379.
func host(url string) string {
	if i := strings.Index(url, "://"); i >= 0 {
		url = url[i+3:]
	}
	if i := strings.LastIndexByte(url, ':'); i >= 0 {
		url = url[:i]
	}
	return url
}

func peerURL(address string) string   { return "http://" + address + ":2380" }
func clientURL(address string) string { return "http://" + address + ":2379" }
