package operation

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// file returns the request to restore a snapshot file.
func (d *desk) file(name string, yes bool) RestoreRequest {
	return RestoreRequest{BackupID: name, Yes: yes, Backup: func(context.Context, string) (Backup, error) {
		return Backup{Name: name, Data: deskData{d, 50}}, nil
	}}
}

func (d *desk) restore(q RestoreRequest) error {
	_, err := Restore(d.t.Context(), d.ports(), q)
	return err
}

// underReview leaves a restore whose data is not approved yet.
func underReview(t *testing.T) *desk {
	t.Helper()
	d := newDesk(t)
	d.answers = []func() bool{agree, decline}
	d.expect(d.restore(d.file("one", false)), "", 1)
	return d
}

// overtake is the claim of a colleague's restore.
func (d *desk) overtake() bool {
	d.claim = d.claim.RestoredOn(second, "other", states.Restore{Cluster: oldCluster, Review: true}, oldCluster)
	return true
}

func TestRestore_OffersUndoOnlyWithOldData(t *testing.T) {
	for _, hasData := range []bool{true, false} {
		d := newDesk(t)
		if !hasData {
			d.disk = states.Disk{}
		}
		d.expect(d.restore(d.file("one", true)), "", 1)
		if said := d.said.String(); strings.Contains(said, "--kept --cluster-id "+archive.ClusterID(oldCluster)) != hasData {
			t.Errorf("the instance had data: %t, and the command said:\n%s", hasData, said)
		}
	}
}

func TestRestore_EndsWhenTheClaimIsFormed(t *testing.T) {
	d := newDesk(t)
	d.expect(d.restore(d.file("one", true)), "", 1)
	if d.claim.State != states.ClaimFormed || d.claim.Replaced[0] != oldCluster {
		t.Errorf("the claim is %s", d.claim)
	}
}

func TestRestore_DoesNothingASecondTime(t *testing.T) {
	d := newDesk(t)
	q := d.file("one", true)
	d.expect(d.restore(q), "", 1)
	outcome, err := Restore(t.Context(), d.ports(), q)
	if d.expect(err, "", 1); outcome.Changed {
		t.Error("the outcome is a change")
	}
	q.Again = true
	d.expect(d.restore(q), "", 2)
	d.expect(d.restore(d.file("two", true)), "", 3)
}

func TestRestore_TakesRelativeTimeForNewRequestOnlyFromPerson(t *testing.T) {
	d := newDesk(t)
	q := d.file("one", true)
	q.At, q.MayDiffer = "90m", true
	d.expect(d.restore(q), "", 1)
	d.expect(d.restore(q), "may have later writes", 1)
	q.Yes, d.answers = false, []func() bool{agree, decline}
	outcome, err := Restore(t.Context(), d.ports(), q)
	if d.expect(err, "", 2); !outcome.Awaits || !strings.Contains(d.plan.Text, "the same command already restored") {
		t.Errorf("got %+v, want it to await approval, after a warning in:\n%s", outcome, d.plan.Text)
	}
}

func TestRestore_NamesTheUpgradeThatItsDataNeeds(t *testing.T) {
	d := newDesk(t)
	d.daemon.Wanted = states.MinorVersion{Major: 3, Minor: 6}
	d.expect(d.restore(d.file("one", true)), "", 1)
	if want := "Upgrades   etcd from 3.6 to 3.7"; !strings.Contains(d.plan.Text, want) {
		t.Errorf("want %q in:\n%s", want, d.plan.Text)
	}
}

func TestRestore_RepeatsOnlyIfTheRestoredClusterIsLost(t *testing.T) {
	d := newDesk(t)
	q := d.file("one", true)
	d.expect(d.restore(q), "", 1)
	d.daemon, d.disk = Daemon{Self: second}, states.Disk{State: states.DiskEmpty}
	d.expect(d.restore(q), "may have later writes", 1)
	d.lose(here)
	d.expect(d.restore(q), "", 2)
}

func TestRestore_ResumesTheSameRequest(t *testing.T) {
	d := underReview(t)
	d.expect(d.restore(d.file("one", true)), "", 1)
	if d.claim.Restore.Review {
		t.Error("the data is not approved")
	}
}

func TestRestore_ApprovesOtherDataOnlyThroughAPerson(t *testing.T) {
	d := underReview(t)
	d.expect(d.restore(RestoreRequest{Yes: true}), "another restore is in progress", 1)
	d.expect(d.restore(d.file("two", true)), "another restore is in progress", 1)
	d.answers = []func() bool{agree}
	if d.expect(d.restore(RestoreRequest{}), "", 1); d.claim.Restore.Review {
		t.Error("the data is not approved")
	}
}

// The report of a restore without a source names this command, so it must make a new plan.
func TestRestore_DoesNotResumeWithoutASource(t *testing.T) {
	d := underReview(t)
	d.daemon.HasNoSource = true
	d.expect(d.restore(RestoreRequest{}), "has no archive", 1)
}

func TestRestore_ApprovesOnlyWhereTheDataIs(t *testing.T) {
	d := underReview(t)
	restored := d.daemon.Cluster
	d.daemon = Daemon{Self: second}
	d.expect(d.restore(RestoreRequest{}), "is being restored on i-a", 1)

	d.daemon.Cluster = restored // it has joined while it could not read the claim
	d.disk = states.Disk{State: states.DiskMember, Cluster: restored, Name: second.ID, Joined: true}
	d.answers = []func() bool{agree}
	if d.expect(d.restore(RestoreRequest{}), "", 1); d.claim.Restore.Review {
		t.Error("the data is not approved")
	}
}

func TestRestore_ApprovesOnlyWhatWasInspected(t *testing.T) {
	d := underReview(t)
	d.answers = []func() bool{d.overtake}
	if d.expect(d.restore(RestoreRequest{}), "other data was restored", 1); !d.claim.Restore.Review {
		t.Error("the other data is approved")
	}
}

func TestRestore_ConflictsOnlyWithAnotherRestore(t *testing.T) {
	d := newDesk(t)
	d.answers = []func() bool{d.overtake}
	d.expect(d.restore(d.file("one", false)), "nothing was done", 0)

	d = newDesk(t)
	d.answers = []func() bool{func() bool { d.claim.Members = d.claim.Members[:2]; return true }, agree}
	d.expect(d.restore(d.file("one", false)), "", 1)
}

func TestRestore_SucceedsIfOnlyTheResponseIsLost(t *testing.T) {
	d := newDesk(t)
	d.loseAnswer = true
	d.expect(d.restore(d.file("one", true)), "", 1)
}

func TestRestore_FailsIfAnotherReplacesIt(t *testing.T) {
	d := newDesk(t)
	d.stalled, d.sleeps = true, func() { d.overtake() }
	d.expect(d.restore(d.file("one", true)), "another restore, on i-b, has replaced this one", 1)
}

func TestRestore_OutlastsStaleReadsOfTheClaim(t *testing.T) {
	for stale, want := range map[time.Duration]string{time.Minute: "", 10 * time.Minute: "has replaced this one"} {
		d := newDesk(t)
		old, until := d.claim, d.now.Add(stale)
		var mine states.ClaimRecord
		d.stalled, d.sleeps = true, func() {
			if d.claim.Token != old.Token {
				mine = d.claim
			}
			if d.claim = old; d.now.After(until) {
				d.claim, d.stalled, d.sleeps = mine, false, nil
			}
		}
		d.expect(d.restore(d.file("one", true)), want, 1)
	}
}

func TestRestore_ReplacesTheRunningClusterDespiteAnOldClaim(t *testing.T) {
	d := newDesk(t)
	d.daemon.Cluster = 0x2f
	if d.expect(d.restore(d.file("one", true)), "", 1); len(d.claim.Replaced) != 2 || d.claim.Replaced[1] != 0x2f {
		t.Errorf("the claim is %s", d.claim)
	}
}

// ahead is a cluster that has written past the first revision of the staged one.
type ahead struct {
	archive.Etcd
	revision int64
}

func (a ahead) State(context.Context) (archive.State, error) {
	return archive.State{Revision: a.revision}, nil
}

func TestRestore_ChangesNothing(t *testing.T) {
	for want, spoil := range map[string]func(*desk){
		"has external members": func(d *desk) { d.daemon.HasExternal = true },
		"has version":          func(d *desk) { d.daemon.Mismatch = "the daemon has version 1" },
		"quota":                func(d *desk) { d.tooLarge = errors.New("quota") },
		"":                     func(d *desk) { d.answers = []func() bool{decline} },
		"the plan is too old": func(d *desk) {
			d.live = ahead{revision: archive.RevisionClock(d.now) + 2}
			d.answers = []func() bool{func() bool { d.Sleep(t.Context(), pollInterval*4); return true }}
		},
	} {
		d := newDesk(t)
		spoil(d)
		if d.expect(d.restore(d.file("one", false)), want, 0); len(d.staged) > 0 {
			t.Errorf("%s: the data stays staged", want)
		}
	}
}

// A daemon of another release could misread the staged data.
func TestRestore_NeedsItsOwnDaemon(t *testing.T) {
	d := newDesk(t)
	d.daemon.Mismatch = "the daemon has version 1"
	d.expect(d.restore(undo), "has version", 0)
}

func TestRestore_BringsBackUsersOnlyOnRequest(t *testing.T) {
	for withUsers, want := range map[bool]string{false: "stays as it is now", true: "app returns"} {
		d, request := newDesk(t), undo
		request.BackupUsers = withUsers
		d.expect(d.restore(request), "", 1)
		if !strings.Contains(d.plan.Text, want) || strings.HasSuffix(d.plan.Token, states.BackupUsers) != withUsers {
			t.Errorf("with BackupUsers=%t, the token is %s, and the plan should have %q:\n%s", withUsers, d.plan.Token, want, d.plan.Text)
		}
	}
}

// The file is from before the restore with which an earlier release has raised the revisions.
func TestRestore_BeginsAboveRunningCluster(t *testing.T) {
	const released = 179_908_546_300_020
	for name, c := range map[string]struct {
		member   string
		revision int64
	}{"never restored": {here.Address, 100}, "local member": {here.Address, released}, "only another member responds": {third.Address, released}} {
		d := newDesk(t)
		s := d.servers[c.member]
		s.Revision = c.revision
		d.servers[c.member] = s
		if c.member != here.Address {
			delete(d.servers, here.Address)
		}
		d.answers = []func() bool{decline}
		d.expect(d.restore(d.file("one", false)), "", 0)
		if d.first < c.revision+1e9 || (d.first < 1e14) != (c.revision < 1e14) {
			t.Errorf("%s: the cluster is at revision %d, and the next one begins at %d", name, c.revision, d.first)
		}
	}
}

// A cluster that was just restored has no snapshot, so its predecessor's data is the newest.
func TestRestore_RechecksWhichDataIsTheNewest(t *testing.T) {
	const predecessor = 0x0e
	for want, meanwhile := range map[string][]uint64{"": {predecessor}, "was archived in the meantime": {predecessor, oldCluster}} {
		d, store := newDesk(t), &snapshotStore{clusters: []uint64{predecessor}}
		d.archive = store
		d.answers = []func() bool{func() bool { store.clusters = meanwhile; return true }, agree}
		d.expect(d.restore(RestoreRequest{}), want, 2-len(meanwhile))
	}
}

// The running cluster can store its first snapshot between the change of the claim and its end.
func TestRestore_LetsTheDaemonsPreferALateArchive(t *testing.T) {
	d := newDesk(t)
	d.archive = &snapshotStore{clusters: []uint64{0x0e}}
	d.answers = []func() bool{agree, decline}
	if d.expect(d.restore(RestoreRequest{}), "", 1); d.claim.Restore.Lost != 1 || !slices.Equal(d.claim.Replaced, []uint64{oldCluster}) {
		t.Errorf("the claim is %s, with %+v", d.claim, d.claim.Restore)
	}
}

// A history that begins after a gap can get its first snapshot after the plan. The daemons restore it, unless
// the operator has chosen a point or another history.
func TestRestore_LetsTheDaemonsPreferALateHistory(t *testing.T) {
	id := archive.ClusterID(oldCluster)
	for target, isNewest := range map[archive.Target]bool{
		{}:                     true,
		{Cluster: id}:          true,
		{Cluster: id + "-001"}: false,
		{Revision: 100}:        false,
	} {
		d := newDesk(t)
		d.archive = &snapshotStore{clusters: []uint64{oldCluster}, bare: []string{id + "-002"}}
		d.answers = []func() bool{agree, decline}
		d.expect(d.restore(RestoreRequest{Target: target}), "", 1)
		if from := d.claim.Restore; (from.Cluster == oldCluster) != isNewest || from.Kept == isNewest {
			t.Errorf("%+v: the claim restores %+v", target, from)
		}
	}
}

func TestRestore_NamesABackupIfThereIsNoArchive(t *testing.T) {
	var refusal *Refusal
	if err := newDesk(t).restore(RestoreRequest{}); !errors.As(err, &refusal) || refusal.Next.Action != states.RestoreBackup {
		t.Errorf("%v", err)
	}
}

var undo = RestoreRequest{Kept: true, Target: archive.Target{Cluster: "1f"}, Yes: true}

func TestRestore_NeedsNoS3ForLocalData(t *testing.T) {
	d := newDesk(t)
	d.archive = downStore{}
	d.expect(d.restore(d.file("one", true)), "", 1)
	if d.expect(d.restore(undo), "", 2); !strings.Contains(d.plan.Text, "the archive cannot be read") {
		t.Errorf("the plan does not say what is unknown:\n%s", d.plan.Text)
	}
}

func TestRestore_RefusesAnOlderOfSeveralKeptCopies(t *testing.T) {
	d := newDesk(t)
	d.copies[third.Address] = []states.DataCopy{{Cluster: oldCluster, Name: "kept", Revision: 177}, {Cluster: 0x2f, Name: "other", Revision: 900}}
	if d.expect(d.restore(undo), "requires confirmation", 0); !strings.Contains(d.plan.Text, "i-c has kept the data up to revision 177") {
		t.Errorf("the plan does not name the better copy:\n%s", d.plan.Text)
	}
	d.copies[third.Address][0].Revision = 100
	d.copies[second.Address] = []states.DataCopy{{Cluster: oldCluster, Name: "unreadable"}}
	if d.expect(d.restore(undo), "", 1); !strings.Contains(d.plan.Text, "i-b may have kept later writes") {
		t.Errorf("the plan does not say what is unknown:\n%s", d.plan.Text)
	}
}

func TestRestore_SaysThatTheLastWritesAreLeftOut(t *testing.T) {
	d := newDesk(t)
	q := RestoreRequest{Yes: true}
	d.claim = d.claim.RestoredOn(here, "main"+q.suffix(), states.Restore{Cluster: oldCluster}, oldCluster)
	d.daemon.Restored, d.copies[second.Address] = 100, []states.DataCopy{{Cluster: oldCluster, Name: "kept", Revision: 317}}
	outcome, err := Restore(t.Context(), d.ports(), q)
	if d.expect(err, "", 0); len(outcome.Missing) != 1 || !strings.Contains(d.said.String(), "revisions 101 to 317 did not reach the archive") {
		t.Errorf("%+v:\n%s", outcome, &d.said)
	}
}
