package ebs

import (
	"context"
	"errors"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/wait"
	"github.com/etcd-appliance/etcd-appliance/effects"
)

// Loan is a volume's visit to an instance.
type Loan struct {
	Volume         Volume
	Instance, Zone string
	// NeedsKeepTag refuses a volume without the cluster's tag, for one that no member has recorded.
	NeedsKeepTag bool
}

// Lend attaches a volume to an instance, and returns the ID of the attached volume. For an instance
// in another availability zone, that is a copy from a snapshot. [Volumes.Return] must follow, also
// after an error.
func (s *Volumes) Lend(ctx context.Context, l *Loan) (attached string, err error) {
	v, err := s.takeOut(ctx, &l.Volume)
	if err != nil {
		return "", err
	}
	if l.NeedsKeepTag && v.tags[KeepTag] != s.cluster {
		return "", fmt.Errorf("%s is not a volume of %s: it lacks the tag %s=%[2]s", v.ID, s.cluster, KeepTag)
	}
	if attached = v.ID; v.Zone != l.Zone {
		if attached, err = s.copyTo(ctx, v.ID, l.Zone); err != nil {
			return "", err
		}
	}
	if ctx.Err() != nil {
		return "", context.Cause(ctx)
	}
	in := &ec2.AttachVolumeInput{VolumeId: &attached, InstanceId: &l.Instance, Device: aws.String(effects.BorrowedDevice)}
	if _, err := ec2.NewFromConfig(s.aws).AttachVolume(context.WithoutCancel(ctx), in); err != nil {
		return "", fmt.Errorf("attach %s to %s: %w", attached, l.Instance, err)
	}
	_, err = s.await(ctx, attached, "attached", func(v *Volume) bool { return v.attachment == types.VolumeAttachmentStateAttached })
	return attached, err
}

// takeOut makes a volume available. The tag comes first, so that a restored volume always has it.
func (s *Volumes) takeOut(ctx context.Context, v *Volume) (Volume, error) {
	if !v.InBin() {
		return s.detach(ctx, v)
	}
	if err := s.markBorrowed(ctx, v.ID); err != nil {
		return Volume{}, err
	}
	if _, err := ec2.NewFromConfig(s.aws).RestoreVolumeFromRecycleBin(context.WithoutCancel(ctx), &ec2.RestoreVolumeFromRecycleBinInput{VolumeId: &v.ID}); err != nil {
		return Volume{}, fmt.Errorf("restore %s from the Recycle Bin: %w", v.ID, err)
	}
	return s.await(ctx, v.ID, "available", func(v *Volume) bool { return isAvailable(v) && v.IsBorrowed() })
}

func (s *Volumes) markBorrowed(ctx context.Context, id string) error {
	if _, err := ec2.NewFromConfig(s.aws).CreateTags(ctx, &ec2.CreateTagsInput{Resources: []string{id}, Tags: []types.Tag{tag(borrowedTag, s.cluster)}}); err != nil {
		return fmt.Errorf("tag %s: %w", id, err)
	}
	return nil
}

// copyTo copies a volume to an availability zone. The copy lacks [KeepTag], so no rule keeps it.
func (s *Volumes) copyTo(ctx context.Context, id, zone string) (string, error) {
	tagged := func(kind types.ResourceType) []types.TagSpecification {
		return []types.TagSpecification{{ResourceType: kind, Tags: []types.Tag{tag(borrowedTag, s.cluster), tag(copyTag, id)}}}
	}
	steady := context.WithoutCancel(ctx)
	snapshot, err := ec2.NewFromConfig(s.aws).CreateSnapshot(steady, &ec2.CreateSnapshotInput{VolumeId: &id, TagSpecifications: tagged(types.ResourceTypeSnapshot)})
	if err != nil {
		return "", fmt.Errorf("take a snapshot of %s: %w", id, err)
	}
	if err := s.awaitSnapshot(ctx, aws.ToString(snapshot.SnapshotId)); err != nil {
		return "", err
	}
	created, err := ec2.NewFromConfig(s.aws).CreateVolume(steady, &ec2.CreateVolumeInput{
		SnapshotId: snapshot.SnapshotId, AvailabilityZone: &zone, VolumeType: types.VolumeTypeGp3, TagSpecifications: tagged(types.ResourceTypeVolume),
	})
	if err != nil {
		return "", fmt.Errorf("copy %s to %s: %w", id, zone, err)
	}
	v, err := s.await(ctx, aws.ToString(created.VolumeId), "available", isAvailable)
	return v.ID, err
}

// awaitSnapshot has no time limit, because a snapshot can be pending for hours. An interruption ends
// the wait as soon as the cleanup can find the snapshot.
func (s *Volumes) awaitSnapshot(ctx context.Context, id string) error {
	ui.WaitsFor(ctx, "the snapshot "+id)
	var state types.SnapshotState
	look := func(ctx context.Context) error {
		found, err := s.snapshots(ctx, "snapshot-id", id)
		for i := range found {
			state = found[i].State
		}
		return err
	}
	err := wait.Loop{Pause: s.Pause, Timeout: changeLimit}.Until(context.WithoutCancel(ctx), func(ctx context.Context) (wait.Progress, error) {
		err := look(ctx)
		return wait.Progress{Done: state != "", Waiting: errors.New("EC2 does not list the snapshot " + id)}, err
	})
	if err != nil {
		return err
	}
	err = wait.Loop{Pause: 2 * s.Pause}.Until(ctx, func(ctx context.Context) (wait.Progress, error) {
		err := look(ctx)
		return wait.Progress{Done: state != types.SnapshotStatePending}, err
	})
	if err == nil && state != types.SnapshotStateCompleted {
		err = fmt.Errorf("the snapshot %s has the state %s", id, state)
	}
	return err
}

func (s *Volumes) snapshots(ctx context.Context, filter, value string) (list []types.Snapshot, err error) {
	in := &ec2.DescribeSnapshotsInput{OwnerIds: []string{"self"}, Filters: []types.Filter{{Name: &filter, Values: []string{value}}}}
	for {
		page, err := ec2.NewFromConfig(s.aws).DescribeSnapshots(ctx, in)
		if err != nil {
			return nil, fmt.Errorf("describe the snapshots: %w", err)
		}
		list = append(list, page.Snapshots...)
		if in.NextToken = page.NextToken; aws.ToString(in.NextToken) == "" {
			return list, nil
		}
	}
}
