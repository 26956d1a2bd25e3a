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
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Allowance lets an IAM role get certificates for an application.
type Allowance struct {
	Role    issuer.Role
	Name    string // empty: for none
	Journal Journal
}

func (a *Allowance) fill(plan *grants.Plan) {
	if a.Name == "" {
		plan.Disallow(string(a.Role))
	} else {
		plan.Allow(string(a.Role), a.Name)
	}
}

// Run prompts only if the change takes away more than the command line names.
func (a *Allowance) Run(ctx context.Context, t *ui.Terminal, etcd *cluster.Etcd) error {
	c, err := beginChange(ctx, etcd)
	if err != nil {
		return err
	}
	warning, err := warningFor(c.repaired, a.Name)
	if err != nil {
		return err
	}
	former, plan := grants.NameOf(c.repaired.Records().UserOf(string(a.Role))), c.preview(a.fill)
	removal, err := findRemoval(ctx, etcd, plan, former)
	if err != nil {
		return err
	}
	t.Sets("iam_role", string(a.Role), former, a.Name)
	needsConsent := removal.Retired != "" || (len(removal.IAMRoles) > 0 && a.Name != "")
	if needsConsent || t.DryRun {
		a.show(t, &removal, plan.IsEmpty(), warning)
	}
	switch {
	case needsConsent && !t.Confirm(ctx, "Take "+former+" away from the role?"):
		return ui.ErrCanceled
	case !plan.IsEmpty() && t.Stops(), t.DryRun:
		return nil
	}
	after, err := c.apply(ctx, a.Journal, a.fill)
	if err != nil {
		return err
	}
	seen := ""
	if a.Name == "" || len(removal.IAMRoles) > 0 { // a repeated removal confirms the first
		seen, err = c.lockOut(ctx, after, repeatHint)
	}
	if err == nil && removal.Retired != "" {
		err = c.awaitSnapshot(ctx, after)
	}
	switch {
	case err != nil:
	case a.Name != "":
		fmt.Fprintf(t.Out, "%s gets certificates for the user %s.\n%s", a.Role, a.Name, warning)
	case former == "":
		fmt.Fprintf(t.Out, "%s is not allowed.\n", a.Role)
	case after.IsEnforced:
		fmt.Fprintf(t.Out, "%s is removed: its certificates never work again.\n%s\n", a.Role, seen)
	default:
		fmt.Fprintf(t.Out, "%s is removed. %s\n", a.Role, stillWorks)
	}
	return err
}

// findRemoval is [removalIn] with what the cluster knows of an application's credentials.
func findRemoval(ctx context.Context, etcd *cluster.Etcd, plan *grants.Plan, name string) (Removal, error) {
	certificates, err := ReadCertificates(ctx, etcd, plan.Before)
	r := removalIn(plan, name, certificates)
	if app := plan.Before.Application(name); err == nil && app.Exists && len(r.IAMRoles) > 0 {
		var has states.Fact
		has, err = etcd.HasPassword(ctx, etcd.Endpoints, app.User)
		r.HasPassword = has == states.Yes
	}
	return r, err
}

func (a *Allowance) show(t *ui.Terminal, removal *Removal, isUnchanged bool, warning string) {
	removal.show(t)
	switch {
	case isUnchanged:
		t.Say(fmt.Sprintf("Nothing to change: %s gets certificates for %s.", a.Role, cmp.Or(a.Name, "no user")))
	case a.Name != "":
		t.Show("Allows", "%s, which then gets certificates for %s", a.Role, a.Name)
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
