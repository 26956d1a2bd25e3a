package operation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/states"
)

const (
	// receiptTimeout is how long a command waits for the daemons. A daemon needs 6 s, unless it is overloaded.
	receiptTimeout = 30 * time.Second
	receiptPause   = 500 * time.Millisecond
)

// Receipts are the requests with which a [Lockout] finds the daemons' receipts.
type Receipts interface {
	Members(ctx context.Context, endpoints []string) (effects.EtcdMembers, error)
	Keys(ctx context.Context, endpoints []string, prefix string) ([]effects.EtcdKey, error)
	Records(ctx context.Context, endpoints []string) (grants.Records, error)
}

// Lockout is the last step of a command that takes access away.
type Lockout struct {
	Etcd      Receipts
	Endpoints []string
	// Responding returns the members whose servers respond.
	Responding func(ctx context.Context, members []states.Member) []states.Member
	Archive    archive.Store  // nil without an archive
	Archived   grants.Records // the removals that the archive is known to have

	Waits       func(what string) // tells the operator
	Clock       archive.Clock
	WithTimeout effects.WithTimeout
	Both        func(f, g func()) // runs two functions beside each other
}

// Await returns when nothing that a state has taken away works any more, not even after a total
// loss. It returns the voters that are down, whose daemons end their watches later.
func (l *Lockout) Await(ctx context.Context, now *grants.State) (down []string, err error) {
	var unarchived error
	l.Both(func() {
		if now.IsEnforced && now.Revision != 0 { // etcd before 3.5 shows no revision
			down, err = l.awaitReceipts(ctx, now)
		}
	}, func() {
		if l.Archive != nil {
			unarchived = archive.RecordRemovals(ctx, l.Archive, now.Records().Removals().Without(l.Archived))
		}
	})
	if unarchived != nil {
		err = errors.Join(err, fmt.Errorf("the change is in force, but a total loss could undo it: %w", unarchived))
	}
	return down, err
}

// awaitReceipts waits until each voter has no watch from before a state. Learners serve no watches.
func (l *Lockout) awaitReceipts(ctx context.Context, now *grants.State) (down []string, err error) {
	list, err := l.Etcd.Members(ctx, l.Endpoints)
	if err != nil {
		return nil, fmt.Errorf("read the members: %w", err)
	}
	l.Waits("the members to close the open connections")
	missing := slices.DeleteFunc(slices.Clone(list.Members), func(m states.Member) bool { return m.Learner })
	waiting, cancel := l.WithTimeout(ctx, receiptTimeout)
	defer cancel()
	for end := l.Clock.Now().Add(receiptTimeout); ; l.Clock.Sleep(waiting, receiptPause) {
		missing = l.withoutReceipt(waiting, missing, now)
		if len(missing) == 0 || waiting.Err() != nil || l.Clock.Now().After(end) {
			break
		}
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if serving := l.Responding(ctx, missing); len(serving) > 0 {
		return nil, fmt.Errorf("new requests are refused, but open watches may continue on %s, "+
			"whose daemon has not confirmed the change", strings.Join(memberKeys(serving), ", "))
	}
	return memberKeys(missing), nil
}

// withoutReceipt deletes the members whose daemons have confirmed a state.
func (l *Lockout) withoutReceipt(ctx context.Context, members []states.Member, now *grants.State) []states.Member {
	// A failure is expected, because the reset can end this command's own connection too.
	keys, _ := l.Etcd.Keys(ctx, l.Endpoints, effects.ReceiptKeys)
	records, _ := l.Etcd.Records(ctx, l.Endpoints)
	for _, r := range effects.ReceiptsIn(keys, records) {
		if r.Epoch.IsEnforced == states.Yes && r.Epoch.Removals >= now.Removals() {
			members = slices.DeleteFunc(members, func(m states.Member) bool { return m.ID == r.Member })
		}
	}
	return members
}

func memberKeys(members []states.Member) (keys []string) {
	for i := range members {
		keys = append(keys, members[i].Key())
	}
	return keys
}
