package states

import (
	"fmt"
	"time"
)

// rebalanceTime is how long Auto Scaling has to begin the next replacement of a refresh, or to
// spread the instances again.
const rebalanceTime = 15 * time.Minute

// reportSharedZone reports an availability zone whose failure would take the quorum, if replacing an
// instance can change that: Auto Scaling launches in the zone with the fewest instances. A group with
// too few zones is not reported, because its alarm would never end. The status has a note for it.
func (t *turn) reportSharedZone(v *verdict) {
	voters := t.settledVoters()
	zones := make([]string, len(voters))
	for i := range voters {
		zones[i] = voters[i].AvailabilityZone
	}
	zone, n := CrowdedZone(zones)
	canSpread := t.Group.PerZone > 0 && len(voters)-t.Group.PerZone >= Quorum(len(voters))
	t.zoneShared.advance(t.Now, n > 0 && canSpread)
	if !t.zoneShared.hasLasted(t.Now, rebalanceTime) {
		return
	}
	for i := range voters {
		if in := &voters[i]; in.AvailabilityZone == zone && in.ID != t.Self.ID { // a follower
			text := fmt.Sprintf("%d of %d voters are in %s, so the failure of that availability zone would cause a loss of quorum", n, len(voters), zone)
			v.advise(VotersShareZone, text, Remedy{Replace, in.ID})
			return
		}
	}
}

// settledVoters returns the instances of the group, if this member leads, and they are exactly the
// members and healthy voters. Otherwise a replacement is under way or needed, and it returns nil.
func (t *turn) settledVoters() (voters []Instance) {
	if t.State != LeadingHousekeeping || t.Group.Known != Yes {
		return nil
	}
	for i := range t.Group.Instances {
		if in := &t.Group.Instances[i]; in.isOfGroup() && in.State != InstanceTerminated {
			if !in.InGroup || !hasInstance(t.Cluster.Members, in.ID) {
				return nil
			}
			voters = append(voters, *in)
		}
	}
	if n, healthy := t.Cluster.Voters(); n != len(voters) || n != len(t.Cluster.Members) || n != t.Group.Desired || healthy < n {
		return nil
	}
	return voters
}
