package status

import (
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/events"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/issued"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// API is the version of the response of GET /status. New fields can appear. If a field is removed or changes its meaning, the number increases.
const API = 1

// Status is the response of GET /status. Unknown values are left out, unless there is a [Word] for
// them. IDs of clusters and members are hexadecimal, as etcdctl prints them.
type Status struct {
	API      int          `json:"api"`
	Daemon   string       `json:"daemon"`   // version of the daemon
	At       time.Time    `json:"at"`       // when this was known: the end of the last turn
	Started  time.Time    `json:"started"`  // when the daemon started its first turn
	Cluster  string       `json:"cluster"`  // name, the first label of its DNS names
	Instance string       `json:"instance"` // ID of this instance
	Address  string       `json:"address"`
	PeerURL  string       `json:"peerURL,omitempty"` // with which the daemon would start a new cluster
	Zone     string       `json:"zone,omitempty"`    // availability zone
	State    states.State `json:"state"`
	Since    time.Time    `json:"since"` // when the daemon entered the state
	Why      string       `json:"why"`   // the reason for it

	Ready    bool            `json:"ready"`              // like GET /readyz
	NotReady string          `json:"notReady,omitempty"` // the reason if it is not ready
	Reports  []states.Report `json:"reports"`            // conditions for the operator
	Remedies []Remedy        `json:"remedies,omitempty"` // what to do about them
	Busy     []string        `json:"busy"`               // commands that are running

	Terminating bool       `json:"terminating,omitempty"` // AWS is terminating this instance
	RecoversAt  *time.Time `json:"recoversAt,omitempty"`  // when this daemon replaces a cluster without a quorum

	Clients      *Clients      `json:"clients"`
	Member       Own           `json:"member"`
	Disk         *Disk         `json:"disk,omitempty"`
	Database     *Database     `json:"database,omitempty"`
	Archived     bool          `json:"archived"`               // whether the cluster is archived (--archive)
	Archive      *Archive      `json:"archive,omitempty"`      // only on the leader, and only if the cluster is archived
	Verification *Verification `json:"verification,omitempty"` // of the archive, by any instance
	Restored     int64         `json:"restored,omitempty"`     // the last revision of the old cluster, if this daemon has restored it
	Etcd         Etcd          `json:"etcd"`
	Members      Members       `json:"members"`
	Upgrade      Upgrade       `json:"upgrade"`
	Group        Group         `json:"group"`
	DNS          DNS           `json:"dns"`
	Migration    *Migration    `json:"migration,omitempty"` // only with --join, or while the cluster migrates
	Rejected     *Rejected     `json:"rejected,omitempty"`  // the last client whose TLS handshake has failed, for ten minutes

	// ClientCertificates are the newest certificates of the ten applications that are due first.
	ClientCertificates []issued.Certificate `json:"clientCertificates,omitempty"`

	Certificates []Certificate    `json:"certificates"`     // certificates that this instance presents or trusts; empty without TLS
	Decisions    []LoggedDecision `json:"decisions"`        // the last ones, the newest first
	Events       []events.Event   `json:"events,omitempty"` // the last ones of this daemon, the oldest first
}

// Own is the member of this instance, as its server and its data report it.
type Own struct {
	ID      string     `json:"id,omitempty"`
	Role    Role       `json:"role,omitempty"`
	Answers Fact       `json:"answers"` // whether its server answers
	Applied uint64     `json:"applied,omitempty"`
	Alarm   string     `json:"alarm,omitempty"`
	PID     int        `json:"pid,omitempty"`
	Exits   int        `json:"exits,omitempty"` // how many times in a row its server has ended
	Exited  *time.Time `json:"exited,omitempty"`
	Detail  string     `json:"detail,omitempty"` // exit status and last output
	Data    Data       `json:"data"`
}

// Etcd has the versions of etcd on this instance.
type Etcd struct {
	Running   string   `json:"running,omitempty"`
	Wanted    string   `json:"wanted,omitempty"`  // a minor or an exact version
	Changing  bool     `json:"changing"`          // another version is wanted than runs
	Cluster   string   `json:"cluster,omitempty"` // cluster version, only while the daemon needs it
	Installed []string `json:"installed"`
	Flags     []string `json:"flags,omitempty"` // names of the flags in --etcd-arg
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
	Known  Fact       `json:"known"` // whether a quorum answers
	At     *time.Time `json:"at,omitempty"`
	Lost   *time.Time `json:"lost,omitempty"`  // since when no quorum answers
	Asked  *time.Time `json:"asked,omitempty"` // when the leader's daemon last checked the health of all members
	ID     string     `json:"id,omitempty"`
	Leader string     `json:"leader,omitempty"` // instance
	List   []Member   `json:"list"`
}

// Member is a member of the cluster. Only the leader's daemon checks the health of the others. A
// [Survey] fills in what is missing.
type Member struct {
	ID        string     `json:"id"`
	Instance  string     `json:"instance,omitempty"`
	Address   string     `json:"address"`
	ClientURL string     `json:"clientURL,omitempty"`
	Zone      string     `json:"zone,omitempty"`
	Role      Role       `json:"role"`
	Health    Fact       `json:"health"`
	Unhealthy *time.Time `json:"unhealthy,omitempty"` // since when
	External  bool       `json:"external,omitempty"`  // it runs without this daemon
	Ended     bool       `json:"ended,omitempty"`     // its instance is terminated
	Version   string     `json:"version,omitempty"`
	Applied   uint64     `json:"applied,omitempty"` // raft index
	Lag       *uint64    `json:"lag,omitempty"`     // entries behind the most recent member
	Alarm     string     `json:"alarm,omitempty"`
	Speed     *Speed     `json:"speed,omitempty"`
	Here      bool       `json:"here,omitempty"`  // the member of this instance; only in a survey
	At        *time.Time `json:"at,omitempty"`    // when its health was established; only in a survey
	Phase     Phase      `json:"phase,omitempty"` // of its instance; only in a survey

	read bool // it has responded to a quorum read of this survey
}

// Upgrade has the records about upgrades that the cluster stores.
type Upgrade struct {
	Known  Fact    `json:"known"`
	Lock   *Record `json:"lock,omitempty"`
	Halted *Record `json:"halted,omitempty"`
}

// Record is an upgrade lock or a halted upgrade.
type Record struct {
	Owner string     `json:"owner"` // instance
	From  string     `json:"from,omitempty"`
	To    string     `json:"to,omitempty"`
	Work  string     `json:"work,omitempty"` // what the owner does, such as "upgrades etcd 3.6 to 3.7"
	Why   string     `json:"why,omitempty"`
	Since *time.Time `json:"since,omitempty"` // when this daemon last saw it change
}

// Group is the auto-scaling group.
type Group struct {
	Known     Fact       `json:"known"`
	At        *time.Time `json:"at,omitempty"`
	Desired   int        `json:"desired"`
	Silent    []string   `json:"silent,omitempty"`  // regions that did not answer the last request; their older data is used
	Regions   []string   `json:"regions,omitempty"` // of a cluster in several regions
	Instances []Instance `json:"instances"`
}

// Instance is an instance of the group or of a member.
type Instance struct {
	ID      string   `json:"id"`
	Address string   `json:"address,omitempty"`
	Zone    string   `json:"zone,omitempty"`
	State   EC2State `json:"state"`
	InGroup bool     `json:"inGroup"` // false also while it is leaving the group

	Phase    Phase      `json:"phase,omitempty"`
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
	Configured bool       `json:"configured"`
	Known      Fact       `json:"known"`
	At         *time.Time `json:"at,omitempty"`
	Zone       string     `json:"zone,omitempty"`
	Name       string     `json:"name,omitempty"`  // DNS name of the cluster for clients
	Drift      Fact       `json:"drift"`           // whether it differs from what it should contain
	Wrong      []string   `json:"wrong,omitempty"` // the record sets that differ
	Addresses  []string   `json:"addresses,omitempty"`
}
