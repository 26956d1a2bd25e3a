package lifecycle

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	astypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
	"github.com/etcd-appliance/etcd-appliance/states"
)

func (d *desk) tag(key, value string) {
	_, err := autoscaling.NewFromConfig(d.session.aws).CreateOrUpdateTags(d.Context(), &autoscaling.CreateOrUpdateTagsInput{Tags: []astypes.Tag{
		{ResourceId: aws.String(groupName), ResourceType: aws.String("auto-scaling-group"), Key: &key, Value: &value, PropagateAtLaunch: aws.Bool(false)},
	}})
	d.must(err)
}

// scale changes the size of the group outside the stack.
func (d *desk) scale(n int32) {
	_, err := autoscaling.NewFromConfig(d.session.aws).UpdateAutoScalingGroup(d.Context(), &autoscaling.UpdateAutoScalingGroupInput{
		AutoScalingGroupName: aws.String(groupName), MinSize: &n, MaxSize: aws.Int32(6), DesiredCapacity: &n,
	})
	d.must(err)
}

func set(assignments ...string) Request { return Request{Set: assignments} }

func TestUpdate_KeepsAnInstanceWithKeptDataAlsoToMakeRoom(t *testing.T) {
	d := newDesk(t)
	d.running()
	d.full.Store(true)
	id := d.group().instancesIn("InService")[0]
	d.reports.Store(id, []states.Report{{Code: states.DataKept, Text: "kept"}})
	d.awaitStatus(false)
	d.expect(d.typed("--volume-size=100 --etcd-arg=--quota-backend-bytes=8589934592"), "!"+id+" may have the only copy")
}

func TestUpdate_ReplacesInstancesOnlyIfItSaysSo(t *testing.T) {
	d := newDesk(t)
	d.running("CloudWatch=off", "EtcdVersion=3.6")
	d.cloud.Stacks().PublishImage("ami-02")
	for _, c := range []struct {
		request Request
		want    string
	}{
		{Request{}, "^Nothing to change"},
		{Request{Release: d.release, Set: []string{"InstanceCount=3"}}, "^Nothing to change"},
		{set("InstanceCount=5"), "InstanceCount from 3 to 5\nChanges +the auto-scaling group.*are not replaced"},
		{set("ClientCidr2=10.1.0.0/16"), "Adds +the ingress rule.*are not replaced"},
		{Request{EtcdArgs: []string{"--quota-backend-bytes=8G"}}, "Settings from .. to ETCD_APPLIANCE_ETCD_ARG=--quota-backend-bytes=8G.*are all replaced"},
		{Request{Image: "latest"}, "the image from ami-01 to ami-02.*are all replaced"},
		{Request{Image: "latest"}, "^Nothing to change"},
		{set("InstanceType=m7i.large"), "are all replaced"},
		{set("EtcdVersion=3.7"), "are all replaced"},
		{Request{Release: rigtest.Release(t, "2")}, "SourceSha256 from.*are all replaced.*Uploading"},
	} {
		before := d.instances()
		d.session.DryRun = true
		d.must(d.update(c.request))
		if d.instances() != before {
			t.Fatalf("the dry run of %+v has changed the instances", c.request)
		}
		d.out.Reset()
		d.session.DryRun = false
		d.expect(d.update(c.request), c.want)
		g, _ := d.session.group(d.Context(), "prod")
		stays := false
		for _, i := range g.Instances {
			stays = stays || i.LifecycleState == "InService" && strings.Contains(before, *i.InstanceId)
		}
		if stays == strings.Contains(c.want, "all replaced") {
			t.Errorf("%+v: the instances were %s, and are %s", c.request, before, d.instances())
		}
	}
}

func TestUpdate_RefusesWhatEndangersData(t *testing.T) {
	d := newDesk(t)
	d.sick.Store(true)
	d.running("InstanceCount=5", "Join=10.0.0.9")
	d.claim("10.0.0.9")
	// An update that is not refused would hang the test, so fail as soon as it prints its plan.
	d.session.Out = actAt{&d.out, "Sets ", func() { t.Fatalf("it shows a plan:\n%s", &d.out) }}
	for want, r := range map[string]Request{
		"name .StackVersion. cannot change":     set("StackVersion=other"),
		"HostedZone cannot change":              set("HostedZone=example.org"),
		"ArchiveBucket cannot change":           set("ArchiveBucket=none"),
		"removes the CA key":                    set("Tls=off"),
		"too few for a quorum of the current 5": set("InstanceCount=1"),
		"only a healthy cluster can shrink":     set("InstanceCount=3"),
		"migration of prod is not finished":     set("Join="),
		"--release self --image latest":         set("InstanceType=m6g.large"),
	} {
		d.expect(d.update(r), "!"+want)
	}
	if k := d.stack(); k.LastUpdatedTime != nil {
		t.Errorf("the stack is %s", k.StackStatus)
	}
}

func TestUpdate_CountsInstancesThatWereAddedOutsideTheStack(t *testing.T) {
	d := newDesk(t)
	d.sick.Store(true)
	d.running("InstanceCount=1", "Tls=off")
	d.scale(5)
	d.session.DryRun = true
	d.expect(d.update(set("InstanceCount=1")), "keeps its desired capacity of 5.*Nothing to change")
	d.expect(d.update(set("ClientCidr2=10.1.0.0/16")), "keeps its desired capacity of 5.*dry run")
	d.expect(d.update(set("InstanceType=m7i.large")), "!1 instances are too few for a quorum of the current 5")
	d.expect(d.update(set("InstanceCount=3")), "!only a healthy cluster can shrink")
	d.expect(d.typed("--instances=5 --instance-type=m7i.large --force"), "InstanceCount from 1 to 5.*dry run")
	d.scale(0)
	d.expect(d.typed("--instance-type=m7i.large --force"), "Sets +the group's desired capacity from 0 to 1")
}

func TestUpdate_RefusesWhatHasBecomeUnsafeDuringThePrompt(t *testing.T) {
	d := newDesk(t)
	d.running("InstanceCount=1", "Tls=off", "CloudWatch=off")
	d.session.Out = actAt{&d.out, "are all replaced", func() { d.scale(5) }}
	d.expect(d.update(set("InstanceType=m7i.large")), "!are all replaced.*too few for a quorum of the current 5")
	if k := d.stack(); k.LastUpdatedTime != nil {
		t.Errorf("the stack is %s", k.StackStatus)
	}
}

func TestUpdate_RefusesIfStatusBecomesUnreadableDuringThePrompt(t *testing.T) {
	d := newDesk(t)
	d.running("Tls=off")
	d.session.Out = actAt{&d.out, "are all replaced", func() { d.failing.Store("GetLogEvents", awsfake.Error("AccessDeniedException", "no")) }}
	d.expect(d.update(set("InstanceType=m7i.large")), "!are all replaced.*cannot read the status of prod")
	if k := d.stack(); k.LastUpdatedTime != nil {
		t.Errorf("the stack is %s", k.StackStatus)
	}
}

func TestChangeSet_TellsReplacementFromRefresh(t *testing.T) {
	for needs, isRefused := range map[types.RequiresRecreation]bool{"Conditionally": false, "Always": true} {
		c := changeSet{resources: []types.ResourceChange{{
			Action: "Modify", ResourceType: aws.String("AWS::AutoScaling::AutoScalingGroup"), Replacement: "Conditional",
			Details: []types.ResourceChangeDetail{{Evaluation: "Dynamic", Target: &types.ResourceTargetDefinition{RequiresRecreation: needs}}},
		}}}
		if err := c.checkKeepsData(nil); (err != nil) != isRefused {
			t.Errorf("%s: %v", needs, err)
		}
	}
}

func TestUpdate_RemovesTagThatOverridesVersion(t *testing.T) {
	d := newDesk(t)
	d.running("CloudWatch=off", "EtcdVersion=3.7")
	d.tag(effects.VersionTag, "3.6")
	d.expect(d.update(set("InstanceCount=5")), "etcd stays at 3.6")
	d.expect(d.update(set("EtcdVersion=3.7")), "Removes +the group's tag etcd-version=3.6")
	d.expect(d.update(set("EtcdVersion=3.7")), "^Nothing to change")
}

func TestUpdate_SucceedsOnlyWhenTheClusterShowsIt(t *testing.T) {
	u, now := update{asked: parameters{"EtcdVersion": "3.7"}, parameters: parameters{"InstanceCount": "3"}}, time.Now()
	for want, spoil := range map[string]func(*status.Survey){
		"":                 func(*status.Survey) {},
		"since then":       func(v *status.Survey) { v.Here.At = now.Add(-time.Second) },
		"not healthy":      func(v *status.Survey) { v.Healthy = false },
		"desired capacity": func(v *status.Survey) { v.Here.Group.Desired = 1 },
		"run etcd 3.7":     func(v *status.Survey) { v.Members[0].Version = "3.6.11" },
	} {
		v := &status.Survey{Healthy: true, Here: status.Status{At: now, Group: status.Group{Desired: 3}}, Members: []status.Member{{Version: "3.7.4"}}}
		spoil(v)
		if err := u.objectionTo(v, now); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestUpdate_WaitsForAChangeThatGoesWell(t *testing.T) {
	d := newDesk(t)
	d.running()
	d.holds.Store(true)
	_, err := autoscaling.NewFromConfig(d.session.aws).TerminateInstanceInAutoScalingGroup(t.Context(), &autoscaling.TerminateInstanceInAutoScalingGroupInput{
		InstanceId: &d.group().instancesIn("InService")[0], ShouldDecrementDesiredCapacity: aws.Bool(false),
	})
	d.must(err)
	d.must(d.session.await(t.Context(), func(context.Context) (bool, error) { return len(d.group().instancesIn("Pending:Wait")) > 0, nil }))
	d.awaitStatus(false)
	var waits bytes.Buffer
	terminal := &ui.Terminal{Err: actAt{&waits, "is joining", func() { d.holds.Store(false) }}}
	ctx, stop := ui.Pace(d.Context(), terminal, 20*time.Millisecond)
	defer stop()
	d.expect(d.session.Update(ctx, &Request{Name: "prod", Set: []string{"InstanceType=m7i.large"}}), "updated and healthy")
}

func TestInterruption_BeforeAnyChangeSaysThatNothingContinues(t *testing.T) {
	d := newDesk(t)
	d.running("Tls=off")
	interruptedAt := func(wait string) context.Context {
		ctx, interrupt := context.WithCancel(d.Context())
		t.Cleanup(interrupt)
		ctx, stop := ui.Pace(ctx, &ui.Terminal{Err: actAt{new(bytes.Buffer), wait, interrupt}}, 20*time.Millisecond)
		t.Cleanup(stop)
		return ctx
	}
	u := &update{Session: &d.session, stack: d.stack()}
	failed := map[string]error{
		"the next status": u.observeWhile(interruptedAt("its next status"), time.Minute, func() error { return errors.New("its next status") }),
	}
	planning, interruptPlan := context.WithCancel(d.Context())
	d.failing.Store("GetLogEvents", interruptPlan)
	failed["the plan"] = d.session.Update(planning, &Request{Name: "prod", Set: []string{"InstanceType=m7i.large"}})
	d.failing.Clear()
	ctx, interrupt := context.WithCancel(d.Context())
	defer interrupt()
	d.session.Out = actAt{&d.out, "Waiting for the leader", interrupt}
	failed["the archive"] = d.session.Delete(ctx, Deletion{Name: "prod"})
	for wait, err := range failed {
		if !errors.Is(err, ui.ErrCanceled) {
			t.Errorf("during the wait for %s: %v: %s", wait, err, cli.HintOf(err))
		}
	}
}

func TestUpdate_RefusesToRemoveTheKey(t *testing.T) {
	d := newDesk(t)
	d.running()
	d.must(d.delete(Deletion{}))
	d.expect(d.create(), "is ready") // with the key as a parameter
	d.expect(d.update(set("AuthorityKeyArn=")), "!cannot be removed.*rekey")
}
