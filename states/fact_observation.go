package states

import "time"

// Observation is the complete input of a decision. Each part says whether it is known. The zero value knows nothing.
// Slices are sorted by their first field. They and the map do not change after the observation.
type Observation struct {
	Now             time.Time      // when the turn began
	Name            string         // of the cluster: first label of its DNS names, and part of its bootstrap token; empty while unknown
	Self            Self           // the ID and address of this instance
	Wanted          MinorVersion   // the minor this instance is configured to run
	Exact           Version        // the exact version, if the configuration names one; else unknown
	WantedSince     time.Time      // when Wanted, Exact, Trust or PlainHTTP was last configured
	WantedWithin    time.Duration  // how much later other instances may read the same setting
	Servers         []MinorVersion // the minors whose servers are installed here, ascending
	Patches         []Version      // the versions of those servers, as far as known
	Group           Group          // the auto-scaling group and its instances, as AWS reports them
	Ingress         Ingress        // the sources that the security group of this instance allows
	Peers           []Peer         // the answers of the other instances of the group on their peer ports
	Polled          time.Time      // when the peers were last queried
	ServerSeenAt    time.Time      // when a member of a formed cluster last answered, or could have, because nothing was queried for a while
	Claim           Claim          // the durable record of the instances that form, or have formed, this cluster
	Holders         Holders        // which other instances are known to have data
	Disk            Disk           // the data directory of this instance
	Aside           Aside          // the data directories that no server runs on any more
	RecordedVolumes RecordVolumes  // the last such command of this daemon
	Process         Process        // the etcd process of this instance
	Cluster         Cluster        // the running cluster, as etcd reports it
	Service         Service        // which members serve clients
	Shedding        bool           // the clients of the local server are being shed
	Speeds          []Speed        // of the member of this instance, and on the leader of all that are healthy
	Access          Access         // the users and roles of the local server
	AuthEnabledFor  uint64         // the cluster whose authentication this daemon has enabled
	DaemonLeases    DaemonLeases   // which members have a daemon
	Join            Join           // this instance's attempt to join
	DNS             DNS            // what is published in the hosted zone
	Ending          Ending         // whether this daemon or this instance is being stopped
	Upkeep          Upkeep         // what this daemon has last done for a healthy cluster
	Archive         Archive        // the writer that archives the cluster
	Mark            Mark           // when a cluster last had a quorum and a complete archive
	Verification    Verification   // the last verification of the archive
	ArchiveMatch    ArchiveMatch   // which members the archive agrees with
	ArchiveAccess   ArchiveAccess  // whether this instance reaches the archive
	Earlier         Earlier        // archived data for a first cluster
	NewKey          string         // the CA keys that the group's tag names, if this daemon is to start again with them
	HasCertificates bool           // this instance has valid certificates from the CA key, for a server that is to use them
	Trust           Trust          // the CA keys that the group's tag names, once this instance has certificates for a server that trusts them
	PlainHTTP       Fact           // whether the group's tag lets clients use plain HTTP in a cluster that moves to TLS; unknown if there is none

	Rebooted map[string]time.Time // when any daemon last had an instance rebooted since the cluster has served, by its ID
	Failures []Failure            // requests and commands that keep failing, by What
}

// Failure is a request or a command that has failed every time since its last success.
type Failure struct {
	What        string // "hosted zone", "publish DNS"
	Code        Code   // of its report
	Error       string
	Since       time.Time
	At          time.Time // when it last failed
	IsTransient bool      // this error ends without an operator
}

// The What of the [Failure] of those commands whose failure a rule depends on.
const (
	PublishDNSFailure  = "publish DNS"
	CreateClaimFailure = "create claim"
	UpdateClaimFailure = "update claim"
	RebootFailure      = "reboot instances"
)

// Self identifies this instance. The source is the instance metadata service. While that does not answer, it is the
// record beside the data directory, if that record was provably written by this instance ([Disk.Own]). Member names are
// instance IDs.
type Self struct {
	ID      string // i-0123456789abcdef0; empty while unknown
	Address string // IPv4 address, the private one unless [Config.Public]; peer and client URLs contain it
}

// Local returns what the server of this instance reports.
func (o *Observation) Local() *Local { return &o.Cluster.Local }

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
