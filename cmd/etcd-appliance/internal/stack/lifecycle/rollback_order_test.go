package lifecycle

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	astypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/templates"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	localstack "github.com/etcd-appliance/etcd-appliance/sim/localcloud/stack"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// editedDesk has three members in a stack that lacks the termination policy, as an edited one can.
func editedDesk(t *testing.T, set ...string) *desk {
	d := newDesk(t)
	d.running(append(set, "Tls=off")...)
	k, client := d.stack(), cloudformation.NewFromConfig(d.session.aws)
	change, err := client.CreateChangeSet(t.Context(), &cloudformation.CreateChangeSetInput{
		StackName: &k.name, ChangeSetName: aws.String("edit"), Capabilities: k.Capabilities, Parameters: k.parameters.forAWS(),
		TemplateURL: d.templateURL(strings.Replace(templates.CloudFormation(), "TerminationPolicies: [NewestInstance]", "", 1)),
	})
	d.must(err)
	_, err = client.ExecuteChangeSet(t.Context(), &cloudformation.ExecuteChangeSetInput{ChangeSetName: change.Id})
	d.must(err)
	_, err = d.session.follow(d.Context(), k, nil)
	if d.must(err); d.group().TerminationPolicies[0] != "Default" {
		t.Fatal("the group still has the policy")
	}
	d.out.Reset()
	d.fewest.Store(3)
	return d
}

func (d *desk) group() *group {
	g, err := d.session.group(d.Context(), "prod")
	d.must(err)
	return g
}

// leaveUpdate starts an update whose instances vote without serving, and stops following it.
func (d *desk) leaveUpdate(set ...string) {
	d.failNextVersion()
	d.badStays.Store(true)
	ctx, interrupt := context.WithCancel(d.Context())
	defer interrupt()
	d.session.Out = actAt{&d.out, "(LaunchTemplate): update complete", interrupt}
	d.expect(d.session.Update(ctx, &Request{Name: "prod", Set: set}), "!interrupted")
	d.session.Out = &d.out
	d.must(d.session.await(d.Context(), func(context.Context) (bool, error) { return len(d.group().instancesIn("Pending:Wait")) > 0, nil }))
}

func (d *desk) expectUnharmed(healthy int32) {
	d.Helper()
	if got := d.fewest.Load(); got != healthy {
		d.Errorf("only %d healthy members were in service, want %d", got, healthy)
	}
	d.expectUnprotected()
}

func (d *desk) expectUnprotected() {
	d.Helper()
	g := d.group()
	if ids := g.inService(func(i *astypes.Instance) bool { return *i.ProtectedFromScaleIn }); len(ids) > 0 || g.tag(protectedTag) != "" {
		d.Errorf("%q are protected, and the tag is %q", ids, g.tag(protectedTag))
	}
}

// answers are those of AWS to the questions of docs/dev/assumptions.md that a rollback meets. Each
// occurs at least once.
var answers = map[string]struct {
	cancel   localstack.Cancel
	versions localstack.Versions
	group    awsfake.Answers
}{
	"immediately":      {cancel: localstack.CancelImmediately, versions: localstack.Versions{Reused: true}},
	"after the launch": {cancel: localstack.CancelAfterLaunch},
	"never":            {localstack.CancelNever, localstack.Versions{ByRefresh: true}, awsfake.Answers{RefreshesNewest: true, IgnoresLateProtection: true}},
	"leaves it":        {localstack.CancelLeavesRefresh, localstack.Versions{ByRefresh: true, Reused: true}, awsfake.Answers{IgnoresLateProtection: true}},
}

// underEachAnswer runs a test on a [editedDesk] for each of the answers.
func underEachAnswer(t *testing.T, test func(*desk)) {
	for name, a := range answers {
		t.Run(name, func(t *testing.T) {
			d := editedDesk(t)
			d.cloud.Stacks().SetCancel("prod", a.cancel)
			d.cloud.Stacks().SetVersions("prod", a.versions)
			d.cloud.Do(func(c *awsfake.Cloud) { c.SetAnswers(a.group) })
			test(d)
		})
	}
}

// cancelsInTime is update --cancel, which fails instead of waiting for a refresh that is stuck.
func (d *desk) cancelsInTime() error {
	ctx, cancel := context.WithTimeout(d.Context(), 30*time.Second)
	defer cancel()
	return d.session.Update(ctx, &Request{Name: "prod", Cancel: true})
}

func TestRollback_KeepsHealthyMembersHoweverAWSCancels(t *testing.T) {
	underEachAnswer(t, func(d *desk) {
		d.failNextVersion()
		d.session.Out = actAt{&d.out, "so the update is rolled back", func() { d.badStays.Store(true) }}
		d.expect(d.typed("--image=ami-0bad"), "!prod is rolled back and healthy.*cause: i-")
		d.expectUnharmed(3)

		d.leaveUpdate("Ami=ami-0bad")
		d.expect(d.cancelsInTime(), "Terminating i-\\w+ first.*prod is rolled back and healthy")
		d.expectUnharmed(3)
	})
}

// The rollback's scale-in has the choice between the members and two instances that do not serve.
func TestRollback_OfLargerSizeKeepsHealthyMembers(t *testing.T) {
	for _, awaits := range []bool{false, true} {
		t.Run(fmt.Sprint("scale-in waits: ", awaits), func(t *testing.T) {
			underEachAnswer(t, func(d *desk) {
				d.cloud.Do(func(c *awsfake.Cloud) { c.SetScaleInAwaitsLaunch(awaits) })
				d.leaveUpdate("Ami=ami-0bad", "InstanceCount=5")
				d.holds.Store(true)
				d.badStays.Store(false) // they do not vote: the cluster would have no quorum
				d.releaseAt("rollback in progress")
				d.expect(d.cancelsInTime(), "prod is rolled back and healthy")
				d.expectUnharmed(3)
			})
		})
	}
}

// Somebody has canceled the update in the console, where nothing ends its refresh.
func TestRollback_EndsTheRefreshThatAWSLeaves(t *testing.T) {
	for how, state := range map[localstack.Cancel]string{
		localstack.CancelNever: "UPDATE_IN_PROGRESS", localstack.CancelLeavesRefresh: "UPDATE_ROLLBACK_FAILED",
	} {
		t.Run(state, func(t *testing.T) {
			d := editedDesk(t)
			d.cloud.Stacks().SetCancel("prod", how)
			d.leaveUpdate("Ami=ami-0bad")
			_, err := cloudformation.NewFromConfig(d.session.aws).CancelUpdateStack(t.Context(), &cloudformation.CancelUpdateStackInput{StackName: aws.String("prod")})
			d.must(err)
			d.must(d.session.await(t.Context(), func(context.Context) (bool, error) { return d.stack().is(state), nil }))
			d.expect(d.cancelsInTime(), "prod is rolled back and healthy")
			d.expectUnharmed(3)
		})
	}
}

// The update has replaced one instance. No other can join beside the unhealthy member, even if that
// has the version to which the rollback returns.
func TestRollback_TerminatesUnhealthyMemberThatBlocksIt(t *testing.T) {
	underEachAnswer(t, func(d *desk) {
		d.interruptedUpdate("InstanceType=m7i.large")
		d.must(d.session.await(d.Context(), func(context.Context) (bool, error) { return len(d.group().instancesIn("Pending:Wait")) > 0, nil }))
		first := d.group().instancesIn("Pending:Wait")[0]
		_, err := autoscaling.NewFromConfig(d.session.aws).CompleteLifecycleAction(d.Context(), &autoscaling.CompleteLifecycleActionInput{
			AutoScalingGroupName: aws.String(groupName), InstanceId: &first, LifecycleHookName: aws.String(launchingHook), LifecycleActionResult: aws.String("CONTINUE"),
		})
		d.must(err)
		d.must(d.session.await(d.Context(), func(context.Context) (bool, error) { return len(d.group().instancesIn("Pending:Wait")) > 0, nil }))
		sick := d.group().instancesIn("InService")[0]
		d.unhealthy.Store(sick, true)
		d.awaitStatus(false)
		d.releaseAt("Terminating " + sick)
		d.expect(d.cancelsInTime(), "Terminating "+sick+" first.*rolled back and healthy")
		d.expectUnharmed(2)
	})
}

func TestRollback_WithoutStatusKeepsHealthyMembers(t *testing.T) {
	d := editedDesk(t, "CloudWatch=off")
	d.leaveUpdate("Ami=ami-0bad")
	go func() { // the daemons give the launch up, because the command cannot judge it
		for t.Context().Err() == nil && d.badStays.Load() {
			time.Sleep(100 * time.Millisecond)
			d.cloud.Do(func(c *awsfake.Cloud) {
				g, _ := c.Group(groupName)
				d.badStays.Store(g.Refreshes[0].Status == "InProgress")
			})
		}
	}()
	d.expect(d.cancelsInTime(), "The stack is rolled back")
	d.expectUnharmed(3)
}

// The refresh would take the oldest first.
func TestRollback_TerminatesUnhealthyMemberFirst(t *testing.T) {
	d := editedDesk(t)
	members := d.group().instancesIn("InService")
	d.leaveUpdate("Ami=ami-0bad")
	d.unhealthy.Store(members[2], true)
	d.holds.Store(true)
	d.badStays.Store(false)
	d.awaitStatus(false)
	d.session.Out = actAt{&d.out, "Terminating " + members[2], func() {
		if got := d.group().instancesIn("InService"); len(got) != 2 || got[0] != members[0] || got[1] != members[1] {
			t.Errorf("%q are in service, want %q", got, members[:2])
		}
		d.holds.Store(false)
	}}
	d.expect(d.typed("--cancel"), "Terminating "+members[2]+" first.*rolled back and healthy")
	d.expectUnharmed(2)
}

func TestRollback_FailsWithBothCausesIfTheClusterStaysUnhealthy(t *testing.T) {
	d := newDesk(t)
	d.running("Tls=off")
	d.failNextVersion()
	d.session.pause /= 4
	d.session.Out = actAt{&d.out, "The stack is rolled back", func() { d.sick.Store(true) }}
	d.expect(d.typed("--image=ami-0bad"), "!cause: i-.*rolled back, but the cluster is not healthy.*etcd-appliance status")
}

func TestRollback_LeavesNoProtectionBehind(t *testing.T) {
	d := editedDesk(t)
	d.cloud.Stacks().SetCancel("prod", localstack.CancelAfterLaunch)
	d.leaveUpdate("Ami=ami-0bad")
	d.failing.Store("CompleteLifecycleAction", awsfake.Error("ValidationError", "held by the test"))
	interrupted := func(then func()) error {
		ctx, interrupt := context.WithCancel(d.Context())
		defer interrupt()
		go func() {
			for isProtected := false; ctx.Err() == nil && !isProtected; time.Sleep(time.Millisecond) {
				d.cloud.Do(func(c *awsfake.Cloud) {
					g, _ := c.Group(groupName)
					isProtected = c.Instances()[0].Protected && g.Refreshes[0].Status == "Cancelling"
				})
			}
			then()
			interrupt()
		}()
		return d.session.Update(ctx, &Request{Name: "prod", Cancel: true})
	}
	d.expect(interrupted(func() {}), "!interrupted")
	d.expectUnprotected()

	// As after a kill, the protection stays.
	d.expect(interrupted(func() { d.failing.Store("SetInstanceProtection", awsfake.Error("AccessDenied", "no")) }), "!may still be protected.*interrupted")
	d.failing.Delete("SetInstanceProtection")
	d.must(d.session.endProtection(d.Context(), d.stack()))
	if len(d.group().protected()) != 3 {
		t.Error("a repeated update ends the protection while the refresh is being canceled")
	}
	d.failing.Clear()
	d.expect(d.typed("--cancel"), "rolled back and healthy")
	d.expectUnharmed(3)

	for _, repeat := range []func() error{
		func() error { return d.typed("--cancel") }, func() error { return d.typed("") }, func() error { return d.delete(Deletion{}) },
	} {
		d.must(d.session.protect(d.Context(), d.group()))
		d.must(repeat())
		d.expectUnprotected()
	}
}

func TestRollback_LeavesOperatorsProtectionAlone(t *testing.T) {
	d := newDesk(t)
	d.running("Tls=off")
	own := d.group().instancesIn("InService")[:1]
	_, err := autoscaling.NewFromConfig(d.session.aws).SetInstanceProtection(t.Context(), &autoscaling.SetInstanceProtectionInput{
		AutoScalingGroupName: aws.String(groupName), InstanceIds: own, ProtectedFromScaleIn: aws.Bool(true),
	})
	d.must(err)
	d.must(d.session.protect(d.Context(), d.group()))
	d.must(d.typed(""))
	if got := d.group().inService(func(i *astypes.Instance) bool { return *i.ProtectedFromScaleIn }); list(got) != list(own) {
		t.Errorf("%q are protected, want %q", got, own)
	}
}

func TestRollback_ContinuesWithoutPermissions(t *testing.T) {
	d, denied := editedDesk(t), awsfake.Error("AccessDenied", "no")
	const warning = "warning: the group may terminate a healthy member first.*rolled back and healthy"
	d.failNextVersion()
	d.failing.Store("CreateOrUpdateTags", denied)
	d.expect(d.typed("--image=ami-0bad"), "!"+warning)

	// The rollback's refresh must not wait for a protection that no step ends.
	d.failing.Clear()
	d.leaveUpdate("Ami=ami-0bad")
	d.unhealthy.Store(d.group().instancesIn("InService")[0], true)
	d.holds.Store(true)
	d.badStays.Store(false) // it does not vote: the cluster would have no quorum
	d.awaitStatus(false)
	d.failing.Store("TerminateInstanceInAutoScalingGroup", denied)
	d.releaseAt("warning: the group")
	d.expect(d.cancelsInTime(), warning)
}

// In each case the rollback's refresh runs. A letter is an instance: h and u are in service, with a
// healthy or an unhealthy voter. The others wait in the hook: n has no member, v an unhealthy voter,
// r a healthy one, and g has the earlier settings.
func TestRollback_EndsOnlyWhatTheClusterCanLose(t *testing.T) {
	for _, c := range []struct {
		name, instances string
		spoil           func(*moment)
		protects        bool
		ends            int // -1: none
	}{
		{"all healthy", "hhh", nil, false, -1},
		{"the rollback's own launch", "hhhg", nil, false, -1},
		{"launches of a larger size, with the earlier settings", "hhhgg", nil, true, 3},
		{"one of them, and nothing to replace", "hhhg", func(m *moment) {
			for i := range m.group.Instances {
				m.group.Instances[i].LaunchTemplate = m.group.LaunchTemplate
			}
		}, true, 3},
		{"a launch", "hhhn", nil, true, 3},
		{"a voter that does not serve", "hhhv", nil, true, 3},
		{"a member in service", "hhu", nil, true, 2},
		{"a launch that succeeds", "hhhr", nil, true, -1},
		{"a member that the refresh skips", "hhu", func(m *moment) { m.group.Instances[2].LaunchTemplate = m.group.LaunchTemplate }, true, 2},
		{"nothing to replace", "hhu", func(m *moment) { m.group.LaunchTemplate = m.group.Instances[0].LaunchTemplate }, false, -1},
		{"no quorum without it", "huu", nil, true, -1},
		{"no quorum if it has been promoted", "hn", nil, true, -1},
		{"no status", "hhhn", func(m *moment) { m.view = nil }, true, -1},
		{"an old status", "hhu", func(m *moment) { m.view.At = m.at.Add(24 * time.Second) }, true, -1},
		{"a status without a quorum", "hhu", func(m *moment) { m.view.Here.Members.Known.Is = states.No }, true, -1},
		{"a restart", "hhu", func(m *moment) { m.view.Members[2].Unhealthy = &m.view.Here.At }, true, -1},
		{"another is leaving", "hhu", func(m *moment) { m.view.Members[0].Phase = status.Terminating }, true, -1},
		{"the update's refresh would launch the next", "hhhn", func(m *moment) { m.isUpdating = true }, true, -1},
		{"before the refresh fails", "hn", func(m *moment) { m.at = m.at.Add(50 * time.Minute) }, false, -1},
		{"the group gets its version last", "hhhg", func(m *moment) {
			m.refresh.DesiredConfiguration = &astypes.DesiredConfiguration{LaunchTemplate: m.group.LaunchTemplate}
			m.group.LaunchTemplate = m.group.Instances[0].LaunchTemplate
		}, false, -1},
	} {
		m := momentOf(c.instances)
		r := rollback{begun: m.at}
		if c.spoil != nil {
			c.spoil(m)
		}
		protects, next := r.decide(m)
		ends := "-1"
		if next != nil {
			ends = *next.InstanceId
		}
		if protects != c.protects || ends != fmt.Sprint(c.ends) {
			t.Errorf("%s: protects %t and ends %s, want %t and %d", c.name, protects, ends, c.protects, c.ends)
		}
	}
}

func momentOf(instances string) *moment {
	version := func(v string) *astypes.LaunchTemplateSpecification {
		return &astypes.LaunchTemplateSpecification{Version: &v}
	}
	now := time.Now()
	m := &moment{
		at: now, group: &group{DesiredCapacity: aws.Int32(3), LaunchTemplate: version("3")},
		refresh: astypes.InstanceRefresh{InstanceRefreshId: aws.String("back"), Status: astypes.InstanceRefreshStatusInProgress},
		view:    &status.Survey{At: now, Here: status.Status{At: now, Members: status.Members{Known: status.Fact{Is: states.Yes}}}},
	}
	for n, kind := range instances {
		id := fmt.Sprint(n)
		in := astypes.Instance{InstanceId: &id, LifecycleState: astypes.LifecycleStatePendingWait, LaunchTemplate: version("2")}
		switch kind {
		case 'h', 'u':
			in.LifecycleState = astypes.LifecycleStateInService
		case 'g':
			in.LaunchTemplate = version("3")
		}
		m.group.Instances = append(m.group.Instances, in)
		member := status.Member{Instance: id, Role: status.Follower, Health: status.Fact{Is: states.Yes}, At: &now}
		if in.LifecycleState != astypes.LifecycleStateInService {
			member.Phase = status.Launching
		}
		switch kind {
		case 'n', 'g':
			m.view.NonMembers = append(m.view.NonMembers, status.Instance{ID: id, Phase: status.Launching})
		case 'u', 'v':
			member.Health.Is, member.Unhealthy = states.No, aws.Time(now.Add(-time.Minute))
			fallthrough
		case 'h', 'r':
			m.view.Members = append(m.view.Members, member)
		}
	}
	return m
}

func TestCancel_PlansAChangeDuringARollback(t *testing.T) {
	d := editedDesk(t)
	d.leaveUpdate("Ami=ami-0bad")
	d.failing.Store("CompleteLifecycleAction", awsfake.Error("ValidationError", "held by the test"))
	_, err := cloudformation.NewFromConfig(d.session.aws).CancelUpdateStack(t.Context(), &cloudformation.CancelUpdateStackInput{StackName: d.stack().StackId})
	d.must(err)
	d.must(d.session.await(t.Context(), func(context.Context) (bool, error) { return d.stack().is("UPDATE_ROLLBACK"), nil }))
	d.session.DryRun = true
	d.expect(d.typed("--cancel"), "Continues +the rollback of prod")
	d.expectUnprotected()
	if !d.session.Plan.Changes {
		t.Error("the plan changes nothing, although the command protects and terminates instances")
	}
}
