package main

import (
	"context"
	"errors"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/members/replace"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// newReplaceCommand declares the command replace. The builder derives the common flags, the dry run
// and the event from the [command.Spec]. Package replace makes the decisions.
func newReplaceCommand() *cobra.Command {
	r := replace.Replacement{Pause: 3 * time.Second}
	spec := command.Spec{Changes: command.AfterPrompt, HasName: command.NameUnlessInstance, HasPublicArgs: true}
	cmd := builder.New(&cobra.Command{
		Use:   "replace [CLUSTER] INSTANCE",
		Short: "replace one instance",
		Long: `Terminate one instance, and wait until the Auto Scaling group has replaced it.
The new instance gets its data from the other members. The old instance's
volumes are deleted. The stack keeps them in the Recycle Bin for
KeepVolumesDays, which is 7 by default.

The command shows its plan and prompts for confirmation. It refuses if the other
members would have no quorum, or if the instance may have the only copy of a
write. Even with --force, it refuses if the group would launch no replacement.

A daemon holds the termination of its instance until its member has left and its
data is safe. To end that wait, run the command with --force while the instance
is held. The command then does not wait for a replacement.

If you interrupt the command, the replacement continues. Wait until status shows
that the cluster is healthy before you replace another instance. status also
lists the instance IDs.`,
		Example: "  etcd-appliance replace prod i-0123456789abcdef0",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 || !states.IsInstanceID(args[0]) {
				return cli.WithHint(errors.New("specify one instance ID"), "etcd-appliance status shows them")
			}
			return nil
		},
		ValidArgsFunction: command.CompleteInstances,
	}, spec, func(ctx context.Context, c *command.Call) error {
		groups, err := c.Groups(ctx)
		if err != nil {
			return err
		}
		source, err := c.LiveSource(ctx, c.Args[0])
		if err != nil {
			return err
		}
		r.Survey = source.Survey
		r.Terminal = c.Terminal
		r.Instance = c.Args[0]
		r.Terminate = groups.Terminate
		r.Release = func(ctx context.Context, instance string) error {
			settings, err := c.Config()
			if err != nil {
				return err
			}
			return groups.Release(ctx, instance, settings.TerminatingHook)
		}
		r.Describe = func(ctx context.Context) (replace.Group, error) { return describeGroup(ctx, groups) }
		return r.Run(ctx)
	})
	cmd.Flags().BoolVar(&r.Force, "force", false,
		"terminate the instance even if the cluster may lose its quorum or writes")
	config.DurationVar(cmd.Flags(), &r.Timeout, "step-timeout", 30*time.Minute,
		"how long to wait for the new instance to become a voter")
	return cmd
}

// describeGroup reads the cluster's Auto Scaling group in this region.
func describeGroup(ctx context.Context, groups cluster.Groups) (replace.Group, error) {
	all, err := groups.Describe(ctx)
	if err != nil {
		return replace.Group{}, err
	}
	g := replace.Group{
		Name:      groups[0].Name,
		Desired:   int(aws.ToInt32(all[0].DesiredCapacity)),
		Lifecycle: map[string]string{},
		Blocked:   cluster.CheckReplaces(&all[0]),
	}
	for _, in := range all[0].Instances {
		g.Lifecycle[aws.ToString(in.InstanceId)] = string(in.LifecycleState)
	}
	return g, nil
}
