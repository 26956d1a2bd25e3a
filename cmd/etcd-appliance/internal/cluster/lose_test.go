package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/states"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

// viewOf returns a cluster of i-0, i-1 and so on: + is a healthy voter, o one that was healthy 24 s
// ago, - an unhealthy one, ? one of unknown health, and l a learner. The daemon of i-0 responds.
func viewOf(members string) *View {
	v := &status.Survey{At: noon, Here: status.Status{Instance: "i-0", At: noon}}
	v.Here.Member.Data.Is, v.Here.Members.Known.Is = states.DiskMember, states.Yes
	for i, kind := range members {
		m := status.Member{Instance: fmt.Sprint("i-", i), Role: status.Follower, At: &noon}
		m.Health.Is = map[rune]states.Fact{'+': states.Yes, 'o': states.Yes, 'l': states.Yes, '-': states.No}[kind]
		switch kind {
		case 'l':
			m.Role = status.Learner
		case 'o':
			m.At = new(noon.Add(-24 * time.Second))
		}
		v.Members = append(v.Members, m)
	}
	return &View{Survey: v}
}

func TestMayLose_ObjectsToTheLossOfQuorumOrWrites(t *testing.T) {
	locked := func(v *View) { v.Here.Upgrade.Lock = &status.Record{Owner: "i-1"} }
	empty := func(v *View) { v.Here.Member.Data.Is = states.DiskEmpty }
	grown := func(v *View) { *v = *v.AfterLaunch() }
	kept := []states.Report{{Code: states.DataKept}}
	for _, c := range []struct {
		members, want string
		change        func(*View)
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
		{members: "+++", change: func(v *View) { v.Members[1].At = nil }, want: "no quorum"},
		{members: "+++", change: func(v *View) { v.Here.Members.Known.Is = states.No }, want: "no quorum"},
		{members: "l+--", change: func(v *View) { empty(v); v.Here.At = noon.Add(-time.Minute) }, want: "only copy"},
		{members: "+++", change: func(v *View) { *v = *v.Without("i-2") }, want: "no quorum"},
		{members: "+++", change: func(v *View) { v.Members[2].Phase = status.Terminating }, want: "no quorum"},
		{members: "+++", change: func(v *View) { v.Members[2].Phase = status.Launching }, want: "no quorum"},
		{members: "l++-", change: func(v *View) { v.Members[0].Phase = status.Launching }, want: "no quorum"},
		{members: "+++", change: locked, want: "upgrade lock"},
		{members: "+++", change: func(v *View) { v.Here.Reports = kept }, want: "only copy"},
		{members: "+++", change: func(v *View) { grown(v); v.Here.Reports = kept }, want: "only copy"},
		{members: "-++", want: "data_kept", change: func(v *View) { // the last status of a dead daemon
			v.Here.Instance, v.sent = "i-1", []status.Status{{Instance: "i-0", At: noon.Add(-time.Hour), Reports: kept}}
		}},
	} {
		v := viewOf(c.members)
		if c.change != nil {
			c.change(v)
		}
		got := v.MayLose("i-0").Objection
		if (got == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(got), c.want) {
			t.Errorf("%q: got the objection %v, want %q", c.members, got, c.want)
		}
	}
}
