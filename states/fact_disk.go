package states

import "fmt"

// DiskState is the content of the data directory.
type DiskState uint8

// Only DiskEmpty permits a bootstrap or a join. DiskUnknown (unreadable, or not checked yet)
// permits nothing.
const (
	DiskUnknown DiskState = iota
	DiskEmpty
	DiskMember // it has a write-ahead log
	DiskBroken // it has files, but no write-ahead log with which a server could start
)

// Disk is the data directory, and the record that the daemon keeps beside it.
type Disk struct {
	State   DiskState
	Cluster uint64 // ID of the cluster whose data this is; 0 if unknown
	Member  uint64 // ID of the member whose data this is; 0 if unknown
	// Swapped is set if the data is not what the server of the record has written: somebody has
	// restored or copied it.
	Swapped bool
	// Forced is set if the log shows that --force-new-cluster has dropped a voter of the record.
	Forced bool
	// MarkedBy is the last instance that used this data as a voter. It is only set if the
	// record names no member.
	MarkedBy string
	Kept     string // the newest directory in kept/ that may have writes the cluster lacks; empty if there is none
	Voters   string // the instances of the cluster's voters, as this daemon has recorded them, with spaces between them
	// KnownVoters are the same with their member IDs, if the record has those. See [ParseVoters].
	KnownVoters string
	// From the record; zero if there is none (data of another supervisor).
	Minor   MinorVersion // the server that last ran on this data
	Version MinorVersion // of data without a record: older servers cannot read it; unknown if the data does not contain it
	Name    string       // the instance that ran the server
	Address string
	// Own is set if the record was provably written by this very machine. Otherwise its origin is
	// not known: a volume can be attached to another instance, or created from a snapshot of
	// another one, and contains the record.
	Own bool
	// Joined is set once the member on this disk was seen as a voter. The cluster does not depend
	// on the data of a learner.
	Joined   bool
	Restored bool // the data was restored for a new cluster
	// Token identifies the claim for which the data was restored; empty unless Restored is set.
	Token    string
	SetAside bool // data of an earlier member is kept beside this data
	// Encryption is that of the server that runs, or ran last.
	Encryption Encryption
	Trust      Trust  // of the server that runs, or ran last
	Snapshot   uint64 // raft index of the newest snapshot: no server reads older log entries any more; 0 if there is none
	Error      string // why State is DiskUnknown or DiskBroken
	// Size and free space of the file system, in bytes; both are 0 if unknown.
	Free, Size uint64
	// RestoredWithPeers is set if an operator has restored the data as one of several members. If the others
	// were not restored too, it has applied their log to the wrong data.
	RestoredWithPeers bool
	// Replaced is set if the claim named the cluster as replaced when its server was last stopped.
	Replaced bool
	// Ended is set if the server was last stopped because its cluster ends with the group.
	Ended bool
	// LogDamaged is set if damage may hide that the data was forced. It is only known while no server
	// runs on a terminating instance.
	LogDamaged bool
	Unapproved bool // the data was restored for a review, and no server has started on it since its approval
	// SeparatesPorts is that of the last [StartEtcd].
	SeparatesPorts bool
}

// Loopback returns the address at which the server of an instance listens for clients while its data
// is unapproved. It is not 127.0.0.1, because the instances of the local cloud share one machine.
func Loopback(address string) string {
	h := hashOf([]byte(address))
	return fmt.Sprintf("127.%d.%d.%d", 1+h%15, h>>8&0xff, 1+h>>16%254)
}

// isNewlyRestored reports whether the data was restored, and its cluster was not seen to serve yet.
func (d *Disk) isNewlyRestored() bool { return d.Restored && !d.Joined }

// hasNeverVoted reports whether the record shows a member that has joined or founded a cluster, and
// was not seen as a voter.
func (d *Disk) hasNeverVoted() bool { return d.Name != "" && !d.Joined && !d.Restored }

// isUnrecorded reports whether neither a record nor a mark says anything about the data.
func (d *Disk) isUnrecorded() bool {
	return d.Name == "" && d.MarkedBy == "" && !d.Joined && !d.Restored
}

// OwnWrites is the reason for keeping data with writes that may exist nowhere else.
const OwnWrites = "may have writes of its own"

// ClusterReplaced is the reason for setting aside the data of a cluster that a restore has replaced.
const ClusterReplaced = "its cluster was replaced"

// ReplacedUnarchived is [ClusterReplaced] for data whose last changes could not be archived.
const ReplacedUnarchived = ClusterReplaced + " unarchived"
