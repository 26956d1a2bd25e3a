package terminate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/operator"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// surveyOf returns a cluster of i-0, i-1 and so on: + is a healthy voter, - an unhealthy one, ? one of
// unknown health, and l a learner. The daemon of i-0 responds.
func surveyOf(members string) *status.Survey {
	v := &status.Survey{Here: status.Status{Instance: "i-0"}}
	v.Here.Member.Data.Is = states.DiskMember
	for i, kind := range members {
		m := status.Member{Instance: fmt.Sprint("i-", i), Role: status.Follower}
		m.Health.Is = map[rune]states.Fact{'+': states.Yes, 'l': states.Yes, '-': states.No}[kind]
		if kind == 'l' {
			m.Role = status.Learner
		}
		v.Members = append(v.Members, m)
	}
	return v
}

func TestPlan_ObjectsToTheLossOfQuorumOrWrites(t *testing.T) {
	locked := func(v *status.Survey) { v.Here.Upgrade.Lock = &status.Record{Owner: "i-1"} }
	for _, c := range []struct {
		members, leaving, want string
		change                 func(*status.Survey)
	}{
		{members: "+++"}, {members: "-++"}, {members: "l++-"}, {members: "+-+++"},
		{members: "+++++", change: locked},
		{members: "l+--", change: func(v *status.Survey) { v.Here.Member.Data.Is = states.DiskEmpty }},
		{members: "+", want: "only voter"},
		{members: "++", want: "no quorum"}, {members: "+-+", want: "no quorum"}, {members: "+?+", want: "no quorum"},
		{members: "++-l", want: "no quorum"}, {members: "l+--", want: "only copy"}, {members: "", want: "only copy"},
		{members: "+++", leaving: "i-2", want: "no quorum"},
		{members: "+++", change: locked, want: "upgrade lock"},
		{members: "+++", change: func(v *status.Survey) { v.Here.Reports = []states.Report{{Code: states.DataKept}} }, want: "only copy"},
	} {
		v := surveyOf(c.members)
		if c.change != nil {
			c.change(v)
		}
		got := NewPlan(v, "i-0", func(id string) bool { return id == c.leaving }).Objection
		if (got == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(got), c.want) {
			t.Errorf("%q: got the objection %v, want %q", c.members, got, c.want)
		}
	}
}

func TestReplacement_ChecksAgainAfterThePrompt(t *testing.T) {
	surveys := []string{"+++", "++-"}
	r := Replacement{
		Terminal: &operator.Terminal{Out: io.Discard, Yes: true}, Instance: "i-0",
		Describe: func(context.Context) (Group, error) {
			return Group{Lifecycle: map[string]string{"i-0": "InService"}}, nil
		},
		Survey: func(context.Context) (v *status.Survey, _ error) {
			v, surveys = surveyOf(surveys[0]), surveys[1:]
			return v, nil
		},
		Terminate: func(context.Context, string) error { return errors.New("terminated") },
	}
	if err := r.Run(t.Context()); !strings.Contains(fmt.Sprint(err), "no quorum") {
		t.Errorf("got %v, want a refusal", err)
	}
}
