package effects

import (
	"context"
	"slices"

	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// describeMembers reads the members' instances in all regions, for a daemon that finds no group. It
// fails unless every region answers.
func (q *groupQuery) describeMembers(ctx context.Context) (*states.Group, error) {
	none := &asgtypes.AutoScalingGroup{}
	seen := &states.Group{Known: states.Yes, At: q.at}
	for _, r := range append([]Region{{EC2: q.EC2}}, q.others...) {
		described, err := q.describeAll(ctx, &r, idsOf(none, q.keys), nil, new(int))
		if err != nil {
			return nil, err
		}
		seen.Instances = append(seen.Instances, q.instances(none, described, r.Name != "")...)
	}
	return seen, nil
}

// setDetached records which members are down. The rest of the answer stays out of the facts: without
// a group, every instance would look as if it had left.
func (e *Effects) setDetached(q *groupQuery, seen *states.Group) {
	g := &e.facts.Group
	g.Detached = true
	if !q.unserved {
		g.Down, e.absentMembers = nil, nil
	}
	if seen == nil {
		return
	}
	ids := idsOf(&asgtypes.AutoScalingGroup{}, q.keys)
	seen.Absent = absences(e.absentMembers, ids, seen, true, q.at)
	e.absentMembers = seen.Absent
	g.Down = slices.DeleteFunc(ids, func(id string) bool { return !seen.IsDown(&states.Member{Name: id}) })
}
