package status

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

var midday = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

// surveyWith returns a cluster of i-0, i-1 and so on: + is a healthy voter, o one that was healthy 24 s
// ago, - an unhealthy one, ? one of unknown health, and l a learner. The daemon of i-0 responds.
func surveyWith(members string) *Survey {
	v := &Survey{At: midday, Here: Status{Instance: "i-0", At: midday}}
	v.Here.Member.Data.Is, v.Here.Members.Known.Is = states.DiskMember, states.Yes
	for i, kind := range members {
		m := Member{Instance: fmt.Sprint("i-", i), Role: Follower, At: &midday}
		m.Health.Is = map[rune]states.Fact{'+': states.Yes, 'o': states.Yes, 'l': states.Yes, '-': states.No}[kind]
		switch kind {
		case 'l':
			m.Role = Learner
		case 'o':
			m.At = new(midday.Add(-24 * time.Second))
		}
		v.Members = append(v.Members, m)
	}
	return v
}

func TestMayLose_ObjectsToTheLossOfQuorumOrWrites(t *testing.T) {
	locked := func(v *Survey) { v.Here.Upgrade.Lock = &Record{Owner: "i-1"} }
	empty := func(v *Survey) { v.Here.Member.Data.Is = states.DiskEmpty }
	grown := func(v *Survey) { *v = *v.AfterLaunch() }
	kept := []states.Report{{Code: states.DataKept}}
	for _, c := range []struct {
		members, want string
		change        func(*Survey)
	}{
		{members: "+++"}, {members: "-++"}, {members: "l++-"}, {members: "+-+++"}, {members: "o++"}, {members: "+o+++"},
		{members: "+++++", change: locked},
		{members: "l+--", change: empty},
		{members: "+", change: grown}, {members: "+++", change: grown},
		{members: "+", want: "only voter"},
		{members: "++", want: "no quorum"}, {members: "+-+", want: "no quorum"}, {members: "+?+", want: "no quorum"},
		{members: "++-l", want: "no quorum"}, {members: "l+--", want: "only copy"}, {members: "", want: "only copy"},
		{members: "+--", change: grown, want: "no quorum"},
		{members: "+oo", want: "too old"}, {members: "++o", want: "24s ago"},
		{members: "+++", change: func(v *Survey) { v.Members[1].At = nil }, want: "no quorum"},
		{members: "+++", change: func(v *Survey) { v.Here.Members.Known.Is = states.No }, want: "no quorum"},
		{members: "l+--", change: func(v *Survey) { empty(v); v.Here.At = midday.Add(-time.Minute) }, want: "only copy"},
		{members: "+++", change: func(v *Survey) { *v = *v.Without("i-2") }, want: "no quorum"},
		{members: "+++", change: func(v *Survey) { v.Members[2].Phase = Terminating }, want: "no quorum"},
		{members: "+++", change: func(v *Survey) { v.Members[2].Phase = Launching }, want: "no quorum"},
		{members: "l++-", change: func(v *Survey) { v.Members[0].Phase = Launching }, want: "no quorum"},
		{members: "+++", change: locked, want: "upgrade lock"},
		{members: "+++", change: func(v *Survey) { v.Here.Reports = kept }, want: "only copy"},
		{members: "+++", change: func(v *Survey) { grown(v); v.Here.Reports = kept }, want: "only copy"},
		{members: "-++", want: "data_kept", change: func(v *Survey) { // the last status of a dead daemon
			v.Here.Instance, v.LastSent = "i-1", []Status{{Instance: "i-0", At: midday.Add(-time.Hour), Reports: kept}}
		}},
	} {
		v := surveyWith(c.members)
		if c.change != nil {
			c.change(v)
		}
		got := v.MayLose("i-0").Objection
		if (got == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(got), c.want) {
			t.Errorf("%q: got the objection %v, want %q", c.members, got, c.want)
		}
	}
}
