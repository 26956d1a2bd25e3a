package tlschange

import (
	"context"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/relay"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/effects/issued"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// queryTimeout leaves time to find the members within the 30 s of a script in Systems Manager.
const queryTimeout = 10 * time.Second

// respond prints the result of a query. These are all the requests that a change sends to etcd.
func (s *change) respond(ctx context.Context, name string) error {
	return relay.Respond(ctx, s.Out, name, s.members(), s.versions(), s.locks(), s.announcement(), s.certificates())
}

// query returns a query that uses the client of the members.
func query[T any](s *change, name string, run func(context.Context, effects.Etcd, []string) (T, error)) relay.Query[T] {
	return relay.Query[T]{Name: name, Run: func(ctx context.Context) (none T, err error) {
		etcd, endpoints, err := s.connect()
		if err != nil {
			return none, err
		}
		ctx, cancel := context.WithTimeout(ctx, queryTimeout)
		defer cancel()
		return run(ctx, etcd, endpoints)
	}}
}

type inspectedMembers struct {
	Members []states.Member
	TLS     map[uint64]string // how each uses TLS, by ID
}

func (s *change) members() relay.Query[inspectedMembers] {
	return query(s, "members", func(ctx context.Context, etcd effects.Etcd, endpoints []string) (inspectedMembers, error) {
		v := clusterview.List(ctx, etcd, endpoints)
		found := inspectedMembers{Members: v.Members(), TLS: map[uint64]string{}}
		for i := range v.Servers {
			found.TLS[v.Servers[i].ID] = s.inspect(&v.Servers[i])
		}
		return found, v.ListErr
	})
}

// versions queries the etcd version of each endpoint that responds.
func (s *change) versions() relay.Query[map[string]states.Version] {
	return query(s, "versions", func(ctx context.Context, etcd effects.Etcd, endpoints []string) (map[string]states.Version, error) {
		found := map[string]states.Version{}
		servers := clusterview.Probe(ctx, etcd, clusterview.At(endpoints...))
		for i := range servers {
			if server := &servers[i]; server.Responds() {
				found[server.ClientURL] = server.Version
			}
		}
		return found, nil
	})
}

type upgradeRecords struct{ Lock, Halt states.UpgradeLock }

func (s *change) locks() relay.Query[upgradeRecords] {
	return query(s, "locks", func(ctx context.Context, etcd effects.Etcd, endpoints []string) (upgradeRecords, error) {
		var v clusterview.View
		v.ReadLocks(ctx, etcd, endpoints)
		return upgradeRecords{v.Lock, v.Halt}, v.LockErr
	})
}

func (s *change) announcement() relay.Query[struct{}] {
	return query(s, "announce", func(ctx context.Context, etcd effects.Etcd, endpoints []string) (struct{}, error) {
		return struct{}{}, cluster.AnnounceTags(ctx, etcd, endpoints)
	})
}

// certificates queries the newest certificate of each application.
func (s *change) certificates() relay.Query[[]issued.Certificate] {
	return query(s, "certificates", func(ctx context.Context, etcd effects.Etcd, endpoints []string) ([]issued.Certificate, error) {
		return (&effects.Issued{Etcd: etcd, Endpoints: endpoints}).List(ctx, time.Now())
	})
}
