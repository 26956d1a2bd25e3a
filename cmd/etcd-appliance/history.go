package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/access"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/data/revert"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

// historyMemory is where the garbage collector becomes eager: the command may run beside etcd.
const historyMemory = 80 << 20

func newHistoryCommand() *cobra.Command {
	var id string
	var prefixes ui.Repeated
	var since, until ui.PastTime
	var hidesValues bool
	cmd := &cobra.Command{
		Use:   "history [CLUSTER] {KEY | --prefix PREFIX} [s3://BUCKET/PREFIX]",
		Short: "show the archived changes to a key or prefix",
		Long: `Show the time, revision and new value of each change to a key, or to all keys
with a prefix. The last line is a revert command that undoes exactly the changes
shown, so first narrow them with --since and --until. Both times are inclusive.
With only --until, the command shows the 24 hours up to that time.

The changes come from the archive, so you can also read those from before a
restore, and those of a deleted cluster. Times are in UTC. A change that was
archived late, as after an outage, was written between the two times that it
shows. restore --at goes back to just before a time that is shown.`,
		Example: "  etcd-appliance history prod /app/database\n  etcd-appliance history prod --prefix /app/ --since 90m\n" +
			"  etcd-appliance history prod --prefix /app/ --since '2026-12-17 10:32:05' --until '2026-12-17 10:32:05'",
		Args: func(cmd *cobra.Command, args []string) error {
			keys, from := splitLocation(args)
			switch hasPrefix := cmd.Flags().Changed("prefix"); {
			case len(keys) == 0 && !hasPrefix:
				return cli.WithHint(errors.New("no keys selected"), "specify one key, or a prefix with --prefix")
			case len(keys) > 1 || len(keys) == 1 && hasPrefix:
				return cli.WithHint(fmt.Errorf("%q is one key too many", keys[len(keys)-1]), "specify either one key, or prefixes with --prefix")
			}
			if !until.IsZero() && !cmd.Flags().Changed("since") {
				since.Time = until.Time.Add(-24 * time.Hour)
			}
			if err := ui.CheckUntil("since", since.Time, until.Time); err != nil {
				return err
			}
			return cluster.CheckURL(cmd, from)
		},
	}
	hasName := command.NameBefore(cmd, func(args []string) bool {
		keys, _ := splitLocation(args)
		return len(keys) == 2 || len(keys) == 1 && cmd.Flags().Changed("prefix")
	})
	builder.New(cmd, command.Spec{Needs: command.Archive, Prints: command.Data, Lists: true, HasName: hasName}, func(ctx context.Context, c *command.Call) error {
		keys, from := splitLocation(c.Args)
		store, err := c.Archive(ctx, from)
		if err != nil {
			return err
		}
		defer debug.SetGCPercent(debug.SetGCPercent(400)) // each request leaves much garbage, and little is kept
		defer debug.SetMemoryLimit(debug.SetMemoryLimit(historyMemory))
		access.WarnOfPatterns(c.Err, prefixes)
		q := &historyQuery{keys: keys, prefixes: prefixes, location: from, id: id, since: since.Time, until: until.Time, hidesValues: hidesValues}
		return cluster.ExplainArchive(printChanges(ctx, c, store, q))
	})
	cmd.Flags().Var(&prefixes, "prefix", "show all keys with this `prefix`; repeatable")
	since.Add(cmd.Flags(), "since", "24h")
	until.Add(cmd.Flags(), "until", "")
	cmd.Flags().Lookup("until").Usage = "show no changes after this second; a time as for --since"
	cmd.Flags().BoolVar(&hidesValues, "keys-only", false, "print no values, which can be secrets")
	cluster.AddClusterID(cmd.Flags(), &id)
	return cmd
}

// historyQuery selects changes.
type historyQuery struct {
	keys, prefixes []string
	location       []string // the URL of the archive, if it was typed
	id             string   // what the IDs of the clusters start with
	since, until   time.Time
	hidesValues    bool

	similar string // a key that has changed, and that the selected key may mean
}

func (q *historyQuery) wants(key string) bool {
	hasPrefix := func(prefix string) bool { return strings.HasPrefix(key, prefix) }
	return slices.Contains(q.keys, key) || slices.ContainsFunc(q.prefixes, hasPrefix)
}

// mostCompared bounds the comparison of two keys, which takes the product of their lengths.
const mostCompared = 100

// noteOther remembers the first key that differs from the selected key only by a slip, or continues it.
func (q *historyQuery) noteOther(key string) {
	if q.similar != "" || len(q.keys) == 0 || key == q.keys[0] {
		return
	}
	typed := q.keys[0]
	isSlip := len(typed) <= mostCompared && max(len(key)-len(typed), len(typed)-len(key)) <= 1 && cli.IsSlip(typed, key)
	if isSlip || strings.HasPrefix(key, typed) {
		q.similar = key
	}
}

// printChanges prints the selected changes, and how to undo them.
func printChanges(ctx context.Context, c *command.Call, store *archive.Bucket, q *historyQuery) error {
	histories, err := archive.Histories(ctx, store)
	if err != nil {
		return err
	}
	undo := revert.Undo{Keys: q.keys, Prefixes: q.prefixes, Location: q.location, NamesCluster: len(histories) > 1}
	if histories = slices.DeleteFunc(histories, func(h *archive.History) bool { return !strings.HasPrefix(h.ID(), q.id) }); len(histories) == 0 {
		return archive.ErrEmpty
	}
	out, progress := c.Out, ui.Progress(ctx)
	if c.JSON { // each line of the output is a change
		out = c.Err
	}
	var first, last int64 // of the cluster that is read
	var shown error       // its first damage
	show := func(r archive.Revision) error {
		undo.Read(&r)
		if r.Damage != nil {
			fmt.Fprintf(out, "damage at revision %d: %s\n", r.Revision, cli.Escaped(r.Damage.Error()))
			shown = cmp.Or(shown, r.Damage)
			return nil //nolint:nilerr // the later objects are still shown, and Changes returns the damage
		}
		first = cmp.Or(first, r.Revision)
		progress("read the changes", r.Revision-first, max(last, r.Revision)-first+1)
		if gap := describeGap(r.Header); gap != "" {
			fmt.Fprintf(out, "%s UTC  %s\n", ui.UTC(r.Time()), gap)
		}
		for _, e := range r.Events {
			q.noteOther(string(e.GetKv().GetKey()))
			// After a step of the clock, an earlier time can follow. The undo would include that change.
			if at := r.Time(); q.wants(string(e.GetKv().GetKey())) && (at.Unix() >= q.since.Unix() || undo.HasBegun()) {
				undo.Add(r.Revision)
				q.print(c, &r, e)
			}
		}
		return nil
	}
	for i, h := range histories {
		newest, end := h.Last()
		first, last, shown = 0, newest, nil
		if end.Before(q.since) && i < len(histories)-1 && len(h.Damage) == 0 { // else its end is unknown
			continue
		}
		if !q.until.IsZero() && h.BeginsAfter(q.until) {
			continue
		}
		fmt.Fprintf(c.Err, "cluster %s in %s, archived up to revision %d of %s UTC, %s\n",
			h.Folder, cluster.ArchiveURL(store), last, ui.UTC(end), ui.Ago(end))
		undo.Enter(h)
		err := archive.ChangesBetween(ctx, store, h.ID(), q.since, q.until, show)
		if err != nil && !errors.Is(err, shown) {
			return err
		}
	}
	if q.id == "" {
		cluster.WarnAboutNewest(ctx, c.Err, store)
	}
	switch {
	case undo.IsEmpty() && q.similar != "":
		fmt.Fprintf(c.Err, "no changes of that key are archived for that time; did you mean %s, or --prefix?\n", cli.Readable([]byte(q.similar)))
	case undo.IsEmpty() && q.until.IsZero():
		fmt.Fprintf(c.Err, "no changes since %s UTC are archived; check the spelling, or choose an earlier time with --since\n", ui.UTC(q.since))
	case undo.IsEmpty():
		fmt.Fprintf(c.Err, "no changes from %s to %s UTC are archived; check --since and --until\n", ui.UTC(q.since), ui.UTC(q.until))
	case !c.JSON:
		fmt.Fprintln(c.Err, undo.Advice())
	}
	return nil
}

// describeGap returns the line for an object without changes; empty if it needs none. Each backup starts
// with one. After a restore, it spans revisions that the cluster has skipped, and nothing is lost.
func describeGap(h *archive.EventsHeader) string {
	switch {
	case !h.Gap || h.Last <= 1: // the first revision of a cluster has no change
		return ""
	case h.First == 1:
		return fmt.Sprintf("the backup of this cluster starts at revision %d", h.Last)
	}
	return fmt.Sprintf("revisions %d to %d are not archived", h.First, h.Last)
}

// splitLocation separates keys from the URL of an archive after them.
func splitLocation(args []string) (keys, location []string) {
	if n := len(args); n > 0 && strings.HasPrefix(args[n-1], "s3://") {
		return args[:n-1], args[n-1:]
	}
	return args, nil
}

// archivedChange is a line of history --json. Keys and values are in base64, as etcdctl prints them.
type archivedChange struct {
	// When the archive received the change.
	Time time.Time `json:"time"`
	// If the change was archived late: it was written between this time and `time`. Otherwise omitted.
	Earliest time.Time `json:"earliest,omitzero"`
	// The revision of the change.
	Revision int64 `json:"revision"`
	// The key.
	Key []byte `json:"key"`
	// The new value. Omitted if it is empty, and with `--keys-only`.
	Value []byte `json:"value,omitempty"`
	// True if the key was deleted.
	Deleted bool `json:"deleted,omitempty"`
}

func (q *historyQuery) print(c *command.Call, r *archive.Revision, e *mvccpb.Event) {
	change := archivedChange{
		Time: r.Time(), Revision: r.Revision,
		Key: e.GetKv().GetKey(), Value: e.GetKv().GetValue(), Deleted: e.GetType() != mvccpb.Event_PUT,
	}
	if q.hidesValues {
		change.Value = nil
	}
	when := ui.UTC(change.Time)
	if r.Earliest().Before(change.Time) {
		change.Earliest = r.Earliest()
		when = ui.UTC(change.Earliest) + " to " + when
	}
	if c.JSON {
		_ = json.NewEncoder(c.Out).Encode(change) // the call reports a failed write
		return
	}
	what := "= " + cli.Readable(change.Value)
	if change.Deleted {
		what = "deleted"
	} else if q.hidesValues {
		what = "written"
	}
	fmt.Fprintf(c.Out, "%s UTC  revision %d  %s %s\n", when, r.Revision, cli.Readable(change.Key), what)
}
