package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/apply"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/docs"
)

func newApplyCommand() *cobra.Command {
	run := apply.Command{NewRoot: newRootCommand}
	var force bool
	cmd := builder.New(&cobra.Command{
		Use:   "apply FILE",
		Short: "create or change a cluster and its applications to match a file",
		Long: `Make a cluster match a YAML file, which has its name, its settings and its
applications. The keys are the flags of create and admit:

  name: prod
  instances: 3
  applications:
    billing:
      prefix: /billing/
      role: arn:aws:iam::123456789012:role/billing

The command shows one plan, and prompts once. It creates or updates the stack,
repairs what was changed by hand, upgrades etcd in place, and admits the
applications. If you interrupt it, run it again.

If you remove a setting from the file, the setting returns to its default. If
you remove a prefix, role or password, the application loses it. If you remove
an application, the command reports that, and dismisses the application only
with --prune.

The command never deletes a cluster or a key. It writes new passwords and
private keys to --dir, and prints none.

To get the file of a running cluster, run settings with --export. See also
` + docs.Pages + `file.md`,
		Example: `  etcd-appliance apply prod.yaml
  etcd-appliance apply prod.yaml --dry-run
  etcd-appliance apply prod.yaml --prune --yes --json`,
		Args: cobra.ExactArgs(1),
	}, command.Spec{Needs: command.Account, Changes: command.AfterPrompt, HasPublicArgs: true}, func(ctx context.Context, c *command.Call) (err error) {
		if run.File, err = apply.Read(c.Args[0]); err != nil {
			return err
		}
		run.Call, run.File.Stack.Force = c, force
		c.Name = run.File.Stack.Name
		return run.Run(ctx)
	})
	flags := cmd.Flags()
	flags.BoolVar(&run.Prunes, "prune", false, "dismiss the applications that the file lacks, which cannot be undone")
	flags.StringVar(&run.Dir, "dir", "etcd-secrets", "`directory` for new passwords and certificates, which go to CLUSTER/APPLICATION in it")
	flags.BoolVar(&force, "force", false, "continue even if a check of the settings or of the cluster's health fails")
	return cmd
}
