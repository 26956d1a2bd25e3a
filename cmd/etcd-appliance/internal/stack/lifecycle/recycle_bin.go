package lifecycle

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"
	"github.com/aws/aws-sdk-go-v2/service/rbin"
	rbintypes "github.com/aws/aws-sdk-go-v2/service/rbin/types"
)

// The stack's retention rule moves the volumes of a terminated instance to the Recycle Bin of EBS. A
// volume there keeps its time when the rule is changed or deleted, and no call deletes it earlier
// (https://docs.aws.amazon.com/ebs/latest/userguide/recycle-bin-factors.html).

const (
	volumeRule = "VolumeRule" // the logical ID
	withoutBin = "to do without the Recycle Bin, add --set " + paramKeepVolumesDays + "=0"

	day              = 24 * time.Hour
	longestRetention = 7 * day
	maxRules         = 250 // AWS's quota for a region, over all resource types
)

// keepsVolumes returns how long the Recycle Bin keeps a volume; 0 for a stack without a rule.
func (p parameters) keepsVolumes() time.Duration {
	days, _ := strconv.Atoi(p[paramKeepVolumesDays]) // the template allows only numbers
	return time.Duration(days) * day
}

// volumesFate describes what follows the termination of an instance.
func (p parameters) volumesFate() string {
	if p.keepsVolumes() == 0 {
		return "deleted with their instance, with any writes that are not archived"
	}
	return "kept in the Recycle Bin for " + inDays(p.keepsVolumes()) + " after their instance has terminated"
}

func inDays(d time.Duration) string {
	if d == day {
		return "1 day"
	}
	return fmt.Sprintf("%d days", d/day)
}

func (c *creation) checkBin(ctx context.Context) error {
	if c.parameters.keepsVolumes() == 0 {
		return nil
	}
	return c.checkRuleIsPossible(ctx, &c.findings)
}

func (u *update) checkBin(ctx context.Context) error {
	if u.parameters.keepsVolumes() == 0 || u.stack.parameters.keepsVolumes() > 0 {
		return nil
	}
	return u.checkRuleIsPossible(ctx, &u.findings)
}

// checkRuleIsPossible lists the region's rules, because CreateRule has no dry run. Unlike the other
// checks of the account, it objects to a denial: CloudFormation needs the same service.
func (s *Session) checkRuleIsPossible(ctx context.Context, f *findings) error {
	ctx, cancel := context.WithTimeout(ctx, accountTimeout)
	defer cancel()
	rules, err := s.countRules(ctx)
	switch {
	case isDenied(err):
		return f.object("allow the rbin actions of etcd-appliance template operator-policy, also in any service control policy; "+withoutBin,
			"the Recycle Bin, which keeps the volumes of terminated instances, cannot be used: %v", err)
	case hasCode(err, "ValidationException"):
		return f.object(withoutBin, "the Recycle Bin of %s cannot keep volumes: %v", s.aws.Region, err)
	case err != nil:
		f.skip("whether the Recycle Bin can keep the volumes: %v", err)
	case rules >= maxRules:
		return f.object("delete one with aws rbin delete-rule; "+withoutBin,
			"the Recycle Bin of %s has %d retention rules, and takes no more", s.aws.Region, rules)
	}
	return nil
}

func (s *Session) countRules(ctx context.Context) (n int, err error) {
	for _, kind := range []rbintypes.ResourceType{rbintypes.ResourceTypeEbsVolume, rbintypes.ResourceTypeEbsSnapshot, rbintypes.ResourceTypeEc2Image} {
		in := &rbin.ListRulesInput{ResourceType: kind}
		if err := pages(&in.NextToken, func() (*string, error) {
			out, err := rbin.NewFromConfig(s.aws).ListRules(ctx, in)
			if err != nil {
				return nil, err
			}
			n += len(out.Rules)
			return out.NextToken, nil
		}); err != nil {
			return 0, err
		}
	}
	return n, nil
}

// describeBin shows another fate of the volumes.
func (u *update) describeBin() {
	if u.changed(paramKeepVolumesDays) {
		u.Show("Volumes", "%s", u.parameters.volumesFate())
	}
}

func (d *deletion) describeBin() {
	if kept := d.stack.parameters.keepsVolumes(); kept > 0 {
		d.Show("Keeps", "the deleted volumes in the Recycle Bin for %s", inDays(kept))
	}
}

// binnedUntil returns the latest time at which a volume of a deleted stack can leave the Recycle Bin.
// The bin does not show whose a volume is, so the time follows from the stack's history.
func (d *deletion) binnedUntil(ctx context.Context) (until time.Time, err error) {
	k := d.stack
	if _, isTagged := k.parameters[paramKeepVolumesDays]; !isTagged {
		return until, nil
	}
	events, _, err := d.stackEvents(ctx, k)
	if err != nil || len(events) == 0 {
		return until, cmp.Or(err, errNoResult)
	}
	if kept := k.parameters.keepsVolumes(); kept > 0 {
		until = events[len(events)-1].at.Add(kept) // the last instance has terminated by then
	}
	// Before its last update, or in a predecessor, the stack may have kept volumes for longer.
	hasPredecessor := slices.ContainsFunc(k.Tags, func(t types.Tag) bool { return aws.ToString(t.Key) == inheritedTag })
	earlier := aws.ToTime(cmp.Or(k.LastUpdatedTime, k.CreationTime)).Add(longestRetention)
	if (k.LastUpdatedTime != nil || hasPredecessor) && earlier.After(until) {
		until = earlier
	}
	return until, nil
}
