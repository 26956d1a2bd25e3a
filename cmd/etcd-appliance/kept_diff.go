package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/effects/kept"
)

// keptDiff shows what kept data has and the cluster lacks.
type keptDiff struct {
	*keptData
	json  bool
	limit int

	out         io.Writer
	cluster     *cluster.Keyspace // nil until it is needed
	found       int               // writes
	differing   int               // other differences
	differences strings.Builder   // their lines, which follow the writes
}

func newKeptDiffCommand(k *keptData, inherited *pflag.FlagSet) *cobra.Command {
	d := keptDiff{keptData: k}
	cmd := &cobra.Command{
		Use:   "diff [CLUSTER] NAME|DIRECTORY",
		Short: "show kept writes that are missing from the cluster",
		Long: `Compare kept data with the running cluster, and show each write that the cluster
lacks. kept list shows the names. The command changes nothing, so write the
values that you need again yourself.

Keys that differ for another reason, such as damage, are listed separately. Do
not copy those.

With --json, each write is one line with the fields "key" and "value" in base64.
Each other difference is a line with the field "differs", and the last line is a
summary.`,
		Example: "  etcd-appliance kept diff prod 20261217T103200Z-member-was-removed",
		Args:    cobra.ExactArgs(1),
	}
	builder.New(cmd, command.Spec{
		HasName: command.NameBeforeOne(cmd),
		Needs:   command.Host, Credentials: command.Instance, Prints: command.Data, Lists: true,
		When: func(c *command.Call, spec *command.Spec) {
			k.needsKept(c, spec)
			spec.Endless = d.limit == 0 // the daemon takes the first line for the error
		},
	}, func(ctx context.Context, c *command.Call) error {
		if d.out, d.json = c.Out, c.JSON; d.json && c.Flag("limit") == "" {
			d.limit = -1
		}
		ui.WaitsFor(ctx, "the comparison")
		return d.run(ctx, c.Args[0])
	})
	cmd.Flags().AddFlagSet(inherited) // the connection uses the same --data-dir
	cluster.AddKeyspace(cmd.Flags())
	cmd.Flags().IntVar(&d.limit, "limit", 100, "maximum `number` of keys to show; -1 for all (default: 100, or all with --json)")
	return cmd
}

func (d *keptDiff) run(ctx context.Context, name string) error {
	c := &kept.Comparison{Found: d.print, Connect: func() (_ archive.Past, err error) {
		if d.cluster == nil {
			d.target.NoLocal = true // the result decides whether data is deleted
			d.cluster, err = d.target.Keyspace(ctx)
		}
		return d.cluster, err
	}}
	finding, err := d.compare(ctx, c, name)
	switch {
	case err != nil:
		return err
	case d.json:
		return json.NewEncoder(d.out).Encode(keptSummary{finding})
	}
	d.printRest(d.found)
	if d.differing > 0 {
		fmt.Fprintf(d.out, "These differences are not known writes, so do not rewrite them:\n%s", &d.differences)
		d.printRest(d.differing)
	}
	fmt.Fprintf(d.out, "%s %s.\n", cli.Escaped(filepath.Base(name)), finding)
	if finding.Missing > 0 && finding.Unknown != "" {
		fmt.Fprintf(d.out, "There may be more: %s.\n", finding.Unknown)
	}
	return nil
}

func (d *keptDiff) compare(ctx context.Context, c *kept.Comparison, name string) (f archive.Finding, err error) {
	if info, err := os.Stat(name); err == nil && info.IsDir() {
		return c.Directory(ctx, name)
	}
	item, err := d.find(ctx, name)
	switch {
	case err != nil:
		return f, err
	case item.local != nil:
		return c.Directory(ctx, d.dir.AsidePath(*item.local))
	}
	object, err := d.store.Get(ctx, archive.CopyName(item.notice, true))
	if errors.Is(err, archive.ErrNotFound) { // it was reported only later
		object, err = d.store.Get(ctx, archive.CopyName(item.notice, false))
	}
	if errors.Is(err, archive.ErrNotFound) {
		return d.compareFolder(ctx, c, item.notice)
	}
	if err != nil {
		return f, cluster.ExplainArchive(err)
	}
	defer object.Close()
	dir, remove, err := datadir.Scratch(d.target.SpoolDir())
	if err != nil {
		return f, err
	}
	defer remove()
	if err := kept.Unpack(object, dir); err != nil {
		return f, fmt.Errorf("unpack the copy in %s: %w", d.target.SpoolDir(), err)
	}
	return c.Directory(ctx, dir)
}

// compareFolder compares the end of a history in the archive, or in that of --restore-from: the
// notice of what a first cluster lacks is in its own archive, and the history is in the other.
func (d *keptDiff) compareFolder(ctx context.Context, c *kept.Comparison, folder string) (archive.Finding, error) {
	f, err := c.Folder(ctx, d.store, folder, d.target.SpoolDir())
	if daemon, failed := d.target.Config(); errors.Is(err, archive.ErrEmpty) && failed == nil && daemon.RestoresFirst() {
		source, _ := daemon.RestoreSource()
		f, err = c.Folder(ctx, connect.LateArchive(source, ""), folder, d.target.SpoolDir())
	}
	if errors.Is(err, archive.ErrEmpty) {
		return archive.Finding{Unknown: "this archive has none of its objects"}, nil
	}
	return f, cluster.ExplainArchive(err)
}

// keptChange is a line of kept diff --json.
type keptChange struct {
	// The key.
	Key []byte `json:"key"`
	// Its value in the kept data. Omitted if it is empty.
	Value []byte `json:"value,omitempty"`
	// True if the write deleted the key.
	Deleted bool `json:"deleted,omitempty"`
	// The ID of the key's lease, in decimal.
	Lease int64 `json:"lease,omitempty"`
	// The revision of the write.
	Revision int64 `json:"revision,omitempty"`
	// True if the cluster may have had this write: it has compacted that revision, and has changed
	// the key since.
	Unsure bool `json:"unsure,omitempty"`
	// True if the write is only in the write-ahead log, so etcd may have refused it or never
	// acknowledged it.
	OnlyLogged bool `json:"only_logged,omitempty"`
}

// keptDifference is the line of a key that no known write has changed. Its fields are nested, so
// that a script which repeats every "key" does not write damage into the cluster.
type keptDifference struct {
	// A key that differs from the cluster's. Do not write it back.
	Differs differingKey `json:"differs"`
}

type differingKey struct {
	// The key.
	Key []byte `json:"key"`
	// Its value in the kept data. Omitted if it is empty.
	Value []byte `json:"value,omitempty"`
	// True if the kept data lacks the key.
	Absent bool `json:"absent,omitempty"`
	// `damage`, or `unknown` if a compaction has erased the origin of the difference.
	Cause archive.Cause `json:"cause"`
}

// keptSummary is the last line of kept diff --json.
type keptSummary struct {
	// The result of the comparison.
	Finding archive.Finding `json:"finding"`
}

func (d *keptDiff) isShown(n int) bool { return d.limit < 0 || n <= d.limit }

func (d *keptDiff) print(m archive.Missing) {
	if m.Cause != archive.CauseWrite {
		d.printDifference(m)
		return
	}
	if d.found++; !d.isShown(d.found) {
		return
	}
	if d.json {
		line := keptChange{[]byte(m.Key), m.Then.GetValue(), m.Then == nil, m.Then.GetLease(), m.Then.GetModRevision(), m.Unsure, m.OnlyLogged}
		_ = json.NewEncoder(d.out).Encode(line) // the last line reports a closed output
		return
	}
	notes := "cluster: " + describeValue(m.Now, "absent")
	if m.Unsure {
		notes += ", perhaps by a later change"
	}
	if m.OnlyLogged {
		notes += "; only in the log, so perhaps refused or never acknowledged"
	}
	fmt.Fprintf(d.out, "%s  %s  (%s)\n", cli.Escaped(m.Key), describeValue(m.Then, "deleted"), notes)
}

func (d *keptDiff) printDifference(m archive.Missing) {
	if d.differing++; !d.isShown(d.differing) {
		return
	}
	if d.json {
		var line keptDifference
		line.Differs.Key, line.Differs.Value, line.Differs.Absent, line.Differs.Cause = []byte(m.Key), m.Then.GetValue(), m.Then == nil, m.Cause
		_ = json.NewEncoder(d.out).Encode(line)
		return
	}
	why := "damaged"
	switch {
	case m.Cause != archive.CauseUnknown:
	case m.Then == nil:
		why = "never written, damaged, or deleted before a compaction"
	default:
		why = "damaged, or changed later by the cluster"
	}
	fmt.Fprintf(&d.differences, "  %s  %s  (cluster: %s; %s)\n", cli.Escaped(m.Key), describeValue(m.Then, "absent"), describeValue(m.Now, "absent"), why)
}

func (d *keptDiff) printRest(found int) {
	if !d.isShown(found) {
		fmt.Fprintf(d.out, "... and %d more: add --limit=-1\n", found-d.limit)
	}
}

// describeValue returns the beginning of a value.
func describeValue(kv *mvccpb.KeyValue, none string) string {
	const shown = 60
	switch value := kv.GetValue(); {
	case kv == nil:
		return none
	case len(value) > shown:
		return fmt.Sprintf("%q... (%d bytes)", value[:shown], len(value))
	default:
		return fmt.Sprintf("%q", value)
	}
}
