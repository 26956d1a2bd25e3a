package machine_test

import (
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/machine"
)

var replaceCases = []testCase{{"leader is replaced by an instance from a machine image", replacesLeader}}

// refreshCases must come before any fault. An alarm looks back ten minutes, and rightly fires after that many minutes of faults.
var refreshCases = []testCase{
	{"changes are archived", archives},
	{"instance refresh to the next minor", refreshes},
}

// replacesLeader checks that the daemons complete both lifecycle hooks. The timeouts of the hooks, 5 and 15 minutes, are longer than the
// test.
func replacesLeader(t *testing.T, c *cluster) {
	buildImage(t, c)
	before, old := c.Latest(), c.leader(t).ID
	completed := hooksCompleted()
	terminate(t, region, old)
	v := c.until(t, patience, func(v *clusterview.View) error {
		if i, known := v.Instance(old); known && i.Lifecycle != "" {
			return fmt.Errorf("%s is %s", old, i.Lifecycle)
		}
		return v.Settled(3)
	})
	if now := hooksCompleted(); now < completed+2 {
		t.Errorf("%d hooks were completed, want 2", now-completed)
	}
	for _, i := range v.InService() {
		if _, known := before.Instance(i.ID); !known {
			sh(t, cloud.Machine(i.ID), "[ /opt/etcd/release.sha256 -ot /run/systemd ]") // the release is older than the boot
		}
	}
}

// buildImage builds the machine image of the recipe for Packer, from which the group launches its next instances.
func buildImage(t *testing.T, c *cluster) {
	t.Helper()
	if c.hasImage {
		return
	}
	c.hasImage = true
	recipe, err := exec.Command(product, "template", "packer").Output()
	if err != nil {
		t.Fatal(err)
	}
	_, script, _ := strings.Cut(string(recipe), "<<-EOT\n")
	script, _, _ = strings.Cut(script, "EOT\n")
	if err := cloud.BuildImage(c.group(), strings.NewReplacer("${var.release}", machine.ArchiveURL, "${var.release_sha256}", checksum).Replace(script)); err != nil {
		t.Fatal(err)
	}
}

func hooksCompleted() (n int) {
	cloud.Do(func(c *awsfake.Cloud) { n = c.CallCount("", "CompleteLifecycleAction") })
	return n
}

// refreshes changes EtcdVersion of the stack, which starts an instance refresh with a new launch template.
func refreshes(t *testing.T, c *cluster) {
	buildImage(t, c) // so the new instances need not install the release
	c.awaitSignal(t) // before that, a stack has no alarms and cannot be updated
	before, begun := c.Latest().InService(), time.Now()
	if err := c.stack.Update(t.Context(), map[string]string{"EtcdVersion": "3.7"}); err != nil {
		t.Fatal(err)
	}
	// Three boots, three leaves of 70 s each, which need not overlap, and two soaks of 30 s.
	c.until(t, 3*patience, func(v *clusterview.View) error {
		for _, i := range before {
			if now, known := v.Instance(i.ID); known && now.Lifecycle != "" {
				return fmt.Errorf("%s is not replaced yet: %s", i.ID, now.Lifecycle)
			}
		}
		return errors.Join(v.Settled(3), v.Run("3.7"))
	})
	c.staysSilent(t, begun)
	c.operate(t, "events --since "+begun.UTC().Format(time.RFC3339), 0, "upgrade from 3.6 to 3.7")
	refreshes, err := autoscaling.NewFromConfig(cloud.AWS(region)).DescribeInstanceRefreshes(t.Context(), &autoscaling.DescribeInstanceRefreshesInput{AutoScalingGroupName: aws.String(c.group())})
	if err != nil {
		t.Fatal(err)
	}
	if got := refreshes.InstanceRefreshes[0].Status; got != types.InstanceRefreshStatusSuccessful {
		t.Errorf("the refresh is %s", got)
	}
}
