package access

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/etcd-appliance/etcd-appliance/agent/operation"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/wait"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// archiveTimeout is for a snapshot of a large database, after the writer has rested from another.
const archiveTimeout = 15 * time.Minute

// lockOut returns when nothing that was taken away works any more, not even after a total loss. It
// returns sentences about what it has seen. hint says what to do after a failure.
func (c *change) lockOut(ctx context.Context, now *grants.State, hint string) (seen string, err error) {
	lockout := operation.Lockout{
		Etcd: c.etcd, Endpoints: c.etcd.Endpoints, Responding: c.responding, Archive: c.store, Archived: c.archived,
		Waits: func(what string) { ui.WaitsFor(ctx, what) },
		Clock: archive.SystemClock{}, WithTimeout: context.WithTimeout, Both: both,
	}
	down, err := lockout.Await(ctx, now)
	switch {
	case err != nil:
		return "", cli.WithHint(err, hint)
	case !now.IsEnforced:
		return "", nil
	case now.Revision == 0:
		return "With etcd before 3.5, watches that are open continue until their client reconnects.", nil
	}
	seen = "No open watch continues without its permission."
	if len(down) > 0 {
		seen += " " + strings.Join(down, ", ") +
			" does not respond: its daemon disconnects its clients when it serves again."
	}
	return seen, nil
}

func both(f, g func()) {
	var other sync.WaitGroup
	other.Go(g)
	f()
	other.Wait()
}

func (c *change) responding(ctx context.Context, members []states.Member) (list []states.Member) {
	servers := clusterview.Probe(ctx, c.etcd, members)
	for i := range servers {
		if s := &servers[i]; s.Responds() {
			list = append(list, s.Member)
		}
	}
	return list
}

// awaitSnapshot waits until the archive has what was granted in place of a removal. Otherwise a total
// loss would keep only the removal.
func (c *change) awaitSnapshot(ctx context.Context, now *grants.State) error {
	if c.store == nil || !now.IsEnforced || now.Revision == 0 {
		return nil
	}
	list, err := c.etcd.Members(ctx, c.etcd.Endpoints)
	if err == nil {
		ui.WaitsFor(ctx, "the archive to have the change")
		err = wait.Loop{Pause: 500 * time.Millisecond, Timeout: archiveTimeout}.Until(ctx, func(ctx context.Context) (wait.Progress, error) {
			isArchived, err := archive.HasAccess(ctx, c.store, list.ClusterID, now.Revision)
			return wait.Progress{Done: isArchived, Waiting: errors.New("the leader has written no snapshot")}, err
		})
	}
	if err != nil {
		return cli.WithHint(fmt.Errorf("the change is in force, but not archived: %w", err), "check etcd-appliance status")
	}
	return nil
}
