package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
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
		err := r.TakeBack(t.Context(), "3.6", map[string]string{"version": "3.6"}, func(context.Context) (State, error) { return now, nil })
		if !errors.Is(err, c.want) || tagged != c.tags {
			t.Errorf("%s: got %v and tags set: %t, want %v and %t", c.what, err, tagged, c.want, c.tags)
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
