package operation

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// silenced returns a cluster whose other two members do not respond, in a state of EC2.
func silenced(t *testing.T, state types.InstanceStateName) *desk {
	t.Helper()
	d := newDesk(t)
	d.lose(second, third)
	d.instances[second.ID] = state
	d.instances[third.ID] = state
	return d
}

func TestRecover_WaitsUntilEC2HasTerminatedTheMajority(t *testing.T) {
	d := silenced(t, types.InstanceStateNameShuttingDown)
	if err := d.recover(true); !errors.Is(err, ErrMayServe) || len(d.tokens) > 0 {
		t.Fatalf("beside guests that keep shutting down: error %v and %d new clusters, want a refusal", err, len(d.tokens))
	}

	d = silenced(t, types.InstanceStateNameShuttingDown)
	d.sleeps = func() {
		if d.now.Sub(deskOpens) >= 90*time.Second {
			d.lose(second, third)
		}
	}
	d.answers = []func() bool{func() bool { return d.now.Sub(deskOpens) >= 90*time.Second }}
	d.expect(d.recover(false), "", 1)
}

// Two of four voters are no quorum, but two of three are, and only they would know that the fourth has left.
func TestRecover_RefusesIfAnEndedVoterMayHaveLeft(t *testing.T) {
	for _, state := range []types.InstanceStateName{"terminated", "stopped", "shutting-down"} {
		d := silenced(t, types.InstanceStateNameRunning)
		fourth := states.ClaimMember{ID: "i-d", Address: "d"}
		d.claim.Members = append(d.claim.Members, fourth)
		d.listed = append(d.listed, states.Member{ID: 4, Name: fourth.ID, Address: fourth.Address, ClientURL: fourth.Address})
		d.instances[fourth.ID] = state
		d.refusing = fourth.Address
		if err := d.recover(true); !errors.Is(err, ErrMayServe) || len(d.tokens) > 0 {
			t.Errorf("%s: error %v and %d new clusters, want a refusal", state, err, len(d.tokens))
		}
	}
}

func TestRecover_NeverAdvisesToStopAnInstance(t *testing.T) {
	refusal, _ := errors.AsType[*Refusal](silenced(t, types.InstanceStateNameRunning).recover(false))
	if refusal == nil || strings.Contains(refusal.Hint, "stop") || !strings.Contains(refusal.Hint, "reboot-instances") {
		t.Errorf("refusal = %+v, want the advice to reboot", refusal)
	}
}

func TestRecover_SaysWhatAbandoningCanLose(t *testing.T) {
	d := silenced(t, types.InstanceStateNameRunning)
	d.answers = []func() bool{agree}
	ports := d.ports()
	ports.AbandonSilent = true
	_, err := Recover(t.Context(), ports, false)
	d.expect(err, "", 1)
	for _, want := range []string{"Gives up", "i-b, i-c: the group terminates them", "Can lose"} {
		if !strings.Contains(d.plan.Text, want) {
			t.Errorf("the plan lacks %q:\n%s", want, d.plan.Text)
		}
	}
}

func TestRecover_RefusesWhileAnotherDaemonReachesAQuorum(t *testing.T) {
	d := silenced(t, types.InstanceStateNameRunning)
	d.daemon.QuorumSeenBy = "i-d"
	ports := d.ports()
	ports.AbandonSilent = true
	_, err := Recover(t.Context(), ports, false)
	d.expect(err, "i-d reaches a quorum", 0)
}

// markedStore has one mark, and fails from some time on.
type markedStore struct {
	snapshotStore
	desk    *desk
	failsAt time.Time
}

func (s *markedStore) List(ctx context.Context, prefix, after, before string) ([]archive.Object, error) {
	if prefix != "hourly/0-current/" {
		return s.snapshotStore.List(ctx, prefix, after, before)
	}
	if !s.desk.now.Before(s.failsAt) {
		return nil, errDown
	}
	return []archive.Object{{Name: prefix + deskOpens.UTC().Format("20060102T150405Z-") + archive.ClusterID(oldCluster)}}, nil
}

func TestRecover_TakesOnlyAReadableArchiveForIdle(t *testing.T) {
	abandon := func(failsAfter time.Duration) (*desk, error) {
		d := silenced(t, types.InstanceStateNameRunning)
		d.archive = &markedStore{desk: d, failsAt: deskOpens.Add(failsAfter)}
		d.answers = []func() bool{agree}
		ports := d.ports()
		ports.AbandonSilent = true
		_, err := Recover(t.Context(), ports, false)
		return d, err
	}
	if d, err := abandon(time.Hour); err != nil || len(d.tokens) != 1 {
		t.Errorf("without a new mark: error %v and %d new clusters, want one cluster", err, len(d.tokens))
	} else if !strings.Contains(d.plan.Text, "how to bring such writes back") {
		t.Errorf("the plan does not name the volumes:\n%s", d.plan.Text)
	}
	if d, err := abandon(10 * time.Second); !errors.Is(err, errDown) || len(d.tokens) > 0 {
		t.Errorf("S3 fails after a recent mark: error %v and %d new clusters, want a refusal", err, len(d.tokens))
	}
}
