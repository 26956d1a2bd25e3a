// Package defaultstack has the settings of the auto-scaling group that the CloudFormation template
// creates. The simulator and the local cloud use them, so that they test what users run. A test
// compares them with the template.
package defaultstack

import "time"

// Hook is a lifecycle hook.
type Hook struct {
	Name    string
	Timeout time.Duration // without a heartbeat
	Default string        // the result after the timeout
}

// Launching returns the hook that holds an instance until its member is a healthy voter.
func Launching() Hook { return Hook{"etcd-appliance-launching", 15 * time.Minute, "ABANDON"} }

// Terminating returns the hook that holds an instance until its member has left the cluster.
func Terminating() Hook { return Hook{"etcd-appliance-terminating", 5 * time.Minute, "CONTINUE"} }

// MinHealthyPercentage makes the group launch a replacement before it terminates an instance.
const MinHealthyPercentage = 100

// MaxHealthyPercentage returns the share of the desired capacity that permits one more instance.
func MaxHealthyPercentage(desired int) int { return 100 + (100+desired-1)/desired }

// MaxSize returns the maximum size of the group, which has room for a replacement of every instance.
func MaxSize(desired int) int { return 2 * desired }

// TerminationPolicies returns how the group picks a surplus instance within an availability zone.
func TerminationPolicies() []string { return []string{"NewestInstance"} }

// RecoverAfter is the daemon's setting with OnQuorumLoss=recover.
const RecoverAfter = 15 * time.Second

// ReplaceUnhealthyAfter is how long one member may be unhealthy before its instance is replaced.
const ReplaceUnhealthyAfter = 10 * time.Minute

// KeepVolumesDays is how long the Recycle Bin keeps the volumes of a terminated instance.
const KeepVolumesDays = 7

// KeepTag selects those volumes. Its value is the cluster's name.
const KeepTag = "etcd-appliance:keep"

// TTL is the TTL of the DNS records.
const TTL = 10 * time.Second

// Alarm is a CloudWatch alarm with a period of one minute.
type Alarm struct {
	Name, Metric, Statistic, Comparison string
	Threshold                           float64
	Minutes                             int32
	Missing                             string // how missing data is treated
	NeedsArchive                        bool
}

// Alarms returns the alarms of a cluster in one region.
func Alarms() []Alarm {
	const less, greater = "LessThanThreshold", "GreaterThanThreshold"
	return []Alarm{
		{"no-quorum", "Serving", "Maximum", less, 1, 2, "breaching", false},
		{"archive-stale", "ArchiveAge", "Minimum", greater, 120, 5, "breaching", true},
		{"standing-report", "Problems", "Maximum", greater, 0, 10, "notBreaching", false},
		{"restored", "Restored", "Maximum", greater, 0, 1, "notBreaching", false},
		{"database-filling", "Filling", "Maximum", greater, 0, 1, "notBreaching", false},
		{"certificate-expires", "Expiring", "Maximum", greater, 0, 1, "notBreaching", false},
	}
}
