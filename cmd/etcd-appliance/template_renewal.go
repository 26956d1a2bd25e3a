package main

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/access"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/files"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
)

// newRenewalTemplate prints the units that renew a client certificate. With output they go to that directory.
func newRenewalTemplate(output *string) *cobra.Command {
	var r access.Renewal
	cmd := &cobra.Command{
		Use:   "renewal",
		Short: "systemd service and timer that renew a client certificate",
		Long: `Print the systemd service and timer that cert --install sets up, without
starting them, for example to put them into a machine image. With --output, the
command writes both files to that directory.`,
		Example: `  etcd-appliance template renewal --user app --from prod.etcd-prod.internal --authority-key alias/etcd-prod --dir /etc/app`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if r.From == "" && (r.AuthorityKey == "" || r.ClusterName == "") || r.AuthorityKey+r.CA == "" {
				return cli.UsageError(cli.WithHint(errors.New("the cluster is not named"),
					"give --authority-key and --cluster-name, or --from with --authority-key or --trusted-ca-file, as for etcd-appliance cert"))
			}
			if err := r.Check(); err != nil {
				return err
			}
			if r.From == "" {
				cmd.PrintErrln("warning: without --from, the machine needs kms:Sign, which a stack grants only to its operator. Prefer etcd-appliance admit --role.")
			}
			r.Region = cmd.Flag("region").Value.String()
			if *output != "" && !files.IsStandardOutput(*output) {
				if _, err := r.ChooseUnit(*output); err != nil {
					return err
				}
				return writeFiles(cmd.Context(), *output, r.Files())
			}
			units := r.Files()
			for _, name := range slices.Sorted(maps.Keys(units)) {
				if _, err := fmt.Fprintf(cmd.OutOrStdout(), "# /etc/systemd/system/%s\n%s\n", name, units[name]); err != nil {
					return err
				}
			}
			return nil
		},
	}
	fs := cmd.Flags()
	fs.SortFlags = false
	asTyped := func(text string) (string, error) { return text, nil } // the renewal checks them together
	templateFlag(fs, &r.User, "user", "", "`name` of the etcd user", asTyped)
	fs.Bool("no-user", false, "omit the user name from the certificate")
	templateFlag(fs, &r.Dir, "dir", "", "`directory` for the certificate files", asTyped)
	templateFlag(fs, &r.From, "from", "", "request the certificate from the cluster at this `host`, using the machine's IAM role", asTyped)
	templateFlag(fs, &r.AuthorityKey, "authority-key", "", "KMS `key` that signs the cluster's certificates", config.Optional(config.ParseKey))
	templateFlag(fs, &r.ClusterName, "cluster-name", "", "`name` of the cluster", config.Optional(config.ParseClusterName))
	templateFlag(fs, &r.CA, "trusted-ca-file", "", "with --from: `file` with the CA certificate of the cluster, instead of --authority-key", asTyped)
	templateFlag(fs, &r.Owner, "owner", "", "`user` or user:group that owns the files that the service creates", asTyped)
	templateFlag(fs, &r.Restart, "restart", "", "systemd `unit` to restart after each renewal", asTyped)
	templateFlag(fs, &r.Endpoints, "endpoints", "", "without --from: `URLs` of members to tell about each certificate, so that the cluster can warn before it expires", asTyped)
	_ = cmd.MarkFlagRequired("dir") // the flag exists
	cmd.MarkFlagsOneRequired("user", "no-user")
	cmd.MarkFlagsMutuallyExclusive("user", "no-user")
	return cmd
}
