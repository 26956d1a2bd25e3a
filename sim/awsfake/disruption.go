package awsfake

import (
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
)

// disruption is an availability zone that EC2 cannot describe.
type disruption struct {
	zone  string
	until time.Time
}

// DisruptZone is the service disruption of an availability zone, for a while. Its
// instances are not touched, but DescribeInstances fails if a request names one of
// them, or none at all, whatever its filters are. Requests that only name instances
// of other zones work
// (https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_DescribeInstances.html).
func (c *Cloud) DisruptZone(zone string, lasts time.Duration) {
	c.troubles.disruptions = append(c.troubles.disruptions, disruption{zone, c.from(lasts)})
}

// IsDisrupted reports whether DisruptZone hides an instance now.
func (c *Cloud) IsDisrupted(instance string) bool {
	return slices.ContainsFunc(c.troubles.disruptions, func(d disruption) bool { return c.still(d.until) && d.zone == c.zoneOf(instance) })
}

// disruptionRefusal is the error that a disrupted zone causes for a call. AWS does
// not document which one it is.
func (c *Cloud) disruptionRefusal(call Call) error {
	in, ok := call.Input.(*ec2.DescribeInstancesInput)
	if !ok {
		return nil
	}
	for _, d := range c.troubles.disruptions {
		if !c.still(d.until) || call.Region != "" && call.Region != regionOf(d.zone) {
			continue
		}
		if len(in.InstanceIds) == 0 || slices.ContainsFunc(in.InstanceIds, func(id string) bool { return c.zoneOf(id) == d.zone }) {
			return Unavailable.err(call)
		}
	}
	return nil
}

func (c *Cloud) zoneOf(instance string) string {
	if i := c.find(instance); i != nil {
		return i.Zone
	}
	return ""
}
