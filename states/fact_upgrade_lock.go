package states

import (
	"cmp"
	"fmt"
	"time"
)

// Upgrade is what the cluster itself stores about upgrades: the lock, under which one member after
// the other replaces its server, and the record of a failed upgrade, which prevents the other
// members from trying the same.
type Upgrade struct {
	Known  Fact      // Yes: both records below were read through quorum; otherwise they are as last read
	Since  time.Time // since when this daemon has seen Lock unchanged
	Lock   UpgradeLock
	Halted UpgradeLock
}

// UpgradeLock is the record of the lock or of a halted upgrade. It has no lease: a lease can expire
// while its owner is paused between a check and an action, and then two members hold the lock
// (docs/decisions/0008-upgrade-lock.md). Its owner deletes the record, or the leader if the owner
// is provably terminated.
type UpgradeLock struct {
	Owner    string // instance ID; empty if there is no record
	Member   uint64 // member ID of the owner
	From, To MinorVersion
	Patch    Version // for an upgrade within one minor: the version to run; else unknown
	// Encryption or Trust is what the server is restarted for, if its version stays.
	Encryption Encryption
	Trust      Trust
	Index      uint64 // raft index of the last log entry that an older server may have written
	Why        string // for a halted upgrade: the cause of the failure
	Revision   int64  // etcd's mod revision of the record, compared before each change
}

// Change is what the owner of the upgrade lock does to its server.
type Change uint8

// The changes. Each ends with another start of the server on the same data.
const (
	NoChange        Change = iota
	ToMinor                // the next minor, or the one before
	ToPatch                // another patch of the same minor
	ToEncryption           // the next step towards TLS, with the same version
	ToTrust                // another CA key, with the same version
	Defragmentation        // of its database, with the same version
)

// Change returns what the lock is held for. Nothing else interprets which fields are set.
func (l *UpgradeLock) Change() Change {
	switch {
	case !l.To.Known():
		return NoChange
	case l.Patch.Known():
		return ToPatch
	case l.Trust != "":
		return ToTrust
	case l.Encryption != AsConfigured:
		return ToEncryption
	case l.From == l.To:
		return Defragmentation
	default:
		return ToMinor
	}
}

// sameChange reports whether the owners of two locks do the same to their servers.
func (l *UpgradeLock) sameChange(o *UpgradeLock) bool {
	return l.From == o.From && l.To == o.To && l.Patch == o.Patch && l.Encryption == o.Encryption && l.Trust == o.Trust
}

// Goal returns the version that the member is to run.
func (l *UpgradeLock) Goal() string {
	switch l.Change() {
	case ToPatch:
		return l.Patch.String()
	case ToEncryption, ToTrust:
		return l.To.String() + " " + l.purpose()
	case NoChange, ToMinor, Defragmentation:
	}
	return l.To.String()
}

// Work says what the owner does under the lock.
func (l *UpgradeLock) Work() string {
	switch l.Change() {
	case Defragmentation:
		return "defragments its database"
	case ToEncryption, ToTrust:
		return "restarts etcd " + l.purpose()
	case NoChange, ToMinor, ToPatch:
	}
	return fmt.Sprintf("upgrades etcd %s to %s", l.From, l.Goal())
}

// purpose says how the restarted server uses TLS; empty if that stays.
func (l *UpgradeLock) purpose() string {
	return cmp.Or(l.Trust.purpose(), l.Encryption.purpose())
}

// matches reports whether the version of a server is the target of the lock.
func (l *UpgradeLock) matches(v Version) bool {
	return v.MinorOf() == l.To && (!l.Patch.Known() || v == l.Patch)
}

// doneBy reports whether a member is already what the lock makes of its owner.
func (l *UpgradeLock) doneBy(m *Member) bool {
	return l.matches(m.Version) && m.Encryption >= l.Encryption && (l.Trust == "" || l.Trust == m.Trust)
}

func (l *UpgradeLock) haltedReason() string {
	return fmt.Sprintf("the upgrade to etcd %s failed on %s (%s) and is halted", l.Goal(), l.Owner, cmp.Or(l.Why, "no reason given"))
}
