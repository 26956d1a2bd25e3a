package states

import (
	"slices"
	"strings"
	"time"
)

// Aside is the data that no server runs on any more, and the progress of its review. The review
// compares it with the cluster, and deletes, copies or keeps it (docs/decisions/0017-one-history.md).
type Aside struct {
	Directories []AsideData // on this instance, the oldest first
	Archived    []string    // names in the archive that no operator has dismissed; only the leader reads them
	Added       time.Time   // when the daemon has last found a new directory
	Noted       uint64      // the cluster of the last [NoteEarlierData]
	Losses      []Loss      // the notices of possible losses, which Archived does not list
	LossCheck   LossCheck
	Reviewing   bool
	Comparing   bool   // the present review needs the server of this instance
	Error       string // why the last review failed; empty if it did not
}

// Loss is a window in which a replaced cluster may have acknowledged writes that this one lacks.
type Loss struct {
	Name        string    // the notice's name
	From, Until time.Time // zero if unknown
}

// LossCheck is the progress of the last [CheckLosses].
type LossCheck struct {
	Cluster  uint64    // the successor; 0 if there was no check
	Replaced []uint64  // the clusters that are checked
	Started  time.Time // the first attempt
	Done     bool      // the notices are stored, and [Aside.Losses] has them
	Error    string    // why the last attempt failed
}

// Covers reports whether the check has the successor and all replaced clusters of a command.
func (l *LossCheck) Covers(c *CheckLosses) bool {
	isUnchecked := func(cluster uint64) bool { return !slices.Contains(l.Replaced, cluster) }
	return l.Cluster == c.Cluster && !slices.ContainsFunc(c.Replaced, isUnchecked)
}

// AsideData is one directory in set-aside/ or kept/.
type AsideData struct {
	Name     string
	Kept     bool   // it is in kept/, so only an operator deletes it
	Cluster  uint64 // whose data it is; 0 if that cannot be read
	Replaced bool   // it was set aside because its cluster was replaced
	// Unarchived is set if its last changes had not reached the archive by then.
	Unarchived bool
	Review     Review
}

// Review is what the comparison of kept data with the cluster has found.
type Review struct {
	Done    bool
	Missing string // what the data has, or may have, and the cluster lacks; empty if there is nothing
	Copy    string // the object in the archive with a copy; empty if there is none
}

// IsCopiedAs reports whether the copy has a name in [Aside.Archived].
func (r *Review) IsCopiedAs(name string) bool { return strings.Contains(r.Copy, "/"+name+".") }

// NeedsComparison reports whether the data is still to be compared with a cluster. A replaced cluster's
// data is exempt: it gets into kept/ only after an operator has confirmed a plan that names the loss.
// No plan names the last changes that a member then fails to archive.
func (d *AsideData) NeedsComparison(cluster uint64) bool {
	isExempt := d.Replaced && !d.Unarchived && d.IsOfOther(cluster)
	return !d.Kept || !d.Review.Done && !isExempt
}

// IsOfOther reports whether the data is known to belong to another cluster.
func (d *AsideData) IsOfOther(cluster uint64) bool {
	return d.Cluster != 0 && cluster != 0 && d.Cluster != cluster
}

// NeedsCopy reports whether the data would be lost with its instance, although it may be needed.
func (d *AsideData) NeedsCopy() bool { return d.Review.Missing != "" && d.Review.Copy == "" }

// Proof is why data may be deleted.
type Proof uint8

// The proofs. The zero value permits nothing.
const (
	NoProof    Proof = iota
	InCluster        // the cluster has its content, the unapplied log included
	InArchive        // the archive has a copy
	NoContent        // a server has created it, and failed before it had a log or a key
	ByOperator       // an operator has asked for it
)
