package world

import (
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
)

// Regions are the regions that a run can have. The first has the larger part of the instances, and the faults of the group strike there.
// The second has a group of its own. An instance reaches those in the other region only if their security group permits it.
var Regions = [...]string{"eu-central-1", "eu-west-1"}

// groups are the auto-scaling groups of the regions.
var groups = [len(Regions)]struct {
	name  string
	zones []string
}{
	{GroupName, []string{"eu-central-1a", "eu-central-1b", "eu-central-1c"}},
	{GroupName + "-west", []string{"eu-west-1a", "eu-west-1b"}},
}

// stack are the tags that mark the groups of both regions as one cluster.
var stack = awsfake.StackTags("etcd-cluster", "Group")

// sizes are the first desired capacities of the groups, one for each region.
func sizes(p *plan.Plan) []int {
	if p.Regions > 1 {
		return []int{p.Nodes - p.Nodes/2, p.Nodes / 2}
	}
	return []int{p.Nodes}
}

// ours reports whether a group belongs to the cluster.
func (w *World) ours(group string) bool {
	return group == GroupName || w.moves && group == nextGroup || w.Plan.Regions > 1 && group == groups[1].name
}

// Instances lists the instances of the cluster's groups.
func (w *World) Instances() []awsfake.Instance {
	return slices.DeleteFunc(w.Cloud.Instances(), func(in awsfake.Instance) bool { return !w.ours(in.Group) || in.Lifecycle == "" })
}

// Desired is the sum of the desired capacities of the cluster's groups.
func (w *World) Desired() (n int) {
	for i := range max(1, w.Plan.Regions) {
		g, _ := w.Cloud.Group(groups[i].name)
		n += g.Desired
	}
	if w.moves {
		g, _ := w.Cloud.Group(nextGroup)
		n += g.Desired
	}
	return n
}

// regionOf is the index of an instance's region in Regions.
func regionOf(in awsfake.Instance) int {
	return max(0, slices.Index(Regions[:], in.Region()))
}

// launchRegions creates the group of the second region, and a security group in each region.
func (w *World) launchRegions() {
	ctx := context.Background()
	for _, region := range Regions {
		_, err := w.Cloud.EC2(Operator).In(region).CreateSecurityGroup(ctx, &ec2.CreateSecurityGroupInput{GroupName: aws.String("peers"), Description: aws.String("of etcd")})
		must(err)
	}
	must(w.createGroup(&autoscaling.CreateAutoScalingGroupInput{
		AutoScalingGroupName: aws.String(groups[1].name), MinSize: aws.Int32(0), MaxSize: aws.Int32(7), DesiredCapacity: aws.Int32(int32(sizes(&w.Plan)[1])),
		AvailabilityZones: groups[1].zones, Tags: stack,
	}))
	if !w.Plan.Routed {
		w.Network.separateRegions()
	}
}

// setRegions configures a daemon for the regions of the run.
func (n *Node) setRegions(o *effects.Options) {
	w := n.World
	if w.Plan.Regions < 2 {
		return
	}
	for i, name := range Regions {
		region := effects.Region{Name: name, EC2: w.Cloud.EC2(n.ID).In(name), AutoScaling: w.Cloud.AutoScaling(n.ID).In(name)}
		o.Regions = append(o.Regions, region)
		if i != n.Region {
			continue
		}
		o.EC2 = region.EC2
		o.AutoScaling = region.AutoScaling
		o.ClusterName = GroupName
		if !w.Plan.Routed {
			o.SecurityGroup = w.Cloud.SecurityGroups()[i].ID
		}
	}
}
