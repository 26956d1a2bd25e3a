package states

import (
	"slices"
	"strings"
	"time"
)

// Cluster is the running cluster, as its members report it on their client ports.
type Cluster struct {
	Known   Fact      // Yes: the member list was read through quorum; No: the request found no quorum
	At      time.Time // when that read began
	By      uint64    // the member that answered it, if known
	Lost    time.Time // since when there is no quorum; zero while there is one
	Asked   time.Time // when the health of every member was last checked
	ID      uint64
	Version MinorVersion // cluster version; unknown until etcd has determined it
	Settled uint64       // raft index that the local server had applied when it had Version: later entries are not from older servers; 0 until known
	Members []Member     // by ID
	Upgrade Upgrade
	History History // read together with Upgrade
	// Migration is read together with Upgrade too.
	Migration Migration
	Local     Local
	// Remaining are the members that any server lists, by ID. They are asked only while there is no
	// quorum. Applied is 0 for those that do not answer.
	Remaining []Member
	// Removed are the last members that this daemon has seen leave the list, unless their instance has
	// joined again. A server that missed a removal still lists them, but they never vote again.
	Removed []Member
	// ListedHere are those that the local server lists on its peer port, where it responds without a quorum too.
	ListedHere []Member
}

// Member finds a member by ID.
func (c *Cluster) Member(id uint64) (*Member, bool) {
	for i := range c.Members {
		if c.Members[i].ID == id {
			return &c.Members[i], true
		}
	}
	return nil, false
}

// Voters returns the number of voters, and the number of those that have started and are healthy.
func (c *Cluster) Voters() (n, healthy int) {
	for i := range c.Members {
		m := &c.Members[i]
		if m.Learner {
			continue
		}
		n++
		if m.Started() && m.Health == Yes {
			healthy++
		}
	}
	return n, healthy
}

// Votes counts the voters that have started and are healthy.
func (c *Cluster) Votes() (v Votes) {
	v.All, v.There = c.Voters()
	return v
}

// localMember returns the member of the local server, if a list that was read through quorum has it.
func (c *Cluster) localMember() (*Member, bool) {
	m, listed := c.Member(c.Local.MemberID)
	return m, listed && c.Known == Yes
}

// isReadAfter reports whether the member list was read through quorum after a moment.
func (c *Cluster) isReadAfter(moment time.Time) bool { return c.Known == Yes && c.At.After(moment) }

// isOwnList reports whether the member list is the local server's. If a request to it fails,
// another server responds, and either may have been started with --force-new-cluster.
func (c *Cluster) isOwnList() bool {
	_, listed := c.localMember()
	isLocal := c.By == 0 || c.By == c.Local.MemberID
	return listed && isLocal && c.Local.Answers == Yes
}

// isPlaceholder reports whether a cluster version says nothing about the servers: newer servers
// start with it, and no member is known to run it.
func (c *Cluster) isPlaceholder(version MinorVersion) bool {
	newer := false
	for i := range c.Members {
		v := c.Members[i].Version
		if v.Known() && !version.Less(v.MinorOf()) {
			return false
		}
		newer = newer || v.Known()
	}
	return newer && slices.Contains(placeholderVersions, version)
}

// runsAfter reports whether a member runs a newer minor than this one.
func (c *Cluster) runsAfter(minor MinorVersion) bool {
	return minor.Known() && slices.ContainsFunc(c.Members, func(m Member) bool { return m.Version.Known() && minor.Less(m.Version.MinorOf()) })
}

// Member is one member of an etcd cluster.
type Member struct {
	ID             uint64
	Name           string // instance ID; empty until an added member has started
	Address        string // host of its peer URL
	ClientURL      string // the first; empty until it has started and published itself
	Encryption     Encryption
	Trust          Trust // only of members that were asked for their health
	Learner        bool
	Leads          bool      // it said so when it was asked for its health
	Health         Fact      // Yes: it answers and reports a leader; No: it does not; Unknown: not checked
	Unhealthy      time.Time // since when Health has been No without interruption
	RefusesClients bool      // it has accepted no new client connection for 30 s; only the leader checks that
	Version        Version   // of its server; unknown while it does not answer
	Applied        uint64    // last raft index that it has applied
	Advanced       time.Time // when Applied was last seen to rise
	Alarm          string    // NOSPACE or CORRUPT, raised by this member or its cluster; empty if none
	Database       Database
}

// Started reports whether the member has ever published itself to its cluster.
func (m *Member) Started() bool { return m.ClientURL != "" }

// isVoter reports whether the member votes, and has started.
func (m *Member) isVoter() bool { return !m.Learner && m.Started() }

// canLead reports whether the member can take over the leadership.
func (m *Member) canLead() bool { return !m.Learner && m.Health == Yes }

// takesClients reports whether the member is healthy, also for a new client.
func (m *Member) takesClients() bool { return m.Health == Yes && !m.RefusesClients }

// Key returns how AWS may identify the instance of the member: by its ID, which is the name of the
// member, or by its address. The address is used if the member has never started, or if another
// supervisor has named it.
func (m *Member) Key() string {
	if IsInstanceID(m.Name) {
		return m.Name
	}
	return m.Address
}

// Ours reports whether this daemon added the member, so that AWS knows its instance.
func (m *Member) Ours() bool { return m.Name == "" || IsInstanceID(m.Name) }

// VotersOf returns the instances of the voters that have started, with spaces between them. It is
// empty if another supervisor has named one of them.
func VotersOf(members []Member) string {
	var names []string
	for i := range members {
		switch m := &members[i]; {
		case m.Learner || !m.Started():
		case !m.Ours():
			return ""
		default:
			names = append(names, m.Name)
		}
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

// Local is what the server of this instance reports, with or without quorum.
type Local struct {
	Answers   Fact
	MemberID  uint64
	ClusterID uint64
	Leader    uint64
	Learner   bool
	Applied   uint64
	Version   Version
	Storage   MinorVersion // of its data, which older servers cannot read; not known before 3.6
	Downgrade MinorVersion // target of an enabled downgrade of the cluster; zero if there is none, or before 3.6
	Alarm     string       // see [Member]
	Protected bool         // it requires a user, which this daemon does not have
	Since     time.Time    // since when it has been healthy without interruption: it answers, reports a leader and works; zero while it is not
	Revision  int64        // the newest that it has
	Database  Database
	// When its database was last compacted, and defragmented; zero if not known. They are only
	// displayed.
	Compacted, Defragmented time.Time
	// Restored is since when a server that was started to join has had the data of the cluster
	// without serving. It is zero if the server serves, and for every other start. The source is
	// its peer port.
	Restored time.Time
}

// Serves reports whether the server answers, is a voter, and knows a leader.
func (l *Local) Serves() bool { return l.hasLeader() && !l.Learner }

func (l *Local) leads() bool { return l.hasLeader() && l.Leader == l.MemberID }

func (l *Local) hasLeader() bool { return l.Answers == Yes && l.Leader != 0 }

// Peer is the answer of another instance on its peer port (GET /members and /version, which need
// neither quorum nor authentication in any etcd since 2.3).
type Peer struct {
	InstanceID     string
	Address        string
	Answers        Fact // Yes: etcd answered; No: the connection was refused, nothing listens; Unknown: not queried, or no answer
	ClusterID      uint64
	ClusterVersion MinorVersion // unknown until that cluster has determined it
	Members        []Member
	// Served is set once the instance has answered as a member of a formed cluster, or has refused a
	// connection after a long silence: it may have data, also while its server is down.
	Served bool
	// What it answered last, also if its server is down by now.
	LastAt      time.Time
	LastCluster uint64
	LastVoters  string   // see VotersOf
	LastMembers []Member // nil once a member list that was read through quorum has shown the instance
	// Empty is since when its server has answered without a member that has started; zero if it does not.
	Empty time.Time
	// Silent is since when it has neither answered nor refused any connection; zero if it does.
	Silent time.Time
	// Left is set if that answer did not list the instance, and it has not joined again since: it
	// has no vote, also if others do not know that yet.
	Left bool
}

// Join is the attempt of this instance to join: the join lock, and the member that was added for
// this instance under that lock.
type Join struct {
	Owner   string    // instance that holds the lock; empty if it is free or unknown
	Held    time.Time // when this instance last acquired or renewed the lock; zero if it does not hold it
	Refused time.Time // when it last found the lock held by another instance
	Added   uint64    // ID of the member that this daemon has added for itself; 0 if none
	AddedAt time.Time // an older member list cannot contain that member
}
