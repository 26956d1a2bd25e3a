package operation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// ErrMayServe is why a command refuses to start a second cluster without [Ports.AbandonSilent].
var ErrMayServe = errors.New("they may be a quorum, and still serve clients")

// shutdownWait is how long a command waits for EC2 to finish terminations. A broken host can take hours.
const shutdownWait = 5 * time.Minute

// checkSilent refuses while the voters that neither respond nor are stopped could be a quorum. Members
// that are cut off from this host can be cut off from the claim too, and then never learn that they
// were replaced: etcd needs nothing but a majority.
func (s *session) checkSilent(ctx context.Context, voters []states.ClaimMember) error {
	silent, isEnding := s.silentQuorum(ctx, voters)
	if s.AbandonSilent {
		s.abandoned = silent
		return nil
	}
	if isEnding {
		s.Person.Say("Waiting for EC2 to terminate " + strings.Join(silent, ", ") + ", which may serve until then.")
	}
	for end := s.Clock.Now().Add(shutdownWait); isEnding && ctx.Err() == nil && s.Clock.Now().Before(end); {
		s.Clock.Sleep(ctx, 2*time.Second)
		silent, isEnding = s.silentQuorum(ctx, voters)
	}
	if len(silent) == 0 {
		return nil
	}
	// It never says to stop an instance, because the group terminates that with its disk.
	hint := "stop etcd on their machines"
	if instances := slices.DeleteFunc(slices.Clone(silent), func(id string) bool { return !states.IsInstanceID(id) }); len(instances) > 0 {
		hint = "reconnect them, or reboot them with aws ec2 reboot-instances --instance-ids " + strings.Join(instances, " ")
	}
	if isEnding {
		hint = "run the command again when EC2 lists them as terminated"
	}
	return &Refusal{
		Err:  fmt.Errorf("%s neither respond nor are terminated: %w", strings.Join(silent, ", "), ErrMayServe),
		Hint: hint + "; to give them up, with the writes that only they have, add --abandon-unreachable",
	}
}

// silentQuorum returns the voters that may still serve if they are a quorum, and whether EC2 is
// terminating one of them. A voter that has ended does not count towards the quorum: it may have
// left the cluster first, which only the silent members would know.
func (s *session) silentQuorum(ctx context.Context, voters []states.ClaimMember) (ids []string, isEnding bool) {
	if len(voters) == 0 {
		return nil, false
	}
	found, err := s.describe(ctx, idsOf(voters))
	remaining := slices.DeleteFunc(slices.Clone(voters), func(m states.ClaimMember) bool {
		return err == nil && states.IsInstanceID(m.ID) && slices.Contains(stoppedStates, found[m.ID])
	})
	silent := s.stillSilent(ctx, remaining)
	remaining = slices.DeleteFunc(remaining, func(m states.ClaimMember) bool {
		return found[m.ID] == types.InstanceStateNameShuttingDown && !slices.Contains(silent, m)
	})
	if len(silent) < states.Quorum(len(remaining)) {
		return nil, false
	}
	ids = idsOf(silent)
	return ids, slices.ContainsFunc(ids, func(id string) bool { return found[id] == types.InstanceStateNameShuttingDown })
}

// stoppedStates include none: EC2 lists a terminated instance only for an hour. A guest can serve
// while it is stopping or shutting-down.
var stoppedStates = []types.InstanceStateName{"", types.InstanceStateNameStopped, types.InstanceStateNameTerminated}

// addAbandoned adds the possible loss of giving up a quorum to the plan.
func (s *session) addAbandoned(ctx context.Context, p *Plan) {
	if len(s.abandoned) == 0 {
		return
	}
	p.add("Gives up", "%s: the group deletes their disks once the new cluster has replaced them", strings.Join(s.abandoned, ", "))
	since := "that the new cluster lacks"
	if s.Archive != nil {
		now := s.Clock.Now()
		// If the archive cannot be read, the plan says so elsewhere.
		if mark, _ := archive.NewestMark(ctx, s.Archive, now); mark.Cluster != 0 {
			p.add("Last seen", "serving at %s UTC, %s ago, according to the archive", mark.Time.UTC().Format(time.DateTime), now.Sub(mark.Time).Round(time.Second))
			since = "since they last wrote to the archive"
		}
	}
	p.add("Can lose", "all their writes %s. If they are only cut off, two clusters serve until they stop", since)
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
