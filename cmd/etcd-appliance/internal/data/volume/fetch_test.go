package volume

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	astypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/ebs"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/kept"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
)

const (
	region      = "eu-central-1"
	lostCluster = 0xc1
	lostName    = "lost-00000000000000c1"
)

// account has a group whose first instances were the voters of a lost cluster. Their replacements
// run. A script stands for the instance's part, and stores a file with the member's name.
type account struct {
	*Fetch
	t      *testing.T
	cloud  *localcloud.Server
	ec2    *ec2.Client
	voters []string
	rule   string
	dead   string // an instance that runs no script
	notes  []string
	read   []string // the members whose data was copied
	// atScript runs while a volume is attached. An error ends the script before the copy.
	atScript func(member string) error
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (a *account) did(_ any, err error) {
	a.t.Helper()
	must(a.t, err)
}

func newAccount(t *testing.T, voters int32) *account {
	t.Parallel()
	cloud, err := localcloud.New(localcloud.Options{Cloud: awsfake.Options{PageSize: 2, VolumeDelay: 50 * time.Millisecond}})
	must(t, err)
	t.Cleanup(func() { must(t, cloud.Close()) })
	settings := aws.Config{Region: region, BaseEndpoint: aws.String(cloud.URL()), Credentials: credentials.NewStaticCredentialsProvider("operator", "none", "")}
	a := &account{t: t, cloud: cloud, ec2: ec2.NewFromConfig(settings), atScript: func(string) error { return nil }}
	bucket := &archive.Bucket{S3: s3.NewFromConfig(settings, func(o *s3.Options) { o.UsePathStyle = true }), Name: "backups"}
	a.Fetch = &Fetch{Store: bucket, Volumes: ebs.New(settings, "prod"), Region: region, RunScript: a.runScript}
	a.Note = func(format string, args ...any) { a.notes = append(a.notes, fmt.Sprintf(format, args...)) }
	a.Volumes.Pause = 10 * time.Millisecond
	cloud.Do(func(c *awsfake.Cloud) {
		a.rule, err = c.AddRetentionRule(awsfake.RetentionRule{Days: 7, Tags: []awsfake.Tag{{Key: ebs.KeepTag, Value: "prod"}}})
		if err == nil {
			_, err = c.S3("operator").CreateBucket(t.Context(), &s3.CreateBucketInput{
				Bucket: &bucket.Name, CreateBucketConfiguration: &s3types.CreateBucketConfiguration{LocationConstraint: region},
			})
		}
	})
	must(t, err)
	name := aws.String("prod")
	a.did(a.ec2.CreateLaunchTemplate(t.Context(), &ec2.CreateLaunchTemplateInput{LaunchTemplateName: name, LaunchTemplateData: &types.RequestLaunchTemplateData{
		BlockDeviceMappings: []types.LaunchTemplateBlockDeviceMappingRequest{{DeviceName: aws.String("/dev/sdf"), Ebs: &types.LaunchTemplateEbsBlockDeviceRequest{VolumeSize: aws.Int32(20)}}},
		TagSpecifications:   []types.LaunchTemplateTagSpecificationRequest{{ResourceType: types.ResourceTypeVolume, Tags: []types.Tag{{Key: aws.String(ebs.KeepTag), Value: name}}}},
	}}))
	a.did(autoscaling.NewFromConfig(settings).CreateAutoScalingGroup(t.Context(), &autoscaling.CreateAutoScalingGroupInput{
		AutoScalingGroupName: name, MinSize: &voters, MaxSize: &voters, LaunchTemplate: &astypes.LaunchTemplateSpecification{LaunchTemplateName: name, Version: aws.String("1")},
	}))
	a.findHosts()
	for _, h := range a.Hosts {
		a.voters = append(a.voters, h.ID)
		must(t, archive.RecordVolumes(t.Context(), bucket, archive.MemberVolumes{Cluster: lostCluster, Instance: h.ID, Zone: h.Zone, Volumes: []string{a.volumeOf(h.ID).ID}}))
	}
	must(t, archive.NoteLosses(t.Context(), bucket, []uint64{lostCluster}, archive.Successor{Started: time.Now()}))
	return a
}

func (a *account) findHosts() {
	a.Hosts = nil
	a.cloud.Do(func(c *awsfake.Cloud) {
		c.Advance()
		for _, i := range c.Instances() {
			if i.State == awsfake.Running {
				a.Hosts = append(a.Hosts, Host{ID: i.ID, Zone: i.Zone})
			}
		}
	})
}

func (a *account) terminate(ids ...string) {
	a.did(a.ec2.TerminateInstances(a.t.Context(), &ec2.TerminateInstancesInput{InstanceIds: ids}))
	a.findHosts()
}

func (a *account) volumeOf(instance string) (v awsfake.Volume) {
	a.cloud.Do(func(c *awsfake.Cloud) { v, _ = c.DataVolume(instance) })
	return v
}

func (a *account) runScript(ctx context.Context, instance, _ string, args []string) error {
	if instance == a.dead {
		return errors.New("its SSM Agent does not respond")
	}
	if args[2] == "version" {
		return nil
	}
	flags := map[string]string{"--member": a.voters[0]}
	for _, arg := range args {
		name, value, _ := strings.Cut(arg, "=")
		flags[name] = value
	}
	isThere := args[0] == "-"
	a.cloud.Do(func(c *awsfake.Cloud) {
		isThere = isThere || slices.ContainsFunc(c.Volumes(), func(v awsfake.Volume) bool { return v.ID == args[0] && v.Instance == instance })
	})
	if !isThere {
		a.t.Errorf("%s is not attached to %s", args[0], instance)
	}
	member, dir := flags["--member"], a.t.TempDir()
	if err := a.atScript(member); err != nil {
		return err
	}
	a.read = append(a.read, member)
	must(a.t, os.WriteFile(filepath.Join(dir, member), nil, 0o600))
	description := archive.VolumeCopy{
		Cluster: archive.ClusterID(lostCluster), Instance: member, Voters: a.voters, Term: 2, Index: uint64(100 + slices.Index(a.voters, member)),
	}
	return archive.StoreVolumeCopy(ctx, a.config(), description, flags["--volume"], func(to io.Writer) error { return kept.Pack(dir, to) })
}

func (a *account) config() *archive.Config {
	return &archive.Config{Store: a.Store, Clock: archive.SystemClock{}, Temp: func() (archive.File, error) { return archive.TempFile(a.t.TempDir()) }}
}

// opens checks whose data a name yields, and returns why there may be more.
func (a *account) opens(name, member string) (unknown string) {
	a.t.Helper()
	data, err := Open(a.t.Context(), a.Store, name, a.t.TempDir())
	must(a.t, err)
	defer data.Close()
	if _, err := os.Stat(filepath.Join(data.Dir, member)); err != nil {
		a.t.Errorf("%s is not the data of %s: %v", name, member, err)
	}
	return data.Unknown
}

// isTidy checks that the volumes of members are in the Recycle Bin, and that nothing else is left.
func (a *account) isTidy(members ...string) {
	a.t.Helper()
	for _, id := range members {
		if v := a.volumeOf(id); !v.InBin() || len(v.Tags) != 1 {
			a.t.Errorf("the volume of %s is %+v", id, v)
		}
	}
	for _, line := range a.cloud.Inventory() {
		if strings.HasPrefix(line, "volume vol-") || strings.HasPrefix(line, "snapshot") {
			a.t.Errorf("%s is left", line)
		}
	}
}

func TestFetch_ReadsMajorityOnceAndOpensNewestLog(t *testing.T) {
	a := newAccount(t, 3)
	a.terminate(a.voters...)
	must(t, a.Run(t.Context(), lostName))
	must(t, a.Run(t.Context(), lostName))
	if len(a.read) != 2 {
		t.Fatalf("read the volumes of %v, want two", a.read)
	}
	newest := slices.MaxFunc(a.read, func(x, y string) int { return slices.Index(a.voters, x) - slices.Index(a.voters, y) })
	if unknown := a.opens(lostName, newest); unknown != "" {
		t.Error(unknown)
	}
	a.isTidy(a.voters...)
}

func TestFetch_SaysThatMinorityMayLackWrites(t *testing.T) {
	a := newAccount(t, 3)
	a.terminate(a.voters...)
	destroyed := a.volumeOf(a.voters[2]).ID
	a.cloud.Do(func(c *awsfake.Cloud) { c.DestroyVolume(destroyed) })
	a.atScript = func(member string) error { return map[string]error{a.voters[1]: errors.New("bad superblock")}[member] }
	must(t, a.Run(t.Context(), lostName))
	if unknown := a.opens(lostName, a.voters[0]); !strings.Contains(unknown, "only 1 of 3") {
		t.Errorf("unknown: %q", unknown)
	}
	if !strings.Contains(strings.Join(a.notes, "\n"), "bad superblock") {
		t.Errorf("notes: %q", a.notes)
	}
	a.isTidy(a.voters[:2]...)

	a.atScript = func(string) error { return nil }
	must(t, a.Run(t.Context(), lostName))
	if unknown := a.opens(lostName, a.voters[1]); unknown != "" {
		t.Errorf("after the second run: %s", unknown)
	}
}

func TestFetch_CountsOldDataOfRunningInstance(t *testing.T) {
	a := newAccount(t, 3)
	a.terminate(a.voters[0])
	a.dead = a.voters[1]
	must(t, a.Run(t.Context(), lostName))
	if unknown := a.opens(lostName, a.voters[2]); unknown != "" {
		t.Error(unknown)
	}
	list, err := a.List(t.Context(), []string{lostName})
	must(t, err)
	var states []string
	for i := range list {
		states = append(states, list[i].State())
	}
	if all := strings.Join(states, "\n"); strings.Count(all, "has not terminated") != 2 || strings.Count(all, "stays until") != 1 {
		t.Errorf("the list has\n%s", all)
	}
	if list, err = a.List(t.Context(), nil); err != nil || len(list) != 1 {
		t.Errorf("without the notice: %v, %v", list, err)
	}
}

func TestFetch_CopiesVolumeToZoneWithInstance(t *testing.T) {
	a := newAccount(t, 1)
	a.cloud.Do(func(c *awsfake.Cloud) { c.NoCapacity(a.Hosts[0].Zone, time.Hour) })
	a.terminate(a.voters...)
	must(t, a.Run(t.Context(), lostName))
	if unknown := a.opens(lostName, a.voters[0]); unknown != "" || !strings.Contains(a.notes[0], "through a snapshot") {
		t.Errorf("unknown: %q; notes: %q", unknown, a.notes)
	}
	a.isTidy(a.voters...)
}

func TestFetch_AttachesNothingToDeadHost(t *testing.T) {
	a := newAccount(t, 3)
	a.terminate(a.voters[0])
	v := a.volumeOf(a.voters[0])
	a.dead = a.Hosts[slices.IndexFunc(a.Hosts, func(h Host) bool { return h.Zone == v.Zone })].ID
	must(t, a.Run(t.Context(), v.ID))
	a.opens(v.ID, a.voters[0])
	a.isTidy(a.voters[0])
}

func TestFetch_WaitsForAllDeadHostsTogether(t *testing.T) {
	a := newAccount(t, 3)
	var waiting sync.WaitGroup
	waiting.Add(len(a.voters)) // a second request to a host panics
	together, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	go func() { waiting.Wait(); cancel() }()
	a.Hosts = append(a.Hosts, Host{ID: "i-new"})
	a.RunScript = func(_ context.Context, instance, _ string, _ []string) error {
		if instance == "i-new" {
			return nil
		}
		waiting.Done()
		<-together.Done()
		return errors.New("its SSM Agent does not respond")
	}
	err := a.Run(t.Context(), lostName)
	if !errors.Is(together.Err(), context.Canceled) {
		t.Error("the dead hosts were asked one at a time")
	}
	if err == nil || strings.Count(err.Error(), "is still attached") != len(a.voters) {
		t.Errorf("err = %v, want each volume", err)
	}
}

func TestFetch_NeedsRespondingHost(t *testing.T) {
	a := newAccount(t, 1)
	a.terminate(a.voters...)
	a.dead = a.Hosts[0].ID
	if err := a.Run(t.Context(), lostName); err == nil || !strings.Contains(err.Error(), "no instance can read a volume") {
		t.Errorf("err = %v", err)
	}
	a.isTidy(a.voters...)
}

func TestFetch_ReturnsVolumeAfterInterruptionOrKill(t *testing.T) {
	for _, zones := range []string{"same zone", "other zone"} {
		t.Run(zones, func(t *testing.T) {
			a := newAccount(t, 1)
			if zones == "other zone" {
				a.cloud.Do(func(c *awsfake.Cloud) { c.NoCapacity(a.Hosts[0].Zone, time.Hour) })
			}
			a.terminate(a.voters...)
			id := a.volumeOf(a.voters[0]).ID
			ctx, interrupt := context.WithCancel(t.Context())
			a.atScript = func(string) error { interrupt(); return ctx.Err() }
			if err := a.Run(ctx, id); err == nil {
				t.Error("an interrupted command succeeds")
			}
			a.isTidy(a.voters...)

			found, err := a.Volumes.Find(t.Context(), id)
			must(t, err)
			a.did(a.Volumes.Lend(t.Context(), &ebs.Loan{Volume: found[id], Instance: a.Hosts[0].ID, Zone: a.Hosts[0].Zone}))
			a.atScript = func(string) error { return nil }
			must(t, a.Run(t.Context(), id))
			a.opens(id, a.voters[0])
			a.isTidy(a.voters...)
		})
	}
}

func TestFetch_NeverDeletesVolumeThatNoRuleWouldKeep(t *testing.T) {
	a := newAccount(t, 1)
	a.terminate(a.voters...)
	a.cloud.Do(func(c *awsfake.Cloud) { c.DeleteRetentionRule(a.rule) })
	a.atScript = func(string) error { return errors.New("no space") }
	if err := a.Run(t.Context(), lostName); err == nil || !strings.Contains(err.Error(), "no space") {
		t.Errorf("got %v", err)
	}
	if v := a.volumeOf(a.voters[0]); v.ID == "" || v.Instance != "" || !strings.Contains(strings.Join(a.notes, "\n"), "kept delete "+v.ID) {
		t.Errorf("the volume is %+v; notes: %q", v, a.notes)
	}
}

func TestFetch_LeavesVolumeThatOperatorHasRestored(t *testing.T) {
	a := newAccount(t, 1)
	a.terminate(a.voters...)
	id := a.volumeOf(a.voters[0]).ID
	a.did(a.ec2.RestoreVolumeFromRecycleBin(t.Context(), &ec2.RestoreVolumeFromRecycleBinInput{VolumeId: &id}))
	must(t, a.Run(t.Context(), id))
	if v := a.volumeOf(a.voters[0]); v.ID == "" || v.InBin() || v.Instance != "" {
		t.Errorf("the volume is %+v", v)
	}
}

func TestFetch_ReadsUnrecordedVolumeOnlyWithTagOfCluster(t *testing.T) {
	a := newAccount(t, 1)
	a.terminate(a.voters...)
	unrecorded := a.Hosts[0].ID
	a.terminate(unrecorded)
	id := a.volumeOf(unrecorded).ID
	own := a.Volumes
	a.Volumes = ebs.New(aws.Config{Region: region, BaseEndpoint: aws.String(a.cloud.URL()), Credentials: a.ec2.Options().Credentials}, "test")
	if err := a.Run(t.Context(), id); err == nil || len(a.read) > 0 {
		t.Errorf("another cluster has read %v: %v", a.read, err)
	}
	a.isTidy(unrecorded)
	a.Volumes = own
	must(t, a.Run(t.Context(), id))
	a.isTidy(unrecorded)
}

func TestDelete_DestroysOnlyFreeVolumeOfCluster(t *testing.T) {
	a := newAccount(t, 2)
	a.terminate(a.voters[0])
	for _, id := range []string{a.volumeOf(a.voters[1]).ID, a.volumeOf(a.Hosts[1].ID).ID, "vol-00000000"} {
		if _, err := a.Deletable(t.Context(), id); err == nil {
			t.Errorf("%s can be deleted", id)
		}
	}
	v, err := a.Deletable(t.Context(), a.volumeOf(a.voters[0]).ID)
	must(t, err)
	a.did(a.Volumes.Destroy(t.Context(), &v.Volume))
	if left := a.volumeOf(a.voters[0]); left.ID != "" {
		t.Errorf("%+v is left", left)
	}
}
