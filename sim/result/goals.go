package result

// Goal is something that must happen in some runs. If it never does, the runs do not test what they should.
type Goal uint8

// The goals.
const (
	Straggler Goal = iota
	ClaimRace
	ClaimLate
	ClaimAnswerLost
	AddAnswerLost
	GhostLeft
	GhostRemoved
	CorruptRejoined
	EmptyRejoined
	LockOwnerDied
	LeaderMovedInRemoval
	LeftThroughHook
	Adopted
	DNSRestored
	EndedInOutage
	QuorumRegained
	ScaledIn
	UpgradeHandedBack
	UpgradeOwnerDied
	UpgradeOwnerGone
	UpgradeOfLeader
	UpgradedAll
	UpgradedTwice
	LaunchCompleted
	EndCompleted
	ReplacedUnhealthy
	PeerRevoked
	WarnedLeaderMoved
	FormedAgain
	ArchiveContinued
	ArchiveGap
	RestoredAfterLoss
	DifferentRejoined
	RemovalInGuarantees
	DismissalRestored
	GrantRestored
	ApplicationStopped
	VolumesRecorded
	FinalStateRecorded
	LastCopyInBin
	LossInWindow
	InstanceRebooted
	Goals // how many there are
)

var goalNames = [Goals]string{
	Straggler:            "a straggler started from a pending claim",
	ClaimRace:            "two daemons raced for the claim",
	ClaimLate:            "a claim was completed late",
	ClaimAnswerLost:      "the answer to a change of Route53 was lost",
	AddAnswerLost:        "the answer to a member add was lost",
	GhostLeft:            "a daemon died between its member's add and its start",
	GhostRemoved:         "a learner that had never started was removed",
	CorruptRejoined:      "a corrupt member rejoined",
	EmptyRejoined:        "a member that lost its disk rejoined",
	LockOwnerDied:        "the owner of the join lock died",
	LeaderMovedInRemoval: "leadership changed during a removal",
	LeftThroughHook:      "an instance left through the hook",
	Adopted:              "a daemon adopted a running etcd",
	DNSRestored:          "deleted DNS records were restored",
	EndedInOutage:        "an instance was terminated during an AWS outage",
	QuorumRegained:       "a cluster lost its quorum and got it back",
	ScaledIn:             "a group was scaled in",
	UpgradeHandedBack:    "the upgrade lock was released by a member that had not stopped",
	UpgradeOwnerDied:     "the daemon that held the upgrade lock died",
	UpgradeOwnerGone:     "the upgrade lock was taken from a terminated instance",
	UpgradeOfLeader:      "a leader transferred its leadership to be upgraded",
	UpgradedAll:          "a whole cluster was upgraded",
	UpgradedTwice:        "a whole cluster was upgraded to the minor after the next",
	LaunchCompleted:      "an instance completed its launch as a healthy voter",
	EndCompleted:         "an instance completed its termination after its member had left",
	ReplacedUnhealthy:    "an unhealthy instance was replaced",
	WarnedLeaderMoved:    "a leader transferred its leadership after a warning of AWS",
	FormedAgain:          "a new cluster was formed after the loss of all data",
	ArchiveContinued:     "another daemon continued the archive",
	ArchiveGap:           "the archive lacked revisions that etcd had compacted",
	RestoredAfterLoss:    "a lost cluster was restored from its archive",
	DifferentRejoined:    "a member with other data than the majority rejoined",
	PeerRevoked:          "the rule for an address of another region was revoked",
	RemovalInGuarantees:  "a removal of access was judged in the tier of the guarantees",
	DismissalRestored:    "a user that was removed stayed out of a restored cluster",
	GrantRestored:        "a restored cluster had the grants of the cluster before it",
	ApplicationStopped:   "an application was stopped at its size limit",
	VolumesRecorded:      "the volumes of a member were recorded in the archive",
	FinalStateRecorded:   "the final state of a member was recorded in the archive",
	LastCopyInBin:        "the Recycle Bin kept the volume with the last copy of a write",
	LossInWindow:         "writes_missing named the time of a write that the cluster lacked",
	InstanceRebooted:     "a daemon rebooted a failed instance",
}

func (g Goal) String() string { return goalNames[g] }
