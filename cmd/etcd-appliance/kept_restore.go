package main

import (
	"context"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/access"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/data/revert"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
)

func newKeptRestoreCommand(k *keptData, inherited *pflag.FlagSet) *cobra.Command {
	var w revert.WriteBack
	cmd := &cobra.Command{
		Use:   "restore [CLUSTER] NAME|DIRECTORY",
		Short: "write the missing keys of kept data back to the cluster",
		Long: `Bring back the missing writes that kept diff shows. kept list shows the names.
The command shows a plan and prompts for confirmation: + for a key that is
created, ~ for a key that gets its lost value, and - for a key that is deleted.

The command never overwrites a later change. It skips and names each key that
the cluster has written or deleted since. It also skips a damaged key, a key
whose lease has ended, and the deletion of a key with a lease. It restores no
users or roles.

Each key gets its last lost value, with a new revision. If you interrupt the
command, run it again: it writes only what is still missing.

If the cluster then lacks nothing of lost-CLUSTERID, the command clears the
report writes_missing. The kept data itself stays.`,
		Example: `  etcd-appliance kept restore prod lost-a7ef944b95711739
  etcd-appliance kept restore prod 20261217T103200Z-member-was-removed --prefix /app/ --dry-run`,
		Args: cobra.ExactArgs(1),
	}
	builder.New(cmd, command.Spec{
		HasName: command.NameBeforeOne(cmd), HasPublicArgs: true,
		Needs: command.Host, Credentials: command.Instance, Changes: command.AfterPrompt, Prints: command.Data,
		When: k.needsKept, Send: k.sendWithVolumes,
	}, func(ctx context.Context, c *command.Call) error {
		access.WarnOfPatterns(c.Err, w.Prefixes)
		ui.WaitsFor(ctx, "the comparison")
		return k.withSource(ctx, c.Args[0], func(s *keptSource) (err error) {
			if w.Cluster, err = s.connect(ctx); err != nil {
				return err
			}
			w.Terminal, w.Dir, w.Compare = c.Terminal, c.SpoolDir(), s.compare
			result, err := w.Run(ctx)
			if err != nil {
				return err
			}
			printUnknown(c.Out, result.Finding)
			return s.conclude(ctx, c, result.Finding)
		})
	})
	flags := cmd.Flags()
	flags.AddFlagSet(inherited) // the connection uses the same --data-dir
	cluster.AddKeyspace(flags)
	flags.Var((*ui.Repeated)(&w.Prefixes), "prefix", "write only the keys with this `prefix`; repeatable")
	flags.Var((*ui.Repeated)(&w.Patterns), "match", "write only the keys that match this `pattern`, in which * is any text and \\* an asterisk; repeatable")
	flags.BoolVar(&w.Unsure, "unsure", false, "also create the keys that the cluster may have deleted in revisions that are compacted and not archived")
	flags.IntVar(&w.Limit, "limit", 100, "maximum `number` of written keys, and of skipped keys, to show; -1 for all")
	return cmd
}
