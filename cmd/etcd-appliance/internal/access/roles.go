package access

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/issuer"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Roles reads and changes which role becomes which user.
type Roles struct {
	Etcd interface {
		issuer.Etcd
		Swap(ctx context.Context, endpoints []string, key effects.EtcdKey, absent ...string) (int64, error)
	}
	Endpoints []string
	Out       io.Writer
}

// Read returns the keys of the allowed roles.
func (a *Roles) Read(ctx context.Context) ([]effects.EtcdKey, error) {
	keys, err := a.Etcd.Keys(ctx, a.Endpoints, issuer.AllowedKeys)
	if err != nil {
		return nil, cli.WithHint(fmt.Errorf("read the allowed roles: %w", err), "specify a running member with --endpoints")
	}
	return keys, nil
}

// Plan shows what [Roles.Set] would do, for a dry run.
func (a *Roles) Plan(ctx context.Context, t *ui.Terminal, role issuer.Role, user string) error {
	keys, err := a.Read(ctx)
	if err != nil {
		return err
	}
	current := ""
	if n := slices.IndexFunc(keys, func(k effects.EtcdKey) bool { return k.Key == role.Key() }); n >= 0 {
		current = keys[n].Value
	}
	warning, err := a.warning(ctx, user)
	switch {
	case err != nil:
		return err
	case current == user:
		t.Say(fmt.Sprintf("Nothing to change: %s gets certificates for %s.", role, cmp.Or(user, "no user")))
	case user == "":
		t.StopsAt("Removes", fmt.Sprintf("%s, which then gets no certificates", role))
	default:
		t.StopsAt("Allows", fmt.Sprintf("%s, which then gets certificates for %s", role, user))
	}
	if warning != "" {
		t.Show("Warning", "%s", strings.TrimSpace(warning))
	}
	return nil
}

// Set writes the user of a role, or deletes it if there is none.
func (a *Roles) Set(ctx context.Context, role issuer.Role, user string) error {
	keys, err := a.Read(ctx)
	if err != nil {
		return err
	}
	entry, former := effects.EtcdKey{Key: role.Key(), Value: user}, ""
	if n := slices.IndexFunc(keys, func(k effects.EtcdKey) bool { return k.Key == entry.Key }); n >= 0 {
		entry.Revision, former = keys[n].Revision, keys[n].Value
	} else if user == "" {
		fmt.Fprintf(a.Out, "%s was not allowed.\n", role)
		return nil
	}
	warning, err := a.warning(ctx, user)
	if err != nil {
		return err
	}
	if _, err := a.Etcd.Swap(ctx, a.Endpoints, entry); err != nil {
		return fmt.Errorf("write %s: %w", entry.Key, err)
	}
	if user == "" {
		fmt.Fprintf(a.Out, "%s can no longer request certificates. Its last one is valid until it expires.\n"+
			"To retire its user too, run etcd-appliance dismiss %s\n", role, cli.Quote(cli.Escaped(former)))
		return nil
	}
	fmt.Fprintf(a.Out, "%s gets certificates for the user %s.\n%s", role, user, warning)
	return nil
}

// warning says what the user could do that the operator may not expect.
func (a *Roles) warning(ctx context.Context, user string) (string, error) {
	if user == "" {
		return "", nil
	}
	roles, exists, err := a.Etcd.Roles(ctx, a.Endpoints, user)
	if err != nil {
		return "", fmt.Errorf("read the roles of the user %s: %w", user, err)
	}
	if slices.Contains(roles, "root") {
		return "", cli.WithHint(fmt.Errorf("the user %s has the root role, which cannot be granted to applications", user), "choose a less privileged user")
	}
	on, err := a.Etcd.Auth(ctx, a.Endpoints)
	switch {
	case err != nil:
		return "", fmt.Errorf("read the authentication status: %w", err)
	case on != states.Yes:
		return unenforced, nil
	case !exists:
		return fmt.Sprintf("etcd has no such user yet. Create it: etcd-appliance admit %s --prefix PREFIX\n", user), nil
	}
	return "", nil
}
