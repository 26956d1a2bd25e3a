package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/operator"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
)

// place is where a command can run.
type place int

const (
	afterwards place = iota // anywhere, also once the group is deleted
	anywhere                // with access to the AWS API
	inNetwork               // with a route to the members
	onInstance
)

func placeOf(cmd *cobra.Command) place {
	switch nameOf(cmd) {
	case "status", "events":
		return afterwards
	case "history", "archive list", "cert", "ca", "kept list", "kept delete":
		return anywhere
	case "migrate trust", "migrate commit", "migrate leave", "migrate cert": // the group may have no member
		return anywhere
	case "preflight":
		if !cmd.Flags().Changed("to") { // the route is one of its checks
			return anywhere
		}
	case "kept diff":
		return onInstance
	case "restore":
		if cmd.Flags().Changed("cluster") {
			return onInstance
		}
		return anywhere
	}
	if cmd.Flags().Changed("endpoints") { // they can be a tunnel
		return anywhere
	}
	return inNetwork
}

func nameOf(cmd *cobra.Command) string {
	return strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")
}

// forOperators gives commands and their subcommands the flag --stack, and records who has run them.
func forOperators(parent string, commands ...*cobra.Command) []*cobra.Command {
	for _, c := range commands {
		forOperators(c.Name(), c.Commands()...)
		run := c.RunE
		if run == nil {
			continue
		}
		name := c.Flags().String("stack", "", "`name` of the stack, cluster or group to read settings from (default: "+config.StackVariable+")")
		if slices.Contains(relayable, strings.TrimSpace(parent+" "+c.Name())) {
			c.Flags().String("instance", "", "with --stack: `ID` of the instance on which to run the command (default: chosen if one is needed)")
		}
		c.RunE = func(cmd *cobra.Command, args []string) error {
			notHere, err := useStack(cmd, cmp.Or(*name, defaultStackOf(cmd)))
			cmd.SetContext(context.WithValue(cmd.Context(), notHereKey{}, notHere))
			switch {
			case err != nil:
				return err
			case notHere != nil && cmd.Name() == "admit": // it keeps the private key on this machine
				return run(cmd, args)
			case notHere != nil && !needsCaller(cmd):
				return relayed(cmd, args, notHere, cmd.OutOrStdout())
			}
			c, _ := config.Of(cmd.Flags()) // a command that needs the settings returns the error
			connect.EncryptArchives(c.ArchiveKey)
			return audited(cmd, args, c.LogGroup, run)
		}
	}
	return commands
}

// defaultStackOf ignores the variable if the command line names a cluster, which may be another one.
func defaultStackOf(cmd *cobra.Command) string {
	naming := []string{"endpoints", "group", "cluster-name", "config", "environment-file", "data-dir", "status-address", "live", "from", "log-group", "join"}
	if slices.ContainsFunc(naming, cmd.Flags().Changed) {
		return ""
	}
	return os.Getenv(config.StackVariable)
}

// useStack takes the settings from a stack. notHere is why the command must run on an instance.
func useStack(cmd *cobra.Command, name string) (notHere, err error) {
	instance := flagOf(cmd, "instance")
	if name = strings.TrimSpace(name); name == "" {
		if instance != "" {
			return nil, cli.UsageError(errors.New("--instance requires --stack"))
		}
		return nil, nil
	}
	if name, err = operator.StackName(cmd.Context(), name); err != nil {
		return nil, err
	}
	if _, err := config.ParseGroup(name); err != nil {
		return nil, cli.UsageError(cli.WithHint(fmt.Errorf("the stack %q %w", name, err), cli.HintOf(err)))
	}
	here, _ := config.Of(cmd.Flags()) // they may be another cluster's, and need not be valid
	if err := operator.UseStack(cmd.Context(), name, &here); err != nil {
		return nil, err
	}
	if operator.Remote() == nil {
		if instance != "" {
			return nil, cli.UsageError(errors.New("--instance does not work on an instance of the cluster"))
		}
		return nil, nil
	}
	c, err := config.Of(cmd.Flags())
	switch s, place := operator.Remote(), placeOf(cmd); {
	case err != nil:
		return nil, cli.UsageError(err)
	case s.Group == "" && nameOf(cmd) == "migrate leave":
		return nil, cli.WithHint(s.Missing(), "to remove what a deleted group has left, give --join, --ca-cert and --ca-key instead of --stack")
	case s.Group == "" && (place != afterwards || c.LogGroup == ""):
		return nil, s.Missing()
	case instance != "" && !s.Runs(instance):
		return nil, cli.WithHint(fmt.Errorf("%s has no running instance %q", name, instance), "use one of "+strings.Join(s.Instances(), ", "))
	case instance != "":
		return errors.New("--instance names another machine"), nil
	case place >= inNetwork && s.Login() == "":
		return nil, cli.WithHint(fmt.Errorf("%s has no running instances", s.Group), "etcd-appliance events --stack "+cli.Quote(name)+" shows what happened")
	case place == afterwards && c.LogGroup == "" && s.Login() != "":
		return errNoLogGroup, nil
	case place == onInstance:
		return errors.New("this command requires access to an instance's disk"), nil
	case place == inNetwork && !s.HasRoute(cmd.Context(), &c):
		return fmt.Errorf("this machine cannot reach any instance of %s on port %d", s.Group, c.ClientPort), nil
	}
	return nil, nil
}
