package events

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

const (
	// InMemory is the number of events that a daemon keeps.
	InMemory = 100
	// repeatAfter is the time in which the same command is no news. Decisions repeat it until it has succeeded.
	repeatAfter = time.Minute
)

// Recorder derives events from the turns of one daemon. Only the control loop may use it.
type Recorder struct {
	Version string      // of the daemon
	Emit    func(Event) // must not block; may be nil

	latest  []Event // replaced and never changed, because snapshots share it
	started bool
	exited  time.Time
	reports []standing
	outcomes

	rejections map[string]time.Time // when each cause last became an event
}

// Turned records the events of a turn, and returns the latest ones, the oldest first.
func (r *Recorder) Turned(f *states.Observation, d *states.Decision) []Event {
	if !r.started && f.Self.ID != "" {
		r.started = true
		r.add(f, Event{Kind: Instance, What: "daemon " + r.Version + " started at " + f.Self.Address})
	}
	if p := &f.Process; p.Exited.After(r.exited) {
		if r.exited = p.Exited; p.Reason != states.ExitStopped && p.Reason != states.ExitRemoved {
			r.addOnce(f, Event{Kind: Member, What: "etcd exited", Why: p.Detail})
		}
	}
	if d.From != d.To {
		r.transition(f, d)
	}
	r.noteOutcomes(f, d)
	r.noteRejection(f)
	for _, c := range d.Commands {
		if kind, why := kindOf(c, f, d); kind != "" {
			r.addOnce(f, Event{Kind: kind, Code: codeOf(c), What: c.String(), Why: why})
		}
	}
	r.noteReports(f, d.Reports)
	return r.latest
}

func (r *Recorder) transition(f *states.Observation, d *states.Decision) {
	why := strings.Join(d.Because, "; ")
	switch {
	case d.To == states.Leaving:
		r.add(f, Event{Kind: Instance, What: "daemon stopping", Why: why})
	case d.To == states.LeadingHousekeeping:
		r.add(f, Event{Kind: Leader, What: fmt.Sprintf("leads cluster %016x", f.Local().ClusterID)})
	case d.From == states.Joining && d.To == states.Running:
		r.add(f, Event{Kind: Member, What: fmt.Sprintf("joined as voter %x", f.Local().MemberID)})
	}
}

// noteRejection records each cause at a bounded rate, however many clients keep trying.
func (r *Recorder) noteRejection(f *states.Observation) {
	rejected := f.RejectedClient()
	if last, known := r.rejections[rejected.Why]; rejected.Why == "" || known && rejected.At.Sub(last) < states.RejectionLasts {
		return
	}
	if r.rejections == nil {
		r.rejections = map[string]time.Time{}
	}
	r.rejections[rejected.Why] = rejected.At
	r.add(f, Event{Kind: Client, What: "the client at " + rejected.From + " cannot connect", Why: rejected.Why})
}

// kindOf returns no kind for a routine command, and no reason for one whose text has it.
func kindOf(c states.Command, f *states.Observation, d *states.Decision) (kind Kind, why string) {
	switch c := c.(type) {
	case states.RemoveMember, states.SetAsideData, states.ShedClients, states.AdmitClients:
		return Member, ""
	case states.ReplaceInstance, states.AbandonLaunch, states.RebootInstances:
		return Instance, ""
	case states.CompleteHook:
		if c.Abandon {
			return Instance, ""
		}
	case states.MoveLeader:
		return Leader, d.Why
	case states.StopForUpgrade, states.ReleaseUpgradeLock, states.UseKey:
		return Upgrade, ""
	case states.HaltUpgrade:
		return Upgrade, d.Why
	case states.RecordMigration:
		return Cluster, ""
	case states.Disarm, states.RaiseCorrupt:
		return Cluster, d.Why
	case states.RestoreData:
		if !c.Stage {
			return Restore, causeOf(&f.Claim.Record)
		}
	}
	return "", ""
}

func codeOf(c states.Command) Code {
	hook, isHook := c.(states.CompleteHook)
	if _, isAbandoned := c.(states.AbandonLaunch); isAbandoned || (isHook && hook.Abandon) {
		return LaunchFailed
	}
	return ""
}

// causeOf returns why the claim orders a restore.
func causeOf(claim *states.ClaimRecord) string {
	switch {
	case !claim.IsAutomatic():
		return "ordered by an operator"
	case claim.Restore.Kept:
		return "automatic: the quorum was permanently lost"
	}
	return "automatic: no member is left"
}

func (r *Recorder) addOnce(f *states.Observation, e Event) {
	repeats := func(old Event) bool { return old.What == e.What && f.Now.Sub(old.Time).Abs() < repeatAfter }
	if !slices.ContainsFunc(r.latest, repeats) {
		r.add(f, e)
	}
}

func (r *Recorder) add(f *states.Observation, e Event) {
	e.Time, e.Instance = cmp.Or(e.Time, f.Now).UTC(), f.Self.ID
	r.latest = slices.Concat(r.latest[max(0, len(r.latest)-InMemory+1):], []Event{e})
	if r.Emit != nil {
		r.Emit(e)
	}
}
