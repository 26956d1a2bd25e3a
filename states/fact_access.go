package states

import (
	"fmt"
	"time"
)

// Access is what this daemon knows of the users and roles of its own server.
type Access struct {
	Cluster  uint64    // zero until the users are read
	Revision uint64    // etcd's count of the changes of users and roles
	Since    time.Time // when that revision was first read
	At       time.Time // when the last reading of the users began
	Epoch    Epoch
	// While Epoch.Removals has risen from HarmlessFrom to HarmlessUntil, no watch has lost its permission.
	HarmlessFrom, HarmlessUntil int64
	// Handled is the epoch of the last [EndWatches]. It is on the disk, because watches outlive a daemon.
	Handled  Epoch
	Receipts []Receipt // by member

	NeedsRepair bool // see [RepairAccess]
	SharesUsers bool // an IAM role lacks its own user
	Unarchived  int  // how many removals the archive lacks, and this daemon is not storing yet

	Unrecorded int // certificates that this daemon has issued or seen, and etcd lacks
	Outdated   int // records of certificates that etcd has lost, or needs no more

	Applications []Application // that may write, by name
	// DeniedReads is when the server was last seen to deny a read. etcd does not say whose read, so
	// Suspects are the applications that were connected then.
	DeniedReads time.Time
	Suspects    []string

	AnchorsLocks bool // see [AnchorLocks]
}

// Epoch changes whenever a user may have lost access. The zero value is unknown.
type Epoch struct {
	IsEnforced Fact
	Removals   int64 // grows with every change but an addition; 0 without authentication
}

// noRemovals is [Epoch.Removals] of a cluster from which nothing was ever removed.
const noRemovals = 1

// String returns the form that is stored.
func (e Epoch) String() string {
	if e.IsEnforced != Yes {
		return "off"
	}
	return fmt.Sprintf("on %d", e.Removals)
}

// ParseEpoch is the reverse of [Epoch.String]. Any other text is unknown.
func ParseEpoch(text string) (e Epoch) {
	var word string
	n, _ := fmt.Sscan(text, &word, &e.Removals)
	switch {
	case word == "off":
		e.IsEnforced = No
	case word == "on" && n == 2:
		e.IsEnforced = Yes
	}
	return e
}

// Receipt is the epoch that a member's daemon has confirmed in etcd.
type Receipt struct {
	Member uint64
	Epoch  Epoch
	InRole bool // see [ConfirmEpoch]
}

// Application is how much an application stores and writes, as far as the leader has measured that.
type Application struct {
	Name      string
	MaxSize   int64 // 0: no limit
	IsStopped bool
	Size      int64     // of the keys that it may write, with their values
	SizeAt    time.Time // zero: Size is unknown
	Written   int64     // bytes, in the last sample
}

// Denial is when etcd has last refused a write of a user.
type Denial struct {
	User string
	At   time.Time
}

// EndWatches resets the client connections of the server, unless that is needless, and then stores the
// epoch. etcd checks a watch only when it is created. Clients resume the watches that are still permitted.
type EndWatches struct {
	Epoch  Epoch
	Resets bool
	// Spared are the addresses of the daemons. A reset would cut the snapshot that archives the change.
	Spared []string
}

// ConfirmEpoch shows in etcd which epoch this member has handled. Commands wait for that. The key has
// the daemon's lease, so no application can revoke that lease. A full database takes only a role.
type ConfirmEpoch struct {
	Epoch  Epoch
	InRole bool
}

// RepairAccess completes interrupted changes of access, and repeats the removals that only the archive
// has. It does nothing unless the users are still at the revision.
type RepairAccess struct {
	Revision  uint64
	Separates bool // it also gives each IAM role its own user
}

// LimitApplication stops the writes of an application, or permits them again. It does nothing unless
// the users are still at the revision.
type LimitApplication struct {
	Revision uint64
	Name     string
	Stops    bool
}

// ArchiveRemovals stores the removals of access that the archive lacks, and retries until that is done.
type ArchiveRemovals struct{}

// RecordCertificates writes the records of certificates, each by compare-and-swap.
type RecordCertificates struct {
	Repairs bool // also those that [Access.Outdated] counts
}

// AnchorLocks keeps a request of root open at the server's Election service, or ends the request. All
// waits of that service and of Lock share one stream, which has the identity of its first user.
type AnchorLocks struct{ Holds bool }

func (EndWatches) Lane() Lane         { return LaneProcess }
func (ArchiveRemovals) Lane() Lane    { return LaneProcess }
func (AnchorLocks) Lane() Lane        { return LaneProcess }
func (ConfirmEpoch) Lane() Lane       { return LaneAccess }
func (RepairAccess) Lane() Lane       { return LaneAccess }
func (LimitApplication) Lane() Lane   { return LaneAccess }
func (RecordCertificates) Lane() Lane { return LaneAccess }

func (c EndWatches) String() string {
	if c.Resets {
		return "disconnect all clients once, because access was taken away"
	}
	return "note on disk that no open watch has lost its permission"
}

func (ConfirmEpoch) String() string {
	return "confirm that this member has handled all removals of access"
}
func (RepairAccess) String() string       { return "complete the changes of users and roles" }
func (ArchiveRemovals) String() string    { return "record the removals of access in the archive" }
func (RecordCertificates) String() string { return "record the applications' certificates" }

func (c LimitApplication) String() string {
	if c.Stops {
		return "stop the writes of " + c.Name + ", which has exceeded its size limit"
	}
	return "let " + c.Name + " write again"
}

func (c AnchorLocks) String() string {
	if c.Holds {
		return "keep the applications' locks independent"
	}
	return "end the request that keeps locks independent"
}
