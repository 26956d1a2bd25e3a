package rig

import (
	"cmp"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/internal/defaultstack"
)

// Without names the parts of the default stack that are turned off. Each field holds the reason,
// so that no test leaves out a part without one.
type Without struct {
	TLS               string
	Archive           string
	Hooks             string
	MaintenancePolicy string
}

// DefaultStack returns the options with everything that the CloudFormation template creates by
// default, except the parts that [Options.Without] names, in a cloud with the pace of AWS.
func (o Options) DefaultStack() Options {
	o.Authority = o.Without.TLS == ""
	o.Archive = o.Without.Archive == ""
	o.Hooks = o.Without.Hooks == ""
	o.MaintenancePolicy = o.Without.MaintenancePolicy == ""
	o.ZoneByID, o.CloudWatch, o.Paced = true, true, true
	return o
}

// hooks returns the lifecycle hooks of a group.
func (r *Rig) hooks() []types.LifecycleHookSpecification {
	if !r.options.Hooks {
		return nil
	}
	hook := func(h defaultstack.Hook, transition string) types.LifecycleHookSpecification {
		return types.LifecycleHookSpecification{
			LifecycleHookName: &h.Name, LifecycleTransition: &transition, DefaultResult: &h.Default,
			HeartbeatTimeout: aws.Int32(int32(cmp.Or(r.options.HookTimeout, h.Timeout) / time.Second)),
		}
	}
	return []types.LifecycleHookSpecification{
		hook(defaultstack.Launching(), awsfake.Launching), hook(defaultstack.Terminating(), awsfake.Terminating),
	}
}

// maintenancePolicy returns the instance maintenance policy of a group of n instances.
func (r *Rig) maintenancePolicy(n int) *types.InstanceMaintenancePolicy {
	if !r.options.MaintenancePolicy {
		return nil
	}
	return &types.InstanceMaintenancePolicy{
		MinHealthyPercentage: aws.Int32(defaultstack.MinHealthyPercentage),
		MaxHealthyPercentage: aws.Int32(int32(defaultstack.MaxHealthyPercentage(max(n, 1)))),
	}
}

// terminationPolicies returns the template's for a group that launches before it terminates.
func (r *Rig) terminationPolicies() []string {
	if !r.options.MaintenancePolicy {
		return nil
	}
	return defaultstack.TerminationPolicies()
}

// ZoneID returns the ID of the hosted zone.
func (r *Rig) ZoneID() string { return r.zoneID }

// LogGroup returns the log group of [Options.CloudWatch].
func (r *Rig) LogGroup() string { return "/etcd-appliance/" + r.options.Group }

// settingTags returns the settings of the daemons as tags, because the group has no user data.
func (r *Rig) settingTags() (tags []types.Tag) {
	add := func(wanted bool, name, value string) {
		if wanted && r.options.CloudWatch {
			tags = append(tags, types.Tag{Key: aws.String("ETCD_APPLIANCE_" + name), Value: &value, PropagateAtLaunch: aws.Bool(false)})
		}
	}
	add(true, "LOG_GROUP", r.LogGroup())
	add(true, "HOSTED_ZONE", r.zoneID)
	add(r.options.Bucket != "", "BUCKET", r.options.Bucket)
	add(r.options.Archive, "ARCHIVE", "s3://"+archiveBucket+"/"+r.options.Group)
	add(r.options.Authority, "AUTHORITY_KEY", AuthorityKey)
	for _, arg := range r.options.Args {
		port, found := strings.CutPrefix(arg, "--certificate-port=")
		add(found, "CERTIFICATE_PORT", port)
	}
	return tags
}
