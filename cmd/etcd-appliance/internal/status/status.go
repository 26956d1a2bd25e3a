package status

import (
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/events"
	"github.com/etcd-appliance/etcd-appliance/effects/issued"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// API is the version of the response of GET /status. New fields can appear. If a field is removed or changes its meaning, the number increases.
const API = 1

// Status is the response of GET /status. Unknown values are left out, unless there is a [Word] for
// them. IDs of clusters and members are hexadecimal, as etcdctl prints them.
type Status struct {
	// The version of this format, currently 1. It increases only if a field is removed or changes
	// its meaning.
	API int `json:"api"`
	// The daemon's version.
	Daemon string `json:"daemon"`
	// When the daemon made these observations.
	At time.Time `json:"at"`
	// When the daemon started.
	Started time.Time `json:"started"`
	// The cluster's name, which is the first label of its DNS names.
	Cluster string `json:"cluster"`
	// The ID of this instance.
	Instance string `json:"instance"`
	// The IP address of this instance.
	Address string `json:"address"`
	// The peer URL with which this instance would start a new cluster.
	PeerURL string `json:"peerURL,omitempty"`
	// The availability zone of this instance.
	Zone string `json:"zone,omitempty"`
	// The state of the daemon: `Discovering`, `Bootstrapping`, `Joining`, `Running`, `Upgrading`,
	// `LeadingHousekeeping` (its member is the leader) or `Leaving`.
	State states.State `json:"state"`
	// When the daemon entered that state.
	Since time.Time `json:"since"`
	// The reason for that state.
	Why string `json:"why"`

	// Whether `/readyz` returns 200: the member is a healthy voter, and has served a linearizable
	// read in the last 20 s.
	Ready bool `json:"ready"`
	// Why the member is not ready.
	NotReady string `json:"notReady,omitempty"`
	// The conditions that an operator should know about, each as `code: text`. See docs/reports.md.
	Reports []states.Report `json:"reports"`
	// What to do about the reports.
	Remedies []Remedy `json:"remedies,omitempty"`
	// The actions that the daemon is running.
	Busy []string `json:"busy"`

	// True once AWS is terminating this instance.
	Terminating bool `json:"terminating,omitempty"`
	// When this daemon will automatically recover the cluster, which has lost its quorum.
	RecoversAt *time.Time `json:"recoversAt,omitempty"`

	// When a daemon last asked EC2 to reboot an instance, by instance ID.
	Rebooted map[string]time.Time `json:"rebooted,omitempty"`
	// The terminated instances of members that AWS no longer lists.
	Forgotten []string `json:"forgotten,omitempty"`
	// An instance whose daemon reaches a quorum, while this one does not.
	QuorumSeenBy string `json:"quorumSeenBy,omitempty"`
	// Whether clients are served, as far as this instance knows.
	Clients Clients `json:"clients"`
	// The member on this instance.
	Member Own `json:"member"`
	// The file system that holds the data.
	Disk *Disk `json:"disk,omitempty"`
	// The database of the member on this instance.
	Database *Database `json:"database,omitempty"`
	// Whether etcd's authentication is enabled. Omitted until the daemon knows, and before etcd 3.5.
	Authentication *bool `json:"authentication,omitempty"`
	// Whether the client port serves only gRPC. Omitted while no server runs with TLS for all clients.
	SeparatePorts *bool `json:"separate_ports,omitempty"`
	// Whether the cluster has an archive.
	Archived bool `json:"archived"`
	// The progress of the archive. Only the leader has it.
	Archive *Archive `json:"archive,omitempty"`
	// The last verification of the archive, by any instance.
	Verification *Verification `json:"verification,omitempty"`
	// The last revision of the old cluster, if this daemon has restored it.
	Restored int64 `json:"restored,omitempty"`
	// The etcd versions on this instance.
	Etcd Etcd `json:"etcd"`
	// The cluster's member list.
	Members Members `json:"members"`
	// The upgrade lock, and any upgrade that has halted.
	Upgrade Upgrade `json:"upgrade"`
	// The Auto Scaling group.
	Group Group `json:"group"`
	// The cluster's DNS records.
	DNS DNS `json:"dns"`
	// Present if the daemon has the setting --join, or while a migration is in progress.
	Migration *Migration `json:"migration,omitempty"`
	// The last client whose TLS handshake with this member failed. It is shown for 10 minutes.
	Rejected *Rejected `json:"rejected,omitempty"`
	// The requests that this member has denied in the last five minutes.
	Denied *Denied `json:"denied,omitempty"`

	// The CA keys that this member trusts, as the beginnings of their IDs. The first one signs.
	// There are two during a rotation.
	CAKeys []string `json:"caKeys,omitempty"`
	// The ten certificates of applications that need renewal first.
	ClientCertificates []issued.Certificate `json:"clientCertificates,omitempty"`

	// The certificates that this instance presents or trusts. Empty without TLS.
	Certificates []Certificate `json:"certificates"`
	// The daemon's last 20 decisions, newest first.
	Decisions []LoggedDecision `json:"decisions"`
	// The daemon's last 100 events, oldest first.
	Events []events.Event `json:"events,omitempty"`
}

// Own is the member of this instance, as its server and its data report it.
type Own struct {
	// The member ID.
	ID string `json:"id,omitempty"`
	// `leader`, `follower`, `learner`, or `voter` while the leader is not known.
	Role Role `json:"role,omitempty"`
	// Whether etcd responds: `yes`, `no` or `unknown`.
	Answers Fact `json:"answers"`
	// The last Raft index that the member has applied.
	Applied uint64 `json:"applied,omitempty"`
	// etcd's active alarm, such as NOSPACE or CORRUPT.
	Alarm string `json:"alarm,omitempty"`
	// The process ID of etcd.
	PID int `json:"pid,omitempty"`
	// How many times in a row etcd has exited.
	Exits int `json:"exits,omitempty"`
	// When etcd last exited.
	Exited *time.Time `json:"exited,omitempty"`
	// When etcd last ran out of memory, if that was in the last hour.
	OutOfMemory *time.Time `json:"outOfMemory,omitempty"`
	// etcd's exit status and last output.
	Detail string `json:"detail,omitempty"`
	// What the data directory holds: `empty`, `member` (a member's data), `broken` or `unknown`.
	Data Data `json:"data"`
}

// Etcd has the versions of etcd on this instance.
type Etcd struct {
	// The version that is running.
	Running string `json:"running,omitempty"`
	// The configured version: a minor version, such as 3.7, or an exact one.
	Wanted string `json:"wanted,omitempty"`
	// Whether the configured version differs from the running one.
	Changing bool `json:"changing"`
	// etcd's cluster version. It is shown only during a version change.
	Cluster string `json:"cluster,omitempty"`
	// The versions that are installed.
	Installed []string `json:"installed"`
	// The names of the flags in --etcd-arg.
	Flags []string `json:"flags,omitempty"`
}

// Role is the role of a member in its cluster.
type Role string

// The roles.
const (
	Leader    Role = "leader"
	Follower  Role = "follower"
	Voter     Role = "voter" // while the leader is not known
	Learner   Role = "learner"
	Unstarted Role = "unstarted"
)

// Members is the member list of the cluster.
type Members struct {
	// Whether a quorum responds: `yes`, `no` or `unknown`.
	Known Fact `json:"known"`
	// When the list was read.
	At *time.Time `json:"at,omitempty"`
	// Since when no quorum has responded.
	Lost *time.Time `json:"lost,omitempty"`
	// When the leader's daemon last checked the health of all members.
	Asked *time.Time `json:"asked,omitempty"`
	// The cluster ID.
	ID string `json:"id,omitempty"`
	// The leader's instance.
	Leader string `json:"leader,omitempty"`
	// The members. Only a leader with a quorum checks the other members. On any other instance
	// their `health` is `unknown`, unless they are terminated.
	List []Member `json:"list"`
}

// Member is a member of the cluster. Only the leader's daemon checks the health of the others. A
// [Survey] fills in what is missing.
type Member struct {
	// The member ID.
	ID string `json:"id"`
	// The ID of the member's instance.
	Instance string `json:"instance,omitempty"`
	// The member's address.
	Address string `json:"address"`
	// The URL on which it serves clients.
	ClientURL string `json:"clientURL,omitempty"`
	// Its availability zone.
	Zone string `json:"zone,omitempty"`
	// `leader`, `follower`, `voter` (while the leader is not known), `learner` or `unstarted`
	// (added, but not started yet).
	Role Role `json:"role"`
	// Whether it is healthy: `yes`, `no` or `unknown`.
	Health Fact `json:"health"`
	// Since when it has been unhealthy.
	Unhealthy *time.Time `json:"unhealthy,omitempty"`
	// True if it runs without the daemon, like the old members during a migration.
	External bool `json:"external,omitempty"`
	// True if its instance is terminated.
	Ended bool `json:"ended,omitempty"`
	// Its etcd version.
	Version string `json:"version,omitempty"`
	// The last Raft index that it has applied.
	Applied uint64 `json:"applied,omitempty"`
	// How many Raft entries it is behind the most up-to-date member.
	Lag *uint64 `json:"lag,omitempty"`
	// Its active etcd alarm, such as NOSPACE or CORRUPT.
	Alarm string `json:"alarm,omitempty"`
	// Its latencies, as averages over up to five minutes. A value is omitted if there was too
	// little activity to measure it.
	Speed *Speed `json:"speed,omitempty"`
	// True for the member of the daemon in `here`. Not in /status.
	Here bool `json:"here,omitempty"`
	// When its health was established. Not in /status.
	At *time.Time `json:"at,omitempty"`
	// `launching` or `terminating`, unless its instance is in service. Not in /status.
	Phase Phase `json:"phase,omitempty"`

	read bool // it has responded to a quorum read of this survey
}

// Upgrade has the records about upgrades that the cluster stores.
type Upgrade struct {
	// Whether the daemon could read them: `yes`, `no` or `unknown`.
	Known Fact `json:"known"`
	// The upgrade lock, if an instance holds it.
	Lock *Record `json:"lock,omitempty"`
	// The upgrade that has failed and halted, if there is one.
	Halted *Record `json:"halted,omitempty"`
}

// Record is an upgrade lock or a halted upgrade.
type Record struct {
	// The instance that holds the lock, or whose upgrade failed.
	Owner string `json:"owner"`
	// The etcd version before the upgrade.
	From string `json:"from,omitempty"`
	// The etcd version after the upgrade.
	To string `json:"to,omitempty"`
	// What the instance is doing, as text for people.
	Work string `json:"work,omitempty"`
	// Why the upgrade halted.
	Why string `json:"why,omitempty"`
	// When this daemon last saw the lock change.
	Since *time.Time `json:"since,omitempty"`
}

// Group is the auto-scaling group.
type Group struct {
	// Whether the daemon could read the group: `yes`, `no` or `unknown`.
	Known Fact `json:"known"`
	// When the group was read.
	At *time.Time `json:"at,omitempty"`
	// The desired capacity.
	Desired int `json:"desired"`
	// The regions in which the last AWS request failed. The daemon uses older data for them.
	Silent []string `json:"silent,omitempty"`
	// All regions of a multi-region cluster.
	Regions []string `json:"regions,omitempty"`
	// The instances of the group and of the members.
	Instances []Instance `json:"instances"`
}

// Instance is an instance of the group or of a member.
type Instance struct {
	// The instance ID.
	ID string `json:"id"`
	// Its IP address.
	Address string `json:"address,omitempty"`
	// Its availability zone.
	Zone string `json:"zone,omitempty"`
	// Its state in EC2: `pending`, `running`, `stopped`, `gone` (terminated) or `unknown`.
	State EC2State `json:"state"`
	// Whether it is in the group. False once it starts to leave.
	InGroup bool `json:"inGroup"`

	// `launching` or `terminating`, unless it is in service.
	Phase Phase `json:"phase,omitempty"`
	// When it was launched.
	Launched *time.Time `json:"launched,omitempty"`
}

// Phase is what the group does with an instance. It is empty for one that is in service.
type Phase string

// The phases.
const (
	Launching   Phase = "launching"
	Terminating Phase = "terminating"
)

// DNS is the hosted zone. Only the leader's daemon compares it with what it should contain.
type DNS struct {
	// Whether the daemon has a hosted zone.
	Configured bool `json:"configured"`
	// Whether the daemon could read the hosted zone: `yes`, `no` or `unknown`.
	Known Fact `json:"known"`
	// When the hosted zone was read.
	At *time.Time `json:"at,omitempty"`
	// The name of the hosted zone.
	Zone string `json:"zone,omitempty"`
	// The DNS name that clients use.
	Name string `json:"name,omitempty"`
	// Whether any record is wrong: `yes`, `no` or `unknown`. Only the leader checks this.
	Drift Fact `json:"drift"`
	// The record sets that are wrong.
	Wrong []string `json:"wrong,omitempty"`
	// The addresses in the record of that name.
	Addresses []string `json:"addresses,omitempty"`
}
