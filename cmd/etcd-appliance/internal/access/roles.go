package access

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/effects/issuer"
)

// Allow lets an IAM role get certificates for an application, or for none if the name is empty.
func Allow(ctx context.Context, t *ui.Terminal, etcd *cluster.Etcd, role issuer.Role, name string) error {
	state, err := ReadGrants(ctx, etcd)
	if err != nil {
		return err
	}
	warning, err := warningFor(state, name)
	if err != nil {
		return err
	}
	former, changes := grants.NameOf(state.Records().UserOf(string(role))), state.Allow(string(role), name)
	t.Sets("iam_role", string(role), former, name)
	if len(changes) > 0 {
		t.Stops()
	}
	if t.DryRun {
		showAllowing(t, role, name, len(changes) > 0, warning)
		return nil
	}
	if _, err := change(ctx, etcd, state, changes); err != nil {
		return err
	}
	switch {
	case name != "":
		fmt.Fprintf(t.Out, "%s gets certificates for the user %s.\n%s", role, name, warning)
	case former == "":
		fmt.Fprintf(t.Out, "%s was not allowed.\n", role)
	default:
		fmt.Fprintf(t.Out, "%s can no longer request certificates. Its last one is valid until it expires.\n"+
			"To lock it out now, run etcd-appliance dismiss %s\n", role, cli.Quote(cli.Escaped(former)))
	}
	return nil
}

func showAllowing(t *ui.Terminal, role issuer.Role, name string, changes bool, warning string) {
	switch {
	case !changes:
		t.Say(fmt.Sprintf("Nothing to change: %s gets certificates for %s.", role, cmp.Or(name, "no user")))
	case name == "":
		t.StopsAt("Removes", fmt.Sprintf("%s, which then gets no certificates", role))
	default:
		t.StopsAt("Allows", fmt.Sprintf("%s, which then gets certificates for %s", role, name))
	}
	if warning != "" {
		t.Show("Warning", "%s", strings.TrimSpace(warning))
	}
}

// warningFor says what an application could do that the operator may not expect.
func warningFor(state *grants.State, name string) (string, error) {
	switch app := state.Application(name); {
	case name == "":
		return "", nil
	case app.IsRoot:
		return "", cli.WithHint(fmt.Errorf("the user %s has the root role, which cannot be granted to applications", name), "choose a less privileged user")
	case !state.IsEnforced:
		return Unenforced, nil
	case !app.Exists:
		return fmt.Sprintf("etcd has no such user yet. Create it: etcd-appliance admit %s --prefix PREFIX\n", name), nil
	}
	return "", nil
}
