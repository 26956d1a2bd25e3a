package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcd-appliance/etcd-appliance/agent/operation"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

// keptDiff shows what kept data has and the cluster lacks.
type keptDiff struct {
	json  bool
	limit int

	out         io.Writer
	found       int             // writes
	differing   int             // other differences
	differences strings.Builder // their lines, which follow the writes
}

func newKeptDiffCommand(k *keptData, inherited *pflag.FlagSet) *cobra.Command {
	var d keptDiff
	cmd := &cobra.Command{
		Use:   "diff [CLUSTER] NAME|DIRECTORY",
		Short: "show kept writes that are missing from the cluster",
		Long: `Compare kept data with the running cluster, and show each key whose last write
the cluster lacks. kept list shows the names. kept restore writes those keys
back, except for the ones that are marked as skipped.

Keys that differ for another reason, such as damage, are listed separately. Do
not write those back.

The command changes no key. For a volume's ID, or a name such as lost-CLUSTERID,
it briefly attaches the volumes to an instance, and copies their data to the
archive. If the cluster lacks nothing of lost-CLUSTERID, the command clears the
report writes_missing.

With --json, each write is one line with the fields "key" and "value" in base64.
Each other difference is a line with the field "differs", and the last line is a
summary.`,
		Example: "  etcd-appliance kept diff prod 20261217T103200Z-member-was-removed",
		Args:    cobra.ExactArgs(1),
	}
	builder.New(cmd, command.Spec{
		HasName: command.NameBeforeOne(cmd),
		Needs:   command.Host, Credentials: command.Instance, Prints: command.Data, Lists: true, Send: k.sendWithVolumes,
		When: func(c *command.Call, spec *command.Spec) {
			k.needsKept(c, spec)
			spec.Endless = d.limit == 0 // the daemon takes the first line for the error
		},
	}, func(ctx context.Context, c *command.Call) error {
		if d.out, d.json = c.Out, c.JSON; d.json && c.Flag("limit") == "" {
			d.limit = -1
		}
		ui.WaitsFor(ctx, "the comparison")
		return k.withSource(ctx, c.Args[0], func(s *keptSource) error { return d.run(ctx, c, s) })
	})
	cmd.Flags().AddFlagSet(inherited) // the connection uses the same --data-dir
	cluster.AddKeyspace(cmd.Flags())
	cmd.Flags().IntVar(&d.limit, "limit", 100, "maximum `number` of keys to show; -1 for all (default: 100, or all with --json)")
	return cmd
}

func (d *keptDiff) run(ctx context.Context, c *command.Call, s *keptSource) error {
	finding, _, err := s.compare(ctx, d.print)
	if err != nil {
		return err
	}
	if d.json {
		return cmp.Or(s.conclude(ctx, c, finding), json.NewEncoder(d.out).Encode(keptSummary{finding}))
	}
	d.printRest(d.found)
	if d.differing > 0 {
		fmt.Fprintf(d.out, "These differences are unexplained, so do not rewrite them:\n%s", &d.differences)
		d.printRest(d.differing)
	}
	fmt.Fprintf(d.out, "%s %s.\n", cli.Escaped(filepath.Base(s.name)), finding)
	if finding.Missing > 0 {
		printUnknown(d.out, finding)
	}
	return s.conclude(ctx, c, finding)
}

func printUnknown(out io.Writer, f archive.Finding) {
	if f.Unknown != "" {
		fmt.Fprintf(out, "There may be more: %s.\n", f.Unknown)
	}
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
	// True if the write is only in the write-ahead log, so etcd may never have acknowledged it.
	OnlyLogged bool `json:"only_logged,omitempty"`
	// Why `kept restore` skips the key: `changed` if the cluster has written or deleted it since,
	// `lease` because of its lease, or `unsure` if the cluster may have deleted it.
	Skipped archive.Obstacle `json:"skipped,omitempty"`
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
		line := keptChange{
			Key: []byte(m.Key), Value: m.Then.GetValue(), Deleted: m.Then == nil, Lease: m.Then.GetLease(),
			Revision: m.Then.GetModRevision(), Unsure: m.Unsure, OnlyLogged: m.OnlyLogged, Skipped: m.Obstacle,
		}
		_ = json.NewEncoder(d.out).Encode(line) // the last line reports a closed output
		return
	}
	notes := "cluster: " + describeValue(m.Now, "absent")
	if m.Unsure {
		notes += ", may have been overwritten"
	}
	if m.OnlyLogged {
		notes += "; only in the log, so perhaps never acknowledged"
	}
	if why := operation.WhyNotWritten(&m); why != "" {
		notes += "; skipped, because " + why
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
