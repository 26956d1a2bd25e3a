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

// ErrServes is why a command refuses even with [Ports.AbandonSilent].
var ErrServes = errors.New("the archive shows that they have a quorum, and serve clients")

// shutdownWait is how long a command waits for EC2 to finish terminations. A broken host can take hours.
const shutdownWait = 5 * time.Minute

// silence is what a command knows of the voters that neither respond nor are stopped.
type silence struct {
	ids      []string
	quorum   int  // the size of a quorum of the remaining voters
	isEnding bool // EC2 is terminating one of them
}

func (s silence) isQuorum() bool { return len(s.ids) > 0 && len(s.ids) >= s.quorum }

// checkSilent refuses while the silent voters could be a quorum. Members that are cut off from this
// host can be cut off from the claim too, and then never learn that they were replaced: etcd needs
// nothing but a majority.
func (s *session) checkSilent(ctx context.Context, cluster uint64, voters []states.ClaimMember) error {
	s.silence = s.findSilent(ctx, voters)
	switch {
	case !s.silence.isQuorum():
		return nil
	case s.AbandonSilent:
		return s.checkArchiveIsIdle(ctx, cluster)
	}
	awaitsEC2 := func() bool { return s.silence.isQuorum() && s.silence.isEnding }
	if awaitsEC2() {
		s.Person.Say("Waiting for EC2 to terminate " + strings.Join(s.silence.ids, ", ") + ", which may serve until then.")
	}
	for end := s.Clock.Now().Add(shutdownWait); awaitsEC2() && ctx.Err() == nil && s.Clock.Now().Before(end); {
		s.Clock.Sleep(ctx, 2*time.Second)
		s.silence = s.findSilent(ctx, voters)
	}
	if !s.silence.isQuorum() {
		return nil
	}
	silent := s.silence.ids
	// It never says to stop an instance, because the group terminates that with its disk.
	hint := "stop etcd on their machines"
	if instances := slices.DeleteFunc(slices.Clone(silent), func(id string) bool { return !states.IsInstanceID(id) }); len(instances) > 0 {
		hint = "reconnect them, or reboot them with aws ec2 reboot-instances --instance-ids " + strings.Join(instances, " ")
	}
	if s.silence.isEnding {
		hint = "run the command again when EC2 lists them as terminated"
	}
	return &Refusal{
		Err:  fmt.Errorf("%s neither respond nor are terminated: %w", strings.Join(silent, ", "), ErrMayServe),
		Hint: hint + "; to give them up, with the writes that only they have, add --abandon-unreachable",
	}
}

// checkArchiveIsIdle refuses if the leader of a cluster still adds marks to the archive, which takes a
// quorum. After a recent mark, it waits for the next one, or until that is overdue.
func (s *session) checkArchiveIsIdle(ctx context.Context, cluster uint64) error {
	if s.Archive == nil || s.isArchiveIdle {
		return nil
	}
	first, err := archive.NewestMark(ctx, s.Archive, s.Clock.Now())
	if err != nil {
		return nil //nolint:nilerr // the plan says that the archive cannot be read
	}
	wait := min(first.Time.Add(states.MarkOverdue).Sub(s.Clock.Now()), states.MarkOverdue)
	if first.Cluster == cluster && wait > 0 {
		s.Person.Say(fmt.Sprintf("The silent members have served recently. Watching the archive for up to %s, to see whether they still do.", wait.Round(time.Second)))
	}
	silent := strings.Join(s.silence.ids, ", ")
	for end := s.Clock.Now().Add(wait); first.Cluster == cluster && s.Clock.Now().Before(end); {
		s.Clock.Sleep(ctx, 2*time.Second)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		var next archive.Newest
		next, err = archive.NewestMark(ctx, s.Archive, s.Clock.Now())
		if next.Cluster == cluster && next.Time.After(first.Time) {
			return &Refusal{
				Err:  fmt.Errorf("%s do not respond here, but %w", silent, ErrServes),
				Hint: "repair the network between the instances, and do not terminate any",
			}
		}
	}
	if err != nil { // only the last reading proves that no mark has come
		return &Refusal{
			Err:  fmt.Errorf("%s have served recently, and may still do: %w", silent, err),
			Hint: "run the command again",
		}
	}
	s.isArchiveIdle = true
	return nil
}

// tolerated returns how many instances may be silent when the new cluster starts.
func (s *session) tolerated() int {
	if s.AbandonSilent {
		return states.AllSilent
	}
	return max(0, s.silence.quorum-1)
}

// findSilent returns the voters that may still serve. A voter that has ended does not count towards
// the quorum: it may have left the cluster first, which only the silent members would know.
func (s *session) findSilent(ctx context.Context, voters []states.ClaimMember) silence {
	if len(voters) == 0 {
		return silence{}
	}
	found, err := s.describe(ctx, idsOf(voters))
	remaining := slices.DeleteFunc(slices.Clone(voters), func(m states.ClaimMember) bool {
		return err == nil && states.IsInstanceID(m.ID) && slices.Contains(stoppedStates, found[m.ID])
	})
	silent := s.stillSilent(ctx, remaining)
	remaining = slices.DeleteFunc(remaining, func(m states.ClaimMember) bool {
		return found[m.ID] == types.InstanceStateNameShuttingDown && !slices.Contains(silent, m)
	})
	isEnding := func(m states.ClaimMember) bool { return found[m.ID] == types.InstanceStateNameShuttingDown }
	return silence{ids: idsOf(silent), quorum: states.Quorum(len(remaining)), isEnding: slices.ContainsFunc(silent, isEnding)}
}

// stoppedStates include none: EC2 lists a terminated instance only for an hour. A guest can serve
// while it is stopping or shutting-down.
var stoppedStates = []types.InstanceStateName{"", types.InstanceStateNameStopped, types.InstanceStateNameTerminated}

// addAbandoned adds the possible loss of giving up a quorum to the plan.
func (s *session) addAbandoned(ctx context.Context, p *Plan) {
	if !s.silence.isQuorum() {
		return
	}
	p.add("Gives up", "%s: the group terminates them once the new cluster has replaced them", strings.Join(s.silence.ids, ", "))
	since := "that the new cluster lacks"
	if s.Archive != nil {
		now := s.Clock.Now()
		// If the archive cannot be read, the plan says so elsewhere.
		if mark, _ := archive.NewestMark(ctx, s.Archive, now); mark.Cluster != 0 {
			p.add("Last seen", "serving at %s UTC, %s ago, according to the archive, which records that once a minute", mark.Time.UTC().Format(time.DateTime), now.Sub(mark.Time).Round(time.Second))
			since = "since they last wrote to the archive"
		}
	}
	p.add("Can lose", "all their writes %s. If they are only cut off, two clusters serve until they stop", since)
	if s.Archive != nil {
		p.add("Afterwards", "status shows how to bring such writes back from the volumes that can still be read")
	}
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
