// Package lockout ends what a user has begun before it lost its access. etcd checks a watch only
// when it is created (server/etcdserver/api/v3rpc/watch.go), so each daemon resets the client
// connections of its member after a removal. Permitted watches resume, and the others are refused.
package lockout

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"io/fs"
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
)

// Etcd is a client with the rights of the user root.
type Etcd interface {
	effects.Leases
	Grants(ctx context.Context, endpoints []string) (*grants.State, error)
	Apply(ctx context.Context, endpoints []string, changes ...grants.Change) error
}

// Member is the server that a [Guard] watches.
type Member struct {
	ID       uint64
	Endpoint string
	// AuthRevision is from the server's metrics. A request for it would be an entry of the raft log.
	AuthRevision uint64
	// Imports lets this daemon move the records out of keys.
	Imports bool
	// AwaitsAuth says that the cluster is new, and gets authentication before it has clients.
	AwaitsAuth bool
	// Reset resets the connections of all clients but the daemons.
	Reset func() error
}

// Guard is the daemon's part. Its methods must not be called concurrently.
type Guard struct {
	Etcd Etcd
	// Path is a file that outlives the daemon, because the server and its watches do.
	Path string
	Log  zerolog.Logger

	state    *grants.State // as last handled
	readAt   time.Time
	revision uint64 // in the metrics at that time
	handled  string // the epoch; empty until the file is read
}

// readEvery is how often the guard reads the users while the metrics could miss a change. Enabling
// authentication raises no revision.
const readEvery = 5 * time.Second

// Check handles a change of users and roles, and returns their state. Without a change it sends no request.
// The state is nil while the member awaits authentication.
func (g *Guard) Check(ctx context.Context, m Member, now time.Time) (*grants.State, error) {
	if !g.isDue(m, now) {
		return g.state, nil
	}
	endpoints := []string{m.Endpoint}
	state, err := g.Etcd.Grants(ctx, endpoints)
	if err != nil {
		return nil, fmt.Errorf("read the users and roles: %w", err)
	}
	if m.AwaitsAuth && !state.IsEnforced { // enabling it would count as a removal, and disconnect the first clients
		return nil, nil //nolint:nilnil // see above
	}
	if err := g.handle(ctx, m, state); err != nil {
		return nil, err
	}
	if changes := state.Import(); m.Imports && len(changes) > 0 {
		if err := g.Etcd.Apply(ctx, endpoints, changes...); err != nil {
			return nil, fmt.Errorf("move the allowed IAM roles out of keys: %w", err)
		}
		return state, nil // the next check reads the result
	}
	g.state, g.readAt, g.revision = state, now, m.AuthRevision
	return state, nil
}

func (g *Guard) isDue(m Member, now time.Time) bool {
	if g.state == nil || m.AuthRevision != g.revision || m.Imports && !g.state.Records().AreImported() {
		return true
	}
	mayBeEnabled := !g.state.IsEnforced && slices.Contains(g.state.Users[grants.Root], grants.Root)
	lacksMetrics := m.AuthRevision == 0
	return (mayBeEnabled || lacksMetrics) && now.Sub(g.readAt) >= readEvery
}

// handle resets the connections if the epoch has changed. The first epoch of a data directory is only
// stored: it is read as soon as the member serves, so no client has had time to lose anything.
func (g *Guard) handle(ctx context.Context, m Member, state *grants.State) error {
	if g.handled == "" {
		text, err := datadir.ReadFile(g.Path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		g.handled = string(text)
	}
	epoch := epochOf(state)
	if epoch == g.handled {
		return nil
	}
	if g.handled != "" && state.IsEnforced {
		if err := m.Reset(); err != nil {
			return fmt.Errorf("disconnect the clients after a change of access: %w", err)
		}
		g.Log.Info().Msg("disconnected all clients once, because access was taken away")
		// A full database grants no lease. The command then fails, and a retry here would reset again.
		if err := g.Etcd.Renew(ctx, m.Endpoint, receiptID(m.ID, epoch), receiptTTL); err != nil {
			g.Log.Warn().Err(err).Msg("cannot confirm that the clients are disconnected")
		}
	}
	g.handled = epoch
	return datadir.WriteFile(g.Path, []byte(epoch))
}

// epochOf returns a text that changes whenever a user may have lost access. It is stored.
func epochOf(s *grants.State) string {
	if !s.IsEnforced {
		return "off\n"
	}
	return fmt.Sprintf("on %d\n", s.Removals())
}

// receiptTTL is how long a command can see that a member has reset its connections.
const receiptTTL = time.Minute

// receiptID returns the ID of the lease that shows that. A lease takes no revision, and removes itself.
func receiptID(member uint64, epoch string) int64 {
	h := fnv.New64a()
	fmt.Fprintf(h, "%x %s", member, epoch)
	return int64(h.Sum64()>>1) | 1 //nolint:gosec // 63 bits
}
