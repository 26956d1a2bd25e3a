package etcdfake

import (
	"crypto/sha1"
	"encoding/binary"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Cluster is one cluster ID: its committed log, of which the length is kept, and the members and locks of that log. A server that is forced
// to be a cluster of its own has another log under the same ID, see [World.Force].
type Cluster struct {
	world  *World
	id     uint64
	token  string
	forks  []*Cluster
	from   *Cluster // which has this one among its forks; nil if it is none
	parent *Cluster // the history that its first member had before it was forced

	index      uint64               // length of the committed log
	acked      uint64               // index of the last acknowledged write
	entries    [entryKinds][]uint64 // indexes of entries that not every version can read
	lastEntry  uint64               // the last of these
	configs    []config             // by index; the last is in force
	gone       []states.Member      // those that were removed
	unrecorded []uint64             // learners whose promotion 3.5 before 3.5.20 did not write to the database
	keyed      bool                 // a key was written with the v3 API
	downgrade  states.MinorVersion  // target of the downgrade that is enabled
	removed    []uint64             // member IDs that can never be used again
	dropped    []uint64             // those of them that --force-new-cluster has removed
	begun      []uint64             // member IDs that have ever had a data directory
	locks      []lock
	daemons    map[int64]daemonLease
	keys       []effects.EtcdKey // without a lease
	history    History
	lost       []History // with the ends that the cluster has lost
	compacted  int64     // revision
	auth       uint64    // auth revision
	watches    []*Watch
	alarms     []alarm
	wasFull    bool  // the cluster has had the alarm NOSPACE
	roomyAt    int64 // the last revision that a daemon has compacted before that
	filled     bool  // clients have written more than the quota permits
	crowdedAt  int64 // old revisions take much space, until this one is compacted
	freedAt    int64 // the revision that has deleted that data, until it is compacted; else 0
	fullUntil  time.Time

	protected bool // authentication is on, and the daemons have no user
	enforced  bool // it is on, and they log in as root
	users     Users
	pastUsers []pastUsers // the oldest first
	putBytes  float64

	version      states.MinorVersion
	versionIndex uint64 // index of the entry that set it
	versionAt    time.Time
	versions     []versionSet // before, in order

	procs     []*process // servers that listen with a data directory of this cluster
	leader    *process   // nil if none reaches a quorum
	followed  []uint64   // members that have followed this leader, which relies on their logs
	writable  bool       // and a quorum of voters follows its log
	deposed   uint64     // the last leader, which does not lead next if another member can
	term      uint64
	led       time.Time // when the leader was elected
	elects    time.Time // when an election will be held, if one is needed and possible
	raises    time.Time // when the leader will set the cluster version, if it can
	compares  time.Time // when the leader will compare the data of its members, if one differs
	served    time.Time // when it could first be written to
	lastWrite time.Time // of a client that keeps the ledger
	lostIndex uint64
}

// config is the membership from an entry of the log on. Its members are never changed.
type config struct {
	index   uint64
	at      time.Time
	members []states.Member // by ID
}

// initialMembers are the members of a new cluster. They have names from the start, so they count as started in etcd's membership rules
// (IsStarted checks the name). They have no client URL until they publish themselves.
func initialMembers(list []states.ClaimMember, token string, plain bool) []states.Member {
	members := make([]states.Member, len(list))
	for i, m := range list {
		url := peerURLOf(m.Address, plain)
		members[i] = states.Member{ID: memberID(url, token), Name: m.ID, Address: m.Address, Encryption: states.EncryptionOf([]string{url}, nil)}
	}
	slices.SortFunc(members, byID)
	return members
}

// cluster finds the cluster that servers with this list and token form: the same for all of them, even after a loss of all data.
func (w *World) cluster(token string, members []states.Member) *Cluster {
	id := clusterID(members)
	for _, c := range w.clusters {
		if c.id == id {
			return c
		}
	}
	n := uint64(len(members)) // one entry for each member
	c := &Cluster{world: w, id: id, token: token, index: n, configs: []config{{n, w.Now(), members}}}
	w.clusters = append(w.clusters, c)
	return c
}

// memberID is computeMemberID (server/etcdserver/api/membership/member.go).
func memberID(peerURL, salt string) uint64 {
	sum := sha1.Sum([]byte(peerURL + salt))
	return binary.BigEndian.Uint64(sum[:8])
}

// addedID is the ID of a member that is added to an existing cluster: no token, but the second it was added.
func addedID(peerURL string, now time.Time) uint64 {
	return memberID(peerURL, strconv.FormatInt(now.Unix(), 10))
}

// clusterID is RaftCluster.genID.
func clusterID(members []states.Member) uint64 {
	b := make([]byte, 0, 8*len(members))
	for i := range members {
		b = binary.BigEndian.AppendUint64(b, members[i].ID)
	}
	sum := sha1.Sum(b)
	return binary.BigEndian.Uint64(sum[:8])
}

func byID(a, b states.Member) int {
	if a.ID < b.ID {
		return -1
	}
	if a.ID > b.ID {
		return 1
	}
	return 0
}

func (c *Cluster) members() []states.Member { return c.configs[len(c.configs)-1].members }

// view is the membership as far as the server knows it.
func (p *process) view() config {
	c, known := p.disk.cluster, p.disk.cluster.configs[0]
	for i := len(c.configs) - 1; i > 0; i-- {
		if c.configs[i].index <= p.applied() {
			known = c.configs[i]
			break
		}
	}
	if p.disk.zombies != nil {
		known.members = p.disk.withZombies(known.members)
	}
	return known
}

// answer returns the members as a response contains them. A daemon writes their health into its own copy.
func (p *process) answer() []states.Member {
	if p.flagged != nil && p.index() == 0 {
		return slices.Clone(p.flagged)
	}
	return slices.Clone(p.view().members)
}

// flushDelay is more than the time after which etcd writes its database to disk (100 ms, backend batch interval). Newer entries are in the
// log, but a killed server that restarts does not know that they were committed until its leader says so.
const flushDelay = time.Second

// flushed is the part of the log that a server would know to be committed if it was killed now and restarted.
func (c *Cluster) flushed(now time.Time) uint64 {
	length := uint64(0)
	if now.Sub(c.versionAt) < flushDelay {
		length = c.versionIndex - 1
	}
	for i := len(c.configs) - 1; i > 0 && now.Sub(c.configs[i].at) < flushDelay; i-- {
		if length == 0 || c.configs[i].index <= length {
			length = c.configs[i].index - 1
		}
	}
	return length
}

// applied is how much of its log the server knows to be committed.
func (p *process) applied() uint64 {
	if d := p.disk; !p.synced && d.applied != 0 && d.applied < d.index {
		return d.applied
	}
	return p.index()
}

// versionSet is an entry of the log that sets the cluster version.
type versionSet struct {
	index   uint64
	version states.MinorVersion
}

// clusterVersion is the cluster version as far as the server knows it.
func (p *process) clusterVersion() states.MinorVersion {
	return p.disk.cluster.versionAfter(p.applied())
}

// versionAfter returns the cluster version after so many entries of the log.
func (c *Cluster) versionAfter(i uint64) states.MinorVersion {
	if i >= c.versionIndex {
		return c.version
	}
	for _, set := range slices.Backward(c.versions) {
		if i >= set.index {
			return set.version
		}
	}
	return states.MinorVersion{}
}

// change commits a new membership; edit works on a copy.
func (c *Cluster) change(edit func([]states.Member) []states.Member) {
	c.grow(1)
	members := edit(slices.Clone(c.members()))
	slices.SortFunc(members, byID)
	c.configs = append(c.configs, config{c.index, c.world.Now(), members})
}

// grow adds entries to the log. Leases that have expired by now were revoked before.
func (c *Cluster) grow(entries uint64) {
	c.purge(c.world.Now())
	c.index += entries
}

// write commits a revision.
func (c *Cluster) write(events ...*mvccpb.Event) {
	c.grow(1)
	c.keyed = c.keyed || !isV2(string(events[0].GetKv().GetKey())) && !c.version.Less(minor30)
	c.record(c.world.Now(), events...)
	for _, w := range c.watches {
		w.arrived()
	}
}

// entered and left note servers that come and go.
func (c *Cluster) entered(p *process) {
	if slices.ContainsFunc(c.procs, func(q *process) bool { return q.disk.member == p.disk.member }) {
		c.world.report(TwinMember, c, p.disk.member, p.node.ID)
	}
	c.procs = append(c.procs, p)
}

func (c *Cluster) left(p *process) {
	if i := slices.Index(c.procs, p); i >= 0 {
		c.procs = slices.Delete(c.procs, i, i+1)
	}
}

// server finds the process at the peer URL of a member; nil if it is not up. The only voter needs no
// peer, so its server leads at any address (seen with 3.7, forced on a copy of another member's data).
func (c *Cluster) server(m *states.Member) *process {
	for _, p := range c.procs {
		if p.disk.member == m.ID && (p.node.Address == m.Address || !m.Learner && c.voters() == 1) {
			return p
		}
	}
	return nil
}

// isAtPeerURL reports whether the other servers find this one.
func (c *Cluster) isAtPeerURL(p *process) bool {
	m := find(c.members(), p.disk.member)
	return m != nil && m.Address == p.node.Address
}

func find(members []states.Member, id uint64) *states.Member {
	for i := range members {
		if members[i].ID == id {
			return &members[i]
		}
	}
	return nil
}

func indexOf(members []states.Member, address string) int {
	return slices.IndexFunc(members, func(m states.Member) bool { return strings.EqualFold(m.Address, address) })
}
