package cluster

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

// ArchiveURL returns the URL of an archive, for messages.
func ArchiveURL(b *archive.Bucket) string {
	return "s3://" + strings.TrimSuffix(b.Name+"/"+b.Prefix, "/")
}

// IsURL distinguishes a location in S3 from a path or a name.
func IsURL(location string) bool { return strings.Contains(location, "://") }

// CheckURL checks the optional URL of an archive among the arguments of a command.
func CheckURL(cmd *cobra.Command, args []string) error {
	switch {
	case len(args) == 0:
		return nil
	case len(args) > 1:
		return cli.WithHint(fmt.Errorf("%q is one argument too many", args[1]), "put quotes around a value with spaces: "+cmd.UseLine())
	}
	if warning := config.QueryWarning(args[0]); warning != "" {
		cmd.PrintErrln("warning: " + warning)
	}
	return connect.CheckLocation(args[0])
}

// AddClusterID adds the flag that selects one of an archive's clusters.
func AddClusterID(flags *pflag.FlagSet, cluster *string) {
	flags.StringVar(cluster, "cluster-id", "", "use the backup of this cluster `ID`, such as the one before a restore; archive list shows the IDs")
	cli.Public.Set(flags, "cluster-id")
	cli.Selects.Set(flags, "cluster-id")
}

// AddMoment adds the flags that select a moment of an archive. The caller copies the time to the target.
func AddMoment(flags *pflag.FlagSet, at *ui.PastTime, target *archive.Target) {
	at.Add(flags, "at", "")
	flags.Var((*ui.Revision)(&target.Revision), "revision", "etcd `revision` to use, instead of --at; history shows revisions")
	cli.Public.Set(flags, "at", "revision")
	AddClusterID(flags, &target.Cluster)
}

// CheckArchive checks that a cluster can be archived, and restored. An error has a hint.
func CheckArchive(ctx context.Context, store archive.Store) error {
	fix, err := archive.Check(ctx, store)
	if err != nil {
		return cli.WithHint(err, fix)
	}
	return nil
}

// WarnAboutNewest warns if a restore of the newest data would be refused, or lack something.
func WarnAboutNewest(ctx context.Context, w io.Writer, store archive.Store) {
	plan, err := archive.NewPlan(ctx, store, archive.Target{})
	if err != nil {
		fmt.Fprintln(w, "warning:", err)
		return
	}
	WarnIncomplete(w, plan)
}

// WarnIncomplete warns if the archive is damaged, or lacks what follows.
func WarnIncomplete(w io.Writer, p *archive.Plan) {
	for _, missing := range p.Missing() {
		fmt.Fprintln(w, "warning:", missing)
	}
}
