package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/members/roll"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/members/rollout"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/relay"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// rollFlags are the flags of roll. The settings of the daemons identify the cluster.
type rollFlags struct {
	to              states.MinorVersion
	replace, cancel bool
	stepTimeout     time.Duration
}

func newRollCommand() *cobra.Command {
	var f rollFlags
	cmd := builder.New(&cobra.Command{
		Use:        "roll",
		SuggestFor: []string{"upgrade"},
		Short:      "upgrade etcd to another minor version, one member at a time",
		Long: `Upgrade etcd to another minor version without downtime. The members restart one
at a time, the leader last. The cluster needs 3 or 5 healthy members, and the
instances must have the new version installed. Check that with preflight.

The command prompts for confirmation, sets the group's etcd-version tag, and
waits until all members are upgraded and healthy. It stops at the first problem.
A member that fails to start rolls back and halts the upgrade: fix the cause,
and run unlock.

If you interrupt the command, the upgrade continues. Run it again to follow the
upgrade. The same command with --cancel works until the first member starts to
upgrade.

--replace is for a group without a stack. It terminates the instances one at a
time, and the launch template must already have the new version. If you
interrupt it, run it again to continue.

The command needs permission to describe the group and its instances, to tag the
group or terminate its instances, and to read the --bucket, if there is one. If
you do not name the cluster, this machine must resolve the hosted zone and reach
the members.`,
		Example: `  etcd-appliance roll prod --to 3.7
  etcd-appliance roll prod --to 3.7 --cancel`,
	}, command.Spec{
		Needs: command.Members, Credentials: command.Observer, Changes: command.AfterPrompt, Resumes: true, Prints: command.Data,
		When: func(_ *command.Call, spec *command.Spec) {
			if !f.replace { // the instance role may set the version tag
				spec.Credentials = command.Instance
			}
		},
	}, f.run)
	f.addFlags(cmd.Flags())
	_ = cmd.MarkFlagRequired("to")
	cmd.MarkFlagsMutuallyExclusive("replace", "cancel")
	return cmd
}

func (f *rollFlags) addFlags(flags *pflag.FlagSet) {
	config.AddSetting(flags, "to", &f.to, "", config.Optional(config.ParseMinor)).Usage = "minor `version` to upgrade to, such as 3.7"
	flags.BoolVar(&f.replace, "replace", false, "replace the instances instead of upgrading in place")
	cli.Public.Set(flags, "to")
	rollout.AddFlags(flags, &f.cancel, &f.stepTimeout)
	cluster.AddConnection(flags, []config.Usage{
		{"group", "Auto Scaling group name (default: this instance's)"},
		{"hosted-zone", "name of the hosted zone with the cluster's DNS records"},
		{"bucket", "S3 bucket for the claim (default: the hosted zone)"},
		{"peer-port", "etcd peer port"},
		{"address", "address that the members use: private or public"},
	}...)
	cluster.AddNameserver(flags)
}

// open returns the groups, and a roll that reaches them.
func (f *rollFlags) open(ctx context.Context, call *command.Call) (cluster.Groups, roll.Options, error) {
	o := roll.Options{
		To: f.to, Replace: f.replace, StepTimeout: f.stepTimeout, Pause: 500 * time.Millisecond,
		Daemons: call.Daemons, Show: roll.Lines(call.Out), Say: func(line string) { fmt.Fprintln(call.Out, cli.Printable(line)) },
	}
	groups, err := call.Groups(ctx)
	if err != nil {
		return nil, o, err
	}
	c, _ := call.Config() // Groups has returned its error
	if err := c.CheckClaimStore(); err != nil {
		return nil, o, cli.UsageError(err)
	}
	if o.Look, err = call.Servers(ctx); err != nil {
		return nil, o, cli.UsageError(err)
	}
	o.Terminate = groups.Terminate
	o.Want = func(ctx context.Context, minor states.MinorVersion) error {
		if err := groups.Tag(ctx, map[string]string{effects.VersionTag: minor.String()}); err != nil {
			return err
		}
		identity, err := cluster.MembersTLS(ctx, &c)
		if err == nil {
			etcd := call.DialGroups(ctx, groups, identity) // not the v2 API, which has one key for all locks
			err = cluster.AnnounceTags(ctx, etcd, etcd.Endpoints)
		}
		cluster.WarnUnannounced(call.Out, err)
		return nil
	}
	return groups, o, nil
}

func (f *rollFlags) run(ctx context.Context, call *command.Call) error {
	groups, o, err := f.open(ctx, call)
	if err != nil {
		return err
	}
	if to := call.Flag("to"); strings.Count(to, ".") > 1 {
		call.Note("warning: --to %s means %s, with the patch that is installed", to, f.to)
	}
	out, group := call.Out, groups[0].Name
	if call.Query != "" {
		return relay.Respond(ctx, out, call.Query, o.Look.Query())
	}
	if f.cancel {
		tagged, err := groups.TagValues(ctx, effects.VersionTag)
		if err != nil {
			return err
		}
		running, err := roll.TakeBack(ctx, o, call.Terminal, tagged)
		if err == nil && !call.DryRun {
			fmt.Fprintf(out, "The group %s stays at etcd %s.\n", group, running)
		}
		return err
	}
	if err := f.check(ctx, call, groups, &o); err != nil {
		return err
	}
	changes, unknown := roll.Changes(ctx, &o, call.Terminal)
	switch {
	case unknown != nil && call.DryRun:
		call.Show("Unchecked", "%v", unknown)
	case !changes && call.DryRun:
		call.Say(fmt.Sprintf("Nothing to change: every instance of %s runs etcd %s.", group, f.to))
		return nil
	case !changes:
		call.Unchanged()
	}
	if changes && f.replace {
		call.ReplacesInstances()
	}
	if plan := f.plan(group); call.StopsAt("Upgrades", plan) || !call.Confirm(ctx, "Upgrade "+plan+"?") {
		return ui.ErrCanceled
	}
	if ui.IsTerminal(out) {
		o.Show, o.Say = roll.Table(out, f.to)
	}
	begun := time.Now()
	switch err := roll.Run(ctx, o); {
	case ctx.Err() != nil && !f.replace:
		return cli.WithHint(errors.New("interrupted: once the group's tag is set, the daemons complete the upgrade"), "to watch it, run the same command again")
	case ctx.Err() != nil:
		return cli.WithHint(errors.New("interrupted: the daemons finish the step that they have started"), "to continue, run the same command again")
	case err != nil:
		var urls []string
		for _, i := range o.Look(ctx).InService() {
			urls = append(urls, i.Etcd.URL)
		}
		return cli.WithHint(fmt.Errorf("the roll stopped: %w", err), cluster.AccessHint(ctx, err, "fix the problem, then run the same command again to continue", urls...))
	}
	fmt.Fprintf(out, "Every instance of %s runs etcd %s, and the cluster is healthy. The upgrade took %s.\n", group, f.to, time.Since(begun).Round(time.Second))
	return nil
}

// plan says what a roll does, because it restarts servers or terminates instances.
func (f *rollFlags) plan(group string) string {
	how := "in place, one member at a time"
	if f.replace {
		how = "by terminating its instances one at a time"
	}
	return fmt.Sprintf("the group %s to etcd %s %s", group, f.to, how)
}

// check checks the groups before the operator is asked for confirmation. Each must exist. With
// --replace, none may have a version tag for another version, because on new instances the tag has
// precedence over the configuration. An upgrade in place sets the tag.
func (f *rollFlags) check(ctx context.Context, call *command.Call, groups cluster.Groups, o *roll.Options) error {
	if !f.to.Known() {
		return cli.UsageError(cli.WithHint(errors.New("no version specified"), "add it, such as --to 3.7"))
	}
	found, err := groups.Describe(ctx)
	if err != nil {
		return err
	}
	isTagged := false
	for i := range found {
		for _, tag := range found[i].Tags {
			minor, _, _ := states.ParseWanted(aws.ToString(tag.Value))
			if aws.ToString(tag.Key) != effects.VersionTag {
				continue
			}
			if minor == f.to {
				isTagged = true
				continue
			}
			if o.IsTaggedOtherwise = true; f.replace {
				return cli.WithHint(fmt.Errorf("tag %s of group %s is %q, which new instances would run", effects.VersionTag, groups[i].Name, aws.ToString(tag.Value)),
					"delete the tag, or roll without --replace, which sets it")
			}
		}
	}
	if f.replace { // the new instances may have other servers
		return groups.CheckReplaces(ctx)
	}
	if err := roll.CheckDirection(ctx, o, isTagged); err != nil {
		return err
	}
	return roll.CheckInstalled(ctx, o, func(what string) { call.Show("Unchecked", "%s", what) })
}
