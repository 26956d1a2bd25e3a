package machine_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/effects/writelog"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/iamtest"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/machine"
)

// contestedKey is written by the old cluster just before its end, and then by the new one.
const contestedKey = "/app/contested"

// The replacement starts in another availability zone, so the volume needs a snapshot.
func TestOnlyInstanceLosesPower_WritesComeBack(t *testing.T) {
	if !alone(t) {
		return
	}
	s := openBusyShop(t, "single", 1)
	time.Sleep(20 * time.Second)
	cloud.Do(func(c *awsfake.Cloud) { c.NoCapacity(c.Instances()[0].Zone, time.Hour) })
	s.bringsBack(t, s.losesPower(t))
}

func TestAllLosePowerWithoutS3_WritesComeBack(t *testing.T) {
	if !alone(t) {
		return
	}
	s := openBusyShop(t, "dark", 3)
	time.Sleep(20 * time.Second)
	cloud.SetOutage("s3", localcloud.Unavailable)
	time.Sleep(2 * time.Minute)
	old := s.losesPower(t)
	cloud.SetOutage("s3", localcloud.NoOutage)
	s.bringsBack(t, old)
}

// EC2 shuts the machines down without asking a lifecycle hook.
func TestAllTerminated_LosesNothing(t *testing.T) {
	if !alone(t) {
		return
	}
	s := openBusyShop(t, "orderly", 3)
	time.Sleep(20 * time.Second)
	old := s.machines()
	terminateAll(t, old)
	s.awaitSuccessors(t, old)
	if lost := s.lost(t); len(lost) > 0 {
		t.Errorf("%d of %d acknowledged writes are lost, the first is %v", len(lost), s.log.Progress().Acked, lost[0])
	}
	// A report of a possible loss would stay.
	user{s.laptop}.awaits(t, "^Healthy")
}

// openBusyShop creates a cluster whose client writes 100 keys a second.
func openBusyShop(t *testing.T, name string, instances int) *shop {
	cloud.Record()
	s := createShop(t, name, "--instances", fmt.Sprint(instances))
	t.Cleanup(func() { s.explain(t) })
	s.writeBusily(t)
	if err := s.awaitWrite(t); err != nil {
		t.Fatal(err)
	}
	return s
}

// losesPower cuts the power of all hosts, and terminates their instances, as EC2 does with a dead host.
func (s *shop) losesPower(t *testing.T) (old []*machine.Machine) {
	t.Helper()
	old = s.machines()
	put(t, s.client(t), contestedKey, "old")
	if err := all(old, cloud.CutPower); err != nil {
		t.Fatal(err)
	}
	t.Logf("the power is cut after %d writes", s.log.Progress().Acked)
	terminateAll(t, old)
	return old
}

func terminateAll(t *testing.T, machines []*machine.Machine) {
	t.Helper()
	if _, err := ec2.NewFromConfig(cloud.AWS(region)).TerminateInstances(t.Context(), &ec2.TerminateInstancesInput{InstanceIds: idsOf(machines)}); err != nil {
		t.Fatal(err)
	}
}

// awaitSuccessors waits until new instances have taken the place of the old ones, and accept a write.
func (s *shop) awaitSuccessors(t *testing.T, old []*machine.Machine) {
	t.Helper()
	begun := time.Now()
	s.until(t, 4*patience, func(v *clusterview.View) error {
		if slices.ContainsFunc(v.InService(), func(i clusterview.Instance) bool { return slices.Contains(idsOf(old), i.ID) }) {
			return errors.New("an old instance is in service")
		}
		return v.Settled(len(old))
	})
	if err := s.awaitWrite(t); err != nil {
		t.Fatal(err)
	}
	t.Logf("the cluster serves again after %s, and has acknowledged %d writes so far", since(begun), s.log.Progress().Acked)
}

// bringsBack waits for the recovery, and types the commands that status prints.
func (s *shop) bringsBack(t *testing.T, old []*machine.Machine) {
	t.Helper()
	s.awaitSuccessors(t, old)
	put(t, s.client(t), contestedKey, "new")
	lost := s.lost(t)
	t.Logf("the cluster lacks %d acknowledged writes", len(lost))
	if len(lost) == 0 {
		t.Fatal("the archive had every write, so the test shows nothing")
	}
	diff, restore := s.awaitLossCommands(t)
	awaitBin(t, old...)
	s.run(t, "", 0, `vol-\w+ +Recycle Bin +volume of `+old[0].ID+`, part of lost-\w+; stays until`, "kept", "list", s.name)

	s.signalAt(t, "reading vol-", os.Interrupt, diff...)
	noVolumeIsLeft(t)
	s.run(t, "", 0, regexp.QuoteMeta(firstByKey(lost))+" ", diff...)
	s.run(t, "y\n", 0, "", restore...)
	noVolumeIsLeft(t)
	awaitBin(t, old...)

	if lost := s.lost(t); len(lost) > 0 {
		t.Errorf("%d acknowledged writes are still lost, the first is %v", len(lost), lost[0])
	}
	if got, err := s.client(t).Get(t.Context(), contestedKey); err != nil || len(got.Kvs) != 1 || string(got.Kvs[0].Value) != "new" {
		t.Errorf("the newer write is not kept: %v, %v", got, err)
	}
	user{s.laptop}.awaits(t, "^Healthy")
	iamtest.Allows(t, "the operator", operatorPolicy(t, s.name), cloud.TakeRequests(s.caller), "ec2:AttachVolume")
}

func firstByKey(writes []writelog.Write) string {
	return slices.MinFunc(writes, func(a, b writelog.Write) int { return strings.Compare(a.Key, b.Key) }).Key
}

// awaitLossCommands returns the arguments of the two commands with which status reports a window.
func (l *laptop) awaitLossCommands(t *testing.T) (diff, restore []string) {
	t.Helper()
	report := regexp.MustCompile(`(?s)\d\d:\d\d:\d\d.*\d\d:\d\d:\d\d.*etcd-appliance (kept diff \S+ lost-\w+).*etcd-appliance (kept restore \S+ lost-\w+)`)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for {
		cmd := l.command(ctx, "status", l.name)
		out, _ := cmd.CombinedOutput() // its exit code is the health
		if m := report.FindSubmatch(out); m != nil {
			t.Logf("$ etcd-appliance status %s\n%s", l.name, out)
			if cmd.ProcessState.ExitCode() == 0 {
				t.Error("status calls a cluster with a possible loss healthy")
			}
			return strings.Fields(string(m[1])), strings.Fields(string(m[2]))
		}
		select {
		case <-ctx.Done():
			t.Fatalf("status reports no loss:\n%s", out)
		case <-time.After(5 * time.Second):
		}
	}
}

// writesBack waits for the report of a possible loss, and ends it with the command that it names.
func (l *laptop) writesBack(t *testing.T) {
	t.Helper()
	_, restore := l.awaitLossCommands(t)
	l.run(t, "y\n", 0, "", restore...)
}

// awaitBin returns the data volumes of machines once they are in the Recycle Bin.
func awaitBin(t *testing.T, machines ...*machine.Machine) (ids []string) {
	t.Helper()
	deadline := time.Now().Add(awsfake.ForceAfter + patience)
	for _, m := range machines {
		for v := (awsfake.Volume{}); ; time.Sleep(time.Second) {
			cloud.Do(func(c *awsfake.Cloud) { v, _ = c.DataVolume(m.ID) })
			if v.InBin() {
				ids = append(ids, v.ID)
				break
			}
			if v.ID == "" || time.Now().After(deadline) {
				t.Fatalf("the volume of %s is %+v", m.ID, v)
			}
		}
	}
	return ids
}

// noVolumeIsLeft checks that each volume belongs to its instance, or is in the Recycle Bin.
func noVolumeIsLeft(t *testing.T) {
	t.Helper()
	for _, line := range cloud.Inventory() {
		if strings.HasPrefix(line, "volume vol-") || strings.HasPrefix(line, "snapshot ") {
			t.Errorf("%s is left", line)
		}
	}
}

// readsTerminatedVolume kills a command that has attached a volume, and reboots the machine. The
// member must come back with its own data, and the next command must clean up.
func readsTerminatedVolume(t *testing.T, c *cluster) {
	l, old := laptopOf(t, c), c.follower(t)
	terminate(t, region, old.ID)
	id := awaitBin(t, old)[0]
	c.settles(t, patience)
	killed := l.command(t.Context(), "kept", "diff", c.name, id)
	if err := killed.Start(); err != nil {
		t.Fatal(err)
	}
	var v awsfake.Volume
	for deadline := time.Now().Add(patience); v.Instance == "" && time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
		cloud.Do(func(c *awsfake.Cloud) { v, _ = c.DataVolume(old.ID) })
	}
	if err := killed.Process.Signal(syscall.SIGKILL); err != nil || v.Instance == "" {
		t.Fatalf("%s was not attached: %v, %v", id, err, killed.Wait())
	}
	_ = killed.Wait() // the error is the signal
	host := cloud.Machine(v.Instance)
	eventually(t, patience, host, "ls /dev/disk/by-id/nvme-Amazon*")
	reboots(t, host)
	c.settles(t, patience)
	eventually(t, patience, host, "ls /dev/disk/by-id/nvme-Amazon* && grep -q "+host.ID+" /var/lib/etcd-appliance/appliance.json")

	l.run(t, "", 0, id+" +EBS +volume of "+old.ID+"; attached to "+host.ID, "kept", "list", c.name)
	l.run(t, "", 0, "is in the Recycle Bin until.*"+id+" has nothing that the cluster lacks", "kept", "diff", c.name, id)
	noVolumeIsLeft(t)
	l.run(t, "y\n", 0, "Deleted "+id, "kept", "delete", c.name, id)
	if slices.ContainsFunc(cloud.Inventory(), func(line string) bool { return strings.HasSuffix(line, id) }) {
		t.Errorf("%s still exists", id)
	}
}
