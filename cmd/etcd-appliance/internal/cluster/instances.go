package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
)

// ec2Timeout bounds each step of a query to EC2, whose API may hang during an outage.
const ec2Timeout = 3 * time.Second

// describeGroup returns the instances that EC2 describes, the oldest first, and the group's own
// entries of the other instances.
func describeGroup(ctx context.Context, api effects.EC2, g *types.AutoScalingGroup) (described []ec2types.Instance, unread []types.Instance) {
	var listed []string
	for _, in := range g.Instances {
		listed = append(listed, aws.ToString(in.InstanceId))
	}
	group := clusterview.Group{Name: aws.ToString(g.AutoScalingGroupName), EC2: api}
	found, ids, _ := group.Describe(ctx, listed, ec2Timeout) // the result is complete with the unread instances
	described = slices.SortedFunc(maps.Values(found), func(a, b ec2types.Instance) int {
		return cmp.Or(aws.ToTime(a.LaunchTime).Compare(aws.ToTime(b.LaunchTime)), cmp.Compare(*a.InstanceId, *b.InstanceId))
	})
	return described, slices.DeleteFunc(slices.Clone(g.Instances), func(in types.Instance) bool { return !slices.Contains(ids, aws.ToString(in.InstanceId)) })
}

// Refresh reads which instances run.
func (s *Stack) Refresh(ctx context.Context) error {
	if s.instances = nil; s.Group == "" {
		return nil
	}
	all, err := Groups{{s.Group, &s.clients}}.Describe(ctx)
	if err == nil {
		s.readInstances(ctx, &all[0])
	}
	return err
}

// readInstances queries EC2, because Auto Scaling notices a terminated instance only after minutes. An
// instance that EC2 cannot describe may still accept commands, so it comes last, without an address.
func (s *Stack) readInstances(ctx context.Context, g *types.AutoScalingGroup) {
	described, unread := describeGroup(ctx, &s.clients, g)
	s.instances = slices.DeleteFunc(described, func(in ec2types.Instance) bool {
		return in.State == nil || in.State.Name != ec2types.InstanceStateNameRunning
	})
	for _, in := range unread {
		if in.LifecycleState != types.LifecycleStateTerminated {
			s.instances = append(s.instances, ec2types.Instance{InstanceId: in.InstanceId, Placement: &ec2types.Placement{AvailabilityZone: in.AvailabilityZone}})
		}
	}
}

// isStarting reports whether no instance has run for long enough to be installed.
func (s *Stack) isStarting() bool {
	return !slices.ContainsFunc(s.instances, func(in ec2types.Instance) bool { return time.Since(aws.ToTime(in.LaunchTime)) > 5*time.Minute })
}

// DrillHosts returns the IDs of the instances that the template drill-host has created for a cluster.
func (s *Stack) DrillHosts(ctx context.Context, cluster string) (ids []string, err error) {
	pages := ec2.NewDescribeInstancesPaginator(&s.clients, &ec2.DescribeInstancesInput{Filters: []ec2types.Filter{
		{Name: aws.String("tag:Name"), Values: []string{"etcd-drill-" + cluster}},
		{Name: aws.String("instance-state-name"), Values: []string{"running"}},
	}})
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return nil, fmt.Errorf("list the drill hosts of %s: %w", cluster, err)
		}
		for _, r := range page.Reservations {
			ids = append(ids, idsOf(r.Instances)...)
		}
	}
	return ids, nil
}

// Instances returns the IDs of the running instances, the oldest first.
func (s *Stack) Instances() []string { return idsOf(s.instances) }

func idsOf(instances []ec2types.Instance) (ids []string) {
	for i := range instances {
		ids = append(ids, aws.ToString(instances[i].InstanceId))
	}
	return ids
}

// Runs reports whether an instance of the group runs.
func (s *Stack) Runs(id string) bool {
	return slices.ContainsFunc(s.instances, func(i ec2types.Instance) bool { return aws.ToString(i.InstanceId) == id })
}

// ZoneOf returns the availability zone of a running instance.
func (s *Stack) ZoneOf(id string) string {
	for i := range s.instances {
		if in := &s.instances[i]; aws.ToString(in.InstanceId) == id && in.Placement != nil {
			return aws.ToString(in.Placement.AvailabilityZone)
		}
	}
	return ""
}

// HasAddress reports whether an address belongs to a running instance.
func (s *Stack) HasAddress(address string) bool {
	return slices.ContainsFunc(s.instances, func(i ec2types.Instance) bool {
		return aws.ToString(i.PrivateIpAddress) == address || aws.ToString(i.PublicIpAddress) == address
	})
}

// members returns the client URLs of the running instances.
func (s *Stack) members(c *config.Config) (urls []string, err error) {
	for _, address := range s.addresses(c) {
		urls = append(urls, scheme(c.TLS.Clients.CA != "")+address)
	}
	if len(urls) == 0 {
		err = cli.WithHint(fmt.Errorf("%s has no running instances", s.Group), "etcd-appliance events shows what happened")
	}
	return urls, err
}

func (s *Stack) addresses(c *config.Config) (list []string) {
	for i := range s.instances {
		host := s.instances[i].PrivateIpAddress
		if c.Address == config.PublicAddress {
			host = s.instances[i].PublicIpAddress
		}
		if host != nil {
			list = append(list, net.JoinHostPort(*host, strconv.Itoa(c.ClientPort)))
		}
	}
	return list
}
