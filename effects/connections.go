package effects

import (
	"cmp"
	"context"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// A health check uses a connection that is open, and exempt from shedding. So it passes although etcd
// is out of file descriptors, or a frozen daemon still sheds the clients.
const (
	connectEvery  = 10 * time.Second
	refusingAfter = 30 * time.Second // under load a single TLS handshake can time out
)

// refreshConnections has the leader connect to each healthy voter as a new client does.
func (e *Effects) refreshConnections() {
	if local := e.facts.Local(); local.Serves() && local.Leader == local.MemberID {
		e.refresh(&e.connections, connectEvery)
	} else {
		e.refusing = nil
	}
}

func (e *Effects) askConnections() task {
	at := e.Now()
	var voters []states.Member
	for _, m := range e.facts.Cluster.Members {
		if !m.Learner && m.Health == states.Yes {
			voters = append(voters, m)
		}
	}
	return func(ctx context.Context) (func(), error) {
		failed := make([]error, len(voters))
		e.Parallel(len(voters), func(i int) { failed[i] = e.V3.Connect(ctx, voters[i].ClientURL) })
		return func() {
			refusing := map[uint64]unhealthy{}
			for i := range voters {
				if id := voters[i].ID; failed[i] != nil {
					refusing[id] = unhealthy{since: cmp.Or(e.refusing[id].since, at), seen: at}
				}
			}
			e.refusing = refusing
		}, nil
	}
}

// refusesClients returns [states.Member.RefusesClients].
func (e *Effects) refusesClients(member uint64) bool {
	failing := e.refusing[member]
	return failing.seen.Sub(failing.since) >= refusingAfter
}
