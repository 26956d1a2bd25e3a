package effects

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// hooked returns a rig whose instance is held by the terminating hook "leave".
func hooked(t *testing.T, launching, terminating string) *rig {
	r := newRig(t, func(_ *rig, o *Options) { o.LaunchingHook, o.TerminatingHook = launching, terminating })
	r.know()
	r.condemn()
	return r
}

func (r *rig) hookNow() states.Hook {
	r.pass(time.Second)
	r.turn(states.Needs{Group: time.Second})
	return r.Observe().Group.Hook
}

// failure returns the current error of a source or a command; empty if there is none.
func (r *rig) failure(what string) string {
	for _, f := range r.facts.Failures {
		if f.What == what {
			return f.Error
		}
	}
	return ""
}

// fails executes a command and returns its error; empty if there is none.
func (r *rig) fails(c states.Command) string {
	r.Execute([]states.Command{c})
	return r.failure(kind(c))
}

// lifecycle is the state of the rig's instance in its group.
func (r *rig) lifecycle() string {
	in, _ := r.cloud.Instance(r.ids[0])
	return in.Lifecycle
}

func TestReadHook_FindsHookOfDaemon(t *testing.T) {
	r := hooked(t, "enter", "leave")
	h := r.hookNow()
	if h.Holds != states.Terminating || h.Timeout != 2*time.Hour || !h.Since.Equal(r.now) || !h.Beat.IsZero() {
		t.Errorf("%+v", h)
	}
	since := h.Since
	if h = r.hookNow(); !h.Since.Equal(since) {
		t.Errorf("a second look resets the time: %+v", h)
	}
	for what, r := range map[string]*rig{"another hook": hooked(t, "enter", "other"), "no hook is configured": hooked(t, "enter", "")} {
		if h := r.hookNow(); h != (states.Hook{}) {
			t.Errorf("%s: %+v", what, h)
		}
	}
	r = newRig(t, func(_ *rig, o *Options) { o.LaunchingHook, o.TerminatingHook = "enter", "leave" })
	r.know()
	if h := r.hookNow(); h != (states.Hook{}) || r.calls("DescribeLifecycleHooks") != 0 {
		t.Errorf("an instance that nothing holds: %+v, after %d calls", h, r.calls("DescribeLifecycleHooks"))
	}
}

// listedAs makes a group list all its instances in one lifecycle state.
func listedAs(state asgtypes.LifecycleState) awsfake.Fault {
	return awsfake.Fault{Edit: func(out any) {
		instances := out.(*autoscaling.DescribeAutoScalingGroupsOutput).AutoScalingGroups[0].Instances
		for i := range instances {
			instances[i].LifecycleState = state
		}
	}}
}

// Only a response about a terminating instance shows that no hook provides time.
func TestReadHook_HookedIsUnknownUntilDescribed(t *testing.T) {
	denied := func(r *rig) {
		r.only("DescribeLifecycleHooks", awsfake.Fault{Err: awsfake.Error("AccessDenied", "no")})
	}
	stale := func(r *rig) { r.only(groupCall, awsfake.Fault{Stale: 3 * time.Second}) }
	drains := func(r *rig) { r.only(groupCall, listedAs("Terminating")) }
	for _, c := range []struct {
		what, name string
		prepare    func(*rig)
		hooked     states.Fact
		holds      states.HookPhase
	}{
		{"held", "leave", (*rig).healthy, states.Yes, states.Terminating},
		{"held by another hook", "other", (*rig).healthy, states.No, states.NotHeld},
		{"draining", "leave", drains, states.Yes, states.NotHeld},
		{"draining, without the hook", "other", drains, states.No, states.NotHeld},
		{"hook cannot be described", "leave", denied, states.Unknown, states.NotHeld},
		{"stale group", "leave", stale, states.Unknown, states.NotHeld},
		{"no hook is configured", "", stale, states.No, states.NotHeld},
	} {
		r := hooked(t, "enter", c.name)
		c.prepare(r)
		if h, got := r.hookNow(), r.Observe().Ending.Hooked; got != c.hooked || h.Holds != c.holds {
			t.Errorf("%s: hooked is %v, %+v", c.what, got, h)
		}
	}
}

func TestAskGroup_StaleResponseDoesNotUndoTermination(t *testing.T) {
	r := hooked(t, "enter", "leave")
	r.hookNow()
	r.only(groupCall, awsfake.Fault{Stale: 4 * time.Second})
	r.hookNow()
	g := r.Observe().Group
	if in, _ := g.Instance(r.ids[0]); !in.Leaving || in.InGroup || !g.At.Equal(r.now) {
		t.Errorf("%+v", g)
	}
}

func TestReadHook_IgnoresOtherInstances(t *testing.T) {
	r := newRig(t, func(r *rig, o *Options) {
		slices.Sort(r.ids) // AWS lists the others behind it
		o.IMDS, o.AutoScaling, o.LaunchingHook, o.TerminatingHook = r.cloud.IMDS(r.ids[0]), r.cloud.AutoScaling(r.ids[0]), "enter", "leave"
	})
	r.know()
	me := r.ids[0]
	for _, r.ids[0] = range r.ids[1:3] {
		r.condemn()
	}
	r.ids[0] = me
	if h := r.hookNow(); h != (states.Hook{}) || r.Observe().Group.Known != states.Yes {
		t.Errorf("%+v", h)
	}
}

// A daemon that has just started checks whether a hook holds its instance, if it completes launches.
func TestRefresh_ReadsGroupOnceForLaunchingHook(t *testing.T) {
	for hook, want := range map[string]int{"enter": 1, "": 0} {
		r := newRig(t, func(_ *rig, o *Options) { o.LaunchingHook = hook })
		if n := r.asked(groupCall, func() {
			for range 60 {
				r.turn(states.Needs{})
				r.pass(time.Second)
			}
		}); n != want {
			t.Errorf("hook %q: the group is asked %d times, want %d", hook, n, want)
		}
	}
}

// The role may lack the permission. The group is known all the same.
func TestAskGroup_KeepsHookIfItCannotBeRead(t *testing.T) {
	r := hooked(t, "enter", "leave")
	before := r.hookNow()
	r.only("DescribeLifecycleHooks", awsfake.Fault{Err: awsfake.Error("AccessDenied", "no")})
	if h := r.hookNow(); h != before || r.Observe().Group.Known != states.Yes || !r.Observe().Group.At.Equal(r.now) {
		t.Errorf("%+v, the group is %+v", h, r.Observe().Group)
	}
}

// When the leader cannot read which hooks the group lacks, the hook that holds its own instance is still known.
func TestAskGroup_ReadsHookIfMissingHooksCannotBeRead(t *testing.T) {
	r := hooked(t, "enter", "leave")
	r.fault = func(c awsfake.Call) awsfake.Fault {
		if in, ok := c.Input.(*autoscaling.DescribeLifecycleHooksInput); ok && len(in.LifecycleHookNames) > 1 {
			return awsfake.Fault{Err: awsfake.Error("Throttling", "slow down")}
		}
		return awsfake.Fault{}
	}
	r.turn(states.Needs{Wide: true}) // it begins to lead
	r.pass(time.Second)
	r.turn(states.Needs{Group: time.Second, Wide: true})
	if h := r.Observe().Group.Hook; h.Holds != states.Terminating {
		t.Errorf("%+v", h)
	}
	if r.failure("lifecycle hooks") == "" {
		t.Error("the failure is not noted")
	}
}

func TestHookHeartbeat(t *testing.T) {
	r := hooked(t, "enter", "leave")
	r.hookNow()
	r.pass(time.Hour + 59*time.Minute)
	if failed := r.fails(states.HookHeartbeat{Hook: states.Terminating}); failed != "" {
		t.Fatal(failed)
	}
	if beat := r.Observe().Group.Hook.Beat; !beat.Equal(r.now) {
		t.Errorf("sent at %v, stored %v", r.now, beat)
	}
	r.pass(time.Hour)
	if h := r.hookNow(); h.Holds != states.Terminating || r.lifecycle() != "Terminating:Wait" {
		t.Errorf("after three hours in all it is %s, %+v", r.lifecycle(), h)
	}
	r.failing("autoscaling")
	beat := r.Observe().Group.Hook.Beat
	if failed := r.fails(states.HookHeartbeat{Hook: states.Terminating}); failed == "" || !r.Observe().Group.Hook.Beat.Equal(beat) {
		t.Errorf("a heartbeat that failed: %q, noted %v", failed, r.Observe().Group.Hook.Beat)
	}
}

func TestCompleteHook(t *testing.T) {
	r := hooked(t, "enter", "leave")
	r.hookNow()
	for range 2 { // the answer to the first may be lost
		if !r.open(states.LaneGroup) {
			t.Fatal("the command is not carried out")
		}
		if failed := r.fails(states.CompleteHook{Hook: states.Terminating, Why: "test"}); failed != "" {
			t.Fatal(failed)
		}
		r.pass(repeatPause)
		r.hookNow() // what the command has changed is looked at first
	}
	if r.lifecycle() == "Terminating:Wait" {
		t.Error("it is held still")
	}
	if h := r.hookNow(); h != (states.Hook{}) {
		t.Errorf("seems held still: %+v", h)
	}
	r.failing("autoscaling")
	if failed := r.fails(states.CompleteHook{Hook: states.Terminating, Why: "test"}); failed == "" || !strings.Contains(failed, "complete the terminating hook: test") {
		t.Errorf("failures %q", failed)
	}
}

// Auto Scaling terminates an instance whose launch is abandoned.
func TestCompleteHook_ContinuesOrAbandonsLaunch(t *testing.T) {
	for abandon, want := range map[bool]string{false: "InService", true: "Terminat"} {
		r := newRig(t, func(r *rig, o *Options) {
			_, err := r.cloud.AutoScaling("test").PutLifecycleHook(r.t.Context(), &autoscaling.PutLifecycleHookInput{
				AutoScalingGroupName: aws.String("etcd"), LifecycleHookName: aws.String("enter"), LifecycleTransition: aws.String(awsfake.Launching), HeartbeatTimeout: aws.Int32(600),
			})
			must(r.t, err)
			r.terminate(r.ids[0]) // its replacement is held
			r.pass(time.Minute)
			for _, in := range r.cloud.Instances() {
				if in.Lifecycle == "Pending:Wait" {
					r.ids[0] = in.ID
				}
			}
			o.IMDS, o.AutoScaling, o.LaunchingHook, o.TerminatingHook = r.cloud.IMDS(r.ids[0]), r.cloud.AutoScaling(r.ids[0]), "enter", "leave"
		})
		r.know()
		if h := r.hookNow(); h.Holds != states.Launching || h.Timeout != 10*time.Minute {
			t.Fatalf("%s: %+v", r.lifecycle(), h)
		}
		if failed := r.fails(states.CompleteHook{Hook: states.Launching, Abandon: abandon, Why: "test"}); failed != "" {
			t.Fatal(failed)
		}
		if got := r.lifecycle(); !strings.HasPrefix(got, want) {
			t.Errorf("abandoned: %v, and it is %q", abandon, got)
		}
	}
}

func TestReplaceInstance(t *testing.T) {
	r := newRig(t, nil)
	r.know()
	graced := false
	r.fault = func(c awsfake.Call) awsfake.Fault {
		if in, ok := c.Input.(*autoscaling.SetInstanceHealthInput); ok {
			graced = aws.ToBool(in.ShouldRespectGracePeriod)
		}
		return awsfake.Fault{}
	}
	if failed := r.fails(states.ReplaceInstance{ID: r.ids[1], Why: "test"}); failed != "" {
		t.Fatal(failed)
	}
	if !graced {
		t.Error("an instance in its grace period is not left alone")
	}
	if in, _ := r.cloud.Instance(r.ids[1]); in.Health != "Unhealthy" && !strings.HasPrefix(in.Lifecycle, "Terminat") {
		t.Errorf("%+v", in)
	}
	r.pass(repeatPause)
	r.hookNow() // what the command has changed is looked at first
	r.failing("autoscaling")
	if failed := r.fails(states.ReplaceInstance{ID: r.ids[1], Why: "test"}); failed == "" {
		t.Errorf("while AWS does not answer: %q", failed)
	}
}

// DescribeAutoScalingGroups does not list the instances of a warm pool. If nobody completes their
// hook, the pool never fills.
func TestHook_HoldsInstanceOfWarmPool(t *testing.T) {
	r := newRig(t, func(_ *rig, o *Options) { o.LaunchingHook = "enter" })
	_, err := r.cloud.AutoScaling("test").PutLifecycleHook(t.Context(), &autoscaling.PutLifecycleHookInput{
		AutoScalingGroupName: aws.String("etcd"), LifecycleHookName: aws.String("enter"), LifecycleTransition: aws.String(awsfake.Launching),
	})
	must(t, err)
	r.know()
	r.cloud.Warm(r.ids[0])
	g := r.groupNow()
	if in, _ := g.Instance(r.ids[0]); g.Hook.Holds != states.Warming || in.InGroup {
		t.Fatalf("%+v", g)
	}
	_, err = r.prepare(states.CompleteHook{Hook: states.Warming})(t.Context())
	must(t, err)
	if in, _ := r.cloud.Instance(r.ids[0]); in.Lifecycle != awsfake.WarmedRunning || r.groupNow().Hook.Holds != states.NotHeld {
		t.Errorf("the instance is %s", in.Lifecycle)
	}

	// An older role does not permit the call. The rest of the group is known all the same.
	r.cloud.Refuse(awsfake.AccessDenied, awsfake.Who{Action: "DescribeAutoScalingInstances"}, time.Hour)
	if g := r.groupNow(); !g.At.Equal(r.now) {
		t.Errorf("the group was last read at %s, and it is %s", g.At, r.now)
	}
}

// At rest no rule needs the group. If the first response does not show whether the launching hook
// holds the instance, the hook would time out.
func TestRefresh_ReadsGroupUntilLaunchingHookIsKnown(t *testing.T) {
	for _, first := range []asgtypes.LifecycleState{"Pending", "Pending:Wait"} {
		r := newRig(t, func(_ *rig, o *Options) { o.LaunchingHook = "enter" })
		r.fault = func(c awsfake.Call) awsfake.Fault {
			switch {
			case r.calls(groupCall) > 1:
			case c.Action == groupCall:
				return listedAs(first)
			case c.Action == "DescribeLifecycleHooks":
				return awsfake.Fault{Err: awsfake.Error("Throttling", "slow down")}
			}
			return awsfake.Fault{}
		}
		for range 60 {
			r.turn(states.Needs{})
			r.pass(time.Second)
		}
		if n := r.calls(groupCall); n != 2 {
			t.Errorf("%s: the group is asked %d times, want 2", first, n)
		}
	}
}

func TestReadHook_UnwantedOnlyIfListedAtZero(t *testing.T) {
	for name, c := range map[string]struct {
		desired            int32
		isListed, unwanted bool
	}{
		"scaled to zero":                  {0, true, true},
		"scaled in":                       {1, true, false},
		"a response before the scale-out": {0, false, false},
	} {
		r := hooked(t, "leave", "") // the rig's only hook
		r.fault = func(awsfake.Call) awsfake.Fault {
			return awsfake.Fault{Edit: func(out any) {
				switch out := out.(type) {
				case *autoscaling.DescribeAutoScalingInstancesOutput:
					out.AutoScalingInstances[0].LifecycleState = aws.String("Pending:Wait")
				case *autoscaling.DescribeAutoScalingGroupsOutput:
					listedAs("Pending:Wait").Edit(out)
					out.AutoScalingGroups[0].DesiredCapacity = &c.desired
					if !c.isListed {
						out.AutoScalingGroups[0].Instances = nil
					}
				}
			}}
		}
		if h := r.hookNow(); h.Holds != states.Launching || h.Unwanted.IsZero() == c.unwanted {
			t.Errorf("%s: %+v", name, h)
		}
	}
}
