package machine_test

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/machine"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/stack"
)

// TestRegions creates a stack with one instance in each of three regions. Only the rules of the daemons allow the members to reach port 2380
// of each other.
func TestRegions(t *testing.T) {
	long(t)
	c := newCluster(map[string]string{"EtcdVersion": "3.6", "InstanceCount": "1", "ActiveRegions": strings.Join(machine.Regions, ","), "ArchiveBucket": "none", "Tls": "off"})
	stacks := map[string]*stack.Stack{}
	parameters := maps.Clone(c.parameters)
	for _, region := range machine.Regions {
		s, err := stack.Create(t.Context(), cloud.AWS(region), c.name, template(t), parameters)
		if err != nil {
			t.Fatal(err)
		}
		stacks[region] = s
		parameters["HostedZoneId"] = s.Outputs["HostedZoneId"] // created by the first stack
	}
	groups := map[string]string{}
	for region, s := range stacks {
		groups[region] = s.Outputs["GroupName"]
	}
	c.watch(groups)
	t.Cleanup(func() { c.delete(t) })
	t.Cleanup(func() { c.explain(t) })

	if !t.Run("form", func(t *testing.T) { c.forms(t) }) {
		return
	}
	t.Run("replace", func(t *testing.T) {
		old := c.follower(t).ID
		i, _ := c.Latest().Instance(old)
		terminate(t, strings.TrimRight(i.Zone, "abc"), old)
		c.until(t, patience, func(v *clusterview.View) error {
			if i, known := v.Instance(old); known && i.Lifecycle != "" {
				return fmt.Errorf("%s is %s", old, i.Lifecycle)
			}
			return v.Settled(3)
		})
		c.intact(t)
	})
	t.Run("upgrade in place", func(t *testing.T) {
		for region, group := range groups {
			_, err := autoscaling.NewFromConfig(cloud.AWS(region)).CreateOrUpdateTags(t.Context(), &autoscaling.CreateOrUpdateTagsInput{Tags: []types.Tag{{
				Key: aws.String("etcd-version"), Value: aws.String("3.7"), ResourceId: aws.String(group), ResourceType: aws.String("auto-scaling-group"), PropagateAtLaunch: aws.Bool(false),
			}}})
			if err != nil {
				t.Fatal(err)
			}
		}
		// The daemons read the tag every 5 minutes, and when they start.
		for _, m := range c.machines() {
			sh(t, m, "systemctl kill --kill-whom=main --signal=KILL etcd-appliance")
		}
		c.until(t, patience, func(v *clusterview.View) error { return errors.Join(v.Run("3.7"), v.Settled(3)) })
		c.intact(t)
	})
}
