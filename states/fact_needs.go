package states

import "time"

// Needs is the maximum age of the facts of each source at the next turn. Zero means that the source
// need not be queried. So AWS calls are rare while nothing changes, and frequent while something
// does.
type Needs struct {
	Group   time.Duration // Auto Scaling and EC2
	Zone    time.Duration // Route53 (claim and DNS), or S3 (claim)
	Peers   time.Duration // the peer ports of the other instances
	Cluster time.Duration // etcd
	Ingress time.Duration // the security group
	Holders time.Duration // the status ports of the other instances
	Mark    time.Duration // S3: the newest mark of the archive
	Sizes   time.Duration // etcd: the sizes of all applications, and not only of those with a limit
	Writes  time.Duration // etcd: a sample of the applications' writes
	Wide    bool          // of etcd: the health of every member, not only of the local one
}

// Soonest returns the shortest of the needs, and at most a second. A daemon may sleep for that long
// if no event wakes it. No rule that waits for time to pass needs to run more than once a second.
func (n Needs) Soonest() time.Duration {
	soonest := time.Second
	for _, need := range [...]time.Duration{n.Group, n.Zone, n.Peers, n.Cluster, n.Ingress, n.Holders, n.Mark} {
		if need > 0 {
			soonest = min(soonest, need)
		}
	}
	return soonest
}

// Polling intervals: how old a fact may be. While nothing changes, a follower sends no requests to
// AWS for its decisions, and the leader sends three a minute.
const (
	restGroup   = time.Minute
	restZone    = time.Minute
	restCluster = time.Second
	restMembers = 2 * time.Second        // the leader asks every member
	fast        = 150 * time.Millisecond // local and peer requests while something changes
	medium      = time.Second            // AWS requests while something changes
	slow        = 10 * time.Second       // AWS requests while a problem persists
	recheck     = 20 * time.Second       // of a cause that an operator may have repaired
)

// paceAfter returns how often AWS is queried: often at the beginning of a change, rarely after some
// time.
func paceAfter(since time.Duration) time.Duration {
	switch {
	case since < drainGrace:
		return medium
	case since < 5*time.Minute:
		return slow
	default:
		return restGroup / 2
	}
}

// atMost lowers the maximum age of a fact. A need of zero means that the fact is not needed.
func atMost(need *time.Duration, age time.Duration) {
	if *need == 0 || *need > age {
		*need = age
	}
}

// joinNeeds returns the facts for a join. All come from the cluster, except whether a member that
// does not answer is terminated, which AWS knows.
func joinNeeds() Needs { return Needs{Group: slow, Peers: fast, Cluster: fast, Wide: true} }
