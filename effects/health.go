package effects

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// HealthAPI is the part of [Etcd] that a health check uses.
type HealthAPI interface {
	Status(ctx context.Context, endpoint string) (EtcdStatus, error)
	Keys(ctx context.Context, endpoints []string, prefix string) ([]EtcdKey, error)
}

// WithTimeout is [context.WithTimeout], or what a simulator has in its place.
type WithTimeout func(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc)

// Health is what a member reported, and whether it is healthy.
type Health struct {
	EtcdStatus       // zero if the member did not answer
	Err        error // why the member is not healthy; nil if it is
}

var (
	errNoLeader    = errors.New("reports no leader")
	errOtherLeader = errors.New("leads, but the member of this instance follows another one")
	errStalled     = errors.New("reports a leader, but does not respond to a linearizable read")
)

// CheckHealth decides whether the member that serves clients at an endpoint is healthy. Daemon, status, preflight and roll all ask here.
//
// A member is healthy if it reports a leader and answers a linearizable read within a second. etcd's own health check reads too (/health
// without serializable), because the status alone proves little: a server with a stalled disk keeps reporting its leader, or itself as the
// leader, since etcd ticks and saves its log in one goroutine (seen with 3.7.3: the same status for 30 s, and no write). A learner serves no
// such reads, and is healthy if it reports a leader. A server that refuses the read, for want of a user or under an alarm, has answered.
//
// An id other than 0 is that of the member expected there: another one may have its address by now.
func CheckHealth(ctx context.Context, etcd HealthAPI, withTimeout WithTimeout, endpoint string, id uint64) Health {
	s, err := etcd.Status(ctx, endpoint)
	switch {
	case err != nil:
		return Health{Err: err}
	case id != 0 && s.MemberID != id:
		return Health{Err: fmt.Errorf("member %x responds at %s instead of member %x", s.MemberID, endpoint, id)}
	case s.Leader == 0:
		return Health{s, errNoLeader}
	case s.Learner:
		return Health{s, nil}
	}
	return Health{s, quorumRead(ctx, etcd, withTimeout, endpoint)}
}

// ProbeKey is the key of the linearizable read. Any key would do: only the answer counts.
const ProbeKey = JoinLockKey

// quorumReadTimeout is the same as for any other request to one server.
const quorumReadTimeout = time.Second

// quorumRead returns an error if a server does not answer a linearizable read.
func quorumRead(ctx context.Context, etcd HealthAPI, withTimeout WithTimeout, endpoint string) error {
	ctx, cancel := withTimeout(ctx, quorumReadTimeout)
	defer cancel()
	if _, err := etcd.Keys(ctx, []string{endpoint}, ProbeKey); unanswered(err) {
		return fmt.Errorf("%s: %w: %w", endpoint, errStalled, err)
	}
	return nil
}

// unanswered reports whether a server did not answer at all. One that refuses the request has answered.
func unanswered(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, ErrRefused)
}

// askHealth checks the health of every member; see [CheckHealth]. The local member, whose answer is given in local (a member's ID is never 0), is
// not asked again. A member that has never started is unhealthy. The error is for operators.
func (o *Options) askHealth(ctx context.Context, members []states.Member, local states.Local) error {
	failed := make([]error, len(members))
	o.Parallel(len(members), func(i int) {
		m := &members[i]
		if m.ID == local.MemberID {
			describe(m, &local)
			return
		}
		if m.Health = states.No; !m.Started() {
			return
		}
		h := CheckHealth(ctx, o.Etcd, o.WithTimeout, m.ClientURL, m.ID)
		if h.Err == nil && h.Leader == m.ID && local.Leader != 0 && local.Leader != m.ID {
			h.Err = errOtherLeader
		}
		m.Health = states.Is(h.Err == nil)
		m.Leads = h.Err == nil && h.Leader == m.ID
		m.Version = h.Version
		m.Applied = h.Applied
		m.Alarm = Alarm(h.Errors)
		m.Trust = h.Trust
		if m.Database = h.Database; m.Ours() { // an external member has its own settings
			m.Database = withQuota(h.Database, local.Database.Quota)
		}
		if failed[i] = forOperator(h.Err); errors.Is(h.Err, errStalled) {
			failed[i] = h.Err
		}
	})
	return errors.Join(failed...)
}

// describe sets what the local server has said of its member.
func describe(m *states.Member, local *states.Local) {
	m.Health = states.Is(local.Leader != 0)
	m.Leads = local.Leader == m.ID
	m.Version = local.Version
	m.Applied = local.Applied
	m.Alarm = local.Alarm
	m.Database = local.Database
}

// forOperator returns the error only if an operator must act on it. Decisions just need to know that a server does not answer, and servers that
// start or stop do not.
func forOperator(err error) error {
	if err != nil && !fromEtcd(err) {
		return err
	}
	return nil
}

// fromEtcd reports whether an error is one of those that members return while they start, stop or elect a leader. Only a missing certificate or
// user needs an operator.
func fromEtcd(err error) bool { return !errors.Is(err, ErrTLS) && !errors.Is(err, ErrUser) }

// Alarm returns the kind of the alarm among the errors in a server's status (v3rpc maintenance.go Status: "memberID:1 alarm:NOSPACE").
// A missing leader is no alarm. Of several kinds, which etcd lists in random order, it returns the first in the alphabet: CORRUPT, under which NOSPACE
// cannot be ended.
func Alarm(statusErrors []string) string {
	first := ""
	for _, text := range statusErrors {
		if _, kind, found := strings.Cut(text, "alarm:"); found {
			kind, _, _ = strings.Cut(kind, " ")
			if first == "" || kind < first {
				first = kind
			}
		}
	}
	return first
}
