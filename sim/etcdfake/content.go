package etcdfake

import (
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// What clients have written, as a data directory contains it. A directory keeps its own content,
// whatever its cluster becomes later.

// LedgerKey is the key that [World.Exchange] writes.
const LedgerKey = "ledger"

// Exchange is a transaction of a client that writes [LedgerKey], among other keys, and returns the
// previous value. A cluster at 2.3 writes to the v2 store, whose keys v3 clients do not see.
func (w *World) Exchange(address, value string) (previous string, err error) {
	c, err := w.writableAt(address)
	if err != nil {
		return "", err
	}
	if c.version.Less(minor30) {
		previous, c.history.v2 = c.history.v2, value
	} else {
		previous = c.history.value(LedgerKey, c.history.Last())
	}
	c.write(append(c.clientWrite(), put(LedgerKey, value, 0))...)
	c.acked, c.lastWrite = c.index, w.Now()
	return previous, nil
}

// LastWrite is when [World.Exchange] last wrote to this history.
func (c *Cluster) LastWrite() time.Time { return c.lastWrite }

// ClusterAt returns the cluster ID in the responses of the server at an address.
func (w *World) ClusterAt(address string) uint64 {
	id, _ := w.byAddress[address].MemberID()
	return id
}

// Content is the values of [LedgerKey] in some data; empty where it has none.
type Content struct{ V2, V3 string }

// Content returns what clients read from the cluster.
func (c *Cluster) Content() Content {
	return Content{c.history.v2, c.history.value(LedgerKey, c.history.Last())}
}

// Place is where on an instance a data directory is.
type Place uint8

// The places.
const (
	InUse Place = iota
	SetAside
	Kept
)

// Contents calls see for each data directory of the instance from which a person could still
// extract writes. A database without a readable log has those that were applied. A log without a
// database has none: no tool of etcd opens it.
func (n *Node) Contents(see func(Place, Content)) {
	for place, list := range [...][]*disk{InUse: {n.disk}, SetAside: n.aside, Kept: n.kept} {
		for _, d := range list {
			if content, ok := n.content(d); ok {
				see(Place(place), content)
			}
		}
	}
}

func (n *Node) content(d *disk) (Content, bool) {
	h, revision, ok := n.read(d)
	return Content{h.v2, h.value(LedgerKey, revision)}, ok
}

// read returns the history in a data directory, and up to which revision it can be read.
func (n *Node) read(d *disk) (h History, revision int64, ok bool) {
	switch {
	case d.state == states.DiskEmpty || d.cluster == nil || d.damage != intact && d.damage != BadLog:
		return History{}, 0, false
	case n.proc != nil && n.proc.disk == d && n.proc.synced:
		return d.cluster.history, d.cluster.history.Last(), true
	case d.damage == BadLog:
		return d.content, d.content.revisionAt(d.written()), true
	}
	return d.content, d.content.Last(), true
}

// Destroyed lists what the data directories had that faults have destroyed or replaced, the oldest first.
func (w *World) Destroyed() []Content { return w.destroyed }

// destroys notes data directories that a fault is about to destroy.
func (n *Node) destroys(disks ...*disk) {
	for _, d := range disks {
		if content, ok := n.content(d); ok {
			n.world.destroyed = append(n.world.destroyed, content)
		}
	}
}

// value returns the value of a key at a revision; empty if it does not exist.
func (h History) value(key string, revision int64) string {
	for ; revision > h.Begin(); revision-- {
		for _, e := range h.At(revision).Events {
			switch {
			case string(e.GetKv().GetKey()) != key:
			case e.GetType() == mvccpb.Event_DELETE:
				return ""
			default:
				return string(e.GetKv().GetValue())
			}
		}
	}
	if h.restored == nil {
		return ""
	}
	return h.restored.Keys[key].Text
}
