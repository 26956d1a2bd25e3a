package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// FindGroup returns the configured group, or that of this instance. Elsewhere it is empty.
func (c *Cluster) FindGroup(ctx context.Context) (name string, err error) {
	id := datadir.Peek(c.config.DataDir).Inspect().Name
	if c.config.Group != "" || !states.IsInstanceID(id) {
		return c.config.Group, nil
	}
	if c.config.Group, err = effects.GroupOf(ctx, &awsclient.Clients{}, id); err != nil {
		return "", cli.WithHint(fmt.Errorf("find the auto-scaling group of this instance: %w", err), "specify it with --group")
	}
	return c.config.Group, nil
}

// Groups returns the group of this region, and those of the flag --also.
func (c *Cluster) Groups(ctx context.Context) (Groups, error) {
	if _, err := c.Config(); err != nil {
		return nil, err
	}
	name, err := c.FindGroup(ctx)
	if err == nil && name == "" {
		err = cli.WithHint(errors.New("no auto-scaling group specified"), "specify the cluster with --stack, or the group with --group")
	}
	if err != nil {
		return nil, cli.UsageError(err)
	}
	also, _ := c.flags.GetStringArray("also") // not every command has the flag
	return OpenGroups(ctx, name, also)
}

// NameZone replaces the ID of the hosted zone, if the configuration has that, by its name: name servers know only names.
func NameZone(ctx context.Context, c *config.Config) error {
	if !effects.IsZoneID(c.HostedZone) {
		return nil
	}
	name, err := effects.ZoneName(ctx, &awsclient.Clients{}, c.HostedZone)
	if err != nil {
		return cli.WithHint(fmt.Errorf("%s: find the name of the zone: %w", c.Source("hosted-zone"), err), "specify the name with --hosted-zone")
	}
	c.HostedZone = name
	return nil
}

// Groups are the auto-scaling groups of a cluster, one in each of its regions.
type Groups []group

type group struct {
	Name    string
	clients *awsclient.Clients
}

func (g Groups) views() (views []clusterview.Group) {
	for _, one := range g {
		views = append(views, clusterview.Group{Name: one.Name, AutoScaling: one.clients, EC2: one.clients})
	}
	return views
}

// AddAlso adds the flag that names the groups in other regions.
func AddAlso(flags *pflag.FlagSet) {
	flags.StringArray("also", nil, "`REGION=NAME` of the cluster's group in another region; repeatable")
	cli.Common.Set(flags, "also")
	cli.Selects.Set(flags, "also")
}

// OpenGroups returns a group of this region, and others as REGION=NAME. It makes no requests.
func OpenGroups(ctx context.Context, name string, also []string) (Groups, error) {
	settings, err := awsclient.Settings(ctx)
	if err != nil {
		return nil, err
	}
	groups := Groups{{name, &awsclient.Clients{Region: settings.Region}}}
	for _, one := range also {
		region, name, _ := strings.Cut(one, "=")
		if _, err := config.ParseGroup(name); err != nil || !config.IsRegion(region) || region == settings.Region {
			return nil, cli.UsageError(cli.WithHint(fmt.Errorf("flag --also: %q is not a group in a region other than %s", one, settings.Region),
				"specify REGION=NAME, such as eu-west-1=etcd-cluster"))
		}
		groups = append(groups, group{name, &awsclient.Clients{Region: region}})
	}
	return groups, nil
}

// Describe returns what AWS has about the groups. It is an error if one does not exist.
func (g Groups) Describe(ctx context.Context) ([]types.AutoScalingGroup, error) {
	var all []types.AutoScalingGroup
	for _, one := range g {
		found, err := one.clients.DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{one.Name}})
		if err != nil {
			return nil, fmt.Errorf("describe group %s: %w", one.Name, err)
		}
		if len(found.AutoScalingGroups) == 0 {
			return nil, cli.WithHint(fmt.Errorf("there is no auto-scaling group %s in %s", one.Name, one.clients.Region),
				"etcd-appliance list shows the clusters; --region or AWS_REGION sets the region")
		}
		all = append(all, found.AutoScalingGroups[0])
	}
	return all, nil
}

// Capacity returns the sum of the desired capacities.
func (g Groups) Capacity(ctx context.Context) (int, error) {
	all, err := g.Describe(ctx)
	sum := 0
	for i := range all {
		sum += int(aws.ToInt32(all[i].DesiredCapacity))
	}
	return sum, err
}

// TagValues returns the values that the groups have for a tag. The daemons read an empty one as none.
func (g Groups) TagValues(ctx context.Context, key string) (values []string, err error) {
	found, err := g.Describe(ctx)
	for i := range found {
		for _, tag := range found[i].Tags {
			if value := aws.ToString(tag.Value); aws.ToString(tag.Key) == key && value != "" {
				values = append(values, value)
			}
		}
	}
	return values, err
}

// Tag sets tags of all groups, which the daemons read.
func (g Groups) Tag(ctx context.Context, tags map[string]string) error {
	for _, one := range g {
		var list []types.Tag
		for _, key := range slices.Sorted(maps.Keys(tags)) {
			list = append(list, types.Tag{
				ResourceId: &one.Name, ResourceType: aws.String("auto-scaling-group"), PropagateAtLaunch: aws.Bool(false),
				Key: &key, Value: aws.String(tags[key]),
			})
		}
		if _, err := one.clients.CreateOrUpdateTags(ctx, &autoscaling.CreateOrUpdateTagsInput{Tags: list}); err != nil {
			return fmt.Errorf("tag group %s: %w", one.Name, err)
		}
	}
	return nil
}

// Shrink lowers the minimum size and the desired capacity of this region's group.
func (g Groups) Shrink(ctx context.Context, size int32) error {
	settings, err := awsclient.Settings(ctx)
	if err != nil {
		return err
	}
	in := &autoscaling.UpdateAutoScalingGroupInput{AutoScalingGroupName: &g[0].Name, MinSize: &size, DesiredCapacity: &size}
	if _, err := autoscaling.NewFromConfig(settings).UpdateAutoScalingGroup(ctx, in); err != nil {
		return fmt.Errorf("scale group %s to %d: %w", g[0].Name, size, err)
	}
	return nil
}

// CheckReplaces returns an error if one of the groups would not replace a terminated instance, or
// has suspended one of the other processes.
func (g Groups) CheckReplaces(ctx context.Context, more ...string) error {
	all, err := g.Describe(ctx)
	for i := 0; err == nil && i < len(all); i++ {
		err = CheckReplaces(&all[i], more...)
	}
	return err
}

// CheckReplaces is [Groups.CheckReplaces] for a group that has been read.
func CheckReplaces(g *types.AutoScalingGroup, more ...string) error {
	if resume, err := effects.CheckProcesses(g, append([]string{"Launch", "Terminate"}, more...)...); err != nil {
		return cli.WithHint(err, "run "+resume)
	}
	return nil
}

// Terminate terminates an instance of the groups, unless no other would replace it.
func (g Groups) Terminate(ctx context.Context, instance string) error {
	one, err := g.groupOf(ctx, instance)
	if err == nil {
		err = Groups{*one}.CheckReplaces(ctx)
	}
	if err != nil {
		return err
	}
	_, err = one.clients.TerminateInstanceInAutoScalingGroup(ctx, &autoscaling.TerminateInstanceInAutoScalingGroupInput{
		InstanceId: &instance, ShouldDecrementDesiredCapacity: aws.Bool(false),
	})
	return err
}

// Release completes a hook that holds an instance of the groups.
func (g Groups) Release(ctx context.Context, instance, hook string) error {
	one, err := g.groupOf(ctx, instance)
	if err != nil {
		return err
	}
	_, err = one.clients.CompleteLifecycleAction(ctx, &autoscaling.CompleteLifecycleActionInput{
		AutoScalingGroupName: &one.Name, InstanceId: &instance, LifecycleHookName: &hook, LifecycleActionResult: aws.String("CONTINUE"),
	})
	return err
}

// groupOf returns the group of an instance. Auto Scaling would accept an instance of any group in the
// account, and the ID can come from another machine.
func (g Groups) groupOf(ctx context.Context, instance string) (*group, error) {
	all, err := g.Describe(ctx)
	if err != nil {
		return nil, err
	}
	for i := range g {
		if hasInstance(&all[i], instance) {
			return &g[i], nil
		}
	}
	return nil, fmt.Errorf("%q is not an instance of the cluster", instance)
}

func hasInstance(g *types.AutoScalingGroup, id string) bool {
	return slices.ContainsFunc(g.Instances, func(i types.Instance) bool { return aws.ToString(i.InstanceId) == id })
}

// Addresses returns those of the instances in service that EC2 can describe now.
func (g Groups) Addresses(ctx context.Context, c *config.Config) (addresses []string) {
	instances, _ := clusterview.Instances(ctx, g.views(), c.Address == config.PublicAddress) // a caller notices that it has too few
	for _, in := range instances.InService() {
		if in.Address != "" {
			addresses = append(addresses, in.Address)
		}
	}
	return addresses
}

// DialGroups returns a client of the members of --endpoints, or else of all instances. With a
// certificate it tries both schemes, because the members may be in the middle of a change to TLS.
func (c *Cluster) DialGroups(ctx context.Context, groups Groups, identity *tls.Config) *Etcd {
	urls := c.Endpoints()
	if len(urls) > 0 {
		return c.Dial(identity, urls...)
	}
	for _, address := range groups.Addresses(ctx, &c.config) {
		at := net.JoinHostPort(address, strconv.Itoa(c.config.ClientPort))
		urls = append(urls, "http://"+at)
		if identity != nil {
			urls = append(urls, "https://"+at)
		}
	}
	return c.Dial(identity, urls...)
}

// AnnounceTags asks the daemons to read the tags now.
func AnnounceTags(ctx context.Context, etcd effects.Etcd, endpoints []string) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	return effects.AnnounceTags(ctx, etcd, endpoints)
}

// WarnUnannounced prints an error of [AnnounceTags], which only delays the change.
func WarnUnannounced(out io.Writer, err error) {
	if err != nil {
		fmt.Fprintf(out, "The daemons can take five minutes to read the tags (--tag-interval), because notifying them through etcd failed: %v\n", err)
	}
}
