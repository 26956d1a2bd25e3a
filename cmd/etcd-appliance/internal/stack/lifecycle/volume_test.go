package lifecycle

import (
	"testing"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
)

func TestVolume_GetsItsSpeed(t *testing.T) {
	d := newDesk(t)
	expectSpeed := func(iops, throughput int32) {
		t.Helper()
		var versions []awsfake.LaunchTemplateVersion
		d.cloud.Do(func(c *awsfake.Cloud) {
			for _, i := range c.Instances() {
				if v, ok := c.LaunchedFrom(i); ok && i.Lifecycle == "InService" {
					versions = append(versions, v)
				}
			}
		})
		for _, v := range versions {
			if v.IOPS != iops || v.Throughput != throughput {
				t.Errorf("a volume has %d IOPS and %d MiB/s, want %d and %d", v.IOPS, v.Throughput, iops, throughput)
			}
		}
		if len(versions) != 3 {
			t.Errorf("%d instances are in service", len(versions))
		}
	}
	d.expect(d.create("VolumeIops=10001"), "!^a gp3 volume of 20 GiB cannot have 10001 IOPS\nuse --volume-size 21 ")
	// 3 x (5,000 IOPS x 0.005 + 125 MiB/s x 0.04) = 90 USD more than the 236 of the manual.
	d.expect(d.create("VolumeIops=8000", "VolumeThroughput=250", "CloudWatch=off"),
		"20 GiB, 8000 IOPS and 250 MiB/s.*about 353 USD.*Warning +m6i.large sustains 3600 IOPS and 77 MiB/s")
	expectSpeed(8000, 250)
	d.expect(d.typed("--volume-size=15 --force"), "!15 GiB cannot have 8000 IOPS")
	d.expect(d.typed("--volume-iops=3000 --volume-throughput=125"), "are all replaced")
	expectSpeed(0, 0) // as in the templates that lack these parameters
}
