package rollout

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/states"
)

func TestRun_SaysOnceWhatDaemonsReport(t *testing.T) {
	var said []string
	looks := 0
	r := Rollout{Timeout: time.Minute, Say: func(line string) { said = append(said, line) }, Daemons: func(context.Context) []status.Status {
		return []status.Status{{Instance: "i-a", Reports: []states.Report{{Code: states.UpgradeBlocked, Text: "i-b is down"}}}}
	}}
	err := r.Run(t.Context(), nil, func(context.Context) (Progress, error) {
		looks++
		return Progress{Done: looks > 3*looksPerReport}, nil
	})
	if want := []string{"i-a reports upgrade_blocked: i-b is down"}; err != nil || !slices.Equal(said, want) {
		t.Errorf("got %q and %v, want %q", said, err, want)
	}
}

func TestTakeBack_OnlyWhileNothingHasHappened(t *testing.T) {
	untouched := State{Members: []string{"3.6", "3.6"}}
	for _, c := range []struct {
		what          string
		before, after State
		tags          bool
		want          error
	}{
		{"untouched", untouched, untouched, true, nil},
		{"one member has changed", State{Members: []string{"3.6", "3.7"}}, untouched, false, ErrBegun},
		{"one member is changing", State{Members: untouched.Members, IsLocked: true}, untouched, false, ErrBegun},
		{"a daemon was faster", untouched, State{Members: untouched.Members, IsLocked: true}, true, ErrBegun},
	} {
		now, tagged := c.before, false
		r := Rollout{Timeout: time.Minute, Tag: func(context.Context, map[string]string) error { now, tagged = c.after, true; return nil }}
		err := r.TakeBack(t.Context(), &ui.Terminal{Out: io.Discard}, undoOf(&now, true))
		if !errors.Is(err, c.want) || tagged != c.tags {
			t.Errorf("%s: got %v and tags set: %t, want %v and %t", c.what, err, tagged, c.want, c.tags)
		}
	}
}

func undoOf(now *State, isPending bool) Undo {
	return Undo{
		Had: "3.6", Tags: map[string]string{"version": "3.6"}, IsPending: isPending,
		Observe: func(context.Context) (State, error) { return *now, nil },
	}
}

func TestTakeBack_PlansWhatItWouldDo(t *testing.T) {
	untouched, begun := State{Members: []string{"3.6", "3.6"}}, State{Members: []string{"3.6", "3.7"}}
	for what, c := range map[string]struct {
		now                State
		isPending, changes bool
		want               error
	}{
		"pending":           {untouched, true, true, nil},
		"nothing to cancel": {untouched, false, false, nil},
		"begun":             {begun, true, false, ErrBegun},
	} {
		for _, isDry := range []bool{true, false} {
			tagged, terminal := false, &ui.Terminal{Out: io.Discard, DryRun: isDry}
			r := Rollout{Timeout: time.Minute, Tag: func(context.Context, map[string]string) error { tagged = true; return nil }}
			err := terminal.Conclude(r.TakeBack(t.Context(), terminal, undoOf(&c.now, c.isPending)))
			if !errors.Is(err, c.want) || terminal.Plan.Changes != c.changes || tagged != (c.changes && !isDry) {
				t.Errorf("%s, dry run %t: got %v, changes %t and tags set %t", what, isDry, err, terminal.Plan.Changes, tagged)
			}
		}
	}
}

func TestRun_SaysWhyDaemonsWaitOnlyWithoutProgress(t *testing.T) {
	for isStalled, want := range map[bool]int{true: 1, false: 0} {
		var said []string
		looks := 0
		r := Rollout{Timeout: time.Hour, Say: func(line string) { said = append(said, line) }, Daemons: func(context.Context) []status.Status {
			return []status.Status{{Instance: "i-1", Why: "etcd 3.6 does not know --enable-v2", Etcd: status.Etcd{Changing: true}}}
		}}
		err := r.Run(t.Context(), nil, func(context.Context) (Progress, error) {
			looks++
			return Progress{Done: looks > 2*looksPerStall, Mark: fmt.Sprint(isStalled || looks%2 == 0)}, nil
		})
		if err != nil || len(said) != want {
			t.Errorf("stalled %t: %q, %v", isStalled, said, err)
		}
	}
}
