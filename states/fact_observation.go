package states

import "time"

// Observation holds all facts from which a daemon decides in a turn. Each fact shows whether its
// value is known, and in the zero Observation every fact is unknown.
//
// Slices are sorted by the first field of their elements. The slices and the map never change after
// the observation is made.
type Observation struct {
	Now time.Time // when the turn began
	// Name is the cluster's name, or empty while unknown. The name is the first label of the
	// cluster's DNS names, and a part of the bootstrap token.
	Name string
	Self Self // the ID and address of this instance

	// The etcd versions.

	Wanted       MinorVersion   // the minor version that this instance is configured to run
	Exact        Version        // the configured patch version; unknown if none is configured
	WantedSince  time.Time      // when Wanted, Exact, Trust or PlainHTTP was last configured
	WantedWithin time.Duration  // how much later other instances may read the same setting
	Servers      []MinorVersion // the minor versions of the installed etcd servers, ascending
	Patches      []Version      // the exact versions of the installed servers, where known

	// AWS and the other instances.

	Group   Group     // the Auto Scaling group and its instances, as AWS reports them
	Ingress Ingress   // the sources that this instance's security group allows
	Peers   []Peer    // the responses of the group's other instances on their peer ports
	Polled  time.Time // when the peers were last queried
	// ServerSeenAt is when a member of a formed cluster last responded. A long pause between two
	// queries counts as a response, because a member may have been running during the pause.
	ServerSeenAt time.Time
	Claim        Claim   // the durable record of the instances that form or formed the cluster
	Holders      Holders // the other instances that are known to have data

	// This instance's disk and etcd process.

	Disk            Disk          // the data directory
	Aside           Aside         // the data directories that were moved away, and their review
	RecordedVolumes RecordVolumes // the last [RecordVolumes] command that this daemon executed
	Process         Process       // the etcd process

	// The running cluster, and what this daemon does for the cluster.

	Cluster        Cluster      // the running cluster, as etcd reports it
	Service        Service      // the members that serve clients
	Shedding       bool         // this daemon resets the local server's client connections
	Speeds         []Speed      // the local member's speed; on the leader, every healthy member's
	Access         Access       // the users and roles of the local server
	AuthEnabledFor uint64       // the ID of the cluster in which this daemon enabled authentication
	DaemonLeases   DaemonLeases // the members that have a daemon
	Join           Join         // this instance's attempt to join
	DNS            DNS          // the records in the hosted zone
	Ending         Ending       // whether this daemon or this instance is being stopped
	Upkeep         Upkeep       // the last maintenance that this daemon did for a healthy cluster

	// The archive.

	Archive       Archive       // the state of this daemon's archive writer
	Mark          Mark          // when a cluster last had a quorum and a complete archive
	Verification  Verification  // the last verification of the archive
	ArchiveMatch  ArchiveMatch  // the members whose data equals the archive's
	ArchiveAccess ArchiveAccess // whether this instance can reach the archive
	Earlier       Earlier       // archived data from which the group's first cluster can start

	// TLS.

	// NewKey has the CA keys from the group's tag if the daemon must restart to use the keys.
	// Otherwise NewKey is empty.
	NewKey string
	// HasCertificates reports whether this instance has valid certificates from the CA key. The
	// field is set only while the local server has a step of the change to TLS left.
	HasCertificates bool
	// Trust has the CA keys from the group's tag, as soon as this instance has the certificates for
	// a server that trusts these keys.
	Trust Trust
	// PlainHTTP reports whether the group's tag lets clients use plain HTTP in a cluster that
	// changes to TLS. Without the tag, the fact is unknown.
	PlainHTTP Fact

	// Rebooted maps an instance ID to the time of the last reboot that any daemon requested.
	// Reboots from before the cluster last served clients are left out.
	Rebooted map[string]time.Time
	Failures []Failure // the requests and commands that keep failing, sorted by What
}

// Failure describes a request or command that has failed every time since its last success.
type Failure struct {
	What        string    // the request or command, such as "hosted zone" or "publish DNS"
	Code        Code      // the code under which the failure is reported
	Error       string    // the text of the last error
	Since       time.Time // the time of the first failure
	At          time.Time // the time of the last failure
	IsTransient bool      // the last error needs no operator, and so is not reported
}

// These are the values of [Failure.What] on which a rule depends.
const (
	PublishDNSFailure  = "publish DNS"
	CreateClaimFailure = "create claim"
	UpdateClaimFailure = "update claim"
	RebootFailure      = "reboot instances"
)

// Self identifies this instance. The instance ID is also the name of the instance's etcd member.
//
// The values come from the instance metadata service. While the service does not respond, the
// values come from the record beside the data directory, but only if this instance provably wrote
// the record ([Disk.Own]).
type Self struct {
	ID string // such as i-0123456789abcdef0; empty while unknown
	// Address is the IPv4 address in the member's peer and client URLs. The address is private
	// unless [Config.Public] is set.
	Address string
}

// Local returns what the etcd server on this instance reports.
func (o *Observation) Local() *Local { return &o.Cluster.Local }

// later returns the later of two times.
func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
