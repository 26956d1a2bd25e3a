package preflight

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// group is a fake AWS with one group, which contains i-a.
type group struct {
	effects.AutoScaling // no other method is called
	err                 error
}

func (g group) DescribeAutoScalingInstances(_ context.Context, in *autoscaling.DescribeAutoScalingInstancesInput, _ ...func(*autoscaling.Options)) (*autoscaling.DescribeAutoScalingInstancesOutput, error) {
	out := &autoscaling.DescribeAutoScalingInstancesOutput{}
	if slices.Contains(in.InstanceIds, "i-a") {
		out.AutoScalingInstances = []types.AutoScalingInstanceDetails{{AutoScalingGroupName: aws.String("releaseetcd")}}
	}
	return out, g.err
}

func (g group) DescribeAutoScalingGroups(_ context.Context, in *autoscaling.DescribeAutoScalingGroupsInput, _ ...func(*autoscaling.Options)) (*autoscaling.DescribeAutoScalingGroupsOutput, error) {
	out := &autoscaling.DescribeAutoScalingGroupsOutput{}
	if in.AutoScalingGroupNames[0] == "releaseetcd" {
		out.AutoScalingGroups = []types.AutoScalingGroup{{DesiredCapacity: aws.Int32(3)}}
	}
	return out, g.err
}

func TestReadGroup_FindsItByAMember(t *testing.T) {
	for name, c := range map[string]struct {
		cloud         group
		named, member string
		want          string
	}{
		"an instance":   {group{}, "", "i-a", "releaseetcd 3 <nil>"},
		"no instance":   {group{}, "", "etcd0", "no member has the name of an instance"},
		"no such group": {group{}, "other", "i-a", "auto-scaling group other does not exist"},
		"no AWS":        {group{err: errors.New("throttled")}, "releaseetcd", "i-a", "throttled"},
	} {
		t.Run(name, func(t *testing.T) {
			found, desired, err := readGroup(t.Context(), c.cloud, nil, c.named, []states.Member{{Name: c.member, Address: "10.0.0.1"}})
			if got := fmt.Sprintf("%s %d %v", found, desired, err); !strings.Contains(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

// snapshotFile returns a snapshot file as etcd writes it: bytes in field 1, after a number, in field 2.
func snapshotFile(store string) []byte {
	bytesIn := func(field uint64, content []byte) []byte {
		out := binary.AppendUvarint(nil, field<<3|2)
		return append(binary.AppendUvarint(out, uint64(len(content))), content...)
	}
	inner := append(bytesIn(2, []byte("metadata")), bytesIn(1, []byte(store))...)
	return append(binary.AppendUvarint([]byte{1 << 3}, 12345), bytesIn(2, inner)...)
}

func TestV2Data_ReadsNewestSnapshot(t *testing.T) {
	own := `{"Root":{"Path":"/","Children":{"0":{"Children":{"members":{}}},"1":{"Path":"/1","Children":%s}}}}`
	none, some := snapshotFile(fmt.Sprintf(own, `null`)), snapshotFile(fmt.Sprintf(own, `{"foo":{"Value":"bar"}}`))
	for what, c := range map[string]struct {
		newest []byte
		want   states.Fact
	}{
		"none": {none, states.No}, "some": {some, states.Yes}, "nothing": {nil, states.Unknown}, "half": {some[:len(some)/2], states.Unknown},
		"no JSON": {snapshotFile("hello"), states.Unknown}, "noise": {[]byte{0x0b, 1, 2, 3}, states.Unknown},
	} {
		dir := t.TempDir()
		snap := filepath.Join(dir, "member", "snap")
		other := none
		if c.want == states.No {
			other = some
		}
		for _, err := range []error{
			os.MkdirAll(snap, 0o755), os.WriteFile(filepath.Join(snap, "0000000000000002-000000000000000a.snap"), other, 0o600),
			os.WriteFile(filepath.Join(snap, "0000000000000002-0000000000000010.snap"), c.newest, 0o600),
		} {
			if err != nil {
				t.Fatal(err)
			}
		}
		if got, err := datadir.V2Data(dir); got != c.want || (err != nil) != (c.want == states.Unknown) {
			t.Errorf("%s: %v, %v", what, got, err)
		}
	}
}
