package etcdfake

import (
	"fmt"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// Backup is a file from etcdctl snapshot save.
type Backup struct {
	Cluster  uint64
	Revision int64

	history History
	users   *Users
	version states.MinorVersion
}

// Backup returns the file that an operator has saved some revisions ago; nil if the cluster has no
// data of the v3 API.
func (c *Cluster) Backup(ago int64) *Backup {
	h := c.History()
	if h.Last() == 1 {
		return nil
	}
	b := &Backup{Cluster: c.id, Revision: max(h.Begin(), h.Last()-ago), history: h, version: c.version}
	length := uint64(1)
	if b.Revision > h.Begin() {
		length = h.At(b.Revision).index
	}
	b.users = c.storedUsers(length)
	return b
}

// Data returns the content of the file.
func (b *Backup) Data() *Data {
	return &Data{Revision: b.Revision, Keys: b.history.Keys(b.Revision), Version: b.version, Users: b.users}
}

func (b *Backup) String() string { return fmt.Sprintf("%x-%d.db", b.Cluster, b.Revision) }

// Copies lists the data directories of the instance, as package datadir does. The logs of a cluster
// have no conflicts here, so their terms do not matter.
func (n *Node) Copies() (list []states.DataCopy) {
	n.world.Advance()
	for _, d := range append(n.allAside(), n.disk) {
		if d.state != states.DiskMember {
			continue
		}
		c := states.DataCopy{Cluster: d.cluster.id}
		if d != n.disk {
			c.Name = d.asideAs.Name
		}
		if d.damage == intact {
			c.End = states.LogEnd{Term: 1, Index: d.index}
		}
		if d.damage == intact && c.Name != "" && d.asideAs.Replaced {
			c.Revision = d.cluster.revisionAt(d.written())
		}
		list = append(list, c)
	}
	return list
}

// Volumes counts how often the disk was replaced by an empty one.
func (n *Node) Volumes() int { return n.volumes }
