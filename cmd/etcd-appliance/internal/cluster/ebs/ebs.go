// Package ebs borrows the volume of a terminated member from the Recycle Bin, and returns it. Tags
// hold all state, so any later command can clean up after one that was killed.
package ebs

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/wait"
	"github.com/etcd-appliance/etcd-appliance/effects"
)

const (
	// KeepTag selects a cluster's volumes for its retention rule. The value is the cluster's name.
	KeepTag = "etcd-appliance:keep"
	// borrowedTag marks what a command has taken from the Recycle Bin, or has created, with the
	// cluster's name. A volume that an operator has restored lacks the tag, and is never deleted.
	borrowedTag = "etcd-appliance:borrowed"
	// copyTag has the ID of the original on a temporary snapshot or volume.
	copyTag = "etcd-appliance:copy-of"

	// changeLimit is far more than EC2 takes to restore, create, attach or detach a volume.
	changeLimit  = 5 * time.Minute
	filterValues = 200 // the most that EC2 accepts
)

// Volumes are the volumes of one cluster, in one region.
type Volumes struct {
	Pause time.Duration // between two looks at a change

	cluster string
	aws     aws.Config // an EC2 client in a field or a paginator would link every call of EC2: see package awsclient
}

// New returns the volumes of the cluster with a name.
func New(settings aws.Config, cluster string) *Volumes {
	return &Volumes{Pause: time.Second, cluster: cluster, aws: settings}
}

// Volume is a volume whose data exists. The zero value is a volume that EC2 does not show.
type Volume struct {
	ID, Zone string
	// Binned and KeptUntil are zero unless the volume is in the Recycle Bin.
	Binned, KeptUntil time.Time
	// Instance is the instance that the volume is attached to, if any.
	Instance string

	device     string
	state      types.VolumeState
	attachment types.VolumeAttachmentState
	tags       map[string]string // the Recycle Bin shows none
}

// InBin reports whether the volume is in the Recycle Bin.
func (v *Volume) InBin() bool { return !v.KeptUntil.IsZero() }

// IsHeld reports whether the volume is attached, and not by [Volumes.Lend].
func (v *Volume) IsHeld() bool { return v.Instance != "" && v.device != effects.BorrowedDevice }

// IsBorrowed reports whether a command has taken the volume from the Recycle Bin.
func (v *Volume) IsBorrowed() bool { return v.tags[borrowedTag] != "" }

// Find returns the named volumes that exist, by their IDs.
func (s *Volumes) Find(ctx context.Context, ids ...string) (map[string]Volume, error) {
	found := map[string]Volume{}
	binned, err := s.listBin(ctx)
	if err != nil {
		return nil, err
	}
	for _, v := range binned {
		if slices.Contains(ids, v.ID) && time.Now().Before(v.KeptUntil) { // an expired volume can still be listed
			found[v.ID] = v
		}
	}
	for some := range slices.Chunk(ids, filterValues) {
		live, err := s.describe(ctx, "volume-id", some...)
		if err != nil {
			return nil, err
		}
		for _, v := range live {
			found[v.ID] = v
		}
	}
	return found, nil
}

// listBin lists the whole Recycle Bin, because one unknown ID fails a request that names IDs.
func (s *Volumes) listBin(ctx context.Context) (list []Volume, err error) {
	for in := (&ec2.ListVolumesInRecycleBinInput{}); ; {
		page, err := ec2.NewFromConfig(s.aws).ListVolumesInRecycleBin(ctx, in)
		if err != nil {
			return nil, fmt.Errorf("list the volumes in the Recycle Bin: %w", err)
		}
		for i := range page.Volumes {
			v := &page.Volumes[i]
			list = append(list, Volume{
				ID: aws.ToString(v.VolumeId), Zone: aws.ToString(v.AvailabilityZone),
				Binned: aws.ToTime(v.RecycleBinEnterTime), KeptUntil: aws.ToTime(v.RecycleBinExitTime),
			})
		}
		if aws.ToString(page.NextToken) == "" {
			return list, nil
		}
		in.NextToken = page.NextToken
	}
}

// describe returns the volumes outside the Recycle Bin that match a filter.
func (s *Volumes) describe(ctx context.Context, filter string, values ...string) (list []Volume, err error) {
	for in := (&ec2.DescribeVolumesInput{Filters: []types.Filter{{Name: &filter, Values: values}}}); ; {
		page, err := ec2.NewFromConfig(s.aws).DescribeVolumes(ctx, in)
		if err != nil {
			return nil, fmt.Errorf("describe the volumes: %w", err)
		}
		for i := range page.Volumes {
			if v := &page.Volumes[i]; v.State != types.VolumeStateDeleting && v.State != types.VolumeStateDeleted {
				list = append(list, volumeOf(v))
			}
		}
		if in.NextToken = page.NextToken; aws.ToString(in.NextToken) == "" {
			return list, nil
		}
	}
}

func volumeOf(described *types.Volume) Volume {
	v := Volume{
		ID: aws.ToString(described.VolumeId), Zone: aws.ToString(described.AvailabilityZone),
		state: described.State, tags: map[string]string{},
	}
	for _, t := range described.Tags {
		v.tags[aws.ToString(t.Key)] = aws.ToString(t.Value)
	}
	for _, a := range described.Attachments {
		if a.State != types.VolumeAttachmentStateDetached {
			v.Instance, v.device, v.attachment = aws.ToString(a.InstanceId), aws.ToString(a.Device), a.State
		}
	}
	return v
}

// await returns a volume once it is in a state. An interruption does not end the wait: EC2 is
// eventually consistent, so the cleanup could otherwise miss a change that has been requested.
func (s *Volumes) await(ctx context.Context, id, state string, hasState func(*Volume) bool) (v Volume, err error) {
	ui.WaitsFor(ctx, id+" to be "+state)
	err = wait.Loop{Pause: s.Pause, Timeout: changeLimit}.Until(context.WithoutCancel(ctx), func(ctx context.Context) (wait.Progress, error) {
		found, err := s.Find(ctx, id)
		v = found[id]
		return wait.Progress{Done: hasState(&v), Waiting: fmt.Errorf("%s is not %s", id, state)}, err
	})
	return v, err
}

func isAvailable(v *Volume) bool { return v.state == types.VolumeStateAvailable }

func tag(key, value string) types.Tag { return types.Tag{Key: &key, Value: &value} }
