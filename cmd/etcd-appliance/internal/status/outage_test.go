package status

import (
	"context"
	"encoding/json"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

var (
	giveUp    = remedy(states.Abandon, "i-c")
	giveUpAll = remedy(states.AbandonAll, "i-d")
)

func remedy(action states.Action, instance string) Remedy {
	return Remedy{Action: action, Instance: instance, Text: states.Remedy{Action: action, Instance: instance}.String()}
}

func (s Status) reporting(code states.Code, text string, r Remedy) Status {
	r.Report = code
	s.Reports = append(slices.Clone(s.Reports), states.Report{Code: code, Text: text})
	s.Remedies = append(slices.Clone(s.Remedies), r)
	return s
}

func statusOf(o *states.Observation, state states.State) Status {
	b := newBoard()
	b.Now = func() time.Time { return o.Now }
	b.turn(o, &states.Decision{To: state})
	return b.Status(b.Latest())
}

// survivor returns the status of i-c, which has reached no other member for five minutes.
func survivor() Status {
	o, since := following(), noon.Add(-5*time.Minute)
	o.Self = states.Self{ID: "i-c", Address: "10.0.0.3"}
	o.Cluster.Local.MemberID, o.Cluster.Local.Leader = 0xa3, 0
	o.Cluster.Known, o.Cluster.Lost = states.No, since
	o.Service = states.Service{At: noon, Stuck: since, Leaderless: true, Unserved: since}
	return statusOf(o, states.Running)
}

// newcomer returns the status of an instance without data. For two minutes it has reached a member
// that serves, or none.
func newcomer(id string, reaches bool) Status {
	s := statusOf(&states.Observation{Now: noon.Add(-5 * time.Second), Self: states.Self{ID: id}, Disk: states.Disk{State: states.DiskEmpty}}, states.Joining)
	if reaches {
		s.Clients.Served.Is = states.Yes
	} else {
		s.Clients.Unserved = new(noon.Add(-2 * time.Minute))
	}
	return s
}

// twoMarked returns a group that has launched i-d and i-e for i-a and i-b.
func twoMarked() *Cloud {
	s := newScene()
	s.launch("i-d", Launching, 3*time.Minute)
	s.launch("i-e", Launching, 3*time.Minute)
	s.cloud.Marked = []string{"i-a", "i-b"}
	return &s.cloud
}

// everyWay returns the surveys from CloudWatch, and from each daemon.
func everyWay(cloud *Cloud, all ...Status) map[string]*Survey {
	surveys := map[string]*Survey{"CloudWatch": Remote(all, cloud, noon)}
	for i := range all {
		v := &Survey{Here: all[i], At: noon}
		for j := range all {
			if j != i {
				v.Others = append(v.Others, Agent{Instance: all[j].Instance, Status: &all[j]})
			}
		}
		v.merge()
		v.judge()
		surveys[all[i].Instance] = v
	}
	return surveys
}

// summary returns the lines above the table.
func summary(v *Survey) string {
	text, _, _ := strings.Cut(v.Screen(noon), "\n\n")
	return text
}

func wantCutOff(t *testing.T, from string, v *Survey) {
	t.Helper()
	if v.Verdict.Grade != Warn || v.Healthy || !regexp.MustCompile(`i-c(, i-e are| is) cut off`).MatchString(v.Verdict.Cause) || replacesCluster.MatchString(summary(v)) {
		t.Errorf("from %s:\n%s", from, summary(v))
	}
}

func TestOutage_IsRefutedByWhatAnyDaemonSees(t *testing.T) {
	ofLaterRelease := Remedy{Action: "give_up", Instance: "i-c", Text: "Run `etcd-appliance recover --give-up` on i-c."}
	lost := survivor().reporting(states.QuorumLost, "quorum lost: i-c has the newest data", ofLaterRelease)
	for _, code := range []states.Code{states.QuorumLost, states.BootstrapBlocked, states.AllLost} {
		blind := newcomer("i-e", false).reporting(code, "run etcd-appliance restore --cluster", giveUpAll)
		for from, v := range everyWay(twoMarked(), lost, newcomer("i-d", true), blind) {
			wantCutOff(t, from+" with "+string(code), v)
		}
	}
}

// The daemon of a member that runs out of memory can stall with it, and leave a status that shows service.
func TestOutage_IsNotRefutedByAStalledDaemon(t *testing.T) {
	for _, c := range []struct {
		age    time.Duration
		served states.Fact // as the survivor finds it
		want   string
	}{
		{5 * time.Second, states.Unknown, "The cluster serves clients"},
		{25 * time.Second, states.Unknown, "The cluster served clients 25s ago"},
		{50 * time.Second, states.Unknown, "cannot tell whether clients can"},
		{5 * time.Second, states.No, "Clients cannot write"},
	} {
		lost, stalled := survivor(), newcomer("i-d", true)
		lost.Clients.Served.Is, stalled.At = c.served, noon.Add(-c.age)
		if v := Remote([]Status{lost, stalled}, twoMarked(), noon); !strings.Contains(v.Verdict.Cause, c.want) {
			t.Errorf("after %s: got %q, want %q", c.age, v.Verdict.Cause, c.want)
		}
	}
}

func TestSuspension_IsShownAsAWSHasIt(t *testing.T) {
	suspended := states.Report{Code: states.GroupSuspended, Text: "Launch is suspended"}
	leader := statusOf(leading(), states.LeadingHousekeeping)
	for name, c := range map[string]struct {
		sent    Status
		inAWS   []states.Report
		isShown bool
	}{
		"before the leader has noticed": {leader, []states.Report{suspended}, true},
		"after it was resumed":          {leader.reporting(suspended.Code, suspended.Text, remedy(states.Correct, "")), nil, false},
		"without a current status":      {Status{Instance: "i-a", At: noon.Add(-time.Hour)}, []states.Report{suspended}, true},
	} {
		cloud := newScene().cloud
		cloud.Suspension = c.inAWS
		v := Remote([]Status{c.sent}, &cloud, noon)
		if isShown := strings.Contains(strings.Join(v.Problems, "\n"), suspended.Text); isShown != c.isShown {
			t.Errorf("%s: the problems are %q", name, v.Problems)
		}
	}
}

func TestOutage_IsNotRefutedByWhatADaemonSawBefore(t *testing.T) {
	lost, early := survivor(), newcomer("i-d", true)
	lost.Clients.Unserved, early.At = new(noon.Add(-20*time.Second)), noon.Add(-25*time.Second)
	if v := Remote([]Status{lost, early}, twoMarked(), noon); v.Verdict.Grade != Bad {
		t.Error(summary(v))
	}
}

func TestOutage_IsRefutedByADaemonThatOnlyCloudWatchHears(t *testing.T) {
	lost := survivor().reporting(states.QuorumLost, "quorum lost: i-c has the newest data", giveUp)
	lost.Members.List, lost.Group.Instances = lost.Members.List[2:], nil // so that it sends no request
	sent := []Status{newcomer("i-d", true)}
	s := &Surveyor{Client: http.DefaultClient, Limit: time.Minute, Sent: func(context.Context) []Status { return sent }}
	wantCutOff(t, "the instance", s.around(t.Context(), lost, ""))

	relayed := surveyOf(lost)
	relayed.Add(twoMarked(), sent)
	wantCutOff(t, "a laptop", relayed)

	later := newcomer("i-d", false)
	later.At = noon
	if relayed.Add(twoMarked(), append(sent, later)); relayed.Verdict.Grade != Bad {
		t.Errorf("after i-d has lost them too:\n%s", summary(relayed))
	}
}

func TestOutage_IsRefutedByAQuorumReadOfARelayedSurvey(t *testing.T) {
	v := surveyOf(survivor().reporting(states.QuorumLost, "quorum lost: i-c has the newest data", giveUp))
	v.At = noon.Add(time.Second)
	(&Surveyor{Etcd: servers{stalled: "http://10.0.0.3:2379"}, Limit: time.Minute, ChecksAll: true}).askServers(t.Context(), v.Members, v.At)
	text, err := json.Marshal(v)
	var relayed Survey
	if err != nil || json.Unmarshal(text, &relayed) != nil {
		t.Fatal(err)
	}
	relayed.Add(twoMarked(), nil)
	wantCutOff(t, "a laptop", &relayed)
}

func TestOutage_OtherAdviceKeepsAClusterThatServes(t *testing.T) {
	stray := newcomer("i-e", false).reporting(states.ForeignData, "the data is another cluster's", remedy(states.Recover, ""))
	v := Remote([]Status{statusOf(leading(), states.LeadingHousekeeping), stray}, running("i-a i-e"), noon)
	if v.Verdict.Report != states.ForeignData || replacesCluster.MatchString(summary(v)) {
		t.Error(summary(v))
	}
}

func TestOutage_ShowsTheReportThatSaysWhatToDo(t *testing.T) {
	check, wait := remedy(states.CheckOthers, ""), remedy(states.Wait, "")
	const recovers, restores = "`etcd-appliance recover --abandon-unreachable`.", "`etcd-appliance restore --cluster --abandon-unreachable --instance i-d`."
	for name, c := range map[string]struct {
		survivor, d, e Remedy // no action: it has no daemon
		by, want       string
	}{
		"the survivor knows":           {giveUp, check, check, "i-c", recovers},
		"a replacement knows too":      {giveUp, giveUpAll, wait, "i-c", recovers},
		"only a replacement knows":     {check, check, giveUp, "i-e", recovers},
		"the survivor waits":           {wait, giveUp, check, "i-c", "Wait"},
		"a replacement hopes":          {check, wait, wait, "i-c", "Check the other"},
		"a replacement would restore":  {check, giveUpAll, check, "i-c", "Check the other"},
		"it would replace a survivor":  {check, remedy(states.Terminate, "i-c"), check, "i-c", "Check the other"},
		"it would reboot a survivor":   {check, remedy(states.Revive, "i-c"), check, "i-c", "Check the other"},
		"there is no survivor":         {Remedy{}, giveUpAll, check, "i-d", restores},
		"another replacement is later": {Remedy{}, giveUpAll, wait, "i-d", restores},
	} {
		all := []Status{
			newcomer("i-e", false).reporting(states.BootstrapBlocked, "text of i-e", c.e),
			newcomer("i-d", false).reporting(states.BootstrapBlocked, "text of i-d", c.d),
		}
		if c.survivor.Action != "" {
			all = append(all, survivor().reporting(states.QuorumLost, "quorum lost: text of i-c", c.survivor))
		}
		for from, v := range everyWay(twoMarked(), all...) {
			r := v.Verdict.Remedy
			isRight := r != nil && strings.Contains(r.Elsewhere(), c.want) && strings.Contains(v.Verdict.Cause, "text of "+c.by)
			if !isRight || v.Verdict.Title != "Cluster unreachable" || strings.Contains(summary(v), "In progress") {
				t.Errorf("%s, from %s: want the report of %s, and %s\n%s", name, from, c.by, c.want, summary(v))
			}
		}
	}
}

func TestPage_BeginsItsAdviceWithTheRemedyForALaptop(t *testing.T) {
	v := surveyOf(survivor().reporting(states.QuorumLost, "quorum lost: i-c has the newest data", giveUp))
	if got, want := v.advice(), "run `etcd-appliance recover releaseetcd --abandon-unreachable`.\n\n"; !strings.Contains(got, want) {
		t.Errorf("%q, want %q first", got, want)
	}
	v.Verdict.Remedy = new(remedy(states.Replace, "x; reboot"))
	if got := v.advice(); strings.Contains(got, "x; reboot") {
		t.Errorf("a member's name is offered to a shell: %q", got)
	}
}

func TestRemote_CountsNoHealthThatMayHaveEnded(t *testing.T) {
	all := []string{"i-a", "i-b", "i-c"}
	age := func(s *scene, age time.Duration) {
		for _, id := range all {
			s.sentAgo(id, age)
		}
	}
	findsNone := func(s *scene) {
		s.launch("i-d", Launching, 2*time.Minute)
		s.facts["i-d"] = &states.Observation{Now: noon, Self: states.Self{ID: "i-d"}, Service: states.Service{Unserved: noon.Add(-15 * time.Second)}}
	}
	for name, c := range map[string]struct {
		change  func(*scene)
		healthy int
		screen  string
	}{
		"marked, and replaced since": {func(s *scene) { s.cloud.Marked = all; s.launch("i-d", Launching, time.Second) }, 0, `^No current status.*marked i-a unhealthy`},
		"marked, and late":           {func(s *scene) { s.cloud.Marked = all; age(s, 50*time.Second) }, 0, `^No current status`},
		"marked, and heard since":    {func(s *scene) { s.cloud.Marked = all; s.launch("i-d", Launching, time.Minute) }, 3, `^Adding a member. 3 of 3`},
		"only the leader is marked":  {func(s *scene) { s.cloud.Marked = all[:1]; s.launch("i-d", Launching, time.Second) }, 2, `^Needs attention. The group has marked i-a`},
		"late, and not reached":      {func(s *scene) { age(s, 50*time.Second); findsNone(s) }, 0, `^Cluster unreachable`},
		"marked, and not reached": {func(s *scene) {
			s.cloud.Marked = all
			findsNone(s)
			s.facts["i-d"].Service.Unserved, s.cloud.Group.instance("i-d").Launched = noon, &noon
		}, 0, `^Cluster unreachable.*marked i-a unhealthy`},
		"in time, and not reached": {findsNone, 3, `^Adding a member. 3 of 3`},
		"all are shutting down":    {func(s *scene) { s.cloud.ShuttingDown = all }, 0, `^No current status.*i-a is shutting down`},
	} {
		s := newScene()
		c.change(s)
		v := s.survey()
		if got := countOf(v.Members).healthy; got != c.healthy || !regexp.MustCompile("(?s)"+c.screen).MatchString(summary(v)) {
			t.Errorf("%s: %d are healthy, want %d and %s\n%s", name, got, c.healthy, c.screen, summary(v))
		}
	}
}

func TestVerdict_ReportOfANonVoterComesWithTheVotersHealth(t *testing.T) {
	for code, want := range map[states.Code]string{
		states.EtcdCrashLoop: "An instance cannot join. 3 of 3 members are healthy. i-d, which is not a voter, reports: bad flag.",
		states.DataKept:      "Data kept. 3 of 3 members are healthy. i-d, which is not a voter, reports: bad flag.",
		states.TwoClusters:   "Two clusters. 3 of 3 members are healthy. i-d, which is not a voter, reports: bad flag.",
	} {
		failing := newcomer("i-d", true).reporting(code, "bad flag", remedy(states.Investigate, ""))
		for from, v := range everyWay(running("i-a i-d"), statusOf(leading(), states.LeadingHousekeeping), failing) {
			if !strings.HasPrefix(summary(v), want) || v.Verdict.Report != code {
				t.Errorf("from %s: want %q\n%s", from, want, summary(v))
			}
		}
	}
}

func TestVerdict_HasNoAdviceForAnAbandonedLaunch(t *testing.T) {
	o := leading()
	o.Cluster.Members = append(o.Cluster.Members, states.Member{ID: 0xd1, Address: "10.0.0.4", Learner: true})
	o.Group.Instances = append(o.Group.Instances, states.Instance{ID: "i-d", Address: "10.0.0.4", InGroup: true, State: states.InstanceRunning})
	failing := newcomer("i-d", true).reporting(states.EtcdCrashLoop, "bad flag", remedy(states.Investigate, ""))
	failing.Terminating = true
	v := everyWay(running("i-a i-d"), statusOf(o, states.LeadingHousekeeping), failing)["i-a"]
	if v.MemberOf("i-d") == nil || v.Verdict.Remedy != nil {
		t.Errorf("want the member i-d, and no remedy:\n%s", v.Screen(noon))
	}
}

func TestVerdict_SaysWhichInstanceIsThisOne(t *testing.T) {
	s := newScene()
	s.facts["i-a"].Cluster.Members[1].Health = states.No
	s.reports["i-b"] = []states.Report{{Code: states.MemberIsolated, Text: "this member cannot serve"}}
	if got, want := summary(s.survey()), "Degraded. i-b reports: this member cannot serve. 2 of 3"; !strings.HasPrefix(got, want) {
		t.Errorf("want %q\n%s", want, got)
	}
}

func TestVerdict_OnAnInstanceTakesNoMajorityThatMayRunForTerminated(t *testing.T) {
	o := following()
	lostAfterLeading(o)
	o.Service.Unserved = noon.Add(-time.Minute)
	for _, i := range []int{0, 2} {
		o.Group.Instances[i].State = states.InstanceTerminated
		o.Group.Instances[i].MayRun = true
	}
	if v := alone(o); v.Verdict.Title != "Cluster unreachable" || strings.Contains(v.Screen(noon), "TERMINATED") {
		t.Error(v.Screen(noon))
	}
}
