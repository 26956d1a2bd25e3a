package access

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/wait"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// archiveTimeout is for a snapshot of a large database, after the writer has rested from another.
const archiveTimeout = 15 * time.Minute

// receiptTimeout is how long a command waits for the daemons. A daemon needs 6 s, unless it is overloaded.
const receiptTimeout = 30 * time.Second

// lockOut returns when nothing that was taken away works any more, not even after a total loss. It
// returns sentences about what it has seen. hint says what to do after a failure.
func (c *change) lockOut(ctx context.Context, now *grants.State, hint string) (seen string, err error) {
	var unarchived error
	var archiving sync.WaitGroup
	if c.store != nil {
		archiving.Go(func() {
			unarchived = archive.RecordRemovals(ctx, c.store, now.Records().Removals().Without(c.archived))
		})
	}
	if now.IsEnforced {
		seen, err = awaitReceipts(ctx, c.etcd, now)
	}
	archiving.Wait()
	if unarchived != nil {
		err = errors.Join(err, fmt.Errorf("the change is in force, but a total loss could undo it: %w", unarchived))
	}
	if err != nil {
		return "", cli.WithHint(err, hint)
	}
	return seen, nil
}

// awaitReceipts waits until each voter has no watch from before a state. Learners serve no watches.
func awaitReceipts(ctx context.Context, etcd *cluster.Etcd, now *grants.State) (string, error) {
	if now.Revision == 0 {
		return "With etcd before 3.5, watches that are open continue until their client reconnects.", nil
	}
	list, err := etcd.Members(ctx, etcd.Endpoints)
	if err != nil {
		return "", fmt.Errorf("read the members: %w", err)
	}
	ui.WaitsFor(ctx, "the members to close the open connections")
	missing := slices.DeleteFunc(list.Members, func(m states.Member) bool { return m.Learner })
	waiting, cancel := context.WithTimeout(ctx, receiptTimeout)
	defer cancel()
	_ = wait.Loop{Pause: 500 * time.Millisecond}.Until(waiting, func(ctx context.Context) (wait.Progress, error) { // missing has the result
		// A failure is expected, because the reset can end this command's own connection too.
		keys, _ := etcd.Keys(ctx, etcd.Endpoints, effects.ReceiptKeys)
		records, _ := etcd.Records(ctx, etcd.Endpoints)
		for _, r := range effects.ReceiptsIn(keys, records) {
			if r.Epoch.IsEnforced == states.Yes && r.Epoch.Removals >= now.Removals() {
				missing = slices.DeleteFunc(missing, func(m states.Member) bool { return m.ID == r.Member })
			}
		}
		return wait.Progress{Done: len(missing) == 0}, nil
	})
	if ctx.Err() != nil {
		return "", context.Cause(ctx)
	}
	serving, down := splitByResponse(ctx, etcd, missing)
	if len(serving) > 0 {
		return "", fmt.Errorf("new requests are refused, but open watches may continue on %s, whose daemon has not confirmed the change", strings.Join(serving, ", "))
	}
	text := "No open watch continues without its permission."
	if len(down) > 0 {
		text += " " + strings.Join(down, ", ") + " does not respond: its daemon disconnects its clients when it serves again."
	}
	return text, nil
}

func splitByResponse(ctx context.Context, etcd *cluster.Etcd, members []states.Member) (serving, down []string) {
	servers := clusterview.Probe(ctx, etcd, members)
	for i := range servers {
		if s := &servers[i]; s.Responds() {
			serving = append(serving, s.Key())
		} else {
			down = append(down, s.Key())
		}
	}
	return serving, down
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
