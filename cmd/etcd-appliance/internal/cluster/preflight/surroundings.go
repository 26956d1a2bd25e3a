package preflight

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/states"
)

const awsTimeout = 5 * time.Second

// checkSurroundings checks what the members depend on: the group, DNS, the disk, the archive and the CA key.
func checkSurroundings(ctx context.Context, c *cluster.Cluster, settings *config.Config, members []states.Member, hasTLS bool) []Check {
	group, desired, err := readGroup(ctx, &awsclient.Clients{}, otherRegions(ctx, settings), settings.Group, members)
	list := []Check{groupCheck(group, desired, len(members), err)}
	if err == nil {
		list = append(list, rollCheck(group, tryTag(ctx, group)))
	}
	name := cmp.Or(settings.ClusterName, group)
	if name != "" && settings.HostedZone != "" && cluster.NameZone(ctx, settings) == nil {
		name += "." + settings.HostedZone
		urls, err := lookUp(ctx, c, name, hasTLS)
		list = append(list, namesCheck(name, urls, err))
	}
	if _, err := os.Stat(settings.DataDir); err == nil {
		list = append(list, diskCheck(writeTimes(settings.DataDir)))
	}
	if settings.Archive != "" {
		list = append(list, archiveCheck(settings.Archive, tryArchive(ctx, settings)))
	}
	if settings.HasAuthority() {
		list = append(list, authorityCheck(settings.TLS.AuthorityKey, trySigning(ctx, settings)))
	}
	return list
}

// readGroup returns the desired capacity in all regions. Without a name, it finds the group by a member's instance.
func readGroup(ctx context.Context, api effects.AutoScaling, others []effects.Region, name string, members []states.Member) (_ string, desired int, err error) {
	ctx, cancel := context.WithTimeout(ctx, awsTimeout)
	defer cancel()
	if name == "" {
		if name, err = findGroup(ctx, api, members); err != nil {
			return "", 0, err
		}
	}
	out, err := api.DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{name}})
	if err != nil {
		return name, 0, err
	}
	if len(out.AutoScalingGroups) != 1 {
		return name, 0, fmt.Errorf("auto-scaling group %s does not exist", name)
	}
	here := &out.AutoScalingGroups[0]
	desired = int(aws.ToInt32(here.DesiredCapacity))
	for i := range others {
		there, err := others[i].Counterpart(ctx, here)
		if err != nil {
			return name, 0, fmt.Errorf("%s: %w", others[i].Name, err)
		}
		desired += int(aws.ToInt32(there.DesiredCapacity))
	}
	return name, desired, nil
}

func findGroup(ctx context.Context, api effects.AutoScaling, members []states.Member) (string, error) {
	var ids []string
	for i := range members {
		if states.IsInstanceID(members[i].Key()) {
			ids = append(ids, members[i].Key())
		}
	}
	if len(ids) == 0 {
		return "", errors.New("no member has the name of an instance, and --group is not set")
	}
	if name, err := effects.GroupOf(ctx, api, ids...); err != nil || name != "" {
		return name, err
	}
	return "", fmt.Errorf("none of the instances %s is in an auto-scaling group", strings.Join(ids, ", "))
}

// otherRegions returns the clients of the active regions, except the local region.
func otherRegions(ctx context.Context, c *config.Config) []effects.Region {
	if len(c.ActiveRegions) < 2 {
		return nil
	}
	here, err := awsclient.Settings(ctx)
	if err != nil {
		return nil // the request to this region fails too, and returns the cause
	}
	return slices.DeleteFunc(connect.Regions(c, nil), func(r effects.Region) bool { return r.Name == here.Region })
}

func groupCheck(name string, desired, members int, err error) Check {
	switch {
	case err != nil:
		return warn("group", "run this on an instance, or with access to AWS (AWS_REGION, --group)", "NOT CHECKED: %v", err)
	case desired != members:
		return fail("group", "wait until all instances have joined, or change the desired capacity",
			"the desired capacity of %s is %d, but the cluster has %d members", name, desired, members)
	}
	return pass("group", "the desired capacity of %s is %d", name, desired)
}

// tryTag sets a tag of a group, since Auto Scaling has no other way to test the permission.
func tryTag(ctx context.Context, group string) error {
	ctx, cancel := context.WithTimeout(ctx, awsTimeout)
	defer cancel()
	groups, err := cluster.OpenGroups(ctx, group, nil)
	if err != nil {
		return err
	}
	return groups.Tag(ctx, map[string]string{"etcd-preflight": time.Now().UTC().Format(time.RFC3339)})
}

// rollCheck is about the only permission of etcd-appliance roll that the others do not need.
func rollCheck(group string, err error) Check {
	fix := "for etcd-appliance roll, use credentials that may call autoscaling:CreateOrUpdateTags, or update the policy of the role: " +
		docs.Pages + "install.md#add-etcd-to-a-group"
	if err != nil {
		return warn("roll", fix, "cannot set a tag of %s: %v", group, err)
	}
	return pass("roll", "can set the tags of %s", group)
}

func lookUp(ctx context.Context, c *cluster.Cluster, name string, hasTLS bool) ([]string, error) {
	nameserver, err := c.Nameserver()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	return clusterview.Published(ctx, nameserver, name, hasTLS)
}

// namesCheck says whether clients find the members, and so does roll. It shows the attributes of the
// VPC, which the role of the instances may not read.
func namesCheck(name string, published []string, err error) Check {
	fix := "if this host is in the VPC of the cluster, turn on enableDnsSupport and enableDnsHostnames there: " + docs.Pages + "operations.md#what-you-need"
	switch {
	case err != nil:
		return warn("names", fix, "%s does not resolve: %v", name, err)
	case len(published) == 0:
		return warn("names", fix, "%s resolves to no member", name)
	}
	return pass("names", "%s resolves to %s", name, strings.Join(published, " "))
}

func tryArchive(ctx context.Context, c *config.Config) error {
	store, err := connect.Archive(ctx, c.Archive, c.ArchiveKey)
	if err != nil {
		return err
	}
	return cluster.CheckArchive(ctx, store)
}

func archiveCheck(location string, err error) Check {
	if err != nil {
		return fail("archive", cli.HintOf(err), "%s: %v", location, err)
	}
	return pass("archive", "%s can be listed, written and read", location)
}

// trySigning has the authority key sign a certificate that is not used.
func trySigning(ctx context.Context, c *config.Config) error {
	key, err := connect.Key(ctx, c.TLS.SigningKey())
	if err == nil {
		_, err = key.CA(ctx, "preflight", authority.ForClients)
	}
	return connect.ExplainKey(err)
}

// authorityCheck is about the key without which no new instance can join.
func authorityCheck(key string, err error) Check {
	if err != nil {
		return fail("authority key", cli.HintOf(err), "%s: %v", key, err)
	}
	return pass("authority key", "%s signs certificates", key)
}
