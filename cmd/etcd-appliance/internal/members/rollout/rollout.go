// Package rollout is the operation behind roll, secure and rekey. It sets tags of the group, from
// which the daemons change one member at a time under the upgrade lock, and watches them. The tags
// are all its state, so the same command resumes it.
package rollout

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/wait"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// Rollout is one run of a command.
type Rollout struct {
	// Tag sets tags of the group, and tells the daemons.
	Tag func(ctx context.Context, tags map[string]string) error
	// Daemons returns the status of those that can be asked. It may be nil.
	Daemons func(context.Context) []status.Status
	Say     func(line string)
	// Timeout is the longest time without progress, and Pause the time between two looks.
	Timeout, Pause time.Duration

	reported map[string]bool
}

// Progress is the result of a look at the cluster.
type Progress = wait.Progress

// Look observes the cluster. An error ends the rollout.
type Look func(context.Context) (Progress, error)

// looksPerReport limits the requests to the daemons, which can time out behind a security group.
const looksPerReport = 10

// looksPerStall is more than a member takes to restart, or the daemons to read an announced tag.
const looksPerStall = 60

// Run sets tags, if there are any, and returns when the change is done.
func (r *Rollout) Run(ctx context.Context, tags map[string]string, look Look) error {
	if len(tags) > 0 {
		if err := r.Tag(ctx, tags); err != nil {
			return err
		}
	}
	looks, stalled, mark := 0, 0, ""
	return wait.Loop{Pause: r.Pause, Timeout: r.Timeout}.Until(ctx, func(ctx context.Context) (Progress, error) {
		p, err := look(ctx)
		if err != nil || p.Done || ctx.Err() != nil {
			return p, err
		}
		looks, stalled = looks+1, stalled+1
		if p.Mark != mark {
			mark, stalled = p.Mark, 0
		}
		ui.WaitsFor(ctx, waitOf(p))
		if looks%looksPerReport == 0 {
			r.sayReports(ctx, stalled >= looksPerStall)
		}
		return p, nil
	})
}

func waitOf(p Progress) string {
	if p.Waiting != nil {
		return "the members: " + p.Waiting.Error()
	}
	return "the next member to restart"
}

// sayReports prints each report of a daemon once. A daemon reports a blocked change only after all
// must have read the tags, so without progress it also prints why each waits.
func (r *Rollout) sayReports(ctx context.Context, isStalled bool) {
	if r.Daemons == nil {
		return
	}
	if r.reported == nil {
		r.reported = map[string]bool{}
	}
	once := func(key, line string) {
		if !r.reported[key] {
			r.reported[key] = true
			r.Say(line)
		}
	}
	all := r.Daemons(ctx)
	for i := range all {
		s := &all[i]
		for _, report := range s.Reports {
			once(s.Instance+string(report.Code), fmt.Sprintf("%s reports %s: %s", s.Instance, report.Code, report.Text))
		}
		if isStalled && s.Etcd.Changing {
			once(s.Instance+s.Why, s.Instance+": "+s.Why)
		}
	}
}

// State is what a change does to the members.
type State struct {
	Members  []string // what each of them has, such as its version
	IsLocked bool     // one of them is being changed
}

// isUntouched reports whether all members have the same, and none is about to change.
func (s *State) isUntouched(had string) bool {
	for _, has := range s.Members {
		if has != had {
			return false
		}
	}
	return len(s.Members) > 0 && !s.IsLocked
}

// ErrBegun means that a change cannot be taken back.
var ErrBegun = errors.New("a member has already started the change, so it cannot be canceled")

// looksToSettle outlasts the 20 s in which daemons read tags after an announcement, at one look a second.
const looksToSettle = 25

// Undo is how a change is taken back.
type Undo struct {
	Had  string            // what all members must still have
	Tags map[string]string // that lead to it
	// IsPending says that the daemons are told to change to something else.
	IsPending bool
	Observe   func(context.Context) (State, error)
}

// TakeBack sets the tags for what all members still have, if a change is pending. A daemon may have
// read the earlier tags a moment ago, so it watches the members until the daemons have read these.
// It also does so if none is pending, because an interrupted run may just have set them.
func (r *Rollout) TakeBack(ctx context.Context, t *ui.Terminal, u Undo) error {
	check := func(ctx context.Context) error {
		now, err := u.Observe(ctx)
		if err == nil && !now.isUntouched(u.Had) {
			err = cli.WithHint(ErrBegun, "run the command without --cancel to complete it")
		}
		return err
	}
	if err := check(ctx); err != nil {
		return err
	}
	if u.IsPending {
		t.StopsAt("Sets", "the group's tags back, so that all members keep this: "+u.Had)
	} else {
		u.Tags = nil
		t.Say("Nothing to cancel: no change is pending, and all members have this: " + u.Had)
	}
	if t.DryRun {
		return nil
	}
	looks := 0
	return r.Run(ctx, u.Tags, func(ctx context.Context) (Progress, error) {
		looks++
		return Progress{Done: looks >= looksToSettle, Mark: fmt.Sprint(looks)}, check(ctx)
	})
}
