package command

import (
	"cmp"
	"context"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
)

// completionTime is how long a shell waits for AWS.
const completionTime = 3 * time.Second

// suggest returns names, or none: a shell has no place for an error.
func suggest(cmd *cobra.Command, names func(context.Context) []string) ([]string, cobra.ShellCompDirective) {
	useAccount(cmd)
	awsclient.AskMetadataOnce.Store(true)
	ctx, cancel := context.WithTimeout(cmd.Context(), completionTime)
	defer cancel()
	return names(ctx), cobra.ShellCompDirectiveNoFileComp
}

func (spec *Spec) completeClusters(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
	return suggest(cmd, spec.directory.Names)
}

// CompleteInstances suggests the running instances of the cluster.
func CompleteInstances(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
	return suggest(cmd, func(ctx context.Context) []string {
		name := cmp.Or(cmd.Flag("stack").Value.String(), os.Getenv(config.StackVariable))
		t, err := cluster.Find(ctx, name, cmd.Flags(), func(context.Context, *cluster.Stack) {})
		if err != nil || t.Stack == nil {
			return nil
		}
		return t.Stack.Instances()
	})
}
