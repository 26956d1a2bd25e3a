package effects

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
)

// After a termination, only this list leads to the volume with a member's last writes.
func TestVolumesOf_NamesDataVolumeFirstAndNoBorrowedOne(t *testing.T) {
	ids := map[string]string{"/dev/xvda": "vol-0", "/dev/sdf": "vol-1", "/dev/sdg": "vol-2", BorrowedDevice: "vol-3"}
	for want, devices := range map[string][]string{
		"vol-0":             {"/dev/xvda"},
		"vol-1 vol-0":       {"/dev/xvda", "/dev/sdf", BorrowedDevice},
		"vol-1 vol-2 vol-0": {"/dev/sdg", "/dev/xvda", "/dev/sdf"},
	} {
		in := &ec2types.Instance{RootDeviceName: aws.String("/dev/xvda")}
		for _, device := range devices {
			in.BlockDeviceMappings = append(in.BlockDeviceMappings, ec2types.InstanceBlockDeviceMapping{
				DeviceName: &device, Ebs: &ec2types.EbsInstanceBlockDevice{VolumeId: aws.String(ids[device])},
			})
		}
		if got := volumesOf(in); got != want {
			t.Errorf("the volumes at %q are %q, want %q", devices, got, want)
		}
	}
}
