package main

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/access"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command/files"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/templates"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
)

// newRenewalTemplate prints the units that renew a client certificate. With output they go to that directory.
func newRenewalTemplate(output *string) *cobra.Command {
	var r templates.Renewal
	cmd := &cobra.Command{
		Use: "renewal", Short: "systemd service and timer that renew a client certificate; -o DIR writes both files", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if r.From == "" && (r.AuthorityKey == "" || r.ClusterName == "") || r.AuthorityKey+r.CA == "" {
				return cli.UsageError(cli.WithHint(errors.New("the cluster is not named"),
					"give --authority-key and --cluster-name, or --from with --authority-key or --trusted-ca-file, as for etcd-appliance cert"))
			}
			r.Name = access.RenewalUnit(r.User)
			units := r.Files()
			if *output != "" && !files.IsStandardOutput(*output) {
				return writeFiles(cmd.Context(), *output, units)
			}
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
	path := unitWord(`/[\w./@+-]*`, "an absolute path without spaces")
	templateFlag(fs, &r.User, "user", "", "etcd user", unitWord(`\w[\w.@-]{0,63}`, "a user name"))
	fs.Bool("no-user", false, "omit the user")
	templateFlag(fs, &r.Dir, "dir", "", "directory of the certificate", path)
	templateFlag(fs, &r.From, "from", "", "request the certificate from this cluster using the machine's IAM role", unitWord(`\w[\w.:-]*`, "a host"))
	templateFlag(fs, &r.AuthorityKey, "authority-key", "", "KMS key that signs the cluster's certificates", config.Optional(config.ParseKey))
	templateFlag(fs, &r.ClusterName, "cluster-name", "", "cluster name", config.Optional(config.ParseClusterName))
	templateFlag(fs, &r.CA, "trusted-ca-file", "", "with --from: CA certificate of the cluster, instead of --authority-key", path)
	templateFlag(fs, &r.Restart, "restart", "", "systemd unit to restart after each renewal", unitWord(`\w[\w.@:-]*`, "the name of a unit"))
	_ = cmd.MarkFlagRequired("dir") // the flag exists
	cmd.MarkFlagsOneRequired("user", "no-user")
	cmd.MarkFlagsMutuallyExclusive("user", "no-user")
	cmd.MarkFlagsMutuallyExclusive("from", "no-user")
	return cmd
}

// unitWord returns a parser for a word of a unit, in which systemd would interpret spaces and percent signs.
func unitWord(pattern, what string) func(string) (string, error) {
	return config.Optional(func(text string) (string, error) {
		if !regexp.MustCompile("^" + pattern + "$").MatchString(text) {
			return "", config.Refuse("is not "+what, "use letters, digits, dots and hyphens")
		}
		return text, nil
	})
}
