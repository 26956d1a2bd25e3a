package lifecycle

import (
	"context"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/templates"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/iamtest"
)

// binned returns when each volume leaves the Recycle Bin.
func (d *desk) binned() (exits []time.Time) {
	d.cloud.Do(func(c *awsfake.Cloud) {
		for _, v := range c.Volumes() {
			if v.InBin() {
				exits = append(exits, v.KeptUntil)
			}
		}
	})
	return exits
}

// terminateOne returns how long the data of an instance outlives it, in days.
func (d *desk) terminateOne(group string) (days int) {
	d.Helper()
	var id string
	d.cloud.Do(func(c *awsfake.Cloud) {
		i := slices.IndexFunc(c.Instances(), func(i awsfake.Instance) bool { return i.Group == group && i.Lifecycle == "InService" })
		id = c.Instances()[i].ID
	})
	_, err := ec2.NewFromConfig(d.session.aws).TerminateInstances(d.Context(), &ec2.TerminateInstancesInput{InstanceIds: []string{id}})
	d.must(err)
	d.must(d.session.await(d.Context(), func(context.Context) (isFree bool, _ error) {
		d.cloud.Do(func(c *awsfake.Cloud) {
			v, _ := c.DataVolume(id)
			isFree, days = v.Instance == "", int(v.KeptUntil.Sub(v.BinnedAt)/day)
		})
		return isFree, nil
	}))
	return days
}

func TestCreate_KeepsVolumesByTheRuleOfTheirOwnCluster(t *testing.T) {
	d := newDesk(t)
	d.expect(d.create("Tls=off", "VolumeTag=team=db"), "Volumes +kept in the Recycle Bin for 7 days.*prod is ready")
	staging := Request{Name: "staging", Set: []string{"Tls=off", "KeepVolumesDays=0"}, Release: d.release}
	d.expect(d.session.Create(d.Context(), &staging),
		"Volumes +deleted with their instance.*about 241 USD.*staging is ready")
	for group, want := range map[string]int{groupName: 7, "etcd-cluster-staging": 0} {
		if got := d.terminateOne(group); got != want {
			t.Errorf("a volume of %s is kept for %d days, want %d", group, got, want)
		}
	}
}

func TestCreate_RefusesAccountWithoutRecycleBin(t *testing.T) {
	d := newDesk(t)
	d.session.DryRun = true
	d.expect(d.create("KeepVolumesDays=8"), "!from 0 to 7")
	for _, days := range []string{"", "7d", "1.5"} {
		d.expect(d.create("KeepVolumesDays="+days), "!from 0 to 7")
	}
	for code, want := range map[string]string{
		"AccessDeniedException":     "!Recycle Bin.*cannot be used.*service control policy.*--set KeepVolumesDays=0",
		"ValidationException":       "!of eu-central-1 cannot keep volumes.*--set KeepVolumesDays=0",
		"UnknownOperationException": "Unchecked +whether the Recycle Bin.*dry run",
	} {
		d.failing.Store("ListRules", awsfake.Error(code, "no"))
		d.expect(d.create(), want)
		d.expect(d.create("KeepVolumesDays=0"), "dry run")
	}
	d.failing.Clear()
	d.session.DryRun = false
	d.failing.Store("CreateRule", awsfake.Error("AccessDeniedException", "no"))
	d.expect(d.create(), "!cause: retention rule of the volumes.*--set KeepVolumesDays=0")
	d.failing.Clear()
	d.cloud.Do(func(c *awsfake.Cloud) {
		for range 250 {
			_, _ = c.AddRetentionRule(awsfake.RetentionRule{Days: 1})
		}
	})
	d.expect(d.create(), "!has 250 retention rules")
}

func TestUpdate_AppliesRetentionToRunningInstances(t *testing.T) {
	d := newDesk(t)
	d.running("Tls=off", "KeepVolumesDays=0")
	d.failing.Store("ListRules", awsfake.Error("AccessDeniedException", "no"))
	d.expect(d.update(set("KeepVolumesDays=7")), "!cannot be used")
	d.failing.Clear()
	d.expect(d.update(set("KeepVolumesDays=7")), "Adds +the retention rule.*are not replaced\nVolumes +kept [^\n]* 7 days[^\n]*\n\n")
	d.expect(d.update(set("KeepVolumesDays=1")), "Changes +the retention rule.*are not replaced\nVolumes +kept [^\n]* 1 day after")
	if got := d.terminateOne(groupName); got != 1 {
		t.Errorf("a volume is kept for %d days, want 1", got)
	}
	d.expect(d.update(set("KeepVolumesDays=0")), "Removes +the retention rule.*Volumes +deleted with their instance")
	if got := d.terminateOne(groupName); got != 0 {
		t.Errorf("a volume is kept for %d days, want 0", got)
	}
}

func TestPurge_SaysUntilWhenVolumesStay(t *testing.T) {
	for name, c := range map[string]struct {
		days    string
		before  func(*desk)
		volumes int
	}{
		"a running cluster": {"7", func(*desk) {}, 6},
		"a deleted cluster": {"2", func(d *desk) { d.must(d.delete(Deletion{})) }, 6},
		"without a rule":    {"0", func(*desk) {}, 0},
		"after a longer retention": {"7", func(d *desk) {
			d.terminateOne(groupName)
			d.must(d.update(set("KeepVolumesDays=0")))
		}, 2},
		"after a predecessor": {"7", func(d *desk) {
			d.must(d.delete(Deletion{}))
			d.must(d.create("KeepVolumesDays=0"))
		}, 6},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDesk(t)
			d.running("Tls=off", "KeepVolumesDays="+c.days)
			c.before(d)
			d.must(d.delete(Deletion{Purge: true}))
			exits, said := d.binned(), regexp.MustCompile(`Recycle Bin until (.*) UTC`).FindStringSubmatch(d.out.String())
			if len(exits) != c.volumes || (said != nil) != (c.volumes > 0) || len(d.inventory("retention rule")) > 0 {
				t.Fatalf("want %d volumes and no rule: %q\n%s", c.volumes, d.inventory(""), &d.out)
			}
			if said == nil {
				return
			}
			until, err := time.Parse(time.DateTime, said[1])
			d.must(err)
			if last := slices.MaxFunc(exits, time.Time.Compare); until.Before(last.Truncate(time.Second)) || until.Sub(last) > time.Hour {
				t.Errorf("the last volume stays until %v, and the command says %v", last, until)
			}
		})
	}
}

func TestPurge_DeletesRestoredVolumesOfItsCluster(t *testing.T) {
	d := newDesk(t)
	d.running("Tls=off")
	d.must(d.session.Create(d.Context(), &Request{Name: "staging", Set: []string{"Tls=off"}, Release: d.release}))
	d.terminateOne("etcd-cluster-staging")
	d.must(d.delete(Deletion{}))
	var volumes []awsfake.Volume
	var instances []awsfake.Instance
	d.cloud.Do(func(c *awsfake.Cloud) { volumes, instances = c.Volumes(), c.Instances() })
	client, restored := ec2.NewFromConfig(d.session.aws), map[string][]awsfake.Volume{}
	for _, v := range slices.DeleteFunc(volumes, func(v awsfake.Volume) bool { return !v.InBin() }) {
		_, err := client.RestoreVolumeFromRecycleBin(t.Context(), &ec2.RestoreVolumeFromRecycleBinInput{VolumeId: &v.ID})
		d.must(err)
		restored[v.Tags[0].Value] = append(restored[v.Tags[0].Value], v)
	}
	host := instances[slices.IndexFunc(instances, func(i awsfake.Instance) bool { return i.Lifecycle == "InService" })]
	inUse := restored["prod"][slices.IndexFunc(restored["prod"], func(v awsfake.Volume) bool { return v.Zone == host.Zone })]
	_, err := client.AttachVolume(t.Context(), &ec2.AttachVolumeInput{VolumeId: &inUse.ID, InstanceId: &host.ID, Device: aws.String("/dev/sdz")})
	d.must(err)

	d.cloud.Record()
	d.expect(d.delete(Deletion{Purge: true}), "Kept the volume "+inUse.ID+", which is attached to "+host.ID)
	want := []string{"volume " + inUse.ID, "volume " + restored["staging"][0].ID, "volume " + restored["staging"][1].ID}
	if got := d.inventory("vol-"); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		t.Errorf("the account has %q, want %q", got, want)
	}
	t.Run("policy", func(t *testing.T) {
		policy := templates.OperatorPolicy(templates.Values{ClusterName: "prod", Partition: "aws", Region: "eu-central-1", Account: awsfake.AccountID})
		iamtest.Allows(t, "the operator", policy, d.cloud.TakeRequests("admin@ada"), "ec2:DeleteVolume")
	})
}
