package effects

import (
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// Suspended returns the processes that a group has suspended, and that the cluster needs. The others,
// such as AZRebalance, only start changes
// (https://docs.aws.amazon.com/autoscaling/ec2/userguide/understand-how-suspending-processes-affects-other-processes.html).
func Suspended(g *asgtypes.AutoScalingGroup) []string {
	needed := []string{"Launch", "Terminate", "HealthCheck", "ReplaceUnhealthy", "InstanceRefresh"}
	if len(g.TargetGroupARNs)+len(g.LoadBalancerNames) > 0 {
		needed = append(needed, "AddToLoadBalancer")
	}
	return suspendedOf(g, needed)
}

// Suspension returns a report if a group has [Suspended] any process.
func Suspension(g *asgtypes.AutoScalingGroup) []states.Report {
	names := Suspended(g)
	if len(names) == 0 {
		return nil
	}
	return []states.Report{{Code: states.GroupSuspended, Text: fmt.Sprintf("the auto-scaling group has suspended %s, so it may not replace an instance: run %s",
		strings.Join(names, ", "), resumeCommand(g, names))}}
}

// CheckProcesses returns an error, and the command that ends it, if a group has suspended one of these processes.
func CheckProcesses(g *asgtypes.AutoScalingGroup, needed ...string) (resume string, err error) {
	names := suspendedOf(g, needed)
	if len(names) == 0 {
		return "", nil
	}
	return resumeCommand(g, names), fmt.Errorf("the group %s has suspended %s, so no replacement would start", aws.ToString(g.AutoScalingGroupName), strings.Join(names, ", "))
}

func suspendedOf(g *asgtypes.AutoScalingGroup, names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return !slices.ContainsFunc(g.SuspendedProcesses, func(p asgtypes.SuspendedProcess) bool { return aws.ToString(p.ProcessName) == name })
	})
}

func resumeCommand(g *asgtypes.AutoScalingGroup, names []string) string {
	return fmt.Sprintf("aws autoscaling resume-processes --auto-scaling-group-name %q --scaling-processes %s", aws.ToString(g.AutoScalingGroupName), strings.Join(names, " "))
}
