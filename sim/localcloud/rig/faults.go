package rig

import (
	"context"
	"syscall"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
)

// Freeze makes an instance hang: it stops the daemon and etcd with SIGSTOP. EC2 still reports the
// instance as running, and its ports accept connections but never respond.
func (r *Rig) Freeze(instance string) error { return r.launcher.Signal(instance, syscall.SIGSTOP) }

// Thaw lets the processes of a frozen instance continue.
func (r *Rig) Thaw(instance string) error { return r.launcher.Signal(instance, syscall.SIGCONT) }

// MarkUnhealthy tells the group that an instance is unhealthy, as a failed status check of EC2 does.
func (r *Rig) MarkUnhealthy(ctx context.Context, instance string) error {
	_, err := autoscaling.NewFromConfig(r.awsOf(instance)).SetInstanceHealth(ctx, &autoscaling.SetInstanceHealthInput{
		InstanceId: &instance, HealthStatus: aws.String("Unhealthy"),
	})
	return err
}

// Destroy terminates instances through EC2, all at the same moment. No lifecycle hook delays that,
// so their daemons hand over nothing. The group replaces them.
func (r *Rig) Destroy(ctx context.Context, instances ...string) error {
	if len(instances) == 0 {
		return nil
	}
	// The cloud kills one instance at a time. The others must not repair the cluster meanwhile.
	for _, id := range instances {
		_ = r.Freeze(id) // an instance may have no process
	}
	_, err := ec2.NewFromConfig(r.awsOf(instances[0])).TerminateInstances(ctx, &ec2.TerminateInstancesInput{
		InstanceIds: instances,
	})
	return err
}

// awsOf returns the configuration for an operator's clients in the region of an instance.
func (r *Rig) awsOf(instance string) aws.Config {
	region := home
	r.Cloud.Do(func(c *awsfake.Cloud) {
		if i, ok := c.Instance(instance); ok {
			region = i.Region()
		}
	})
	return r.awsIn(region, "operator")
}
