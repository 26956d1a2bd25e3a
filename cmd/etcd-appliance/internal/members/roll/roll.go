// Package roll upgrades a whole cluster to another minor of etcd from outside, one instance after the other, as an operator would do it
// by hand: look, change one thing, wait until the cluster is healthy again. It changes nothing in etcd. The daemons upgrade their servers
// themselves, under their lock. A roll adds the order, and it stops at the first anomaly.
package roll

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/members/rollout"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/wait"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Options configure a roll.
type Options struct {
	To      states.MinorVersion
	Replace bool // replace the instances by new ones, which must be configured for To; otherwise upgrade in place

	// StepTimeout is the longest time without progress.
	StepTimeout time.Duration

	Look cluster.Look
	// Want configures the minor that the instances of the group are to run. It is called once, unless Replace is set.
	Want func(ctx context.Context, minor states.MinorVersion) error
	// IsTaggedOtherwise says that the group's tag names another version than To, which Want replaces.
	IsTaggedOtherwise bool
	// Daemons is [rollout.Rollout.Daemons].
	Daemons func(context.Context) []status.Status
	// Say prints a line. It may be nil.
	Say func(string)
	// Terminate makes the group terminate an instance and launch another.
	Terminate func(ctx context.Context, instance string) error

	// Show is called after every look, with what the roll does or waits for.
	Show func(*Picture)
	// Pause is the time between two looks.
	Pause time.Duration
}

// Picture is the state of a roll at one moment.
type Picture struct {
	*clusterview.View
	Began   time.Time
	Doing   string        // what the roll does or waits for
	Current string        // instance that is being replaced; empty for none
	Done    int           // instances that run the wanted minor
	Left    time.Duration // estimate; 0 if unknown
}

// Changes reports whether a roll would set the tag or terminate an instance, and records what it changes.
// With an error, it may.
func Changes(ctx context.Context, o *Options, t *ui.Terminal) (bool, error) {
	now := o.Look(ctx)
	if len(now.Errors) > 0 {
		return true, fmt.Errorf("which version the instances run: %w", now.Errors[0])
	}
	left := notRunning(now, o.To)
	for i := range left {
		t.Sets("version", left[i].ID, left[i].Etcd.Version, o.To.String())
	}
	return len(now.InService()) == 0 || len(left) > 0 || o.IsTaggedOtherwise, nil
}

// CheckDirection refuses a minor that all members have left, unless the group is configured for it,
// as during a downgrade.
func CheckDirection(ctx context.Context, o *Options, isTagged bool) error {
	members := o.Look(ctx).InService()
	hasNotLeft := func(i clusterview.Instance) bool { return !o.To.Less(minorOf(i.Etcd.Version)) }
	if isTagged || len(members) == 0 || slices.ContainsFunc(members, hasNotLeft) {
		return nil
	}
	return cli.WithHint(fmt.Errorf("all members run etcd %s, and roll cannot take them back to %s", minorOf(members[0].Etcd.Version), o.To),
		"for a downgrade, see "+docs.Pages+"upgrading.md#going-back")
}

// Run rolls until every instance runs the wanted minor and the cluster is healthy. It stops when ctx ends, or at the first anomaly, which
// is the error. The same call continues a stopped roll, because the progress is visible in the cluster itself.
func Run(ctx context.Context, o Options) error {
	r := &roller{Options: o, began: time.Now()}
	if err := r.prepare(ctx); err != nil {
		return err
	}
	return o.rollout().Run(ctx, nil, r.step)
}

func (o *Options) rollout() *rollout.Rollout {
	return &rollout.Rollout{Daemons: o.Daemons, Say: o.say, Timeout: o.StepTimeout, Pause: o.Pause}
}

func (o *Options) say(line string) {
	if o.Say != nil {
		o.Say(line)
	}
}

// TakeBack configures the group for the minor that all members still run, and returns that.
// tagged are the values of the groups' version tags.
func TakeBack(ctx context.Context, o Options, t *ui.Terminal, tagged []string) (common states.MinorVersion, err error) {
	observe := func(ctx context.Context) (rollout.State, error) {
		now := o.Look(ctx)
		state := rollout.State{IsLocked: now.Lock.Owner != ""}
		for _, i := range now.InService() {
			if minor := minorOf(i.Etcd.Version); minor.Known() {
				state.Members, common = append(state.Members, minor.String()), cmp.Or(common, minor)
			}
		}
		return state, incomplete(now)
	}
	if _, err := observe(ctx); err != nil {
		return common, err
	}
	r := o.rollout()
	r.Tag = func(ctx context.Context, _ map[string]string) error { return o.Want(ctx, common) }
	return common, r.TakeBack(ctx, t, rollout.Undo{
		Had: common.String(), Tags: map[string]string{effects.VersionTag: common.String()},
		IsPending: o.wantsOther(ctx, common, tagged), Observe: observe,
	})
}

// wantsOther reports whether the daemons are told to run another minor version. Without a tag, their
// configuration decides.
func (o *Options) wantsOther(ctx context.Context, running states.MinorVersion, tagged []string) bool {
	wanted := tagged
	if len(tagged) == 0 && o.Daemons != nil {
		daemons := o.Daemons(ctx)
		for i := range daemons {
			if daemons[i].Etcd.Changing {
				wanted = append(wanted, daemons[i].Etcd.Wanted)
			}
		}
	}
	return slices.ContainsFunc(wanted, func(version string) bool {
		minor, _, _ := states.ParseWanted(version) // the cancel also removes a value that is no version
		return minor != running
	})
}

// CheckInstalled returns an error if an instance cannot upgrade in place: it lacks the server, or has
// a flag that the server rejects. Its daemon would report that only minutes after the tag is set.
func CheckInstalled(ctx context.Context, o *Options, unchecked func(what string)) error {
	daemons := o.Daemons(ctx)
	if len(daemons) == 0 {
		unchecked("whether the instances have etcd " + o.To.String() + ", because no daemon's status can be read")
	}
	for i := range daemons {
		installed := daemons[i].Etcd.Installed
		if !slices.ContainsFunc(installed, func(version string) bool { return minorOf(version) == o.To }) {
			return cli.WithHint(fmt.Errorf("%s has etcd %s, and not %s", daemons[i].Instance, strings.Join(installed, ", "), o.To),
				"change --to, or first install a release that has it: "+docs.Pages+"upgrading.md#install-another-version")
		}
		if err := checkFlags(&daemons[i], o.To); err != nil {
			return err
		}
	}
	return nil
}

func checkFlags(daemon *status.Status, to states.MinorVersion) error {
	running := minorOf(daemon.Etcd.Running)
	if !running.Known() {
		return nil
	}
	for _, step := range states.UpgradeSteps(running, to) {
		if i := slices.IndexFunc(daemon.Etcd.Flags, step.Drops); i >= 0 {
			return cli.WithHint(fmt.Errorf("%s runs etcd with --%s, which etcd %s does not have", daemon.Instance, daemon.Etcd.Flags[i], step.To),
				"first remove it from --etcd-arg")
		}
	}
	return nil
}

// roller is a roll in progress. Apart from what is visible in the cluster, it only remembers what it waits for.
type roller struct {
	Options
	watch   watch
	began   time.Time
	current string // the instance that was terminated last, until it is replaced
	begun   int    // instances that ran the wanted minor when the roll began
	done    int    // instances that ran it when the last one was terminated
}

// prepare waits for a complete look, checks the requirements of a roll, and starts it.
func (r *roller) prepare(ctx context.Context) error {
	now := r.Look(ctx)
	for end := time.Now().Add(30 * time.Second); incomplete(now) != nil; now = r.Look(ctx) {
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case len(now.Errors) == 0 && len(now.InService()) == 0:
			return errors.New("the group has no instance in service; check its name and its region")
		case time.Now().After(end):
			return fmt.Errorf("cannot observe the cluster: %w", incomplete(now))
		}
		r.show(now, "retrying the cluster check: "+incomplete(now).Error())
		if err := wait.Sleep(ctx, r.Pause); err != nil {
			return err
		}
	}
	if err := r.blocked(now); err != nil {
		return err
	}
	r.begun = len(running(now, r.To))
	r.watch = newWatch(now)
	isDone := r.begun == len(now.InService())
	if r.Replace && isDone {
		r.say("No instance is replaced, because all run etcd " + r.To.String() + ". To replace them anyway, run etcd-appliance replace for each")
	}
	if r.Replace || isDone && !r.IsTaggedOtherwise {
		return nil
	}
	if err := r.Want(ctx, r.To); err != nil {
		return fmt.Errorf("configure the group for etcd %s: %w", r.To, err)
	}
	return nil
}

// blocked returns why the roll cannot start.
func (r *roller) blocked(now *clusterview.View) error {
	switch {
	case now.Desired < 3: // not the instances in service: a hook may hold the replacement of an interrupted roll
		return fmt.Errorf("a cluster of %d cannot be upgraded without downtime: resize it to 3 first", now.Desired)
	case now.Halt.Owner != "":
		return halted(now)
	case now.Claim.State == "":
		return errors.New("the cluster's claim is not found: check --cluster-name, and --hosted-zone or --bucket")
	}
	for _, i := range now.InService() {
		runs := minorOf(i.Etcd.Version)
		switch {
		case !runs.Known():
			continue // it has not started yet, or is a learner: the roll waits for it
		case r.To.Less(runs) && !r.Replace:
			continue // possible while another member runs the older minor: the daemons decide that
		case r.To.Less(runs):
			return fmt.Errorf("%s already runs etcd %s: roll --replace cannot downgrade", i.ID, runs)
		case r.Replace && runs != r.To && runs.Next() != r.To:
			return fmt.Errorf("%s runs etcd %s: roll --replace upgrades one minor version at a time, so use --to %s first", i.ID, runs, runs.Next())
		}
	}
	return nil
}

// step changes the next thing, if the cluster is ready for it.
func (r *roller) step(ctx context.Context) (rollout.Progress, error) {
	now := r.Look(ctx)
	if err := cmp.Or(ctx.Err(), r.watch.anomaly(now, r.current)); err != nil {
		return rollout.Progress{}, err
	}
	left := notRunning(now, r.To)
	obstacle := unsettled(now)
	p := rollout.Progress{
		Mark:    fingerprint(now) + r.current,
		Waiting: cmp.Or(obstacle, fmt.Errorf("%d of %d instances run etcd %s", len(running(now, r.To)), len(now.InService()), r.To)),
	}
	switch {
	case obstacle != nil:
		r.show(now, fmt.Sprintf("waiting: %v", obstacle))
	case len(left) == 0:
		r.current, p.Done = "", true
		r.show(now, "every instance runs etcd "+r.To.String())
	case !r.Replace:
		r.show(now, "waiting for the next member to start its upgrade")
	case r.current != "" && !r.replaced(now):
		r.show(now, fmt.Sprintf("waiting for the replacement of %s to run etcd %s", r.current, r.To))
	default:
		old := next(now, left)
		if err := r.mayLose(ctx, now, old); err != nil {
			return p, err
		}
		return p, r.replace(ctx, now, old)
	}
	return p, nil
}

// replaced reports whether another member runs the wanted minor since the last instance was terminated.
func (r *roller) replaced(now *clusterview.View) bool {
	i, _ := now.Instance(r.current)
	return i.Lifecycle == "" && len(running(now, r.To)) > r.done
}

// mayLose returns why the next instance must stay, or another that the roll would terminate later. The
// quorum survives, because the cluster is settled and has at least three voters.
func (r *roller) mayLose(ctx context.Context, now *clusterview.View, next clusterview.Instance) error {
	var daemons []status.Status
	if r.Daemons != nil {
		daemons = r.Daemons(ctx)
	}
	for _, in := range notRunning(now, r.To) {
		unchecked, objection := status.MayDiscard(in.ID, status.Newest(in.ID, daemons))
		if objection != nil {
			return objection
		}
		if in.ID == next.ID && len(unchecked) > 0 {
			r.say("Unchecked for " + in.ID + ": " + strings.Join(unchecked, "; ") + ".")
		}
	}
	return nil
}

// replace terminates one instance.
func (r *roller) replace(ctx context.Context, now *clusterview.View, old clusterview.Instance) error {
	r.current, r.done = old.ID, len(running(now, r.To))
	r.show(now, "terminating "+old.ID)
	if err := r.Terminate(ctx, old.ID); err != nil {
		return fmt.Errorf("terminate %s: %w", old.ID, err)
	}
	r.watch.expect(old.ID)
	return nil
}

func (r *roller) show(now *clusterview.View, doing string) {
	if r.Show == nil {
		return
	}
	p := &Picture{View: now, Began: r.began, Doing: doing, Current: r.current, Done: len(running(now, r.To))}
	if steps := p.Done - r.begun; steps > 0 {
		p.Left = time.Since(r.began) / time.Duration(steps) * time.Duration(len(notRunning(now, r.To)))
	}
	r.Show(p)
}
