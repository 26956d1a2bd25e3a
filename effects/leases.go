package effects

import (
	"context"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// Leases is the part of etcd's client API with which daemons show that they run. A renewal
// changes no revision, and is no raft entry, so an idle cluster stays idle.
type Leases interface {
	// Renew renews a lease, or grants it.
	Renew(ctx context.Context, endpoint string, id int64, ttl time.Duration) error
	// Age returns how long ago a lease was renewed. A new leader renews all (lease/lessor.go Promote).
	Age(ctx context.Context, endpoint string, id int64) (age time.Duration, exists bool, err error)
}

// daemonLeaseTTL is long, because only a lease that exists tells a silent daemon from
// another supervisor. And under the alarm NOSPACE etcd grants none.
const daemonLeaseTTL = time.Hour

// daemonLease returns the ID of the lease of a member's daemon. It must be positive.
func daemonLease(member uint64) int64 { return int64(member >> 1) } //nolint:gosec // it has 63 bits

// cutOffLease returns the ID of the lease that a leader renews while it cannot reach the archive.
func cutOffLease(member uint64) int64 { return daemonLease(member) ^ 1<<62 }

// cutOffTTL outlasts a probe, and the time until a follower reads the lease.
const cutOffTTL = 2 * states.RenewEvery

// refreshLeases runs only where the leadership can be moved.
func (e *Effects) refreshLeases() {
	if f := &e.facts; !e.IsDryRun && f.Local().Serves() && f.Process.Minor.MovesLeader() {
		every := states.RenewEvery
		if f.ArchiveAccess.Works != states.Unknown {
			every = states.ProbeReadEvery
		}
		e.refresh(&e.leases, every)
	}
}

// askLeases renews this daemon's lease, and reads the other voters' leases.
func (e *Effects) askLeases() task {
	f := &e.facts
	at, endpoint, own := e.Now(), e.clientURL(f.Self.Address), f.Local().MemberID
	others := slices.DeleteFunc(slices.Clone(f.Cluster.Members), func(m states.Member) bool { return m.ID == own || m.Learner || !m.Ours() })
	exchange := e.askCutOff(endpoint)
	return func(ctx context.Context) (func(), error) {
		err := e.V3.Renew(ctx, endpoint, daemonLease(own), daemonLeaseTTL)
		renewed := map[uint64]time.Time{}
		for i := 0; err == nil && i < len(others); i++ {
			var age time.Duration
			var exists bool
			if age, exists, err = e.V3.Age(ctx, endpoint, daemonLease(others[i].ID)); exists {
				renewed[others[i].ID] = at.Add(-age)
			}
		}
		var cutOff states.DaemonLease
		if err == nil {
			cutOff = exchange(ctx)
		}
		return func() {
			if err == nil { // the source "etcd" reports the cause, and old leases prove nothing
				e.setLeases(at, others, renewed)
				e.facts.DaemonLeases.CutOff = cutOff
			}
		}, nil
	}
}

// askCutOff returns the request with which a leader shows that it cannot reach the archive, or a
// follower reads that. If it fails, the leadership stays where it is until the next one.
func (e *Effects) askCutOff(endpoint string) func(context.Context) states.DaemonLease {
	f := &e.facts
	at, leader, shows := e.Now(), f.Local().Leader, f.CannotArchive()
	reads := f.Archive.Configured && leader != f.Local().MemberID
	return func(ctx context.Context) (sign states.DaemonLease) {
		if shows {
			_ = e.V3.Renew(ctx, endpoint, cutOffLease(leader), cutOffTTL)
		}
		if !reads {
			return sign
		}
		if age, exists, err := e.V3.Age(ctx, endpoint, cutOffLease(leader)); err == nil && exists {
			sign = states.DaemonLease{Member: leader, Last: at.Add(-age)}
		}
		return sign
	}
}

// renewals is when the leases of members were last renewed, by their daemons or by a new leader.
type renewals struct {
	leader uint64
	at     map[uint64]time.Time
}

// leasePrecision allows for a TTL that is rounded to seconds, and for the time of the request.
const leasePrecision = 3 * time.Second

func (e *Effects) setLeases(at time.Time, members []states.Member, renewed map[uint64]time.Time) {
	before, now := &e.facts.DaemonLeases, states.DaemonLeases{At: at}
	leader := e.facts.Local().Leader
	for i := range members {
		m := &members[i]
		last, exists := renewed[m.ID]
		was := slices.IndexFunc(before.Of, func(p states.DaemonLease) bool { return p.Member == m.ID })
		wasSilent := was >= 0 && before.At.Sub(before.Of[was].Last) > 2*states.RenewEvery
		byDaemon := leader == e.renewals.leader && last.Sub(e.renewals.at[m.ID]) > leasePrecision
		switch {
		case !exists && was < 0:
			last = at
		case m.Health == states.No: // its daemon cannot renew the lease
			last = at
		case !exists, wasSilent && !byDaemon, was >= 0 && last.Before(before.Of[was].Last):
			last = before.Of[was].Last
		}
		now.Of = append(now.Of, states.DaemonLease{Member: m.ID, Last: last, NeverSeen: !exists && (was < 0 || before.Of[was].NeverSeen)})
	}
	e.facts.DaemonLeases, e.renewals = now, renewals{leader, renewed}
}
