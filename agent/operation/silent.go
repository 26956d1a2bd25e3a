package operation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// ErrMayServe is why a command refuses to start a second cluster without [Ports.AbandonSilent].
var ErrMayServe = errors.New("they are a quorum, and may still serve clients")

// checkSilent refuses while the voters that neither respond nor are stopped could be a quorum. Members
// that are cut off from this host can be cut off from the claim too, and then never learn that they
// were replaced: etcd needs nothing but a majority.
func (s *session) checkSilent(ctx context.Context, voters []states.ClaimMember) error {
	if s.AbandonSilent || len(voters) == 0 {
		return nil
	}
	found, err := s.describe(ctx, idsOf(voters))
	silent := slices.DeleteFunc(slices.Clone(voters), func(m states.ClaimMember) bool {
		return err == nil && states.IsInstanceID(m.ID) && slices.Contains(stoppedStates, found[m.ID])
	})
	quorum := states.Quorum(len(voters))
	if len(silent) >= quorum {
		silent = s.stillSilent(ctx, silent)
	}
	if len(silent) < quorum {
		return nil
	}
	hint := "stop etcd on their machines"
	if instances := slices.DeleteFunc(idsOf(silent), func(id string) bool { return !states.IsInstanceID(id) }); len(instances) > 0 {
		hint = "reconnect them, or stop them with aws ec2 stop-instances --instance-ids " + strings.Join(instances, " ")
	}
	return &Refusal{
		Err:  fmt.Errorf("%s neither respond nor are stopped: %w", strings.Join(idsOf(silent), ", "), ErrMayServe),
		Hint: hint + "; to continue anyway, add --abandon-unreachable: two clusters may then run, and further writes to the old one are lost",
	}
}

// stoppedStates include none: EC2 lists a terminated instance only for an hour.
var stoppedStates = []types.InstanceStateName{
	"", types.InstanceStateNameStopped, types.InstanceStateNameShuttingDown, types.InstanceStateNameTerminated,
}

// stillSilent returns the members whose peer ports neither respond nor refuse connections.
func (s *session) stillSilent(ctx context.Context, members []states.ClaimMember) (silent []states.ClaimMember) {
	failed := make([]error, len(members))
	s.Parallel(len(members), func(i int) {
		if _, failed[i] = s.Peers.Ask(ctx, members[i].Address); failed[i] != nil && !errors.Is(failed[i], effects.ErrRefused) {
			_, failed[i] = s.Etcd.Status(ctx, s.ClientURL(members[i].Address)) // only members may reach the peer port
		}
	})
	for i, err := range failed {
		if err != nil && !errors.Is(err, effects.ErrRefused) {
			silent = append(silent, members[i])
		}
	}
	return silent
}
