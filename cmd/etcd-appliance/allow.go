package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/access"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/effects/issuer"
)

// newAllowCommand decides which IAM roles get certificates.
func newAllowCommand() *cobra.Command {
	var user string
	var remove bool
	cmd := builder.New(&cobra.Command{
		Use:   "allow [CLUSTER] [ROLE-ARN {--user NAME | --remove}]",
		Short: "allow an IAM role to request certificates for an etcd user",
		Long: `List the IAM roles that may request client certificates from the cluster, or
allow or remove one. admit --role allows a role too, so you need this command
only to change that later.

Each role gets certificates for one application, which cannot be root. They are
valid for the period that admit --role has set, or else for 24 hours.

If you remove a role, the application's other roles keep their access. With
authentication, the removed role's certificates never work again, and all
clients are disconnected once. Without authentication, the certificates work
until they expire.

The command is safe to repeat. It prompts before it moves a role to another
application, and before it locks out anything but that role.`,
		Example: `  etcd-appliance allow prod
  etcd-appliance allow prod arn:aws:iam::123456789012:role/app --user app
  etcd-appliance allow prod arn:aws:iam::123456789012:role/app --remove`,
		Args: cobra.MaximumNArgs(1),
	}, command.Spec{
		Needs: command.Members, Credentials: command.Instance, Changes: command.AfterPrompt, Lists: true, HasPublicArgs: true,
		HasName: func(args []string) bool { return !strings.ContainsAny(args[0], ":/") },
		When: func(c *command.Call, spec *command.Spec) {
			if len(c.Args) == 0 {
				spec.Changes = command.Nothing
			}
		},
	}, func(ctx context.Context, c *command.Call) error {
		role, err := roleToAllow(c.Args, user, remove)
		if err != nil {
			return cli.UsageError(cli.WithHint(err, "for example: etcd-appliance allow arn:aws:iam::123456789012:role/app --user app"))
		}
		etcd, err := c.Etcd(ctx)
		if err != nil {
			return err
		}
		if role != "" {
			return (&access.Allowance{Role: role, Name: user, Journal: c.RecordChange}).Run(ctx, c.Terminal, etcd)
		}
		state, err := access.ReadGrants(ctx, etcd)
		if err != nil {
			return err
		}
		return listRoles(c.Out, state, c.JSON)
	})
	cmd.Flags().StringVar(&user, "user", "", "etcd `user` to map the role to")
	cmd.Flags().BoolVar(&remove, "remove", false, "lock the role out")
	cli.Public.Set(cmd.Flags(), "user")
	cluster.AddMembers(cmd.Flags())
	return cmd
}

// roleToAllow returns an empty role for a listing.
func roleToAllow(args []string, user string, remove bool) (issuer.Role, error) {
	switch {
	case len(args) == 0 && user == "" && !remove:
		return "", nil
	case len(args) == 0 || (user != "") == remove:
		return "", errors.New("specify a role ARN with --user or --remove, or no arguments to list all roles")
	}
	role, err := issuer.ParseRole(args[0])
	if err == nil && user != "" {
		err = issuer.CheckUser(user)
	}
	return role, err
}

// allowedRole is an element of allow --json.
type allowedRole struct {
	// The etcd user whose certificates the role may request.
	User string `json:"user"`
	// The IAM role.
	Role string `json:"role"`
}

func listRoles(out io.Writer, state *grants.State, asJSON bool) error {
	list := []allowedRole{}
	for _, app := range state.Applications() {
		for _, role := range app.IAMRoles {
			list = append(list, allowedRole{app.Name, role})
		}
	}
	switch {
	case asJSON:
		return json.NewEncoder(out).Encode(list)
	case len(list) == 0:
		fmt.Fprintln(out, "No IAM role is allowed to get certificates.")
		return nil
	}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "USER\tROLE")
	for _, one := range list {
		fmt.Fprintf(table, "%s\t%s\n", cli.Escaped(one.User), cli.Escaped(one.Role))
	}
	return table.Flush()
}
