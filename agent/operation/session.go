package operation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// session is one run of a command that replaces a cluster. Such a command only changes the claim. The
// daemons do the rest, and continue if the command ends.
type session struct {
	Ports
	yes   bool               // plans are confirmed in advance
	claim states.ClaimRecord // as last read; zero if there is none
	hosts hosts

	silence       silence // as last checked
	isArchiveIdle bool    // no leader has been at work during this command
}

// planner makes the plan of a command.
type planner interface {
	// stage does everything that can fail, and completes the plan.
	stage(ctx context.Context, p *Plan) error
	// recheck returns an error unless a confirmed plan still holds.
	recheck(ctx context.Context, p *Plan) error
}

// begin stages the data of a plan, has the plan confirmed, and applies it. Only a plan for this
// instance has staged data.
func (s *session) begin(ctx context.Context, by planner, p *Plan, isHere bool) (begun bool, err error) {
	if isHere {
		end, err := s.Host.BeginStaging(ctx, s.claim.Token)
		if err != nil {
			return false, unchanged(err)
		}
		defer end()
	}
	confirmed, err := s.prepare(ctx, by, p)
	if !confirmed || err != nil {
		s.Host.Unstage(p.Token)
		return false, unchanged(err)
	}
	return true, s.apply(ctx, p) // after an error the data stays staged: the claim may have changed
}

func (s *session) prepare(ctx context.Context, by planner, p *Plan) (confirmed bool, err error) {
	if err := by.stage(ctx, p); err != nil {
		return false, err
	}
	s.addAbandoned(ctx, p)
	s.Person.Show(p)
	if p.NeedsPerson && s.yes {
		return false, refuse("the plan has a warning that requires confirmation", "run the command without --yes")
	}
	if !s.confirm(ctx, "Replace the cluster?") {
		return false, nil
	}
	return true, by.recheck(ctx, p)
}

func (s *session) confirm(ctx context.Context, question string) bool {
	return s.yes || s.Person.Confirm(ctx, question)
}

// unchanged adds to an error that it has done no harm.
func unchanged(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("the cluster was not changed: %w", err)
}

// apply writes the claim of a plan. If the old claim was deleted, members that still have the source's
// data must not serve it.
func (s *session) apply(ctx context.Context, p *Plan) error {
	return s.changeClaim(ctx, func(old *states.ClaimRecord) states.ClaimRecord {
		replaced := append([]uint64{s.claimed(), cmp.Or(p.Replaces, p.From.Cluster)}, p.archived...)
		return old.RestoredOn(p.On, p.Token, p.From, replaced...)
	})
}

// changeClaim replaces the claim that was last read. A leader updates its claim at any time, so only that
// of another cluster is a conflict. A request can also take effect although its response is lost.
func (s *session) changeClaim(ctx context.Context, change func(old *states.ClaimRecord) states.ClaimRecord) (err error) {
	seen := s.claim.Token
	for range 3 {
		next := change(&s.claim)
		if err = s.Claim.ReplaceClaim(ctx, next); err == nil {
			s.claim = next
			return nil
		}
		if s.readClaim(ctx) != nil {
			break
		}
		if s.claim.Token == next.Token && s.claim.Restore.Review == next.Restore.Review {
			return nil
		}
		if s.claim.Token != seen {
			return refuse("the claim has changed in the meantime, as after another restore: nothing was done", runAgain)
		}
		if !errors.Is(err, effects.ErrChanged) {
			break
		}
	}
	return &Refusal{Err: fmt.Errorf("update the claim: %w", err), Hint: "it may have changed nevertheless: " + runAgain}
}

// readClaim reads the claim. It is no error if there is none.
func (s *session) readClaim(ctx context.Context) error {
	now, err := s.Claim.ReadClaim(ctx)
	switch {
	case err != nil:
		return err
	case now.Foreign != "":
		return errors.New(now.Foreign)
	}
	s.claim = now.Record
	return nil
}

// claimed returns the ID of the cluster that has the claim; 0 if there is no claim.
func (s *session) claimed() uint64 {
	if len(s.claim.Members) == 0 {
		return 0
	}
	return s.claim.Cluster(s.PeerTLS, s.PeerPort)
}

// current returns the cluster that a command replaces: the one that it has found, unless the claim
// says that it was replaced. The claim may be an old one that was just put back.
func (s *session) current(found uint64) uint64 {
	if found == 0 || slices.Contains(s.claim.Replaced, found) {
		return s.claimed()
	}
	return found
}

// newToken returns the token for a cluster that starts on an instance. It follows [session.checkSilent].
func (s *session) newToken(instance string) string {
	return s.claim.NextToken(s.Name, instance, s.Clock.Now(), s.tolerated())
}

// A command that waits looks every pollInterval, and asks AWS every claimRounds times.
const (
	pollInterval = 500 * time.Millisecond
	claimRounds  = 4
	staleRounds  = 240 // for so long, Route53 may answer with the claim that was replaced
)

// await returns when a condition holds for the cluster of the claim, or with an error when that
// cluster will not come.
func (s *session) await(ctx context.Context, holds func() bool) error {
	mine := s.claim
	for round := 1; !holds(); round++ {
		s.Clock.Sleep(ctx, pollInterval)
		if ctx.Err() != nil {
			s.Person.Say("The daemons continue without this command. Run it again to resume.")
			return ctx.Err()
		}
		if last := s.claim; round%claimRounds == 0 && s.readClaim(ctx) == nil && s.claim.Token != mine.Token {
			if round > staleRounds || !slices.Contains(mine.Replaced, s.claimed()) {
				return s.refuseOvertaken()
			}
			s.claim = last
		}
		if on := mine.Members[0].ID; round%(5*claimRounds) == 0 && s.claim.State == states.ClaimPending && s.hasEnded(ctx, on) {
			return refuse(on+" was terminated before the new cluster had formed", checkStatus)
		}
	}
	return nil
}

func (s *session) refuseOvertaken() error {
	if len(s.claim.Members) == 0 {
		return refuse("the claim was deleted, which has aborted the restore", checkStatus)
	}
	return refuse(fmt.Sprintf("another restore, on %s, has replaced this one", s.claim.Members[0].ID), checkStatus)
}

// isFormed reports whether the new leader has recorded its cluster in the claim. Until then the daemons
// continue the restore after a total loss, whatever --on-total-loss says.
func (s *session) isFormed() bool { return s.claim.State == states.ClaimFormed }
