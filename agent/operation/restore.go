package operation

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/archiver"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// RestoreRequest says what [Restore] restores. The zero value is the newest data in the archive.
type RestoreRequest struct {
	Target archive.Target
	At     string // the time of the target as it was typed, so that "90m" is the same request later
	// MayDiffer says that the same words can mean other data later, as 90m and the URL of a backup do.
	MayDiffer bool
	Kept      bool // from the data that this instance has set aside
	// Backup opens a source outside the cluster, which BackupID identifies; nil if there is none.
	Backup   func(ctx context.Context, token string) (Backup, error)
	BackupID string
	Yes      bool // confirms the plan and approves the data in advance
	// BackupUsers brings back the users and roles of the data. Otherwise access stays as it is.
	BackupUsers bool
	Again       bool // restores although the same request has produced the current cluster
}

// Backup is a snapshot, or the archive of another cluster.
type Backup struct {
	Name    string
	Data    archiver.Database // whose Place stages it; or
	Archive archive.Store
	Missing []string // see [Plan]
}

// suffix ends the token of the new cluster, so the claim shows whether a command is a repetition.
func (q *RestoreRequest) suffix() string {
	suffix := fmt.Sprintf("-r%.4x", sha256.Sum256(fmt.Appendln(nil, q.BackupID, q.At, q.Target.Revision, q.Target.Cluster, q.Kept)))
	if q.BackupUsers {
		suffix += states.BackupUsers
	}
	return suffix
}

func (q *RestoreRequest) isBare() bool {
	return q.Backup == nil && !q.Kept && !q.BackupUsers && q.Target == archive.Target{}
}

// ErrRepeated is why [Restore] refuses a request that needs [RestoreRequest.Again].
var ErrRepeated = errors.New("this command has already restored the current cluster, whose members may have later writes")

// Restore replaces the cluster of this instance by one with other data.
func Restore(ctx context.Context, p Ports, q RestoreRequest) (Outcome, error) {
	r := &restoration{session: session{Ports: p, yes: q.Yes}, request: q}
	if err := r.observe(ctx); err != nil {
		return Outcome{}, err
	}
	plan := &Plan{On: r.daemon.Self, Replaces: r.old}
	switch {
	case r.resumes(ctx):
		r.Person.Say("Continuing the restore that is in progress.")
		plan = &Plan{From: r.claim.Restore}
	case r.interrupts() && q.Yes && !r.abandonsRestorer(ctx):
		return Outcome{}, unchanged(refuse("another restore is in progress on "+r.claim.Members[0].ID, "to approve or replace it, run the command without --yes"))
	case r.repeats() && !q.Again && r.serves() && !q.MayDiffer:
		r.Person.Say("This command has already restored the current cluster: nothing was changed. To restore once more and lose the writes since then, add --again.")
		return Outcome{}, nil
	case r.repeats() && !q.Again && r.serves() && q.Yes: // only a person can tell another accident from a rerun
		return Outcome{}, unchanged(&Refusal{Err: ErrRepeated, Hint: "it may now mean another time or other data; to restore that, add --again"})
	case r.repeats() && !q.Again && !r.serves() && !r.hasEnded(ctx, idsOf(r.claim.Members)...):
		return Outcome{}, unchanged(&Refusal{Err: ErrRepeated, Hint: checkStatus + "; to restore once more, add --again"})
	default:
		if begun, err := r.begin(ctx, r, plan, true); !begun || err != nil {
			return Outcome{Declined: err == nil}, err
		}
		r.moveLeader(ctx)
	}
	return r.verify(ctx, plan)
}

type restoration struct {
	session
	request RestoreRequest
	daemon  Daemon // of this instance, when the command began

	// What is replaced.
	old     uint64
	members []states.ClaimMember
	silent  []string // the addresses of external members that may still serve it

	hadOldData      bool                // so this instance keeps a copy, with which the restore can be undone
	isOldUnarchived bool                // so the source is an earlier cluster
	minor           states.MinorVersion // of the server for the staged data
}

// observe reads the status of the daemon, and the claim.
func (r *restoration) observe(ctx context.Context) (err error) {
	if r.daemon, err = r.Host.Daemon(ctx); err != nil {
		return err
	}
	if r.daemon.HasExternal {
		return refuseExternal()
	}
	if err := r.readClaim(ctx); err != nil {
		return err
	}
	found, disk := r.daemon.Cluster, r.Host.Disk()
	if found == 0 && disk.Joined && disk.Name == r.daemon.Self.ID && !disk.Swapped {
		found = disk.Cluster // its server does not start, or has no quorum
	}
	if r.old, r.members = r.current(found), r.claim.Members; r.old != r.claimed() {
		r.members = r.daemon.Members
	}
	r.hadOldData = disk.Joined && disk.Cluster == r.old
	r.silent, err = r.askExternal(ctx)
	return err
}

// isRestoring reports whether the claim shows an operator's restore in progress.
func (r *restoration) isRestoring() bool {
	c := &r.claim
	return c.Restore.Review || c.State == states.ClaimPending && c.Restore.Cluster != 0 && !c.IsAutomatic()
}

// serves reports whether the daemon has found the cluster of the claim.
func (r *restoration) serves() bool { return r.daemon.Cluster == r.claimed() }

// repeats reports whether the same request has produced the cluster that would be replaced.
func (r *restoration) repeats() bool {
	return r.old == r.claimed() && strings.HasSuffix(r.claim.Token, r.request.suffix())
}

// interrupts reports whether the command would replace an unfinished restore. The claim of an
// approved one stays pending for some seconds after its cluster serves.
func (r *restoration) interrupts() bool {
	return r.claim.Restore.Review || r.isRestoring() && !r.serves()
}

// resumes reports whether the command continues an earlier one. Restoring again would lose what
// was written to the restored member. A command that names no source approves any data, but
// only through a person: a script has not asked for that data. It does not wait for data that is missing.
func (r *restoration) resumes(ctx context.Context) bool {
	if r.claim.Restore.Review && r.request.isBare() && !r.yes && !r.request.Again && !r.daemon.HasNoSource {
		return !r.isRestorerSilent(ctx)
	}
	return r.isRestoring() && r.claim.Has(r.daemon.Self.ID) && r.repeats() && !r.request.Again
}

// isRestorerSilent reports whether the claim's data is on another host, which does not respond. No
// command can be run there.
func (r *restoration) isRestorerSilent(ctx context.Context) bool {
	return !r.claim.Has(r.daemon.Self.ID) && len(r.stillSilent(ctx, r.claim.Members[:1])) > 0
}

func (r *restoration) abandonsRestorer(ctx context.Context) bool {
	return r.AbandonSilent && r.isRestorerSilent(ctx)
}

// recheck returns an error if a confirmed plan is out of date.
func (r *restoration) recheck(ctx context.Context, p *Plan) error {
	if err := r.recheckExternal(ctx); err != nil {
		return err
	}
	if err := r.checkSilent(ctx, r.old, r.members); err != nil {
		return err
	}
	if err := r.recheckSource(ctx); err != nil {
		return err
	}
	return r.recheckRevision(ctx, p)
}

// recheckSource returns an error if the source is no longer the newest. Another operator's restore can
// finish, and serve clients, while this one is staged.
func (r *restoration) recheckSource(ctx context.Context) error {
	if !r.isOldUnarchived {
		return nil
	}
	last, err := archiver.LastArchived(ctx, r.Archive, r.old)
	if last > 0 {
		return refuse(fmt.Sprintf("cluster %016x was archived in the meantime, and has newer data than the plan", r.old), runAgain)
	}
	return err
}

// recheckRevision returns an error if the running cluster has passed the first revision of the staged one, so
// that watches would miss changes. That takes a recent restore and a long wait at the prompt.
func (r *restoration) recheckRevision(ctx context.Context, p *Plan) error {
	live := r.Host.Live()
	if live == nil || r.yes {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	state, err := live.State(ctx)
	isBehindClock := archiver.BumpOf(state.Revision, 0, r.Clock.Now()) > 1 // else it would pass a new plan too
	if err == nil && p.first <= state.Revision && isBehindClock {
		return refuse("the plan is too old, because the cluster has taken many writes since", runAgain)
	}
	return nil
}

// moveLeader makes another member the leader. A new leader reads the claim immediately, and stops; the
// present one would read it, and accept writes, for up to 30 s more. If this fails, it does so.
func (r *restoration) moveLeader(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	var leader string
	var next uint64
	for _, m := range r.members {
		url := r.ClientURL(m.Address)
		switch s, err := r.Etcd.Status(ctx, url); {
		case err != nil || s.Learner || s.ClusterID != r.old:
		case s.Leader == s.MemberID:
			leader = url
		default:
			next = s.MemberID
		}
	}
	if leader != "" && next != 0 {
		_ = r.Etcd.MoveLeader(ctx, leader, next)
	}
}

// verify follows the restore until its cluster serves, and has the data approved.
func (r *restoration) verify(ctx context.Context, p *Plan) (Outcome, error) {
	outcome := Outcome{Changed: true, Missing: p.Missing}
	hasJoined := r.serves() && r.Host.Disk().Cluster == r.claimed() // the claim lists no others before the approval
	if !r.claim.Has(r.daemon.Self.ID) && !hasJoined {
		on := r.claim.Members[0].ID
		return Outcome{}, refuse("the cluster is being restored on "+on, "run the command there").then(states.Approve, on)
	}
	now, err := r.follow(ctx)
	if err != nil {
		return outcome, err
	}
	if lacks := r.lacksLastWrites(ctx, p.From, now.Restored); lacks != "" {
		r.Person.Say("warning: " + lacks)
		outcome.Missing = append(slices.Clone(outcome.Missing), lacks)
	}
	if r.claim.Restore.Review {
		if approved, err := r.approve(ctx); !approved || err != nil {
			outcome.Awaits = err == nil
			if outcome.Awaits {
				r.sayHowToUndo(p)
			}
			return outcome, err
		}
	}
	if err := r.await(ctx, r.isFormed); err != nil {
		return outcome, err
	}
	r.Person.Say("The cluster is restored. Other instances join as soon as they can.")
	r.Person.Say(watchStatus)
	r.sayHowToUndo(p)
	return outcome, nil
}

func (r *restoration) sayHowToUndo(p *Plan) {
	if p.Replaces != 0 && r.hadOldData {
		r.Person.Say("To undo the restore: etcd-appliance restore --cluster --kept --cluster-id " + archive.ClusterID(p.Replaces))
	}
}

// follow prints what the daemon does, until it has read the member list of the new cluster.
func (r *restoration) follow(ctx context.Context) (now Daemon, err error) {
	last, wanted := "", r.claimed()
	err = r.await(ctx, func() bool {
		var silent error
		if now, silent = r.Host.Daemon(ctx); silent != nil {
			now.Why = silent.Error()
		}
		if now.Cluster == wanted || r.isFormed() {
			return true
		}
		if now.Why != last {
			last = now.Why
			r.Person.Say(r.Clock.Now().UTC().Format(time.TimeOnly) + "  " + last)
		}
		return false
	})
	return now, err
}

// lacksLastWrites returns a sentence if the newest data was wanted, and a stopped member has more than was
// restored. Members acknowledge writes until they stop, and S3 can fail then.
func (r *restoration) lacksLastWrites(ctx context.Context, from states.Restore, restored int64) string {
	if from.Kept || from.Revision != 0 || restored == 0 {
		return ""
	}
	instance, revision, _ := r.newestCopy(ctx, from.Cluster)
	if revision <= restored {
		return ""
	}
	return fmt.Sprintf("revisions %d to %d did not reach the archive, and are not restored. To get them, run on %s: etcd-appliance restore --cluster --kept --cluster-id %016x",
		restored+1, revision, instance, from.Cluster)
}

// approve lets the operator look at the data, and then the other instances join.
func (r *restoration) approve(ctx context.Context) (approved bool, err error) {
	if !r.yes {
		r.Person.Inspect(r.daemon.Self)
	}
	if !r.confirm(ctx, "Use this data?") {
		r.Person.Say("Applications cannot connect until you approve data. Run the command again to approve this data, or with --at to restore another point in time.")
		return false, nil
	}
	seen := r.claim.Token
	if err := r.readClaim(ctx); err != nil {
		return false, err
	}
	if r.claim.Token != seen {
		return false, refuse("other data was restored in the meantime", "run the command again to review it")
	}
	if !r.claim.Restore.Review { // another operator was faster
		return true, nil
	}
	return true, r.changeClaim(ctx, func(old *states.ClaimRecord) states.ClaimRecord {
		next := *old
		next.Restore.Review = false
		return next
	})
}
