package ebs

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/rbin"
	rbintypes "github.com/aws/aws-sdk-go-v2/service/rbin/types"
)

// Return undoes what [Volumes.Lend] has done with a volume, also in an earlier command, and ignores
// an interruption. The result is the volume as EC2 then shows it. Only a deletion moves a volume to
// the Recycle Bin, so without a retention rule the volume stays outside, detached.
func (s *Volumes) Return(ctx context.Context, id string) (Volume, error) {
	ctx = context.WithoutCancel(ctx)
	undeleted := s.deleteCopies(ctx, copyTag, id)
	v, err := s.putBack(ctx, id)
	return v, errors.Join(undeleted, err)
}

func (s *Volumes) putBack(ctx context.Context, id string) (Volume, error) {
	found, err := s.Find(ctx, id)
	v := found[id]
	if err != nil || v.ID == "" || v.InBin() || v.IsHeld() {
		return v, err
	}
	if v, err = s.detach(ctx, &v); err != nil || !v.IsBorrowed() {
		return v, err
	}
	if isKept, err := s.hasRule(ctx, &v); err != nil || !isKept {
		return v, err
	}
	if err := s.delete(ctx, id); err != nil {
		return v, err
	}
	if v, err = s.await(ctx, id, "in the Recycle Bin", (*Volume).InBin); err != nil {
		return v, err
	}
	return v, s.untag(ctx, id, borrowedTag)
}

// Borrowed returns the IDs of the volumes that a command has not returned.
func (s *Volumes) Borrowed(ctx context.Context) (ids []string, err error) {
	for _, key := range []string{borrowedTag, KeepTag} { // an operator may have restored the volume
		list, err := s.describe(ctx, "tag:"+key, s.cluster)
		if err != nil {
			return nil, err
		}
		for i := range list {
			v := &list[i]
			isLent := v.Instance != "" && !v.IsHeld()
			if (v.IsBorrowed() || isLent) && v.tags[copyTag] == "" && !slices.Contains(ids, v.ID) {
				ids = append(ids, v.ID)
			}
		}
	}
	return ids, nil
}

// hasRule reports whether a retention rule selects a volume by its [KeepTag].
func (s *Volumes) hasRule(ctx context.Context, v *Volume) (bool, error) {
	value := v.tags[KeepTag]
	if value == "" {
		return false, nil
	}
	pages := rbin.NewListRulesPaginator(rbin.NewFromConfig(s.aws), &rbin.ListRulesInput{
		ResourceType: rbintypes.ResourceTypeEbsVolume,
		ResourceTags: []rbintypes.ResourceTag{{ResourceTagKey: aws.String(KeepTag), ResourceTagValue: &value}},
	})
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return false, fmt.Errorf("list the rules of the Recycle Bin: %w", err)
		}
		if len(page.Rules) > 0 {
			return true, nil
		}
	}
	return false, nil
}

// detach returns a volume outside the Recycle Bin once it is available. It never forces: the mount
// ends with the command on the instance, at the latest a minute after its caller has gone.
func (s *Volumes) detach(ctx context.Context, v *Volume) (Volume, error) {
	if v.IsHeld() {
		return *v, fmt.Errorf("%s is attached to %s", v.ID, v.Instance)
	}
	now, err := s.await(ctx, v.ID, "attached or available", func(v *Volume) bool {
		return isAvailable(v) || v.attachment == types.VolumeAttachmentStateAttached
	})
	if err != nil || isAvailable(&now) {
		return now, err
	}
	if _, err := ec2.NewFromConfig(s.aws).DetachVolume(context.WithoutCancel(ctx), &ec2.DetachVolumeInput{VolumeId: &v.ID, InstanceId: &now.Instance}); err != nil {
		return now, fmt.Errorf("detach %s from %s: %w", v.ID, now.Instance, err)
	}
	return s.await(ctx, v.ID, "detached", isAvailable)
}

func (s *Volumes) delete(ctx context.Context, id string) error {
	if _, err := ec2.NewFromConfig(s.aws).DeleteVolume(ctx, &ec2.DeleteVolumeInput{VolumeId: &id}); err != nil {
		return fmt.Errorf("delete %s: %w", id, err)
	}
	return nil
}

func (s *Volumes) untag(ctx context.Context, id, key string) error {
	if _, err := ec2.NewFromConfig(s.aws).DeleteTags(ctx, &ec2.DeleteTagsInput{Resources: []string{id}, Tags: []types.Tag{{Key: &key}}}); err != nil {
		return fmt.Errorf("delete the tag %s of %s: %w", key, id, err)
	}
	return nil
}

// deleteCopies deletes the temporary volumes and snapshots that have a tag.
func (s *Volumes) deleteCopies(ctx context.Context, key, value string) error {
	volumes, err := s.describe(ctx, "tag:"+key, value)
	if err != nil {
		return err
	}
	for i := range volumes {
		v := &volumes[i]
		if v.tags[copyTag] == "" {
			continue
		}
		if _, err := s.detach(ctx, v); err != nil {
			return err
		}
		if err := s.delete(ctx, v.ID); err != nil {
			return err
		}
	}
	snapshots, err := s.snapshots(ctx, "tag:"+key, value)
	for i := range snapshots {
		id := snapshots[i].SnapshotId
		if _, err := ec2.NewFromConfig(s.aws).DeleteSnapshot(ctx, &ec2.DeleteSnapshotInput{SnapshotId: id}); err != nil {
			return fmt.Errorf("delete %s: %w", aws.ToString(id), err)
		}
	}
	return err
}

// DeleteCopies deletes the temporary volumes and snapshots that killed commands have left.
func (s *Volumes) DeleteCopies(ctx context.Context) error {
	return s.deleteCopies(ctx, borrowedTag, s.cluster)
}

// Destroy deletes a volume for good, and returns what EC2 then shows of it: another rule of the
// account can keep it. Nothing can be deleted in the Recycle Bin, so the volume is restored first.
func (s *Volumes) Destroy(ctx context.Context, v *Volume) (Volume, error) {
	ctx = context.WithoutCancel(ctx)
	if _, err := s.takeOut(ctx, v); err != nil {
		return *v, err
	}
	// The operator's policy permits a deletion by either tag.
	if err := errors.Join(s.deleteCopies(ctx, copyTag, v.ID), s.markBorrowed(ctx, v.ID)); err != nil {
		return *v, err
	}
	if err := s.untag(ctx, v.ID, KeepTag); err != nil {
		return *v, err
	}
	if _, err := s.await(ctx, v.ID, "untagged", func(v *Volume) bool { return isAvailable(v) && v.tags[KeepTag] == "" }); err != nil {
		return *v, err
	}
	if err := s.delete(ctx, v.ID); err != nil {
		return *v, err
	}
	return s.await(ctx, v.ID, "deleted", func(v *Volume) bool { return v.ID == "" || v.InBin() })
}
