package rig

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/etcd-appliance/etcd-appliance/effects"
)

func (r *Rig) autoscaling() *autoscaling.Client { return autoscaling.NewFromConfig(r.AWS("operator")) }

// Names of the lifecycle hooks in the default configuration of a daemon.
const (
	LaunchingHook   = "etcd-appliance-launching"
	TerminatingHook = "etcd-appliance-terminating"
)

// Launch creates the group with n instances.
func (r *Rig) Launch(ctx context.Context, n int) error {
	in := &autoscaling.CreateAutoScalingGroupInput{
		AutoScalingGroupName: &r.options.Group, MinSize: aws.Int32(0), MaxSize: aws.Int32(100), DesiredCapacity: aws.Int32(int32(n)),
		LifecycleHookSpecificationList: r.hooks(), InstanceMaintenancePolicy: r.maintenancePolicy(n), Tags: r.settingTags(),
		TerminationPolicies: r.terminationPolicies(),
	}
	if r.options.OtherRegion != "" {
		in.Tags = append(in.Tags, stackTags...)
	}
	_, err := r.autoscaling().CreateAutoScalingGroup(ctx, in)
	return err
}

// Scale sets the desired capacity of the group.
func (r *Rig) Scale(ctx context.Context, n int) error {
	_, err := r.autoscaling().SetDesiredCapacity(ctx, &autoscaling.SetDesiredCapacityInput{
		AutoScalingGroupName: &r.options.Group, DesiredCapacity: aws.Int32(int32(n)),
	})
	return err
}

// Terminate terminates an instance through Auto Scaling, which replaces it. After the terminating
// hook, its processes are killed and its disk is deleted. [Rig.Destroy] does not wait for the hook.
func (r *Rig) Terminate(ctx context.Context, instance string) error {
	client := autoscaling.NewFromConfig(r.awsOf(instance))
	_, err := client.TerminateInstanceInAutoScalingGroup(ctx, &autoscaling.TerminateInstanceInAutoScalingGroupInput{
		InstanceId: &instance, ShouldDecrementDesiredCapacity: aws.Bool(false),
	})
	return err
}

// Refresh starts an instance refresh, with the minimum and maximum healthy percentage. With a maximum, AWS launches before it terminates;
// 0 omits it.
func (r *Rig) Refresh(ctx context.Context, low, high int32) error {
	preferences := &types.RefreshPreferences{MinHealthyPercentage: &low}
	if high > 0 {
		preferences.MaxHealthyPercentage = &high
	}
	_, err := r.autoscaling().StartInstanceRefresh(ctx, &autoscaling.StartInstanceRefreshInput{
		AutoScalingGroupName: &r.options.Group, Preferences: preferences,
	})
	return err
}

// Refreshed returns an error unless the last instance refresh was successful.
func (r *Rig) Refreshed(ctx context.Context) error {
	out, err := r.autoscaling().DescribeInstanceRefreshes(ctx, &autoscaling.DescribeInstanceRefreshesInput{AutoScalingGroupName: &r.options.Group})
	switch {
	case err != nil:
		return err
	case len(out.InstanceRefreshes) == 0:
		return errors.New("the group was never refreshed")
	case out.InstanceRefreshes[0].Status != types.InstanceRefreshStatusSuccessful:
		return fmt.Errorf("the instance refresh is %s, %d instances remain", out.InstanceRefreshes[0].Status, aws.ToInt32(out.InstanceRefreshes[0].InstancesToUpdate))
	}
	return nil
}

// Tag sets the version tag of the group.
func (r *Rig) Tag(ctx context.Context, version string) error {
	_, err := r.autoscaling().CreateOrUpdateTags(ctx, &autoscaling.CreateOrUpdateTagsInput{Tags: []types.Tag{{
		Key: aws.String(effects.VersionTag), Value: &version, ResourceId: &r.options.Group, ResourceType: aws.String("auto-scaling-group"), PropagateAtLaunch: aws.Bool(false),
	}}})
	return err
}

// Configure sets the minor for instances that are launched from now on, like a new launch template.
func (r *Rig) Configure(minor string) error {
	return writeConfig(r.template(), minor)
}

// configFormat is the configuration of an instance.
const configFormat = "etcd-version: %q\n"

func writeConfig(file, minor string) error {
	next := file + ".new"
	if err := os.WriteFile(next, fmt.Appendf(nil, configFormat, minor), 0o600); err != nil {
		return err
	}
	return os.Rename(next, file)
}

// template returns the initial configuration file of new instances.
func (r *Rig) template() string { return filepath.Join(r.options.Dir, "appliance.yaml") }

// configFile returns the configuration file of an instance. It creates the file if it does not exist.
func (r *Rig) configFile(instance string) (string, error) {
	file := filepath.Join(r.launcher.Disk(instance), "appliance.yaml")
	if _, err := os.Stat(file); !errors.Is(err, fs.ErrNotExist) {
		return file, err
	}
	text, err := os.ReadFile(r.template())
	if err != nil {
		return file, err
	}
	return file, os.WriteFile(file, text, 0o600)
}

// Edit sets the minor in the configuration file of every running and future instance. The daemons must notice the change themselves.
func (r *Rig) Edit(minor string) error {
	if err := r.Configure(minor); err != nil {
		return err
	}
	for _, i := range r.Latest().InService() {
		if err := r.EditOne(i.ID, minor); err != nil {
			return err
		}
	}
	return nil
}

// EditOne sets the minor in the configuration file of one instance.
func (r *Rig) EditOne(instance, minor string) error {
	file, err := r.configFile(instance)
	if err == nil {
		err = writeConfig(file, minor)
	}
	if err != nil {
		return fmt.Errorf("reconfigure %s: %w", instance, err)
	}
	return nil
}

// Want sets the minor in the configuration files, and makes the running daemons reload them.
func (r *Rig) Want(minor string) error {
	if err := r.Edit(minor); err != nil {
		return err
	}
	for _, i := range r.Latest().InService() {
		if err := r.reload(i.ID); err != nil {
			return err
		}
	}
	return nil
}

// WantOne sets the minor in the configuration file of one instance, and makes its daemon reload it.
func (r *Rig) WantOne(instance, minor string) error {
	if err := r.EditOne(instance, minor); err != nil {
		return err
	}
	return r.reload(instance)
}

// reload makes a running daemon reload its configuration.
func (r *Rig) reload(instance string) error {
	if pid := r.DaemonPID(instance); pid != 0 {
		if err := syscall.Kill(pid, syscall.SIGHUP); err != nil {
			return fmt.Errorf("reconfigure the daemon of %s: %w", instance, err)
		}
	}
	return nil
}

// EtcdPID returns the process ID of an instance's etcd; 0 if it is not running.
func (r *Rig) EtcdPID(instance string) int {
	return findProcess(func(args []string) bool {
		return filepath.Base(args[0]) == "etcd" && mentions(args, r.launcher.Disk(instance))
	})
}

// DaemonPID returns the process ID of an instance's daemon; 0 if it is not running.
func (r *Rig) DaemonPID(instance string) int {
	return findProcess(func(args []string) bool {
		return len(args) > 1 && args[1] == "run" && slices.Contains(args, r.dataDir(instance))
	})
}

// KillEtcd kills the etcd of an instance (SIGKILL) and waits until it has ended. It returns the old process ID.
func (r *Rig) KillEtcd(ctx context.Context, instance string) (pid int, err error) {
	return end(ctx, syscall.SIGKILL, r.EtcdPID(instance), "etcd of "+instance)
}

// StopEtcd stops the etcd of an instance (SIGTERM) and waits until it has ended.
func (r *Rig) StopEtcd(ctx context.Context, instance string) error {
	_, err := end(ctx, syscall.SIGTERM, r.EtcdPID(instance), "etcd of "+instance)
	return err
}

// KillDaemon kills the daemon of an instance (SIGKILL) and waits until it has ended. The daemon is restarted. It returns the old process ID.
func (r *Rig) KillDaemon(ctx context.Context, instance string) (pid int, err error) {
	return end(ctx, syscall.SIGKILL, r.DaemonPID(instance), "daemon of "+instance)
}

func end(ctx context.Context, signal syscall.Signal, pid int, what string) (int, error) {
	if pid == 0 {
		return 0, fmt.Errorf("the %s is not running", what)
	}
	if err := syscall.Kill(pid, signal); err != nil {
		return pid, fmt.Errorf("send %s to the %s: %w", signal, what, err)
	}
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for commandLine(pid) != nil {
		select {
		case <-ctx.Done():
			return pid, fmt.Errorf("the %s has not ended: %w", what, context.Cause(ctx))
		case <-tick.C:
		}
	}
	return pid, nil
}

// findProcess returns the first process with a wanted command line.
func findProcess(wanted func(args []string) bool) int {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return 0
	}
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		if args := commandLine(pid); args != nil && wanted(args) {
			return pid
		}
	}
	return 0
}

// commandLine returns nil for a process that has ended, even if it is a zombie.
func commandLine(pid int) []string {
	data, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "cmdline"))
	if err != nil || len(data) == 0 {
		return nil
	}
	return strings.Split(strings.TrimSuffix(string(data), "\x00"), "\x00")
}

func mentions(args []string, dir string) bool {
	return slices.ContainsFunc(args, func(arg string) bool { return strings.Contains(arg, dir+"/") })
}
