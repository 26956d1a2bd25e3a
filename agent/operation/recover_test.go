package operation

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/states"
)

func (d *desk) recover(yes bool) error {
	_, err := Recover(d.t.Context(), d.ports(), yes)
	return err
}

func TestRecover_AnnouncesTheRevisionOfTheLog(t *testing.T) {
	d := newDesk(t)
	d.lose(second, third)
	d.expect(d.recover(true), "", 1)
	if d.plan.Revision != 116 || !strings.Contains(d.plan.Text, "all writes up to revision 116") || d.claim.State != states.ClaimFormed {
		t.Errorf("claim %s, plan:\n%s", d.claim, d.plan.Text)
	}
}

func TestRecover_ChangesNothing(t *testing.T) {
	for want, spoil := range map[string]func(*desk){
		"the cluster has a leader":   func(*desk) {},
		"its claim was deleted":      func(d *desk) { d.claim = states.ClaimRecord{} },
		"all members are terminated": func(d *desk) { d.lose(here, second, third) },
		"have different data":        func(d *desk) { d.lose(third); d.hashes[second.Address] = 1 },
		"i-b is in cluster 2f": func(d *desk) {
			d.lose(third)
			d.servers[second.Address] = effects.EtcdStatus{ClusterID: 0x2f}
		},
		"has external members": func(d *desk) {
			d.lose(second, third)
			d.claim.Members = append(d.claim.Members, states.ClaimMember{ID: "x", Address: "x"})
			d.servers["x"] = d.servers[here.Address]
		},
		"a restore is in progress": func(d *desk) {
			d.lose(here, third)
			d.overtake()
		},
	} {
		d := newDesk(t)
		spoil(d)
		d.expect(d.recover(true), want, 0)
	}
}

func TestRecover_NeedsAPersonForAWarning(t *testing.T) {
	for want, spoil := range map[string]func(*desk){
		"which is a quorum":     func(d *desk) { d.lose(third) },
		"not all lost members":  func(d *desk) { d.lose(second, third); d.instances[second.ID] = types.InstanceStateNameStopped },
		"only the archive has":  func(d *desk) { d.lose(second, third); d.archive = downStore{} },
		"the claim belongs to ": func(d *desk) { d.lose(second, third); d.claim.ClusterID = 0x2f },
	} {
		d := newDesk(t)
		spoil(d)
		if d.expect(d.recover(true), "requires confirmation", 0); !strings.Contains(d.plan.Text, want) || len(d.staged) > 0 {
			t.Errorf("%d staged, want none, and %q in:\n%s", len(d.staged), want, d.plan.Text)
		}
		d.answers = []func() bool{agree}
		d.expect(d.recover(false), "", 1)
	}
}

func TestReplace_NotBesideSilentQuorum(t *testing.T) {
	for name, run := range map[string]func(*desk, Ports) (Outcome, error){
		"recover": func(_ *desk, p Ports) (Outcome, error) { return Recover(t.Context(), p, false) },
		"restore": func(d *desk, p Ports) (Outcome, error) { return Restore(t.Context(), p, d.file("one", false)) },
	} {
		for _, c := range []struct {
			third             types.InstanceStateName
			abandons, refuses bool
		}{{"running", false, true}, {"stopping", false, true}, {"running", true, false}, {"stopped", false, false}, {"terminated", false, false}} {
			d := newDesk(t)
			d.lose(second, third)
			d.instances[second.ID], d.instances[third.ID] = types.InstanceStateNameRunning, c.third
			d.answers = []func() bool{decline}
			p := d.ports()
			p.AbandonSilent = c.abandons
			outcome, err := run(d, p)
			refusal, _ := errors.AsType[*Refusal](err)
			if errors.Is(err, ErrMayServe) != c.refuses || outcome.Declined == c.refuses {
				t.Errorf("%s, %+v: got %+v and %v", name, c, outcome, err)
			} else if want := "--instance-ids " + second.ID + " " + third.ID; c.refuses && !strings.Contains(refusal.Hint, want) {
				t.Errorf("%s: the hint is %q, want %q", name, refusal.Hint, want)
			}
		}
	}
}

func TestRecover_NamesVoterThatOnlyAnotherSurvivorLists(t *testing.T) {
	d := newDesk(t)
	d.lose(third)
	delete(d.servers, here.Address)
	d.refusing = here.Address
	d.instances["i-d"], d.listed = types.InstanceStateNameRunning, append(d.listed, states.Member{ID: 4, Name: "i-d", Address: "d", ClientURL: "d"})
	d.answers = []func() bool{decline}
	if d.expect(d.recover(false), "", 0); !strings.Contains(d.plan.Text, "i-d  UNREACHABLE, and may have later changes") {
		t.Errorf("the plan does not name i-d:\n%s", d.plan.Text)
	}
}

func TestRecover_RechecksAfterThePrompt(t *testing.T) {
	for _, meanwhile := range []effects.EtcdStatus{{ClusterID: oldCluster, Leader: 1}, {ClusterID: oldCluster, Revision: 130}} {
		d := newDesk(t)
		d.lose(second, third)
		d.instances[second.ID] = types.InstanceStateNameRunning
		d.answers = []func() bool{func() bool { d.servers[second.Address] = meanwhile; return true }}
		d.expect(d.recover(false), "nothing was done", 0)
	}
}

func TestRecover_NeedsTheArchiveOnAnotherHost(t *testing.T) {
	d := newDesk(t)
	d.lose(second, third)
	d.disk, d.archive = states.Disk{}, downStore{}
	d.expect(d.recover(false), "read the archive", 0)
}

func TestRecover_ChecksTheServersOnAnotherInstance(t *testing.T) {
	d := newDesk(t)
	d.lose(second, third)
	d.disk = states.Disk{}
	ports := d.ports()
	ports.Host = oldHost{ports.Host}
	_, err := Recover(t.Context(), ports, true)
	d.expect(err, "needs etcd 3.1 or later", 0)
	d.expect(d.recover(true), "", 1)
}

type oldHost struct{ Host }

func (oldHost) Servers() ([]states.MinorVersion, error) {
	return []states.MinorVersion{{Major: 3}}, nil
}

// expiredStore lists snapshots that cannot be read.
type expiredStore struct{ snapshotStore }

func (*expiredStore) Get(context.Context, string) (io.ReadCloser, error) {
	return nil, archive.ErrNotFound
}

func TestRecover_PromisesOnlyIntactChangesOnAnotherHost(t *testing.T) {
	d := newDesk(t)
	d.lose(second, third)
	d.servers[here.Address] = effects.EtcdStatus{ClusterID: oldCluster, Revision: 90}
	d.disk, d.archive = states.Disk{}, &expiredStore{snapshotStore{clusters: []uint64{oldCluster}}}
	d.answers = []func() bool{decline}
	if d.expect(d.recover(false), "", 0); d.plan.Revision != 90 || !strings.Contains(d.plan.Text, "reaches revision 100, but none") {
		t.Errorf("it promises revision %d:\n%s", d.plan.Revision, d.plan.Text)
	}
}

func TestRecover_ChoosesTheLongestLog(t *testing.T) {
	d := newDesk(t)
	d.lose(third)
	d.answers = []func() bool{decline, decline}
	if d.expect(d.recover(false), "", 0); d.plan.On != here || !strings.Contains(d.plan.Text, "the log of i-b cannot be compared") {
		t.Errorf("without the logs:\n%s", d.plan.Text)
	}
	d.copies[here.Address] = []states.DataCopy{{Cluster: oldCluster, End: states.LogEnd{Term: 2, Index: 200}}}
	d.copies[second.Address] = []states.DataCopy{{Cluster: oldCluster, End: states.LogEnd{Term: 2, Index: 216}}}
	if d.expect(d.recover(false), "", 0); d.plan.On != second || len(d.plan.Missing) > 0 {
		t.Errorf("with the logs:\n%s", d.plan.Text)
	}
}

// A voter can join while Route53 is down.
func TestRecover_FindsAMemberThatTheClaimLacks(t *testing.T) {
	d := newDesk(t)
	d.claim.Members = d.claim.Members[1:]
	d.lose(second, third)
	if d.expect(d.recover(true), "", 1); d.plan.On != here {
		t.Error(d.plan.Text)
	}
}

func TestRecover_ResumesWithoutAnotherCluster(t *testing.T) {
	d := newDesk(t)
	d.lose(second, third)
	d.claim = d.claim.RestoredOn(here, "begun", states.Restore{Cluster: oldCluster, Kept: true}, oldCluster)
	d.expect(d.recover(true), "", 0)
}

func TestRecover_EndsIfTheChosenInstanceIsTerminated(t *testing.T) {
	d := newDesk(t)
	d.lose(second, third)
	d.stalled, d.sleeps = true, func() { d.lose(here) }
	d.expect(d.recover(true), "i-a was terminated", 1)
}

func TestRecover_NamesRestoreIfNoMemberResponds(t *testing.T) {
	d := newDesk(t)
	clear(d.servers)
	var refusal *Refusal
	if err := d.recover(true); !errors.As(err, &refusal) || refusal.Next.Action != states.RestoreLatest || !strings.Contains(refusal.Hint, "restore --cluster") {
		t.Errorf("%v", err)
	}
}

func TestRecover_KeepsPlanWhileArchiveCatchesUp(t *testing.T) {
	planned := remains{Recovery: states.Recovery{On: states.Remnant{Revision: 102}}, archived: 2}
	for archived, holds := range map[int64]bool{2: true, 102: true, 103: false} {
		now := planned
		if now.archived = archived; now.equals(&planned) != holds {
			t.Errorf("the archive ends at revision %d: the plan holds: %t", archived, !holds)
		}
	}
}
