package machine_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/machine"
)

// late is how long after the boot a volume is attached. systemd waits 15 s for a device, see root/etc/systemd/system.conf.d.
const late = 20 * time.Second

var volumeCases = []testCase{
	{"volumes of all are late", func(t *testing.T, c *cluster) { attachLate(t, c.machines()...) }},
}

func TestVolumeOfContainer(t *testing.T) {
	long(t)
	runCases(t, map[string]string{"Source": image, "SourceSha256": "none"}, append(volumeCases,
		testCase{"commands reach the container", reachesContainer}, testCase{"volume of a terminated member is read", readsTerminatedVolume})...)
}

func TestVolume(t *testing.T) {
	long(t)
	runCases(t, nil, append(volumeCases, testCase{"volumes of a lost majority return", returnsVolumes}, testCase{"volume is missing", missesVolume})...)
}

// attachLate boots machines without their volumes, and attaches the volumes later.
func attachLate(t *testing.T, machines ...*machine.Machine) {
	err := all(machines, func(m *machine.Machine) error {
		m.PowerOff()
		return errors.Join(m.Detach(), m.Boot())
	})
	if err != nil {
		t.Fatal(err)
	}
	time.Sleep(late) // there is no event to wait for: nothing may happen meanwhile
	for _, m := range machines {
		if out := sh(t, m, "ls -A /var/lib/etcd-appliance"); out != "" {
			t.Errorf("%s has written to its root disk: %s", m.ID, out)
		}
	}
	if err := all(machines, (*machine.Machine).Attach); err != nil {
		t.Fatal(err)
	}
}

// missesVolume replaces an instance with one whose volume is never attached. That one must not come into service, and the members must
// keep serving.
func missesVolume(t *testing.T, c *cluster) {
	cloud.WithoutVolume(c.group(), true)
	old := c.follower(t)
	terminate(t, region, old.ID)
	var fresh string
	c.until(t, patience, func(v *clusterview.View) error {
		for _, i := range v.Instances {
			if i.Lifecycle == "Pending:Wait" && cloud.Machine(i.ID) != nil {
				fresh = i.ID
				return nil
			}
		}
		return errors.New("waiting for the replacement")
	})
	cloud.WithoutVolume(c.group(), false)
	m := cloud.Machine(fresh)
	eventually(t, patience, m, "[ -e /etc/etcd-appliance/environment ]")
	time.Sleep(late)
	if out := sh(t, m, "ls -A /var/lib/etcd-appliance 2>/dev/null || true"); out != "" {
		t.Errorf("%s has written to its root disk: %s", m.ID, out)
	}
	if i, _ := c.Latest().Instance(fresh); i.Lifecycle != "Pending:Wait" {
		t.Errorf("%s is %s", fresh, i.Lifecycle)
	}
	// The group does the same when the hook times out.
	terminate(t, region, fresh)
}

// returnsVolumes terminates two of three instances at once, and attaches their volumes to the instances that replace them. These have a majority
// of the old data, and must not form a cluster with it. An operator recovers the cluster with the data of the last member, and all machines are
// rebooted while that happens.
func returnsVolumes(t *testing.T, c *cluster) {
	before, left := c.Latest().ClusterIDs(), c.follower(t)
	successors := c.moveVolumes(t, left)
	for _, m := range successors {
		eventually(t, patience, m, "journalctl --no-pager -u etcd-appliance | grep -q 'no cluster with a quorum was found'")
	}
	sh(t, left, `touch /run/begun && systemd-run --quiet --unit=etcd-appliance-recover sh -c 'until etcd-appliance recover --yes; do sleep 1; done' &&
		until [ /var/lib/etcd-appliance/kept -nt /run/begun ]; do sleep 0.02; done`) // it is setting the old data aside, to restore it
	members := append(successors, left)
	_ = all(members, func(m *machine.Machine) error { m.PowerCut(); return nil }) // it has no error
	if claim := c.Look(t.Context()).Claim; claim.State != "pending" {
		t.Errorf("the claim is %q, so the machines were not rebooted in the middle of the recovery", claim.State)
	}
	if err := all(members, (*machine.Machine).Boot); err != nil {
		t.Fatal(err)
	}
	c.until(t, patience, func(v *clusterview.View) error {
		for _, i := range v.Instances {
			if i.Etcd.Serves && slices.Contains(before, i.Etcd.ClusterID) {
				t.Fatalf("%s serves in cluster %x, which was replaced", i.ID, i.Etcd.ClusterID)
			}
		}
		return v.Settled(3)
	})
	for _, m := range successors { // what is on a volume may be the last copy
		eventually(t, patience, m, "[ -d /var/lib/etcd-appliance/kept/*/etcd/member ]")
	}
}

// moveVolumes cuts the power of all machines but one, terminates their instances, and returns the machines that replace them. These have the
// volumes of the terminated ones.
func (c *cluster) moveVolumes(t *testing.T, left *machine.Machine) (successors []*machine.Machine) {
	t.Helper()
	lost := slices.DeleteFunc(c.machines(), func(m *machine.Machine) bool { return m == left })
	err := all(lost, func(m *machine.Machine) error {
		m.PowerCut()
		return cloud.MoveVolume(m)
	})
	known := []string{left.ID}
	for _, m := range lost {
		known = append(known, m.ID)
	}
	_, failed := ec2.NewFromConfig(cloud.AWS(region)).TerminateInstances(t.Context(), &ec2.TerminateInstancesInput{InstanceIds: known[1:]})
	if err := errors.Join(err, failed); err != nil {
		t.Fatal(err)
	}
	c.until(t, patience, func(v *clusterview.View) error {
		successors = nil
		for _, i := range v.Instances {
			if m := cloud.Machine(i.ID); m != nil && !slices.Contains(known, i.ID) {
				successors = append(successors, m)
			}
		}
		if len(successors) < len(lost) {
			return errors.New("waiting for the replacements")
		}
		return nil
	})
	return successors
}

// terminate makes the group replace an instance.
func terminate(t *testing.T, region, instance string) {
	t.Helper()
	_, err := autoscaling.NewFromConfig(cloud.AWS(region)).TerminateInstanceInAutoScalingGroup(t.Context(),
		&autoscaling.TerminateInstanceInAutoScalingGroupInput{InstanceId: aws.String(instance), ShouldDecrementDesiredCapacity: aws.Bool(false)})
	if err != nil {
		t.Fatal(err)
	}
}
