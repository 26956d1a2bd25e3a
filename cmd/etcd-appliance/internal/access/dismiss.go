package access

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/issued"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/issuer"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Dismissal retires an application.
type Dismissal struct {
	User      string
	KeepsUser bool // it only ends the warning of the expiry
}

// admission is what the cluster has of an application.
type admission struct {
	certificate *issued.Certificate
	roles       []issuer.Role
	hasUser     bool
	isEnforced  bool
	others      []string // the other users with a certificate
}

// Run shows the plan, and applies it once it is confirmed. The application's keys stay.
func (d *Dismissal) Run(ctx context.Context, t *ui.Terminal, etcd *cluster.Connection) error {
	a, err := d.observe(ctx, etcd)
	if err != nil {
		return cli.WithHint(err, cmp.Or(cli.HintOf(err), cluster.AccessHint(ctx, err, "check etcd-appliance status", etcd.Endpoints...)))
	}
	if a.certificate == nil && len(a.roles) == 0 && !a.hasUser {
		t.Say(fmt.Sprintf("Nothing to change: the cluster has nothing of %s to remove. It warns about the certificates of: %s.", d.User, cmp.Or(strings.Join(a.others, ", "), "no user")))
		return nil
	}
	d.show(t, a)
	if !t.Confirm(ctx, "Dismiss "+d.User+"?") {
		return ui.ErrCanceled
	}
	if err := d.apply(ctx, etcd, a); err != nil {
		return cli.WithHint(err, "run the command again")
	}
	t.Say(fmt.Sprintf("Dismissed %s.", d.User))
	return nil
}

func (d *Dismissal) observe(ctx context.Context, etcd *cluster.Connection) (*admission, error) {
	a := &admission{}
	list, err := recordsOf(etcd).List(ctx)
	for i := range list {
		if list[i].User == d.User {
			a.certificate = &list[i]
		} else {
			a.others = append(a.others, list[i].User)
		}
	}
	if err != nil || d.KeepsUser {
		return a, err
	}
	keys, err := (&Roles{Etcd: etcd, Endpoints: etcd.Endpoints}).Read(ctx)
	if err != nil {
		return nil, err
	}
	for _, key := range keys {
		if key.Value == d.User {
			a.roles = append(a.roles, issuer.Role(strings.TrimPrefix(key.Key, issuer.AllowedKeys)))
		}
	}
	roles, exists, err := etcd.Roles(ctx, etcd.Endpoints, d.User)
	if err != nil {
		return nil, err
	}
	if slices.Contains(roles, "root") {
		return nil, cli.WithHint(fmt.Errorf("the user %s has the root role, so it is not an application", d.User), "add --keep-user, or delete it with etcdctl")
	}
	on, err := etcd.Auth(ctx, etcd.Endpoints)
	a.hasUser, a.isEnforced = exists, on == states.Yes
	return a, err
}

func (d *Dismissal) show(t *ui.Terminal, a *admission) {
	for _, role := range a.roles {
		t.Show("Removes", "%s, which then gets no certificates", cli.Escaped(string(role)))
	}
	if a.hasUser {
		t.Show("Deletes", "the user %s and its permissions; its keys stay", d.User)
	}
	c := a.certificate
	if c == nil {
		return
	}
	t.Show("Forgets", "its certificate that is valid until %s UTC, so status and the alarm no longer warn that it expires", ui.UTC(c.NotAfter))
	if !d.KeepsUser && !a.isEnforced && c.NotAfter.After(time.Now()) {
		t.Show("Note", "authentication is disabled, so that certificate grants access until it expires")
	}
}

// apply removes the roles first, or a renewal would record a certificate again.
func (d *Dismissal) apply(ctx context.Context, etcd *cluster.Connection, a *admission) error {
	for _, role := range a.roles {
		if err := (&Roles{Etcd: etcd, Endpoints: etcd.Endpoints, Out: io.Discard}).Set(ctx, role, ""); err != nil {
			return err
		}
	}
	if !d.KeepsUser {
		if err := recordsOf(etcd).SetLife(ctx, d.User, 0); err != nil {
			return err
		}
		if err := etcd.DeleteUser(ctx, etcd.Endpoints, d.User); err != nil {
			return fmt.Errorf("delete the user %s: %w", d.User, err)
		}
	}
	return recordsOf(etcd).Forget(ctx, d.User)
}

func recordsOf(etcd *cluster.Connection) *issued.Records {
	return &issued.Records{Etcd: etcd, Endpoints: etcd.Endpoints}
}
