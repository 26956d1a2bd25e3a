package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/agent/operation"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/access"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/data/revert"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

func newRevertCommand() *cobra.Command {
	var r operation.RevertRequest
	var at, until ui.PastTime
	var hidesValues bool
	cmd := builder.New(&cobra.Command{
		Use:   "revert [CLUSTER] {--prefix PREFIX | --match PATTERN}... --at TIME [--until TIME] [s3://BUCKET/PREFIX]",
		Short: "revert keys in a running cluster to a point in time",
		Long: `Undo changes to selected keys, such as an accidental deletion. The keys get the
values that they had just before the time of --at. Other keys are not affected,
and nothing restarts. The command needs an archive.

Without --yes, the command only shows a preview: + for a key that comes back, ~
for a key that gets its old value, and - for a key that is deleted.

To undo one change, pass its time from history to both --at and --until. To
separate changes within one second, use --revision and --keep-after instead, as
in the command that history prints. A key that was changed again later keeps its
value: the command names the key, and exits with 1.

To undo everything since --at, add --until now. Without --until or --keep-after,
--yes refuses to overwrite or delete a value that was written after the second
of --at. Writes made after the command starts are kept.

Undoing the creation of a key deletes the key, unless you add --no-delete. A
deleted key comes back on its lease if the lease still exists, except for the
keys of etcd's locks and elections. Other keys with a lease are skipped, because
they belong to the client that renews the lease.

A revert of up to 100 keys and 1 MiB is atomic, unless the cluster has lower
request limits. A larger revert is written in parts. If you interrupt it, run
the same command again to resume. After a finished revert, a relative time such
as --at 10m starts a new revert.`,
		Example: `  etcd-appliance revert prod --prefix /app/ --at 2026-12-17T10:32:05Z --until 2026-12-17T10:32:05Z
  etcd-appliance revert prod --prefix /app/ --revision 41 --keep-after 42 --yes
  etcd-appliance revert prod --prefix /app/ --at 10m --until now
  etcd-appliance revert prod --match '/services/*/config' --only-deleted --at '2026-12-17 10:32'`,
		Args: func(cmd *cobra.Command, args []string) error {
			if err := checkRevertRange(cmd, &r, &at, &until); err != nil {
				return err
			}
			return cluster.CheckURL(cmd, args)
		},
	}, command.Spec{
		Needs: command.Members, Credentials: command.Instance, Changes: command.NoPrompt, Resumes: true, Prints: command.Data, HasName: command.NameUnlessURL,
		When: func(c *command.Call, spec *command.Spec) {
			isPreview := c.Flag("yes") != "true" && c.Flag("dry-run") != "true" && c.Flag("json") != "true"
			if isPreview {
				spec.Changes = command.Nothing // a preview is not recorded, and resumes nothing
			}
		},
	}, func(ctx context.Context, c *command.Call) error {
		if len(r.Prefixes)+len(r.Patterns) == 0 {
			return cli.UsageError(cli.WithHint(errors.New("no keys selected"), "specify --prefix or --match"))
		}
		access.WarnOfPatterns(c.Err, r.Prefixes)
		store, err := c.Archive(ctx, c.Args)
		if err != nil {
			return err
		}
		etcd, err := c.Keyspace(ctx)
		if err != nil {
			return err
		}
		c.Note("%s, and the archive in %s", etcd, cluster.ArchiveURL(store))
		r.Target.Time, r.At, r.Apply = at.Time, at.String(), c.Yes
		r.UntilText = until.String()
		r.UntilNow = until.IsNow()
		if !r.UntilNow {
			r.Until = until.Time
		}
		return revert.Run(ctx, c.Terminal, etcd, store, c.SpoolDir(), r, hidesValues)
	})
	flags := cmd.Flags()
	flags.Var((*ui.Repeated)(&r.Prefixes), "prefix", "revert the keys with this `prefix`; repeatable")
	flags.Var((*ui.Repeated)(&r.Patterns), "match", "revert only the keys that match this `pattern`, in which * is any text and \\* an asterisk; repeatable")
	at.Add(flags, "at", "")
	until.Add(flags, "until", "")
	flags.Lookup("until").Usage = "undo the changes up to and including this second, and keep later ones; a time as for --at, or now"
	flags.Var((*ui.Revision)(&r.Target.Revision), "revision", "go back to the values at this `revision`, instead of --at")
	flags.Lookup("yes").Usage = "apply the changes, instead of showing a preview"
	flags.BoolVar(&r.NoDelete, "no-delete", false, "keep keys created after --at")
	flags.BoolVar(&r.OnlyDeleted, "only-deleted", false, "bring back deleted keys, and change no key that exists")
	flags.Var((*ui.Revision)(&r.KeepAfter), "keep-after", "undo the changes up to and including this `revision`, and keep later ones; a preview prints the value that applies exactly its plan")
	flags.BoolVar(&hidesValues, "keys-only", false, "print no values, which can be secrets")
	flags.BoolVar(&r.Again, "again", false, "start a new revert, instead of resuming an earlier run of the same command")
	cluster.AddClusterID(flags, &r.Target.Cluster)
	cli.Public.Set(flags, "at", "until", "revision", "keep-after")
	cluster.AddKeyspace(flags)
	cmd.MarkFlagsMutuallyExclusive("at", "revision")
	return cmd
}

// checkRevertRange refuses a start or an end that cannot be meant, before the command is sent anywhere.
func checkRevertRange(cmd *cobra.Command, r *operation.RevertRequest, at, until *ui.PastTime) error {
	switch flags := cmd.Flags(); {
	case !flags.Changed("at") && !flags.Changed("revision"):
		return cli.WithHint(errors.New("flag --at is required"), "etcd-appliance history shows when keys were changed, and the command that undoes it")
	case flags.Changed("revision") && r.Target.Revision == 0:
		return cli.WithHint(errors.New("flag --revision: 0 is not a revision"), "use a positive integer")
	case r.KeepAfter > 0 && r.KeepAfter <= r.Target.Revision:
		return cli.WithHint(fmt.Errorf("--keep-after %d is not after --revision %d", r.KeepAfter, r.Target.Revision),
			fmt.Sprintf("to undo only revision %d, use --revision %d --keep-after %[1]d", r.KeepAfter, r.KeepAfter-1))
	}
	return ui.CheckUntil("at", at.Time, until.Time)
}
