package rig

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
)

// home is the main region.
const home = "eu-central-1"

// stackTags mark the groups of both regions as parts of the same stack.
var stackTags = awsfake.StackTags("etcd-cluster", "Group")

// regions returns the regions of the cluster.
func (r *Rig) regions() []string {
	if r.options.OtherRegion == "" {
		return []string{home}
	}
	return []string{home, r.options.OtherRegion}
}

// groupIn returns the name of the group in a region.
func (r *Rig) groupIn(region string) string {
	if region == home {
		return r.options.Group
	}
	return r.options.Group + "-far"
}

// groups returns the groups for the watcher.
func (r *Rig) groups() (groups []clusterview.Group) {
	for _, region := range r.regions() {
		settings := r.awsIn(region, localcloud.Harness)
		groups = append(groups, clusterview.Group{Name: r.groupIn(region), AutoScaling: autoscaling.NewFromConfig(settings), EC2: ec2.NewFromConfig(settings)})
	}
	return groups
}

// createSecurityGroups creates a security group without rules in each region, if the cluster has two.
func (r *Rig) createSecurityGroups(ctx context.Context) error {
	if r.options.OtherRegion == "" {
		return nil
	}
	r.securityGroups = map[string]string{}
	for _, region := range r.regions() {
		created, err := ec2.NewFromConfig(r.awsIn(region, localcloud.Harness)).CreateSecurityGroup(ctx, &ec2.CreateSecurityGroupInput{
			GroupName: aws.String("peers"), Description: aws.String("peers of other regions"),
		})
		if err != nil {
			return fmt.Errorf("create a security group in %s: %w", region, err)
		}
		r.securityGroups[region] = aws.ToString(created.GroupId)
	}
	return nil
}

// regionArgs returns the flags of a daemon for a cluster in two regions.
func (r *Rig) regionArgs(i localcloud.Instance) []string {
	if r.options.OtherRegion == "" {
		return nil
	}
	return []string{"--cluster-name", r.options.Group, "--active-regions", home + "," + r.options.OtherRegion, "--peer-security-group", r.securityGroups[i.Region()]}
}

// LaunchOtherRegion creates the group of the other region with n instances.
func (r *Rig) LaunchOtherRegion(ctx context.Context, n int) error {
	_, err := autoscaling.NewFromConfig(r.awsIn(r.options.OtherRegion, "operator")).CreateAutoScalingGroup(ctx, &autoscaling.CreateAutoScalingGroupInput{
		AutoScalingGroupName: aws.String(r.groupIn(r.options.OtherRegion)), MinSize: aws.Int32(0), MaxSize: aws.Int32(100), DesiredCapacity: aws.Int32(int32(n)),
		AvailabilityZones: []string{r.options.OtherRegion + "a"}, Tags: stackTags,
		LifecycleHookSpecificationList: r.hooks(), InstanceMaintenancePolicy: r.maintenancePolicy(n),
		TerminationPolicies: r.terminationPolicies(),
	})
	return err
}

// IngressFrom returns, by region, the addresses that its security group allows to reach both ports of etcd.
func (r *Rig) IngressFrom() map[string][]string {
	allowed := map[string][]string{}
	r.Cloud.Do(func(c *awsfake.Cloud) {
		for _, g := range c.SecurityGroups() {
			ports := map[string]int{}
			for _, rule := range g.Rules {
				ports[rule.CIDR]++
				if ports[rule.CIDR] == 2 {
					allowed[g.Region] = append(allowed[g.Region], rule.CIDR)
				}
			}
		}
	})
	return allowed
}
