package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
)

// rebootMajority does what the daemons do with hung voters. Their disks must stay in the group.
func (w *walk) rebootMajority(ctx context.Context) error {
	members, err := w.awaitHealthy(ctx)
	if err != nil {
		return err
	}
	rebooted, boots := members[:2], map[string]string{}
	for _, id := range rebooted {
		if boots[id], err = w.bootOf(ctx, id); err != nil {
			return err
		}
	}
	w.say("Rebooting %s.", strings.Join(rebooted, ", "))
	if _, err := ec2.NewFromConfig(w.aws).RebootInstances(ctx, &ec2.RebootInstancesInput{InstanceIds: rebooted}); err != nil {
		return err
	}
	for _, id := range rebooted {
		if err := w.awaitBoot(ctx, id, boots[id]); err != nil {
			return err
		}
	}
	if _, err := w.awaitHealthy(ctx); err != nil {
		return err
	}
	for _, id := range members {
		if err := w.checkStays(ctx, id); err != nil {
			return err
		}
	}
	return nil
}

// bootOf returns the kernel's ID of the present boot. An instance that is down responds to no script.
func (w *walk) bootOf(ctx context.Context, instance string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	return w.runScript(ctx, instance, "cat /proc/sys/kernel/random/boot_id")
}

// awaitBoot returns when an instance runs another boot, or the group has given it up.
func (w *walk) awaitBoot(ctx context.Context, instance, before string) (lost error) {
	err := await(ctx, func() error {
		if lost = w.checkStays(ctx, instance); lost != nil {
			return nil //nolint:nilerr // the caller gets it
		}
		now, err := w.bootOf(ctx, instance)
		if err == nil && now == before {
			err = errors.New(instance + " has not rebooted")
		}
		return err
	})
	return errors.Join(lost, err)
}

func (w *walk) checkStays(ctx context.Context, instance string) error {
	out, err := autoscaling.NewFromConfig(w.aws).DescribeAutoScalingInstances(ctx, &autoscaling.DescribeAutoScalingInstancesInput{InstanceIds: []string{instance}})
	if err != nil {
		return fmt.Errorf("describe %s: %w", instance, err)
	}
	for _, in := range out.AutoScalingInstances {
		if strings.EqualFold(aws.ToString(in.HealthStatus), "Healthy") && aws.ToString(in.LifecycleState) == "InService" {
			return nil
		}
	}
	return broken("the group replaces " + instance + " after a reboot")
}

func (s *seen) rebootKeepsInstance() string {
	if !slices.Contains(s.passed, "reboot") {
		return notObserved + "the step reboot has not passed"
	}
	return "two members were rebooted through EC2, and the group has kept both"
}
