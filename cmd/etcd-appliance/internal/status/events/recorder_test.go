package events

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

func TestRecorder_RecordsEachChangeOnce(t *testing.T) {
	got := ""
	r := Recorder{Version: "1", Emit: func(e Event) { got += fmt.Sprintf("%s: %s\n", e.Kind, e.Text()) }}
	f := states.Observation{Self: states.Self{ID: "i-a", Address: "10.0.0.1"}}
	f.Claim.Record.Token = "t-auto"
	remove := []states.Command{states.RemoveMember{ID: 0xb, Name: "i-b", Why: "terminated"}, states.PublishDNS{}}
	for _, d := range []states.Decision{
		{Commands: remove, Reports: []states.Report{{Code: states.ArchiveBehind, Text: "1m"}}},
		{Commands: remove, Reports: []states.Report{{Code: states.ArchiveBehind, Text: "2m"}}},
		{Commands: []states.Command{states.RestoreData{Clusters: []uint64{7}, Stage: true}}},
		{Commands: []states.Command{states.RestoreData{Clusters: []uint64{7}}}, Reports: []states.Report{{Code: states.DataLost}}}, // it does not last
		{From: states.Running, To: states.Leaving, Because: []string{"spot interruption"}},
	} {
		f.Now = f.Now.Add(settleTime)
		r.Turned(&f, &d)
	}
	const want = `instance: daemon 1 started at 10.0.0.1
member: remove member b (i-b): terminated
raised: archive_behind: 2m
cleared: archive_behind
restore: restore the data of cluster 7 from the archive (automatic: no member is left)
instance: daemon stopping (spot interruption)
`
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestPrintable_ReplacesControlCharacters(t *testing.T) {
	if got := Printable("odd\x1b\a\u202ename"); got != "odd   name" {
		t.Errorf("%q", got)
	}
}

func TestRecorder_TellsOutcomeOfLoss(t *testing.T) {
	got := ""
	r := Recorder{started: true, Emit: func(e Event) { got += e.Time.Format("04:05 ") + e.Text() + "\n" }}
	f := states.Observation{Self: states.Self{ID: "i-a", Address: "10.0.0.1"}, Now: time.Unix(0, 0), DNS: states.DNS{Configured: true}}
	d := states.Decision{From: states.Running, To: states.Running}
	for _, change := range []func(){
		func() {
			f.Claim.Record = states.ClaimRecord{State: states.ClaimFormed, Members: []states.ClaimMember{{ID: "i-a", Address: "10.0.0.1"}, {ID: "i-b", Address: "10.0.0.2"}}}
			f.Disk.Joined, f.Service = true, states.Service{Unserved: f.Now, Others: []states.Probe{{Address: "10.0.0.2", Serves: states.No}}}
		},
		func() {},
		func() {
			f.Claim.Record, f.Disk = states.ClaimRecord{State: states.ClaimPending, Token: "t-auto"}, states.Disk{Restored: true, Token: "t-auto"}
			f.Archive = states.Archive{Restored: 42, Replaced: 7, RestoredUpTo: time.Unix(5, 0)}
		},
		func() {
			f.Cluster.Local, f.Service = states.Local{Answers: states.Yes, MemberID: 1, Leader: 1}, states.Service{}
			d.From, d.To = states.LeadingHousekeeping, states.LeadingHousekeeping
		},
		func() { f.DNS.Records = []states.Record{{Type: "A", Values: []string{"10.0.0.1"}}} },
		func() {},
	} {
		f.Now = f.Now.Add(outageAfter)
		change()
		r.Turned(&f, &d)
	}
	const want = `00:10 clients cannot write: no member serves
00:30 replaces cluster 0000000000000007, without the data of i-b
00:30 restored revision 42, which was archived at 1970-01-01 00:00:05 UTC
00:50 clients can write again
`
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestRecorder_TellsWhenTotalLossWasFound(t *testing.T) {
	r := Recorder{started: true}
	f := states.Observation{Now: time.Unix(100, 0), Service: states.Service{Unserved: time.Unix(90, 0)}}
	d := states.Decision{From: states.Bootstrapping, To: states.Bootstrapping}
	r.Turned(&f, &d)
	f.Now = f.Now.Add(time.Minute) // until now the members may have served
	f.Claim.Record.Members = []states.ClaimMember{{ID: "i-b", Address: "10.0.0.2"}}
	f.Group.Down = []string{"i-b"}
	r.Turned(&f, &d)
	f.Now = f.Now.Add(time.Minute)
	f.Service, f.Disk, f.Archive = states.Service{}, states.Disk{Restored: true, Token: "t-auto"}, states.Archive{Restored: 42, RestoredUpTo: time.Unix(5, 0)}
	first := r.Turned(&f, &d)[0]
	if first.Time.Unix() != 160 || !strings.HasPrefix(first.What, "clients cannot write") {
		t.Errorf("the first event is %+v", first)
	}
	if !strings.Contains(first.Why, "1970-01-01 00:00:05 UTC") {
		t.Errorf("the event does not say how early the outage can have begun: %+v", first)
	}
}

func TestRecorder_TellsWhenAbandonedMembersFellSilent(t *testing.T) {
	r := Recorder{started: true}
	f := states.Observation{Now: time.Unix(100, 0), Disk: states.Disk{Joined: true}, Service: states.Service{Unserved: time.Unix(60, 0)}}
	d := states.Decision{From: states.Running, To: states.Running}
	r.Turned(&f, &d)
	f.Now = f.Now.Add(time.Hour)
	f.Service, f.Disk, f.Archive = states.Service{}, states.Disk{Restored: true, Token: "t"}, states.Archive{Restored: 42}
	list := r.Turned(&f, &d)
	if !slices.ContainsFunc(list, func(e Event) bool { return strings.Contains(e.Why, "since 1970-01-01 00:01:00 UTC") }) {
		t.Errorf("no event has the start of the outage: %+v", list)
	}
}

func TestRecorder_ClaimsAnOutageOnlyForTheTimeInWhichItIsProven(t *testing.T) {
	const cutOff = "01:00 reaches no quorum, and cannot tell whether clients do\n"
	for name, c := range map[string]struct {
		later func(*states.Observation)
		want  string
	}{
		"the others are terminated": {func(f *states.Observation) { f.Group.Down = []string{"i-b", "i-c"} }, cutOff + "07:00 clients cannot write: no member serves\n"},
		"the partition ends":        {func(f *states.Observation) { f.Service = states.Service{Here: true} }, cutOff + "07:00 reaches a quorum again\n"},
	} {
		got := ""
		r := Recorder{started: true, Emit: func(e Event) { got += e.Time.Format("04:05 ") + e.Text() + "\n" }}
		f := states.Observation{Self: states.Self{ID: "i-a", Address: "10.0.0.1"}, Disk: states.Disk{Joined: true}}
		f.Service.Unserved = time.Unix(60, 0)
		f.Claim.Record.Members = []states.ClaimMember{{ID: "i-a", Address: "10.0.0.1"}, {ID: "i-b", Address: "10.0.0.2"}, {ID: "i-c", Address: "10.0.0.3"}}
		for second := int64(60); second < 10*60; second++ {
			f.Now = time.Unix(second, 0)
			if second == 7*60 {
				c.later(&f)
			}
			r.Turned(&f, &states.Decision{})
		}
		if got != c.want {
			t.Errorf("%s: got\n%swant\n%s", name, got, c.want)
		}
	}
}

func TestRecorder_BoundsRejectedClients(t *testing.T) {
	var r Recorder
	var events []Event
	f := &states.Observation{Now: time.Unix(1e9, 0)}
	f.Group.Instances = []states.Instance{{ID: "i-b", Address: "10.0.0.2"}}
	for second := range 15 * 60 {
		f.Now = f.Now.Add(time.Second)
		f.Process.Rejected = []states.Rejection{{From: "10.9.0.1", Why: "expired"}, {From: "10.9.0.2", Why: "other CA"}, {From: "10.0.0.2", Why: "a daemon"}}[second%3]
		f.Process.Rejected.At = f.Now
		events = r.Turned(f, &states.Decision{})
	}
	var got []string
	for _, e := range events {
		got = append(got, e.Why)
	}
	if want := []string{"expired", "other CA", "expired", "other CA"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
