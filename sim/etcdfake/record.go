package etcdfake

import "github.com/etcd-appliance/etcd-appliance/states"

// record is what the daemon keeps beside its data directory.
type record struct {
	minor         states.MinorVersion
	name, address string
	joined        bool
	fresh         bool   // the last start was on an empty directory, and the member is not yet a voter
	restored      bool   // for a new cluster, until it is a voter
	token         string // of that cluster
	replaced      bool   // see [states.Disk.Replaced]
	ended         bool   // see [states.Disk.Ended]
	recorded      uint64 // member ID; 0 until it is a voter
	voters        string // the instances that are voters, with spaces between them
	known         string // the same with their member IDs
	boot          boot   // the boot in which a server was last started
}

// boot identifies one boot of one instance.
type boot struct {
	instance string
	number   int
}

// Loss is a form of damage to the record beside the data.
type Loss string

// The losses.
const (
	Absent    Loss = "absent"     // it is missing, or truncated, which package datadir treats in the same way
	NotJoined Loss = "not joined" // its last line is missing: that the member has been a voter
	Stale     Loss = "stale"      // it is as it was before its last change
)

// LoseRecord damages the record of an instance.
func (w *World) LoseRecord(instanceID string, loss Loss) {
	n := w.find(instanceID)
	if n == nil {
		return
	}
	switch loss {
	case Absent:
		n.disk.record = record{}
	case NotJoined:
		n.disk.joined = false
	case Stale:
		n.disk.record = n.disk.earlier
	}
}
