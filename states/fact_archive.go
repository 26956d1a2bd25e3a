package states

import "time"

// Archive is the writer that archives the cluster to S3. The daemon of the leader runs it. For a
// moment there may be two, which do not damage each other (docs/dev/archive-format.md).
type Archive struct {
	Configured bool
	Interval   time.Duration // for which a change waits before it is written
	Running    bool
	Started    time.Time
	Revision   int64     // the newest that is in the archive
	Complete   time.Time // the archive contains everything that was written before; zero until that is known
	Error      string    // why it falls behind
	Finished   bool      // the archive contains everything that the stopped server of this instance had at Started
	Old        int64     // the revision of a full snapshot that is old enough to compact the cluster up to it; 0 if there is none

	Gaps     string    // describes the gaps that no operator has accepted
	Resumed  time.Time // the time of the first snapshot after the last gap; zero if there is no such snapshot
	IsBroken bool      // no snapshot follows the last gap yet

	// IsUnreadable is set if the last writer could not open the data of the stopped server.
	IsUnreadable bool
	Final        FinalState

	// Disputed is when the writer last found that neither the archive nor another member has this
	// member's data; zero once it has tried again with another result.
	Disputed time.Time

	Restoring    string // what the restore of data to this instance does now; empty if none runs
	RestoreError string // why the last one failed
	HasNoSource  bool   // it failed because its data does not exist or is damaged, so another attempt fails too
	Restored     int64  // the revision of the data that this daemon has restored, before it was raised; 0 if it has not
	Replaced     uint64 // the cluster that the restored one replaces
	// RestoredUpTo is when the archive received the last write of that data; zero if it was not built from the archive.
	RestoredUpTo time.Time
	// Unclaimed is the cluster of that data if the claim does not know it, because the claim is an
	// old one; else 0.
	Unclaimed uint64
	// HasOwnLog is set if that data has the whole log of this instance's former member.
	HasOwnLog bool
	Staging   Staging
}

// FinalState is the last attempt of [RecordFinalState].
type FinalState struct {
	Started time.Time // zero if there was none
	Running bool
}

// Staging is the data that this daemon prepares before it replaces a cluster that has lost its quorum.
type Staging struct {
	Token string // of the cluster whose data is complete and checked; empty if there is none
	Error string // why the last attempt failed
}

// behind returns for how long the archive may lack changes.
func (a *Archive) behind(now time.Time) time.Duration { return now.Sub(later(a.Started, a.Complete)) }

// archiveDelay is how far the archive may fall behind before that is reported.
const archiveDelay = time.Minute

// Mark is the newest mark in the archive. The leader's writer adds one every [MarkEvery] while the
// cluster has a quorum and the archive is complete.
type Mark struct {
	ReadAt  time.Time // when the last successful read began; zero if there was none
	Error   string    // why the last read failed
	Cluster uint64    // 0 if there is no mark of the last 24 hours
	Time    time.Time // the archive had every write before this
}

// MarkEvery is how often the writer adds a [Mark].
const MarkEvery = time.Minute

// MarkOverdue is the age of the newest [Mark] from which no leader is at work.
const MarkOverdue = 2 * MarkEvery

// Verification is the last verification of the archive, whichever instance has made it: the newest
// revision was rebuilt from S3 alone, and compared with the cluster.
type Verification struct {
	Known    bool      // the cluster has an archive, and the last verification was read from it
	Running  bool      // on this instance
	Time     time.Time // when it began; zero if there was none
	Revision int64     // that was rebuilt
	Received time.Time // when the archive received that revision
	Oldest   time.Time // every moment since then can be restored
	Damage   string    // how the archive differed from the cluster; empty if it did not
	Failed   time.Time // when this instance last failed to verify it; zero after a success
	Error    string    // why it failed
	// FailingSince is when the first attempt began that has failed since the last success of any instance.
	FailingSince time.Time
}

// Earlier is what the archives have from before this group. It is read only while there is no claim.
type Earlier struct {
	Known  bool
	Error  string // why it is not known
	Own    uint64 // the newest cluster in the archive of this group; 0 if there is none
	Source uint64 // the cluster to restore from [Config.RestoreFrom]
	// Revision is the revision of Source to restore; 0 for the newest.
	Revision int64
	// HasRemains says that the archive of this group has changes of a cluster without a snapshot.
	HasRemains bool
}

// ArchiveMatch is the result of this daemon's last comparison of the voters' data with the archive.
type ArchiveMatch struct {
	Running bool
	At      time.Time // when that ended; zero if it never did
	Right   []uint64  // empty if the archive does not tell them from the others
	Error   string    // why it does not
}
