package states

import (
	"cmp"
	"slices"
	"strings"
)

// watchForks finds out whether somebody has started the server of this instance with
// --force-new-cluster although the others were only down. Such a server keeps its cluster ID, is
// its own quorum, and tells the others that they were removed, so they end 0.1 s after each start.
// In that time they still answer with their own list. If a majority of it agrees, they are the
// cluster: a regular removal needs a majority too, which then has the new list. But a server
// applies an entry later than it agrees to it, so answers right after a removal do not count.
func (t *turn) watchForks(v *verdict) {
	if !t.seeksKnown() {
		return
	}
	v.alone = cmp.Or(t.alone, t.Now)
	atMost(&v.needs.Peers, fast)
	v.needs.Catch = true
	atMost(&v.needs.Group, slow) // they may be terminated
	if t.Now.Sub(v.alone) > reportAfter {
		v.report(DataSwapped, "the member list lacks most voters that this member knew, and their instances are not terminated: start etcd there, and do not terminate them, because they may have newer data")
	}
	agree := map[string]int{}
	for i := range t.Peers {
		p := &t.Peers[i]
		voters := strings.Fields(p.LastVoters)
		// One that has left the cluster may still answer, but does not list itself. One that has
		// joined since this member knew the others is a witness too, unless it is a member here.
		witness := slices.Contains(voters, p.InstanceID) && !t.lists(p.InstanceID)
		if witness && p.LastCluster == t.Disk.Cluster && p.LastAt.Sub(v.alone) > memberListTimeout {
			agree[p.LastVoters]++
			if agree[p.LastVoters] >= Quorum(len(voters)) {
				v.forked = t.Now
			}
		}
	}
}
