package etcdfake

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Alarm is a condition of the whole cluster until it is disarmed. Restarts and replaced members do not end it.
type Alarm string

// The alarms.
const (
	NoSpace      Alarm = "NOSPACE" // the database is larger than its quota, so etcd writes nothing more
	CorruptAlarm Alarm = "CORRUPT" // members hold different data; since 3.3
)

type alarm struct {
	member uint64
	kind   Alarm
}

// Raise raises an alarm for a member. See [Cluster.Fill] for one that has a cause.
func (c *Cluster) Raise(kind Alarm, member uint64) {
	c.Disarm(kind)
	c.alarms = append(c.alarms, alarm{member, kind})
	c.wasFull = c.wasFull || kind == NoSpace
}

// Disarm ends an alarm, as an operator does after making space or replacing the member.
func (c *Cluster) Disarm(kind Alarm) {
	var kept []alarm
	for _, a := range c.alarms {
		if a.kind != kind {
			kept = append(kept, a)
		}
	}
	if kind == NoSpace {
		if len(kept) < len(c.alarms) {
			c.fullUntil = c.world.Now()
		}
		c.filled = false
	}
	c.alarms = kept
}

// GrantsLocks reports whether every daemon can know that etcd grants leases, and so locks: the alarm
// NOSPACE ended longer ago than the facts of a daemon are old.
func (c *Cluster) GrantsLocks() bool {
	return !c.Alarmed(NoSpace) && c.world.Now().Sub(c.fullUntil) > time.Second
}

// errors are those in the status of the server. Before 3.4 it has none, but the daemon's client asks for the alarms. 2.3 has no alarms.
func (p *process) errors() []string {
	if p.older(3, 0) {
		return nil
	}
	var said []string
	if p.lead == 0 && !p.older(3, 4) {
		said = noLeader
	}
	for _, a := range p.disk.cluster.alarms {
		said = append(said[:len(said):len(said)], fmt.Sprintf("memberID:%d alarm:%s ", a.member, a.kind))
	}
	return said
}

// Errors of requests that changed nothing, and that the daemon treats like any other error. The gRPC codes are ResourceExhausted, DataLoss,
// InvalidArgument and Unavailable (api/v3rpc/rpctypes/error.go).
var (
	errNoSpace    = errors.New("etcdserver: mvcc: database space exceeded")
	errCorrupt    = errors.New("etcdserver: corrupt cluster")
	errNoUser     = fmt.Errorf("%w: etcdserver: user name is empty", effects.ErrUser)
	errNotCapable = errors.New("etcdserver: not capable")
	// errNotGRPC: a 2.3 server speaks HTTP/1 on its client port, so no gRPC connection is possible.
	errNotGRPC = fmt.Errorf("error reading server preface: http2: frame too large: %w", errUnreachable)
)

// writes reports whether the server can write keys. Keys are deleted, and leases kept alive, under NOSPACE too (etcdserver/apply: the capped
// applier refuses writes that need space, and new leases).
func (p *process) writes(deletes bool) error {
	c := p.disk.cluster
	switch err := p.serves(); {
	case err != nil:
		return err
	case c.Alarmed(CorruptAlarm) && !p.older(3, 3):
		return errCorrupt
	case c.Alarmed(NoSpace) && !deletes && !p.older(3, 0): // which has no quota and no alarms
		return errNoSpace
	}
	return nil
}

// Protect turns authentication on or off. The daemon has no user, so requests that need one are refused. The peer port needs none.
func (c *Cluster) Protect(on bool) {
	if c.protected && !on { // AuthEnable does not raise the auth revision (server/auth/store.go)
		c.auth++
	}
	c.protected = on
}

// EnableAuth enables authentication for a daemon that logs in as root, unlike [Cluster.Protect].
func (c *client) EnableAuth(_ context.Context, endpoints []string) error {
	return c.change(EnableAuth, endpoints, func(p *process) error {
		if err := p.serves(); err != nil {
			return err
		}
		if cluster := p.disk.cluster; !cluster.enforced {
			cluster.changeUsers(true, grants.Change{Op: grants.AddUser, User: grants.Root},
				grants.Change{Op: grants.GrantRole, User: grants.Root, Role: grants.Root})
			cluster.grow(1)
		}
		return nil
	})
}

// IsEnforced reports whether a daemon has enabled authentication.
func (c *Cluster) IsEnforced() bool { return c.enforced }

// admits reports whether the server answers this request of a caller without a user.
func (p *process) admits(a Action) error {
	v := p.version
	switch {
	case p.older(3, 0):
		return errNotGRPC
	case p.clusterVersion().Less(states.MinorVersion{Major: 3, Minor: 0}): // while a 2.3 member is left (3.0 etcdserver/api/capability.go)
		return errNotCapable
	case !p.disk.cluster.protected:
		return nil
	case a == Status && !since(v, 28, 0), a == Members && !since(v, 28, 9): // api/v3rpc/maintenance.go, member.go
		return nil
	case p.older(3, 1) && (a == AddMember || a == RemoveMember || a == UpdateMember): // 3.0 api/v3rpc/member.go checks no user
		return nil
	default:
		return errNoUser
	}
}

// since reports whether a server has a change that came with these patches of 3.5 and 3.6.
func since(v states.Version, patch35, patch36 int) bool {
	switch m := v.MinorOf(); m {
	case states.MinorVersion{Major: 3, Minor: 5}:
		return v.Patch >= patch35
	case states.MinorVersion{Major: 3, Minor: 6}:
		return v.Patch >= patch36
	default:
		return !m.Less(states.MinorVersion{Major: 3, Minor: 5})
	}
}
