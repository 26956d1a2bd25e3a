package access

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/issued"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
)

// Dismissal retires an application.
type Dismissal struct {
	User      string
	KeepsUser bool // it only ends the warning of the expiry
}

// admission is what the cluster has of an application.
type admission struct {
	grants.Application
	state       *grants.State
	certificate *issued.Certificate
	others      []string // the names of all applications
}

// Run shows the plan, and applies it once it is confirmed. The application's keys stay.
func (d *Dismissal) Run(ctx context.Context, t *ui.Terminal, etcd *cluster.Etcd) error {
	a, err := d.observe(ctx, etcd)
	if err != nil {
		return err
	}
	isPresent := a.IsKnown() || a.certificate != nil
	switch {
	case !isPresent && a.User == a.Name:
		err := fmt.Errorf("the cluster has no application %s: nothing was changed", d.User)
		return cli.WithHint(err, "it has: "+cli.Escaped(cmp.Or(strings.Join(a.others, ", "), "none")))
	case d.KeepsUser:
		return d.forget(ctx, t, etcd, a)
	case a.IsRoot:
		return cli.WithHint(fmt.Errorf("the user %s has the root role, so it is not an application", d.User), "add --keep-user, or delete it with etcdctl")
	}
	changes := a.state.FinishDismissals(d.User)
	if isPresent {
		changes = append(changes, a.state.Dismiss(d.User)...)
	} else if len(changes) == 0 && !a.state.IsEnforced {
		t.Say("Nothing to change: " + d.User + " is dismissed. " + stillWorks)
		return nil
	}
	d.show(t, a, isPresent)
	if !t.Confirm(ctx, "Dismiss "+d.User+"?") {
		return ui.ErrCanceled
	}
	return d.apply(ctx, t, etcd, a, changes)
}

const stillWorks = "Authentication is disabled, so its certificates work until they expire. To lock it out, run admit for another application with --enforce."

func (d *Dismissal) observe(ctx context.Context, etcd *cluster.Etcd) (*admission, error) {
	state, err := ReadGrants(ctx, etcd)
	if err != nil {
		return nil, err
	}
	a := &admission{Application: state.Application(d.User), state: state}
	for _, other := range state.Applications() {
		a.others = append(a.others, other.Name)
	}
	list, err := etcd.Certificates().List(ctx)
	for i := range list {
		a.others = append(a.others, list[i].User)
		if list[i].User == d.User {
			a.certificate = &list[i]
		}
	}
	a.others = slices.Compact(slices.Sorted(slices.Values(a.others)))
	return a, err
}

func (d *Dismissal) show(t *ui.Terminal, a *admission, isPresent bool) {
	if !isPresent {
		t.Show("Confirms", "the earlier dismissal of %s", d.User)
	}
	for _, role := range a.IAMRoles {
		t.Show("Removes", "%s, which then gets no certificates", cli.Escaped(role))
		t.Sets("iam_role", role, d.User, "")
	}
	if a.Exists {
		t.Show("Deletes", "the user %s, which may %s; its keys stay", a.User, describe(a.Permissions))
		t.Does(plan.Remove, "user", a.User)
		recordGrants(t, a.Permissions, nil)
	}
	a.showCertificate(t)
	if a.state.IsEnforced {
		t.Show("Closes", "all client connections once, which ends its watches; the other applications reconnect")
	} else {
		t.Show("Note", "authentication is disabled, so its certificates grant access until they expire")
	}
}

func (a *admission) showCertificate(t *ui.Terminal) {
	if c := a.certificate; c != nil {
		t.Show("Forgets", "its certificate that is valid until %s UTC, so status and the alarm no longer warn that it expires", ui.UTC(c.NotAfter))
	}
}

// apply forgets the certificate after the roles, or a renewal would record one again.
func (d *Dismissal) apply(ctx context.Context, t *ui.Terminal, etcd *cluster.Etcd, a *admission, changes []grants.Change) error {
	after, err := change(ctx, etcd, a.state, changes)
	if err != nil {
		return err
	}
	forgetErr := etcd.Certificates().Forget(ctx, d.User) // a full database must not delay the rest
	result := "Dismissed " + d.User + ". " + stillWorks
	if after.IsEnforced {
		seen, err := lockOut(ctx, etcd, after, "correct what etcd-appliance status shows, and run the command again")
		if err != nil {
			return err
		}
		result = "Dismissed " + d.User + ": its certificates and passwords never work again.\n" + seen
	}
	t.Say(result)
	if forgetErr != nil {
		return cli.WithHint(forgetErr, "run the command again")
	}
	return nil
}

// forget only ends the warning of the expiry.
func (d *Dismissal) forget(ctx context.Context, t *ui.Terminal, etcd *cluster.Etcd, a *admission) error {
	if a.certificate == nil {
		t.Say("Nothing to change: the cluster warns about no certificate of " + d.User + ".")
		return nil
	}
	a.showCertificate(t)
	if !t.Confirm(ctx, "End the warning for "+d.User+"?") {
		return ui.ErrCanceled
	}
	if err := etcd.Certificates().Forget(ctx, d.User); err != nil {
		return cli.WithHint(err, "run the command again")
	}
	t.Say("The cluster no longer warns about the certificate of " + d.User + ", which keeps its access.")
	return nil
}
