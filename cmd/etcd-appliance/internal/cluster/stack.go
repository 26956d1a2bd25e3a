package cluster

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/smithy-go"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/cloudwatch"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
)

// GroupPrefix and the name of a cluster are the name of its group in the templates.
const GroupPrefix = "etcd-cluster-"

// archiveTag is the tag of a group in which the templates repeat the archive's URL, for an outage of EC2.
const archiveTag = "etcd-appliance:archive"

// RotationTag has the IDs of the old and the new key of the last rotation. The daemons' tag does not
// show which of its two keys is the new one. Like that tag, the instance role cannot set it.
const RotationTag = "etcd-key-rotation"

// KeyDescription is the description that the templates give to the CA key of a cluster.
func KeyDescription(cluster string) string {
	return "Certificate authority of the etcd cluster " + cluster
}

// RotatedKeyDescription marks a CA key that rekey has created for a cluster, so that a purge may delete it.
func RotatedKeyDescription(cluster string) string {
	return KeyDescription(cluster) + ", created by rekey"
}

// IsDenied reports whether AWS has refused a request for lack of a permission.
func IsDenied(err error) bool {
	api, ok := errors.AsType[smithy.APIError](err)
	return ok && slices.Contains([]string{"AccessDenied", "AccessDeniedException", "UnauthorizedOperation", "ExpiredToken"}, api.ErrorCode())
}

// Stack is the cluster that --stack names.
type Stack struct {
	Name, Region string
	Group        string            // empty if it no longer exists
	Variables    map[string]string // of its daemons
	KeyAlias     string            // by which new instances find the CA key; empty if they name it otherwise
	IsDeleted    bool              // CloudFormation still lists it
	HasNoArchive bool              // it is deleted, and was purged or has never archived
	// Unread is why EC2 has not returned the launch template. Variables then has only the log group
	// and the archive, as far as the group's name and tags show them.
	Unread error

	clients   awsclient.Clients
	instances []ec2types.Instance // that run, the oldest first
}

// findStack returns nil on an instance of the stack, which has the settings here. The variables come
// from the group and not from the log, to which many roles of an account may write.
func findStack(ctx context.Context, name string, here *config.Config) (*Stack, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	settings, err := AWSSettings(ctx)
	if err != nil {
		return nil, err
	}
	s := &Stack{Name: name, Region: settings.Region, Variables: map[string]string{}}
	group, err := GroupNamed(ctx, name)
	if err != nil || group != nil && isHere(group, here) {
		return nil, err
	}
	if group == nil {
		s.assumeLogGroup(name)
		return s, nil
	}
	s.Group = *group.AutoScalingGroupName
	var instances sync.WaitGroup
	instances.Go(func() { s.readInstances(ctx, group) })
	defer instances.Wait()
	if err := s.readVariables(ctx, settings, group); err != nil {
		return nil, err
	}
	return s, nil
}

// assumeLogGroup sets the log group that the templates give to the cluster of a stack or group.
func (s *Stack) assumeLogGroup(name string) {
	if cluster, err := config.ParseClusterName(strings.TrimPrefix(name, GroupPrefix)); err == nil {
		s.Variables["ETCD_APPLIANCE_LOG_GROUP"] = cloudwatch.GroupOf(cluster)
	}
}

// Missing returns the error for a stack without a group.
func (s *Stack) Missing() error {
	if s.HasNoArchive {
		return cli.WithHint(fmt.Errorf("%s is deleted, and has no archive", s.Name), "etcd-appliance list shows the clusters")
	}
	if s.IsDeleted {
		return cli.WithHint(fmt.Errorf("%s is deleted", s.Name), "etcd-appliance create "+cli.Quote(s.Name)+" brings it back, and etcd-appliance events shows what happened")
	}
	return cli.WithHint(fmt.Errorf("no stack, cluster or auto-scaling group is named %q in %s", s.Name, s.Region),
		"etcd-appliance list shows the clusters; check --region and --profile, or AWS_REGION and AWS_PROFILE")
}

// GroupNamed returns the group that a name means for all commands: the name of a cluster, of its group,
// or of its stack. It returns nil if there is none. It refuses a name that fits two groups, because a
// command may terminate instances.
func GroupNamed(ctx context.Context, name string) (found *types.AutoScalingGroup, err error) {
	var clients awsclient.Clients
	for _, in := range []*autoscaling.DescribeAutoScalingGroupsInput{
		{AutoScalingGroupNames: []string{GroupPrefix + name, name}},
		{Filters: []types.Filter{{Name: aws.String("tag:aws:cloudformation:stack-name"), Values: []string{name}}}},
	} {
		for pages := autoscaling.NewDescribeAutoScalingGroupsPaginator(&clients, in); pages.HasMorePages(); {
			page, err := pages.NextPage(ctx)
			if err != nil {
				return nil, fmt.Errorf("find the group of %s: %w", name, err)
			}
			for i := range page.AutoScalingGroups {
				g := &page.AutoScalingGroups[i]
				if found != nil && *found.AutoScalingGroupName != *g.AutoScalingGroupName {
					return nil, cli.WithHint(fmt.Errorf("%q matches the groups %s and %s", name, *found.AutoScalingGroupName, *g.AutoScalingGroupName),
						"specify the name of the group")
				}
				found = g
			}
		}
	}
	return found, nil
}

// isHere reports whether the daemon of this machine belongs to a group. It may have no data yet.
func isHere(g *types.AutoScalingGroup, c *config.Config) bool {
	if _, err := os.Stat(c.DataDir); err != nil {
		return false
	}
	if id := datadir.Peek(c.DataDir).Inspect().Name; id != "" {
		return hasInstance(g, id)
	}
	return *g.AutoScalingGroupName == cmp.Or(c.Group, GroupPrefix+c.ClusterName)
}

// readVariables reads the settings of a group's daemons: those of its user data, unless a tag has the same name.
func (s *Stack) readVariables(ctx context.Context, settings aws.Config, g *types.AutoScalingGroup) error {
	text, err := userDataOf(ctx, settings, g)
	v := config.VariablesIn(text)
	if s.Variables = v; err != nil {
		s.Unread = fmt.Errorf("read the launch template of %s: %w", s.Group, err)
		s.assumeLogGroup(s.Group)
	}
	for _, tag := range g.Tags {
		v[aws.ToString(tag.Key)] = aws.ToString(tag.Value)
	}
	if s.Unread != nil {
		v["ETCD_APPLIANCE_ARCHIVE"] = cmp.Or(v["ETCD_APPLIANCE_ARCHIVE"], v[archiveTag])
	} else if cmp.Or(v["ETCD_APPLIANCE_HOSTED_ZONE"], v["HOSTED_ZONE"], v["ETCD_APPLIANCE_BUCKET"]) == "" {
		return cli.WithHint(fmt.Errorf("the user data of the group %s has no etcd-appliance settings", *g.AutoScalingGroupName),
			"add them to the group as tags, such as ETCD_APPLIANCE_HOSTED_ZONE: "+docs.Pages+"install.md#commands")
	}
	if key := v["ETCD_APPLIANCE_AUTHORITY_KEY"]; strings.HasPrefix(key, "alias/") {
		s.KeyAlias = key
	}
	v["ETCD_APPLIANCE_AUTHORITY_KEY"] = cmp.Or(v[effects.KeyTag], v["ETCD_APPLIANCE_AUTHORITY_KEY"]) // secure and rekey set the tag
	v["ETCD_APPLIANCE_GROUP"] = *g.AutoScalingGroupName
	v["ETCD_APPLIANCE_CLUSTER_NAME"] = cmp.Or(v["ETCD_APPLIANCE_CLUSTER_NAME"], *g.AutoScalingGroupName)
	return nil
}

func userDataOf(ctx context.Context, settings aws.Config, g *types.AutoScalingGroup) (string, error) {
	t := g.LaunchTemplate
	if mixed := g.MixedInstancesPolicy; mixed != nil && mixed.LaunchTemplate != nil {
		t = mixed.LaunchTemplate.LaunchTemplateSpecification
	}
	if t == nil || t.LaunchTemplateId == nil {
		return "", nil
	}
	ctx, cancel := context.WithTimeout(ctx, 3*ec2Timeout)
	defer cancel()
	out, err := ec2.NewFromConfig(settings).DescribeLaunchTemplateVersions(ctx, &ec2.DescribeLaunchTemplateVersionsInput{
		LaunchTemplateId: t.LaunchTemplateId, Versions: []string{cmp.Or(aws.ToString(t.Version), "$Default")},
	})
	if err != nil || len(out.LaunchTemplateVersions) == 0 || out.LaunchTemplateVersions[0].LaunchTemplateData == nil {
		return "", err
	}
	text, err := base64.StdEncoding.DecodeString(aws.ToString(out.LaunchTemplateVersions[0].LaunchTemplateData.UserData))
	return string(text), err
}
