package etcdfake

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Port is which of a server's two ports a partition cuts off.
type Port uint8

// The ports; they combine.
const (
	PeerPort   Port = 1 << iota // 2380: raft, /members, /version
	ClientPort                  // 2379
	AllPorts   = PeerPort | ClientPort
)

// link is one direction between two addresses.
type link struct{ from, to string }

// linkState is which ports of a link are cut, and when its peer port was last cut or restored.
type linkState struct {
	cut      Port
	healed   time.Time // the peer port
	reopened time.Time // the client port
}

// Cut drops everything sent from one address to a port of another. Cut both directions for an ordinary partition. If one direction is cut,
// requests in the other direction arrive and their answers do not: the caller times out, and the request takes effect.
func (w *World) Cut(from, to string, ports Port) { w.setLink(link{from, to}, ports, 0) }

// Partition cuts everything between two sets of addresses, in both directions.
func (w *World) Partition(a, b []string, ports Port) {
	for _, from := range a {
		for _, to := range b {
			w.Cut(from, to, ports)
			w.Cut(to, from, ports)
		}
	}
}

// Heal undoes Cut.
func (w *World) Heal(from, to string, ports Port) { w.setLink(link{from, to}, 0, ports) }

// Break is a cut between two addresses, in one direction; see [World.Cut].
type Break struct {
	From, To string
	Ports    Port
}

// Recut cuts exactly these links, and restores all others. A link that was cut before and still is stays cut meanwhile.
func (w *World) Recut(breaks []Break) {
	w.Advance()
	want := make(map[link]Port, len(breaks))
	for _, b := range breaks {
		want[link{b.From, b.To}] |= b.Ports
	}
	for _, l := range w.cutLinks {
		w.heal(l, AllPorts&^want[l])
	}
	w.cutLinks = w.cutLinks[:0]
	for _, b := range breaks {
		w.cut(link{b.From, b.To}, b.Ports)
	}
	w.settle()
}

// Recover lets servers start again that were to fail.
func (w *World) Recover() {
	for _, n := range w.nodes {
		n.fails = nil
	}
}

func (w *World) setLink(l link, cut, heal Port) {
	w.Advance()
	if heal != 0 {
		w.heal(l, heal)
	} else {
		w.cut(l, cut)
	}
	w.settle()
}

func (w *World) cut(l link, ports Port) {
	s := w.links[l]
	s.cut |= ports
	w.links[l] = s
	w.cutLinks = append(w.cutLinks, l)
}

func (w *World) heal(l link, ports Port) {
	s, known := w.links[l]
	if !known || s.cut&ports == 0 {
		return
	}
	if s.cut&ports&PeerPort != 0 {
		s.healed = w.Now()
	}
	if s.cut&ports&ClientPort != 0 {
		s.reopened = w.Now()
	}
	s.cut &^= ports
	w.links[l] = s
}

func (w *World) isCut(from, to string, port Port) bool {
	return len(w.links) > 0 && w.links[link{from, to}].cut&port != 0
}

// WasClientPortCut reports whether a partition has cut the client port between two addresses, in
// either direction, now or within a period.
func (w *World) WasClientPortCut(a, b string, within time.Duration) bool {
	return slices.ContainsFunc([]link{{a, b}, {b, a}}, func(l link) bool {
		return w.links[l].cut&ClientPort != 0 || w.Now().Sub(w.links[l].reopened) <= within
	})
}

// linked reports whether two servers can exchange raft messages. One whose disk has stalled neither takes nor sends any: etcd saves its log
// and sends its messages in one goroutine (server/etcdserver/raft.go, raftNode.start).
func (w *World) linked(p, q *process) bool {
	return !p.node.stalled && !q.node.stalled && w.connected(p, q)
}

// connected reports whether two servers have connections to each other. etcd's streams need both directions: each side dials the other
// (rafthttp), so a link cut one way is cut for raft.
func (w *World) connected(p, q *process) bool {
	if p == q {
		return p.works()
	}
	return p.works() && q.works() && !p.node.distrusted && !q.node.distrusted && speak(p.version, q.version) && understand(p, q) &&
		!w.isCut(p.node.Address, q.node.Address, PeerPort) && !w.isCut(q.node.Address, p.node.Address, PeerPort)
}

// linkedSince returns since when they are linked; only valid while they are.
func (w *World) linkedSince(p, q *process) time.Time {
	since := p.up
	for _, t := range []time.Time{q.up, w.links[link{p.node.Address, q.node.Address}].healed, w.links[link{q.node.Address, p.node.Address}].healed} {
		if t.After(since) {
			since = t
		}
	}
	return since
}

// Action names a call of the Etcd or Peers view.
type Action string

// The actions.
const (
	Status        Action = "Status"
	Members       Action = "Members"
	AddMember     Action = "AddMember"
	UpdateMember  Action = "UpdateMember"
	RemoveMember  Action = "RemoveMember"
	PromoteMember Action = "PromoteMember"
	MoveLeader    Action = "MoveLeader"
	HoldLock      Action = "HoldLock"
	ReleaseLock   Action = "ReleaseLock"
	Keys          Action = "Keys"
	Swap          Action = "Swap"
	Advance       Action = "Advance"
	Compact       Action = "Compact"
	Defragment    Action = "Defragment"
	Disarm        Action = "Disarm"
	EnableAuth    Action = "EnableAuth"
	Ask           Action = "Ask"
)

// Call is one attempt at one server.
type Call struct {
	Caller string // instance ID
	Action Action
	Target string // address
}

// Fault is the fault of a call: Err is what the caller gets, and Apply says whether the call still takes effect. Use [Timeout] for an unknown
// outcome and [effects.ErrRefused] for a refused connection. Time can pass in the function that returns it: the call then arrives late.
type Fault struct {
	Err   error
	Apply bool
}

// Timeout is the error of a call whose outcome is unknown.
var Timeout = fmt.Errorf("no answer in time: %w", context.DeadlineExceeded)

// errUnreachable is a connection that could not be opened: nothing was sent, so even a change can be sent to another server.
var errUnreachable = fmt.Errorf("no route: %w", context.DeadlineExceeded)

// errUntrusted is a handshake that failed: nothing was sent.
var errUntrusted = fmt.Errorf("tls: failed to verify certificate: x509: certificate has expired or is not yet valid: %w", errUnreachable)

// reach finds the server that a call arrives at. answer is the error that the caller gets after the call took effect.
func (w *World) reach(caller *Node, action Action, address string, port Port) (p *process, answer, err error) {
	w.Advance()
	if w.Fault != nil {
		f := w.Fault(Call{Caller: caller.ID, Action: action, Target: address})
		w.Advance() // time can have passed in it
		if f.Err != nil && !f.Apply {
			return nil, nil, f.Err
		}
		answer = f.Err
	}
	if caller.distrusted {
		return nil, nil, errUntrusted
	}
	if p, err = w.route(caller.Address, address, port); err == nil && w.isCut(address, caller.Address, port) {
		answer = Timeout
	}
	return p, answer, err
}

// route finds the server that listens on an address and answers, or returns how a connection to it fails.
func (w *World) route(from, to string, port Port) (*process, error) {
	onLoopback := isLoopback(from, to)
	if onLoopback {
		to = from
	}
	n := w.byAddress[to]
	switch {
	case n == nil || n.off:
		return nil, errUnreachable
	case w.isCut(from, to, port):
		return nil, Timeout
	}
	switch p := n.proc; {
	case p == nil || p.up.IsZero() || port == ClientPort && p.stopping:
		return nil, effects.ErrRefused
	case port == ClientPort && p.start.Unapproved != onLoopback:
		return nil, effects.ErrRefused
	case n.distrusted:
		return nil, errUntrusted
	case !p.answers() || port == ClientPort && (!p.ready || p.stalled):
		return nil, Timeout // it accepts the connection and does nothing else
	default:
		return p, nil
	}
}

// isLoopback reports whether an address is the loopback address of the instance at another.
func isLoopback(of, address string) bool {
	return strings.HasPrefix(address, "127.") && address == states.Loopback(of)
}

// clientAddress returns the address at which a server listens for clients.
func (p *process) clientAddress() string {
	if p.start.Unapproved {
		return states.Loopback(p.node.Address)
	}
	return p.node.Address
}
