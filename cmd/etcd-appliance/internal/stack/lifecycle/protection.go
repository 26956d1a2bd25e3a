package lifecycle

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
)

// protectedTag lists the instances that a rollback has protected from scale-in. So a command can
// end the protection after another was killed, and leaves an operator's own alone.
const protectedTag = "etcd-appliance:protected"

// protect keeps a scale-in and a refresh from the instances in service. The group still replaces
// those that fail, so a protection that is left behind does not stop it from healing.
func (s *Session) protect(ctx context.Context, g *group) error {
	ids := g.inService(func(i *types.Instance) bool { return !aws.ToBool(i.ProtectedFromScaleIn) })
	if len(ids) == 0 {
		return nil
	}
	all := slices.Compact(slices.Sorted(slices.Values(append(g.protected(), ids...))))
	if _, err := autoscaling.NewFromConfig(s.aws).CreateOrUpdateTags(ctx, &autoscaling.CreateOrUpdateTagsInput{Tags: g.asTag(protectedTag, strings.Join(all, " "))}); err != nil {
		return fmt.Errorf("tag the group: %w", err)
	}
	return s.setProtection(ctx, g, ids, true)
}

// unprotect undoes protect, if that is needed.
func (s *Session) unprotect(ctx context.Context, g *group) error {
	if g.tag(protectedTag) == "" {
		return nil
	}
	if err := s.setProtection(ctx, g, g.protected(), false); err != nil {
		return err
	}
	if _, err := autoscaling.NewFromConfig(s.aws).DeleteTags(ctx, &autoscaling.DeleteTagsInput{Tags: g.asTag(protectedTag, g.tag(protectedTag))}); err != nil {
		return fmt.Errorf("remove the tag %s: %w", protectedTag, err)
	}
	return nil
}

func (s *Session) setProtection(ctx context.Context, g *group, ids []string, on bool) error {
	if len(ids) == 0 {
		return nil
	}
	if _, err := autoscaling.NewFromConfig(s.aws).SetInstanceProtection(ctx, &autoscaling.SetInstanceProtectionInput{
		AutoScalingGroupName: g.AutoScalingGroupName, InstanceIds: ids, ProtectedFromScaleIn: &on,
	}); err != nil {
		return fmt.Errorf("change the scale-in protection of %s: %w", list(ids), err)
	}
	return nil
}

// protected returns the instances of the tag that are still in service. AWS refuses to change others.
func (g *group) protected() []string {
	tagged := strings.Fields(g.tag(protectedTag))
	return g.inService(func(i *types.Instance) bool { return slices.Contains(tagged, aws.ToString(i.InstanceId)) })
}

func (g *group) inService(matches func(*types.Instance) bool) (ids []string) {
	for i := 0; g != nil && i < len(g.Instances); i++ {
		if in := &g.Instances[i]; in.LifecycleState == types.LifecycleStateInService && matches(in) {
			ids = append(ids, aws.ToString(in.InstanceId))
		}
	}
	return ids
}

func (g *group) asTag(key, value string) []types.Tag {
	return []types.Tag{{
		ResourceId: g.AutoScalingGroupName, ResourceType: aws.String("auto-scaling-group"), Key: &key, Value: &value, PropagateAtLaunch: aws.Bool(false),
	}}
}
