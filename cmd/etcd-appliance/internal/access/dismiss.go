package access

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/effects/issued"
)

// Dismissal retires an application.
type Dismissal struct {
	User      string
	KeepsUser bool // it only ends the warning of the expiry
	Journal   Journal
}

// admission is what the cluster has of an application.
type admission struct {
	grants.Application
	state        *grants.State
	certificates []issued.Certificate
	others       []string // the names of all applications
}

// Run shows the plan, and applies it once it is confirmed. The application's keys stay.
func (d *Dismissal) Run(ctx context.Context, t *ui.Terminal, etcd *cluster.Etcd) error {
	c, err := beginChange(ctx, etcd)
	if err != nil {
		return err
	}
	a, err := d.observe(ctx, etcd, c.repaired)
	if err != nil {
		return err
	}
	isPresent := a.IsKnown() || len(a.certificates) > 0
	switch {
	case !isPresent && a.User == a.Name:
		err := fmt.Errorf("the cluster has no application %s: nothing was changed", d.User)
		return cli.WithHint(err, "it has: "+cli.Escaped(cmp.Or(strings.Join(a.others, ", "), "none")))
	case d.KeepsUser:
		return d.forget(ctx, t, etcd, a)
	case a.IsRoot:
		return cli.WithHint(fmt.Errorf("the user %s has the root role, so it is not an application", d.User), "add --keep-user, or delete it with etcdctl")
	case !isPresent && !a.state.IsEnforced && !c.Disconnects():
		t.Say("Nothing to change: " + d.User + " is dismissed. " + stillWorks)
		return nil
	}
	d.show(t, a, isPresent, a.Exists || c.Disconnects())
	if !isPresent && !c.Disconnects() { // the command only observes the lockout again
		t.Unchanged()
	}
	if !t.Confirm(ctx, "Dismiss "+d.User+"?") {
		return ui.ErrCanceled
	}
	return d.apply(ctx, t, c, isPresent)
}

const repeatHint = "correct what etcd-appliance status shows, and run the command again"

const stillWorks = "Authentication is disabled, so its certificates work until they expire. To lock it out, run admit for another application with --enforce."

func (d *Dismissal) observe(ctx context.Context, etcd *cluster.Etcd, state *grants.State) (*admission, error) {
	a := &admission{Application: state.Application(d.User), state: state}
	for _, other := range state.Applications() {
		a.others = append(a.others, other.Name)
	}
	list, err := ReadCertificates(ctx, etcd, state)
	for _, c := range list {
		if c.User != grants.Root {
			a.others = append(a.others, c.User)
		}
		if c.User == d.User {
			a.certificates = append(a.certificates, c)
		}
	}
	a.others = slices.Compact(slices.Sorted(slices.Values(a.others)))
	return a, err
}

func (d *Dismissal) show(t *ui.Terminal, a *admission, isPresent, disconnects bool) {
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
	switch {
	case !a.state.IsEnforced:
		t.Show("Note", "authentication is disabled, so its certificates grant access until they expire")
	case disconnects:
		t.Show("Closes", "all client connections once, which ends its watches; the other applications reconnect")
	}
}

func (a *admission) showCertificate(t *ui.Terminal) {
	if len(a.certificates) > 0 {
		t.Show("Forgets", "its certificate that is valid until %s UTC, so status and the alarm no longer warn that it expires", ui.UTC(a.certificates[0].NotAfter))
	}
}

// apply writes no key, so it works on a full database. The leader deletes the records of the certificates.
func (d *Dismissal) apply(ctx context.Context, t *ui.Terminal, c *change, isPresent bool) error {
	after, err := c.apply(ctx, d.Journal, func(plan *grants.Plan) {
		if isPresent {
			plan.Dismiss(d.User)
		}
	})
	if err != nil {
		return err
	}
	seen, err := c.lockOut(ctx, after, repeatHint)
	switch {
	case err != nil:
	case after.IsEnforced:
		t.Say("Dismissed " + d.User + ": its certificates and passwords never work again.\n" + seen)
	default:
		t.Say("Dismissed " + d.User + ". " + stillWorks)
	}
	return err
}

// forget only ends the warning of the expiry.
func (d *Dismissal) forget(ctx context.Context, t *ui.Terminal, etcd *cluster.Etcd, a *admission) error {
	if len(a.certificates) == 0 {
		t.Say("Nothing to change: the cluster warns about no certificate of " + d.User + ".")
		return nil
	}
	a.showCertificate(t)
	if !t.Confirm(ctx, "End the warning for "+d.User+"?") {
		return ui.ErrCanceled
	}
	if err := etcd.Certificates().Forget(ctx, a.certificates); err != nil {
		return cli.WithHint(err, "run the command again")
	}
	t.Say("The cluster no longer warns about the certificate of " + d.User + ", which keeps its access.")
	return nil
}
