package machine_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	cfn "github.com/aws/aws-sdk-go-v2/service/cloudformation"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
)

const (
	sampleEvery = 2 * time.Second
	// statusLag is how long a daemon may take to notice a change and send it. It is below the 30 s
	// of a heartbeat, which a status that merely repeats the last one would need.
	statusLag = 25 * time.Second
	// reportedLag is the lag of the archive from which docs/reports.md promises archive_behind.
	reportedLag = time.Minute
	// meterError is how much a [lagMeter] can miss: one look at the cluster, and its own requests.
	meterError = 10 * time.Second
)

// sample is the output of status --json, as a script reads it.
type sample struct {
	begun, ended time.Time
	code         int

	Healthy  bool
	Problems []string
	Verdict  struct {
		Grade, Title, Cause, Report string
		Remedy                      *struct{ Action, Instance, Text string }
	}
	Members    []struct{ Instance, Role, Health string }
	NonMembers []struct{ ID string }
	Here       daemon
	Others     []struct{ Status daemon }
	Change     struct{ Kind string }
}

// daemon is the status of one daemon.
type daemon struct {
	Instance string
	Members  struct{ Known string }
}

// fact is what the rig has seen itself: the servers, the group, the stack and the archive.
type fact struct {
	*clusterview.View
	stack  string
	lag    time.Duration // how far the archive is behind; 0 in a step without a meter
	steady []string      // the instances that have served in every second since the previous fact
}

// expected is what status must show during a step.
type expected struct {
	titles  string    // a pattern for one of them
	isCalm  bool      // nothing goes wrong
	lasting string    // a pattern for what is still true when the cluster is whole: a report, or a cause without one
	meter   *lagMeter // measures the archive's lag; nil if the step does not check the lag
}

// sampled runs status throughout a step, and then compares each output with the rig's facts. A wrong
// status fails the test of all steps, so that it does not end the next ones.
func (l *laptop) sampled(life *testing.T, step func(*testing.T), want expected) func(*testing.T) {
	return func(t *testing.T) {
		l.settles(t, patience)
		var samples []sample
		var facts []fact
		ctx, stop := context.WithCancel(t.Context())
		var all sync.WaitGroup
		all.Go(func() { facts = l.facts(ctx, want.meter) })
		all.Go(func() { samples = l.samples(ctx, t) })
		defer func() { // also after a failed step, which the samples can explain
			stop()
			all.Wait()
			compare(life, samples, facts, want)
		}()
		step(t)
	}
}

func (l *laptop) facts(ctx context.Context, meter *lagMeter) (facts []fact) {
	client, servers := cfn.NewFromConfig(cloud.AWS(region)), newPulse(l.tls)
	defer servers.close()
	_, _ = l.Wait(ctx, func(v *clusterview.View) error {
		out, err := client.DescribeStacks(ctx, &cfn.DescribeStacksInput{StackName: &l.name})
		var lag time.Duration
		if err == nil && meter != nil {
			lag, err = meter.lag(ctx)
		}
		if err == nil && len(v.Instances) > 0 {
			facts = append(facts, fact{v, string(out.Stacks[0].StackStatus), lag, servers.steady(ctx, v)})
		}
		return errors.New("the step continues")
	})
	return facts
}

func (l *laptop) samples(ctx context.Context, t *testing.T) (samples []sample) {
	for ; ; time.Sleep(sampleEvery) {
		one, cmd := sample{begun: time.Now()}, l.command(ctx, "status", l.name, "--json")
		out, err := cmd.Output()
		if ctx.Err() != nil {
			return samples
		}
		if jsonErr := json.Unmarshal(out, &one); jsonErr != nil {
			t.Errorf("status has printed %q: %v", out, errors.Join(err, jsonErr))
			return samples
		}
		one.ended, one.code = time.Now(), cmd.ProcessState.ExitCode()
		samples = append(samples, one)
	}
}

func compare(t *testing.T, samples []sample, facts []fact, want expected) {
	var last string
	compared, isSeen := 0, false
	for i := range samples {
		s := &samples[i]
		text := fmt.Sprintf("%s, exit code %d: %s. %s %q", s.Verdict.Grade, s.code, s.Verdict.Title, s.Verdict.Cause, s.Problems)
		if s.Verdict.Remedy != nil {
			text += " " + s.Verdict.Remedy.Text
		}
		if text != last {
			t.Logf("%s %s", s.begun.Format(time.TimeOnly), text)
		}
		last, isSeen = text, isSeen || regexp.MustCompile(want.titles).MatchString(s.Verdict.Title)
		recent, during := around(facts, s.begun.Add(-statusLag), s.ended), around(facts, s.begun, s.ended)
		if during == nil {
			continue
		}
		compared++
		for _, lie := range slices.Concat(s.liesAboutAWS(during), s.liesAboutMembers(recent, want)) {
			t.Errorf("%s: %s", s.begun.Format(time.TimeOnly), lie)
		}
	}
	t.Logf("%d of %d samples are compared with %d facts", compared, len(samples), len(facts))
	serving, steady := 0, 0
	for _, f := range facts {
		serving, steady = serving+len(f.serving()), steady+len(f.steady)
	}
	t.Logf("a server that served had not paused in %d of %d cases", steady, serving)
	if steady == 0 {
		t.Error("no server was steady, so a false claim of an unhealthy member would pass")
	}
	if want.meter != nil && len(facts) > 0 {
		worst := slices.MaxFunc(facts, func(a, b fact) int { return cmp.Compare(a.lag, b.lag) })
		t.Logf("the archive was up to %s behind, at %s", worst.lag.Round(time.Second), worst.Begun.Format(time.TimeOnly))
	}
	if !isSeen || compared < len(samples)/2 {
		t.Errorf("want the title %s, and facts for most samples", want.titles)
	}
}

// around returns the facts from the last one before a period to the first one after it. It returns
// nil if one of these is missing.
func around(facts []fact, from, to time.Time) []fact {
	first := slices.IndexFunc(facts, func(f fact) bool { return f.Ended.After(from) })
	last := slices.IndexFunc(facts, func(f fact) bool { return f.Begun.After(to) })
	if first < 2 || last < 0 {
		return nil
	}
	return facts[first-2 : last+1] // the stack is read after the view has ended
}

func always(facts []fact, holds func(fact) bool) bool {
	return len(facts) > 0 && !slices.ContainsFunc(facts, func(f fact) bool { return !holds(f) })
}

func (f fact) isUpdating() bool {
	return strings.HasPrefix(f.stack, "UPDATE_") && strings.HasSuffix(f.stack, "_IN_PROGRESS")
}

func (f fact) serving() (ids []string) {
	for _, i := range f.Instances {
		if i.Etcd.Serves {
			ids = append(ids, i.ID)
		}
	}
	return ids
}

// liesAboutAWS allows no lag, because status reads AWS itself.
func (s *sample) liesAboutAWS(facts []fact) (lies []string) {
	if s.Healthy != (s.code == 0) {
		lies = append(lies, "the exit code contradicts the field healthy")
	}
	if s.Healthy && always(facts, fact.isUpdating) {
		lies = append(lies, "it exits with 0 before the stack's update has ended")
	}
	for state, kind := range map[string]string{"UPDATE_IN_PROGRESS": "update", "UPDATE_ROLLBACK_IN_PROGRESS": "rollback"} {
		if always(facts, func(f fact) bool { return f.stack == state }) && s.Change.Kind != kind {
			lies = append(lies, "it does not show the "+kind)
		}
		if always(facts, func(f fact) bool { return strings.HasSuffix(f.stack, "_COMPLETE") }) && s.Change.Kind == kind {
			lies = append(lies, "there is no "+kind)
		}
	}
	for _, i := range facts[0].Instances {
		is := func(state string) bool {
			return always(facts, func(f fact) bool { now, _ := f.Instance(i.ID); return strings.HasPrefix(now.Lifecycle, state) })
		}
		if (is("InService") || is("Pending")) && s.Verdict.Grade != "bad" && s.Verdict.Title != "No leader" && !s.lists(i.ID) {
			lies = append(lies, "it omits "+i.ID)
		}
		if r := s.Verdict.Remedy; is("Terminat") && r != nil && r.Instance == i.ID {
			lies = append(lies, "its advice concerns "+i.ID+", which is being terminated")
		}
	}
	return lies
}

// lists reports whether the output shows an instance. A daemon's status counts only while the member
// list is unknown, because nothing can tell members from other instances then.
func (s *sample) lists(id string) bool {
	hasDaemon := s.Here.Instance == id ||
		slices.ContainsFunc(s.Others, func(o struct{ Status daemon }) bool { return o.Status.Instance == id })
	return slices.ContainsFunc(s.Members, func(m struct{ Instance, Role, Health string }) bool { return m.Instance == id }) ||
		slices.Contains(s.NonMembers, struct{ ID string }{id}) ||
		(hasDaemon && s.Here.Members.Known != "yes")
}

// liesAboutMembers returns what has been untrue in all recent facts.
func (s *sample) liesAboutMembers(facts []fact, want expected) (lies []string) {
	lie := func(isClaimed bool, isRefuted func(fact) bool, text string) {
		if isClaimed && always(facts, isRefuted) {
			lies = append(lies, text)
		}
	}
	isHidden := s.Verdict.Title == "Approval pending" // that member listens only on its own instance
	for _, m := range s.Members {
		isDown := func(f fact) bool { return !slices.Contains(f.serving(), m.Instance) }
		lie(m.Health == "yes" && m.Role != "learner" && !isHidden, isDown, m.Instance+" is not healthy")
		lie(m.Health == "no", func(f fact) bool { return slices.Contains(f.steady, m.Instance) }, m.Instance+" is healthy")
	}
	isBad := s.Verdict.Grade == "bad"
	lie(isBad, func(f fact) bool { return len(f.serving()) > 0 }, "clients are served")
	// "No leader" is only a warning, but says that clients cannot write.
	lie(!isBad && s.Verdict.Title != "No leader", func(f fact) bool { return len(f.serving()) == 0 }, "no client is served")
	lie(s.Healthy, func(f fact) bool { return len(f.serving()) != 3 }, "the cluster is not whole")
	lasts := want.lasting != "" && regexp.MustCompile(want.lasting).MatchString(cmp.Or(s.Verdict.Report, s.Verdict.Cause))
	claimsLag := want.meter != nil && s.Verdict.Report == "archive_behind"
	lie(claimsLag, func(f fact) bool { return f.lag < reportedLag-meterError }, "the archive is not behind")
	lie(s.Healthy, func(f fact) bool { return f.lag > reportedLag }, "the archive is behind")
	lie(!s.Healthy && !lasts && !claimsLag, func(f fact) bool {
		return !f.isUpdating() && f.Settled(3) == nil &&
			!slices.ContainsFunc(f.Instances, func(i clusterview.Instance) bool { return i.Lifecycle != "" && i.Lifecycle != "InService" })
	}, "the cluster is whole")
	// A busy host can make a member miss a probe, and then the rig may see that too.
	isAlarmed := isBad || s.Verdict.Grade == "warn" || s.Verdict.Remedy != nil
	lie(want.isCalm && isAlarmed, func(f fact) bool {
		return !slices.ContainsFunc(f.InService(), func(i clusterview.Instance) bool { return !i.Etcd.Serves })
	}, "nothing is wrong")
	return lies
}
