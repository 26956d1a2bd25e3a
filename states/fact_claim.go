package states

import (
	"crypto/sha1" //nolint:gosec // etcd makes the IDs of members with it
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Claim is the record that decides which instances form the cluster. It can be created only once.
// Every daemon has a store for it. The zero value is an unread claim, from which no cluster forms.
type Claim struct {
	Known   Fact // whether the store was read; the record may still be missing
	At      time.Time
	Exists  Fact
	Record  ClaimRecord
	Foreign string // why an existing record of that name is not a claim of this daemon; empty if it is
	Damaged bool   // that record is a claim of this release, which somebody has damaged
}

// ClaimState is the progress of a claimed bootstrap.
type ClaimState uint8

// A claim is pending until its cluster serves. Then it is formed, and stays so. An instance with an
// empty disk starts with the member list of a pending claim, never with that of a formed one.
const (
	ClaimPending ClaimState = iota
	ClaimFormed
)

func (s ClaimState) String() string {
	if s == ClaimFormed {
		return "formed"
	}
	return "pending"
}

// ClaimRecord is the content of a claim.
type ClaimRecord struct {
	State     ClaimState
	Token     string        // --initial-cluster-token, unique per bootstrap
	ClusterID uint64        // set once formed
	Minor     MinorVersion  // pending: the server with which all instances form the cluster, whatever version each wants by now; unknown in records of older daemons
	Members   []ClaimMember // pending: the static list to start with; formed: the voters, as last written by the leader
	Restore   Restore       // pending: the data that the new cluster starts with; formed: it has begun with that, and the archive may not contain it yet
	Replaced  []uint64      // clusters that were replaced by a restore, the last one last: no server may run on their data
}

// Restore is a state of an earlier cluster.
type Restore struct {
	Cluster  uint64 // its ID; 0: nothing is restored
	Kept     bool   // from the data that the instance has, instead of from the archive
	Revision int64  // 0: the newest
	Lost     int    // so many of the last replaced clusters were lost since; if the archive contains one, its newest data is restored
	Review   bool   // the cluster has only the restored member, and is not published, until an operator approves the data
}

// ClaimMember is one instance listed in a claim.
type ClaimMember struct{ ID, Address string }

// sortByID sorts a list of claim members, so that lists of the same members are equal.
func sortByID(list []ClaimMember) {
	slices.SortFunc(list, func(a, b ClaimMember) int { return strings.Compare(a.ID, b.ID) })
}

// Has reports whether the record lists the instance.
func (r *ClaimRecord) Has(id string) bool {
	return slices.ContainsFunc(r.Members, func(m ClaimMember) bool { return m.ID == id })
}

// Equal reports whether two records have the same content.
func (r *ClaimRecord) Equal(o *ClaimRecord) bool {
	return r.State == o.State && r.Token == o.Token && r.ClusterID == o.ClusterID && r.Minor == o.Minor && r.Restore == o.Restore &&
		slices.Equal(r.Members, o.Members) && slices.Equal(r.Replaced, o.Replaced)
}

func (r ClaimRecord) String() string {
	names := make([]string, len(r.Members))
	for i, m := range r.Members {
		names[i] = m.ID
	}
	s := fmt.Sprintf("%s %s [%s]", r.State, r.Token, strings.Join(names, " "))
	if r.Minor.Known() {
		s += " of etcd " + r.Minor.String()
	}
	if r.Restore.Cluster != 0 {
		s += fmt.Sprintf(", restored from cluster %x", r.Restore.Cluster)
	}
	if len(r.Replaced) > 0 {
		s += fmt.Sprintf(", replaced %x", r.Replaced)
	}
	return s
}

// Cluster returns the ID of the cluster of this claim, also before its leader has recorded it.
func (r *ClaimRecord) Cluster(tls bool, peerPort int) uint64 {
	if r.ClusterID != 0 {
		return r.ClusterID
	}
	return r.clusterID(tls, peerPort)
}

// isOf reports whether the claim is that of a cluster. A pending claim has no ID yet, but the ID can
// be derived from it. A claim that only lists the members of a cluster can be that of the cluster
// which replaces it.
func (r *ClaimRecord) isOf(cluster uint64, peerPort int) bool {
	return r.ClusterID == cluster || r.State == ClaimPending && r.forms(cluster, peerPort)
}

// isFormedAs reports whether the leader of a cluster has closed the claim.
func (r *ClaimRecord) isFormedAs(cluster uint64) bool {
	return r.State == ClaimFormed && r.ClusterID == cluster
}

// forms reports whether servers with this list and token form the cluster of that ID.
func (r *ClaimRecord) forms(cluster uint64, peerPort int) bool {
	return r.clusterID(false, peerPort) == cluster || r.clusterID(true, peerPort) == cluster
}

// clusterID returns the ID of the cluster that servers with this list and token form. It is a hash
// of the member IDs, which are hashes of peer URL and token (etcd server/etcdserver/api/membership,
// computeMemberID and genID).
func (r *ClaimRecord) clusterID(tls bool, peerPort int) uint64 {
	scheme := "http"
	if tls {
		scheme = "https"
	}
	members := make([]uint64, len(r.Members))
	for i, m := range r.Members {
		members[i] = hashOf(fmt.Appendf(nil, "%s://%s:%d%s", scheme, m.Address, peerPort, r.Token))
	}
	slices.Sort(members)
	var all []byte
	for _, id := range members {
		all = binary.BigEndian.AppendUint64(all, id)
	}
	return hashOf(all)
}

func hashOf(b []byte) uint64 {
	sum := sha1.Sum(b) //nolint:gosec // as etcd does
	return binary.BigEndian.Uint64(sum[:8])
}

// restores reports whether the cluster of the claim is to start with data of an earlier one.
func (r *ClaimRecord) restores() bool { return r.State == ClaimPending && r.Restore.Cluster != 0 }

// sources returns the clusters whose data is restored, in order of preference: those that were lost
// before their leader noted that the archive contains them, the last one first, and then the one
// with which they had begun.
func (r *ClaimRecord) sources() []uint64 {
	lost := slices.Clone(r.Replaced[max(0, len(r.Replaced)-r.Restore.Lost):])
	slices.Reverse(lost)
	return append(lost, r.Restore.Cluster)
}

// continued returns how many of the last replaced clusters the restore is meant to have every write
// of, including those that its predecessor has left unchecked. An operator who chooses an earlier
// point, or other data, has given up the later writes.
func (r *ClaimRecord) continued() int {
	n := min(r.Restore.Lost, len(r.Replaced))
	source := len(r.Replaced) - 1 - n
	if r.Restore.Revision == 0 && source >= 0 && r.Replaced[source] == r.Restore.Cluster {
		n++
	}
	if unchecked := r.numberAfter(uncheckedMark); unchecked > 0 && n > 0 {
		n = max(n, min(unchecked+1, len(r.Replaced)))
	}
	return n
}

// These marks follow the time in a token, each with a number. Like [automatic], they cannot be fields.
const (
	// uncheckedMark counts the clusters that the replaced cluster had still to check for lost writes.
	uncheckedMark = "-unchecked_"
	// toleratesMark counts the instances that may be silent when the restore starts.
	toleratesMark = "-tolerates_"
)

// AllSilent is the tolerance of an operator who has given up every instance that does not respond.
const AllSilent = 99

// NextToken returns a token for the cluster that replaces the cluster of this claim. The restore
// waits only while more instances are silent than it tolerates.
func (r *ClaimRecord) NextToken(name, instance string, at time.Time, tolerated int) string {
	token := fmt.Sprintf("%s-%s-%d", name, instance, at.Unix())
	if strings.Contains(r.Token, portsMark) {
		token += portsMark
	}
	if n := r.continued(); n > 0 {
		token += uncheckedMark + strconv.Itoa(n)
	}
	if tolerated > 0 {
		token += toleratesMark + strconv.Itoa(tolerated)
	}
	return token
}

// numberAfter returns the number of a mark in the token; 0 if the token lacks the mark.
func (r *ClaimRecord) numberAfter(mark string) int {
	_, rest, _ := strings.Cut(r.Token, mark)
	digits, _, _ := strings.Cut(rest, "-")
	n, _ := strconv.Atoi(digits)
	return n
}

// replaces reports whether a cluster was replaced by that of the claim.
func (r *ClaimRecord) replaces(cluster uint64) bool { return slices.Contains(r.Replaced, cluster) }

// maxReplaced is how many replaced clusters a claim lists. A group that is scaled to zero every
// night adds one a day, and a TXT record holds 4,000 characters.
const maxReplaced = 10

// RestoredOn returns the claim of a cluster that replaces others: that of this claim, and the one
// that runs, if the claim is an old one. It starts on one instance.
func (r *ClaimRecord) RestoredOn(instance ClaimMember, token string, from Restore, replaced ...uint64) ClaimRecord {
	list := slices.Clone(r.Replaced)
	for _, cluster := range replaced {
		if cluster != 0 && !slices.Contains(list, cluster) {
			list = append(list, cluster)
		}
	}
	if n := slices.Index(list, r.Restore.Cluster); n >= 0 && n < len(list)-maxReplaced {
		// Restores that fail must not displace the last cluster that has served: its members can return.
		list = append([]uint64{list[n]}, last(list, maxReplaced-1)...)
	}
	return ClaimRecord{State: ClaimPending, Token: token, Members: []ClaimMember{instance}, Restore: from, Replaced: last(list, maxReplaced)}
}

// BackupUsers ends the token of a cluster for which an operator has chosen the users of the backup.
const BackupUsers = "-users"

// automatic ends the token of a cluster with which daemons have replaced another. The claim has no
// field for that, because a release does not update a claim with a field that it does not know.
const automatic = "-auto"

// IsAutomatic reports whether no operator has confirmed what the cluster of the claim has lost.
func (r *ClaimRecord) IsAutomatic() bool { return strings.HasSuffix(r.Token, automatic) }

// StackMark returns the part of a token that names the CloudFormation stack of its founders, or
// nothing without a stack. AWS has no field that names the instances of a deleted group. The letter
// keeps the hash from being read as the token's time.
func StackMark(stackID string) string {
	if stackID == "" {
		return ""
	}
	return fmt.Sprintf("-s%08x", hashOf([]byte(stackID))>>32)
}

// IsFoundedBy reports whether instances of a CloudFormation stack have written the claim's token.
func (r *ClaimRecord) IsFoundedBy(stackID string) bool {
	return stackID != "" && strings.HasSuffix(strings.TrimSuffix(r.Token, automatic), StackMark(stackID))
}

// IsGroupOnly reports whether a claim exists, and lists no external member. Those have their
// address as their ID.
func (c *Claim) IsGroupOnly() bool {
	return c.Exists == Yes && !slices.ContainsFunc(c.Record.Members, func(m ClaimMember) bool { return !IsInstanceID(m.ID) })
}

// Holders are the other instances whose daemons last reported that they have data, readable or
// not. One that is missing may have data too, because its status port may be unreachable.
type Holders struct {
	At        time.Time // when the daemons were last queried
	Instances []string
	Empty     []string // those that reported an empty data directory in that query
	// SeesQuorum is an instance whose daemon reached a member that serves; empty if none said so.
	SeesQuorum string
}
