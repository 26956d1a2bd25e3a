package events

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// outageAfter is longer than an election.
const outageAfter = 10 * time.Second

// outcomes is what a [Recorder] remembers to tell what has happened to the data and the clients.
type outcomes struct {
	members  []states.ClaimMember // of the last cluster that is known to have formed
	founding string               // why this daemon tries to start a cluster, until it does
	restored string               // the token of the last restore whose result was recorded
	isDown   bool                 // this daemon has found no member that serves, since it last found one
	proven   time.Time            // since when it knows that none does; zero while it does not
	cutOff   time.Time            // the time of the event that it reaches no quorum; zero after one that it does again
	unserved bool                 // clients could not write, and no event has said that they can again
}

func (r *Recorder) noteOutcomes(f *states.Observation, d *states.Decision) {
	claim := &f.Claim.Record
	if claim.State == states.ClaimFormed {
		r.members = claim.Members
	}
	if d.To == states.Bootstrapping && d.From != d.To {
		r.founding = strings.Join(d.Because, "; ")
	}
	if r.founding != "" && slices.ContainsFunc(d.Commands, formsCluster) { // several instances can try, and one gets the claim
		e := Event{Kind: Cluster, What: "starts a new cluster", Why: r.founding}
		if len(r.members) > 0 {
			e.Code = ClusterReplaced
		}
		r.add(f, e)
		r.founding = ""
	}
	if f.Archive.Restored != 0 && f.Disk.Restored && f.Disk.Token != r.restored {
		if !r.unserved && r.isDown { // after a total loss no member is left to record it
			e := Event{Time: r.proven, Kind: Cluster, Code: OutageBeforeRestore, What: "clients cannot write: no member serves, since this time or earlier"}
			switch lastWrite := f.Archive.RestoredUpTo; {
			case !r.cutOff.IsZero():
				e.Why = "this instance has reached no quorum since " + r.cutOff.UTC().Format(time.DateTime) + " UTC"
			case !lastWrite.IsZero():
				e.Why = "the outage can have begun as early as the last archived write, at " + lastWrite.UTC().Format(time.DateTime) + " UTC"
			}
			r.add(f, e)
		}
		r.restored, r.unserved, r.cutOff = f.Disk.Token, true, time.Time{}
		r.noteRestore(f)
	}
	r.noteService(f, d)
}

// noteService records an outage. Silent members may serve clients behind a partition, so it says
// that clients cannot write only for the time in which that is proven.
func (r *Recorder) noteService(f *states.Observation, d *states.Decision) {
	served, since := f.Served(), f.Service.Unserved
	r.isDown = served != states.Yes && (r.isDown || !since.IsZero())
	if served == states.No {
		r.proven = cmp.Or(r.proven, f.Now)
	} else {
		r.proven = time.Time{}
	}
	isNews := !r.unserved && f.Disk.Joined && !since.IsZero()
	switch {
	case isNews && served == states.No && f.Now.Sub(r.proven) >= outageAfter:
		r.unserved, r.cutOff = true, time.Time{}
		r.add(f, Event{Time: r.proven, Kind: Cluster, What: "clients cannot write: no member serves"})
	case isNews && served == states.Unknown && r.cutOff.IsZero() && f.Now.Sub(since) >= outageAfter:
		r.cutOff = since
		r.add(f, Event{Time: since, Kind: Cluster, What: "reaches no quorum, and cannot tell whether clients do"})
	case !r.cutOff.IsZero() && served == states.Yes:
		r.cutOff = time.Time{}
		r.add(f, Event{Kind: Cluster, What: "reaches a quorum again"})
	case r.unserved && f.Local().Serves() && served == states.Yes && isReachable(f, d):
		if r.unserved = false; d.To == states.LeadingHousekeeping {
			r.add(f, Event{Kind: Cluster, What: "clients can write again"})
		}
	}
}

func formsCluster(c states.Command) bool {
	start, isStart := c.(states.StartEtcd)
	restore, isRestore := c.(states.RestoreData)
	return isStart && start.State == states.ClusterNew || isRestore && !restore.Stage
}

// isReachable reports whether clients can find the cluster, as far as this daemon knows. Only the leader reads DNS.
func isReachable(f *states.Observation, d *states.Decision) bool {
	if d.To != states.LeadingHousekeeping || !f.DNS.Configured {
		return true
	}
	return slices.ContainsFunc(f.DNS.Records, func(r states.Record) bool { return r.Type == "A" && slices.Contains(r.Values, f.Self.Address) })
}

// noteRestore records what is lost, and the recovery point.
func (r *Recorder) noteRestore(f *states.Observation) {
	var lost []string
	for _, m := range r.members {
		if m.ID != f.Self.ID {
			lost = append(lost, m.ID)
		}
	}
	if f.Claim.Record.IsAutomatic() && len(lost) > 0 {
		r.add(f, Event{Kind: Restore, What: fmt.Sprintf("replaces cluster %016x, without the data of %s", f.Archive.Replaced, strings.Join(lost, ", "))})
	}
	point := fmt.Sprintf("restored revision %d", f.Archive.Restored)
	if at := f.Archive.RestoredUpTo; !at.IsZero() {
		point += ", which was archived at " + at.UTC().Format(time.DateTime) + " UTC"
	}
	r.add(f, Event{Kind: Restore, What: point})
}
