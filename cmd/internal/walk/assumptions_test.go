package main

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
)

func TestAssumptions_AreTheUnknownsOfTheTable(t *testing.T) {
	page, err := os.ReadFile(checkout + "/docs/dev/assumptions.md")
	must(t, err)
	var unknown, reported []string
	for _, row := range regexp.MustCompile("(?m)^\\| `([a-z0-9-]+)` \\|[^|]*\\|([^|]*)\\|").FindAllStringSubmatch(string(page), -1) {
		if regexp.MustCompile("(?i)unknown|not documented").MatchString(row[2]) {
			unknown = append(unknown, row[1])
		}
	}
	for _, a := range assumptions {
		reported = append(reported, a.id)
		if answer := a.answer(&seen{}); !strings.HasPrefix(answer, notObserved) || answer == notObserved {
			t.Errorf("%s without evidence: %q", a.id, answer)
		}
	}
	slices.Sort(unknown)
	slices.Sort(reported)
	if !slices.Equal(unknown, reported) {
		t.Errorf("the table has the unknowns\n%v\nand the report\n%v\nadd a row to assumptions.go, with never if the walk cannot see it", unknown, reported)
	}
}

// watched is a group without daemons, whose launches the test completes.
type watched struct {
	*observer
	t      *testing.T
	cloud  *localcloud.Server
	groups *autoscaling.Client
}

var group = aws.String(groupName)

// watch starts a group whose instances have different ages, and then a step.
func watch(t *testing.T, o awsfake.Options, size int32, step string) *watched {
	cloud := inLocalCloud(t, o)
	settings, err := config.LoadDefaultConfig(t.Context())
	must(t, err)
	w := &watched{&observer{aws: settings, seen: seen{launched: map[string]time.Time{}}}, t, cloud, autoscaling.NewFromConfig(settings)}
	_, err = ec2.NewFromConfig(settings).CreateLaunchTemplate(t.Context(), &ec2.CreateLaunchTemplateInput{
		LaunchTemplateName: group, LaunchTemplateData: &ec2types.RequestLaunchTemplateData{UserData: aws.String("")},
	})
	must(t, err)
	w.did(w.groups.CreateAutoScalingGroup(t.Context(), &autoscaling.CreateAutoScalingGroupInput{
		AutoScalingGroupName: group, MinSize: aws.Int32(0), MaxSize: aws.Int32(6), AvailabilityZones: []string{settings.Region + "a"},
		LaunchTemplate:            &types.LaunchTemplateSpecification{LaunchTemplateName: group},
		InstanceMaintenancePolicy: &types.InstanceMaintenancePolicy{MinHealthyPercentage: aws.Int32(100), MaxHealthyPercentage: aws.Int32(150)},
		LifecycleHookSpecificationList: []types.LifecycleHookSpecification{
			{LifecycleHookName: aws.String("launching"), LifecycleTransition: aws.String(awsfake.Launching)},
		},
	}))
	for n := range size {
		w.scale(n + 1)
		w.admit()
		time.Sleep(time.Second) // EC2 has whole seconds
	}
	w.begin(step)
	w.look(t.Context())
	return w
}

// did checks a request, and takes a sample.
func (w *watched) did(_ any, err error) {
	w.t.Helper()
	must(w.t, err)
	w.cloud.Do((*awsfake.Cloud).Advance)
	w.look(w.t.Context())
}

func (w *watched) scale(n int32) {
	w.did(w.groups.SetDesiredCapacity(w.t.Context(), &autoscaling.SetDesiredCapacityInput{AutoScalingGroupName: group, DesiredCapacity: &n}))
}

func (w *watched) last() *sample { return w.seen.samples[len(w.seen.samples)-1] }

func (w *watched) admit() {
	for _, id := range w.last().in("Pending:Wait") {
		w.did(w.groups.CompleteLifecycleAction(w.t.Context(), &autoscaling.CompleteLifecycleActionInput{
			AutoScalingGroupName: group, LifecycleHookName: aws.String("launching"), InstanceId: &id, LifecycleActionResult: aws.String("CONTINUE"),
		}))
	}
}

func (w *watched) refresh() {
	w.did(w.groups.StartInstanceRefresh(w.t.Context(), &autoscaling.StartInstanceRefreshInput{AutoScalingGroupName: group, Preferences: &types.RefreshPreferences{
		MinHealthyPercentage: aws.Int32(100), MaxHealthyPercentage: aws.Int32(100), InstanceWarmup: aws.Int32(0),
	}}))
}

func TestObserver_ReportsTheAnswerThatTheFakeGives(t *testing.T) {
	scaleIn := func(w *watched) {
		w.scale(1)
		w.scale(0)
	}
	cancel := func(waits bool) func(*watched) {
		return func(w *watched) {
			w.refresh()
			w.did(w.groups.CancelInstanceRefresh(w.t.Context(), &autoscaling.CancelInstanceRefreshInput{AutoScalingGroupName: group, WaitForTransitioningInstances: &waits}))
		}
	}
	refresh := func(w *watched) {
		w.refresh()
		w.admit()
		w.admit()
	}
	protect := func(w *watched) {
		w.refresh()
		w.did(w.groups.SetInstanceProtection(w.t.Context(), &autoscaling.SetInstanceProtectionInput{
			AutoScalingGroupName: group, InstanceIds: w.last().in("InService"), ProtectedFromScaleIn: aws.Bool(true),
		}))
		w.admit()
	}
	fail := func(w *watched) {
		for _, id := range w.last().in("InService") {
			w.did(w.groups.SetInstanceHealth(w.t.Context(), &autoscaling.SetInstanceHealthInput{InstanceId: &id, HealthStatus: aws.String("Unhealthy")}))
		}
		w.admit()
	}
	answering := func(a awsfake.Answers) awsfake.Options { return awsfake.Options{Answers: a} }
	for _, c := range []struct {
		options awsfake.Options
		size    int32
		step    string
		do      func(*watched)
		answer  func(*seen) string
		want    string
	}{
		{awsfake.Options{}, 0, "failed-create", scaleIn, (*seen).scaleInDuringLaunch, "had left its launch hook"},
		{awsfake.Options{ScaleInAwaitsLaunch: true}, 0, "failed-create", scaleIn, (*seen).scaleInDuringLaunch, "stayed in its launch hook"},
		{awsfake.Options{}, 1, "cancel", cancel(true), (*seen).ownCancel, "waited for its launch"},
		{awsfake.Options{}, 1, "cancel", cancel(false), (*seen).ownCancel, "not seen to wait"},
		{awsfake.Options{}, 2, "update", refresh, (*seen).refreshOrder, "order 1 2"},
		{answering(awsfake.Answers{RefreshesNewest: true}), 2, "update", refresh, (*seen).refreshOrder, "order 2 1"},
		{awsfake.Options{}, 1, "cancel", protect, (*seen).protection, "no instance was terminated"},
		{answering(awsfake.Answers{IgnoresLateProtection: true}), 1, "cancel", protect, (*seen).protection, "a protected instance was terminated"},
		{awsfake.Options{}, 2, "lost-majority", fail, (*seen).unhealthy, "after a replacement"},
		{answering(awsfake.Answers{Unhealthy: awsfake.Immediately}), 2, "lost-majority", fail, (*seen).unhealthy, "before any replacement"},
		{awsfake.Options{}, 2, "lost-majority", fail, (*seen).severalUnhealthy, "up to 1 above"},
		{answering(awsfake.Answers{Unhealthy: awsfake.Together}), 2, "lost-majority", fail, (*seen).severalUnhealthy, "up to 2 above"},
	} {
		t.Run(c.want, func(t *testing.T) {
			w := watch(t, c.options, c.size, c.step)
			c.do(w)
			if got := c.answer(&w.seen); !strings.Contains(got, c.want) {
				t.Errorf("got %q from %d samples, the last %+v", got, len(w.seen.samples), w.last())
			}
		})
	}
}

func TestDelivery_CountsRepeatedAndLateScripts(t *testing.T) {
	s := &seen{scripts: strings.Fields("1 2 2 4 3 1")}
	if got, want := s.delivery(), "of 4 scripts, 2 ran twice and 1 out of order"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAccount_IsAsTheFirstCreateShowedIt(t *testing.T) {
	const (
		newRole    = "Creates    the account's service-linked role AWSServiceRoleForAutoScaling\n"
		unreadable = "Unchecked  whether the account's plan includes m6i.large: 123456789012 is unknown\n"
	)
	for created, want := range map[string][2]string{
		"":         {notObserved, notObserved},
		newRole:    {"create made the role", "create understood"},
		unreadable: {notObserved, "create could not read"},
	} {
		s := &seen{created: created}
		if role, plan := s.linkedRole(), s.accountPlan(); !strings.HasPrefix(role, want[0]) || !strings.HasPrefix(plan, want[1]) {
			t.Errorf("after %q: got %q and %q, want %q", created, role, plan, want)
		}
	}
}

func TestHookOfDeadHost_IncludesTheNextStep(t *testing.T) {
	held, begun := map[string]instance{"i-1": {state: "Terminating:Wait", isDead: true}}, time.Now()
	s := &seen{samples: []*sample{
		{at: begun, step: "total-loss", instances: held},
		{at: begun.Add(5 * time.Minute), step: "delete", instances: held},
		{at: begun.Add(6 * time.Minute), step: "delete"},
	}}
	if got := s.hookOfDeadHost(); !strings.HasSuffix(got, "for up to 5m0s") {
		t.Errorf("got %q", got)
	}
}

func TestSurplus_KnowsNewInstanceInFirstSample(t *testing.T) {
	for gone, want := range map[string]string{"i-new": "the update's new instance went first", "i-old": "an old member went first"} {
		first := map[string]instance{"i-old": {state: "InService"}, "i-new": {state: "Pending:Wait"}}
		second := maps.Clone(first)
		delete(second, gone)
		s := &seen{samples: []*sample{{step: "cancel", instances: first}, {step: "cancel", instances: second}}}
		if got := s.surplus(); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
