package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/access"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/docs"
)

func compare(ctx context.Context, c *command.Call, wish *access.Wish) (access.Comparison, error) {
	found, err := c.Open(ctx)
	if found != nil {
		defer found.Close()
	}
	if err != nil {
		return access.Comparison{}, err
	}
	ui.WaitsFor(ctx, "the cluster's users")
	return cluster.Ask(ctx, found, wish.Query(found))
}

// foreseeApplications plans for a stack that is not created or updated yet.
func (c *Command) foreseeApplications(ctx context.Context) (steps []step, err error) {
	if err := c.checkStack(); err != nil {
		return nil, err
	}
	if c.stack.IsNew {
		for i := range c.File.Applications {
			d := &c.File.Applications[i]
			if !c.stack.WantsAuthentication && d.MaxSize > 0 {
				return nil, c.refuse(d, "leave out max-size", "without authentication, no write can be stopped")
			}
			if c.stack.WantsAuthentication && d.NoUser && !d.HasPassword {
				return nil, c.refuse(d, "use password instead of no-user", "with authentication, a certificate without a user has no access")
			}
			steps = append(steps, c.admission(d, d.GrantsIfNew(c.stack.HasAuthority)))
		}
		return steps, nil
	}
	steps, err = c.planApplications(ctx)
	if !errors.As(err, &unobserved{}) || ctx.Err() != nil {
		return steps, err
	}
	// The update may be the repair, or bring the release that has the query.
	return []step{c.shown("", func(t *ui.Terminal) { t.Show("Unchecked", "the applications, until the stack is updated: %v", err) })}, nil
}

// unobserved is a failure to read the applications, unlike an objection to the file.
type unobserved struct{ error }

func (u unobserved) Unwrap() error { return u.error }

func (c *Command) refuse(d *access.Declared, hint, text string) error {
	return cli.UsageError(cli.WithHint(fmt.Errorf("%s:%d: %s: %s", c.File.path, c.File.lines[d.Name], d.Name, text), hint))
}

// checkStack refuses an IAM role that the stack of the file would give no certificate.
func (c *Command) checkStack() error {
	for i := range c.File.Applications {
		if d := &c.File.Applications[i]; len(d.Roles) > 0 && !c.stack.HasNoStack && !c.stack.GivesCertificates {
			return c.refuse(d, "leave out role", "a cluster without Tls or RoleCertificates issues no certificates to IAM roles")
		}
	}
	return nil
}

func (c *Command) planApplications(ctx context.Context) (steps []step, err error) {
	if err := c.checkStack(); err != nil {
		return nil, err
	}
	for i := range c.File.Applications {
		d := &c.File.Applications[i]
		d.LacksPassword, d.LacksFiles = c.secretsOf(d.Name).pending()
	}
	found, err := compare(ctx, c.Call, &access.Wish{Applications: c.File.Applications, Prunes: c.Prunes, ChecksRoles: c.stack.HasNoStack})
	if err != nil {
		return nil, unobserved{err}
	}
	if r := found.Refusal; r != nil {
		return nil, c.refuse(c.declared(found.Refused), r.Hint, r.Message)
	}
	if c.stack.WantsAuthentication && !found.IsEnforced {
		steps = append(steps, c.drift("authentication", c.Name, "authentication is disabled, so no prefix is enforced: "+docs.Pages+"clients.md#enable-authentication"))
	}
	for i := range found.Others {
		s, err := c.dismissal(ctx, &found.Others[i])
		if err != nil {
			return nil, err
		}
		steps = append(steps, s)
	}
	for i := range found.Admissions {
		steps = append(steps, c.admission(c.declared(found.Admissions[i].Name), found.Admissions[i].Grants))
	}
	return steps, nil
}

func (c *Command) declared(name string) *access.Declared {
	all := c.File.Applications
	return &all[slices.IndexFunc(all, func(d access.Declared) bool { return d.Name == name })]
}

func (c *Command) drift(kind, name, message string) step {
	return c.shown("", func(t *ui.Terminal) { t.ShowDrift(plan.Drift{Kind: kind, Name: name, Message: message}) })
}

func (c *Command) dismissal(ctx context.Context, app *access.Other) (step, error) {
	name := cli.Escaped(app.Name)
	switch {
	case app.IsKept:
		return c.drift("application", name, "the file lacks the user "+name+", which stays because "+app.Obstacle), nil
	case !c.Prunes:
		return c.drift("application", name, "the file lacks the application "+name+"; to dismiss it for good, add --prune"), nil
	}
	return c.command(ctx, app.Name, "dismiss", "--", app.Name)
}

func (c *Command) admission(d *access.Declared, g access.Grants) step {
	a, dir := d.Application(), c.secretsOf(d.Name)
	s := c.shown(d.Name, func(t *ui.Terminal) {
		a.ShowPlan(t, &g)
		a.RecordChanges(t, &g)
		if len(t.Plan.Diff) == 0 { // the user of an IAM role has other grants than the application
			t.Does(plan.Modify, "user", g.User)
		}
		if a.WritesFiles(&g) {
			t.Show("Writes", "its certificate and private key to %s", dir)
		}
		if g.SetsPassword {
			t.Show("Writes", "its password to %s", dir.path(passwordFile))
		}
	})
	planned := s.plan.Diff
	s.run = func(ctx context.Context) (plan.Plan, error) {
		words := d.Flags()
		if a.WritesFiles(&g) {
			words = append(words, "--dir="+string(dir))
		}
		if err := dir.expect(g.SetsPassword, a.WritesFiles(&g)); err != nil {
			return plan.Plan{}, cli.WithHint(err, "choose another directory with --dir")
		}
		result, err := c.RunStep(ctx, c.NewRoot(), false, "admit", append(words, "--", d.Name)...)
		if len(result.Diff) == 0 && result.Changes {
			result.Diff = planned
		}
		if err == nil && a.WritesFiles(&g) {
			err = os.RemoveAll(dir.path(filesPending))
		}
		return result, cmp.Or(c.keepPassword(&result, d.Name, dir), err)
	}
	return s
}
