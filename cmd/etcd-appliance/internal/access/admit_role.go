package access

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/effects/issuer"
)

// roleLife leaves two weeks to repair a renewal after the warning: see [issued.Certificate.Due].
const roleLife = 30 * 24 * time.Hour

// AddRole adds the IAM role with an ARN.
func (a *Application) AddRole(text string) error {
	role, err := issuer.ParseRole(text)
	if err != nil {
		return cli.WithHint(fmt.Errorf("%q is not the ARN of an IAM role", text), "use a value such as arn:aws:iam::123456789012:role/app")
	}
	if !slices.Contains(a.Roles, role) {
		a.Roles = append(a.Roles, role)
	}
	return nil
}

// CheckRole returns an error if a stack with these settings cannot admit the application's IAM role.
func (a *Application) CheckRole(c *config.Config) error {
	switch {
	case len(a.Roles) == 0:
		return nil
	case !c.HasAuthority():
		return cli.WithHint(errors.New("this cluster has no CA key, so it issues no certificates: nothing was changed"), "omit --role")
	case c.TLS.CertificatePort == 0:
		return cli.WithHint(errors.New("this cluster issues no certificates to IAM roles: nothing was changed"),
			"run etcd-appliance update --set RoleCertificates=on, or omit --role")
	}
	return nil
}

// checkRolesAreFree protects another program on the same machines, whose renewal would end.
func (a *Application) checkRolesAreFree(state *grants.State) error {
	for _, role := range a.Roles {
		if other := grants.NameOf(state.Records().UserOf(string(role))); other != "" && other != a.User {
			other = cli.Quote(cli.Escaped(other))
			return cli.WithHint(fmt.Errorf("%s already gets certificates for the user %s, and a role has one user: nothing was changed", role, other),
				fmt.Sprintf("give %s its own role, or admit its prefixes for the user %s; if that is retired, first run etcd-appliance dismiss %[2]s", a.User, other))
		}
	}
	return nil
}

// printRoleStep prints the step for the application's machine.
func (a *Application) printRoleStep(ctx context.Context, c *config.Config, app *grants.Application, out io.Writer) {
	for _, role := range a.Roles {
		remark(out, fmt.Sprintf("%s gets certificates for that user, each valid for %s.", role, describeLife(app.Life)))
	}
	from := clusterAddress(ctx, c)
	if a.NoUser {
		remark(out, "Clients that use HTTP and not gRPC connect to "+httpEndpoint(c, from)+".")
	}
	if port := c.TLS.CertificatePort; port != 0 && port != usualPort {
		from += fmt.Sprintf(":%d", port)
	}
	if c.ClientPort != usualClientPort {
		from += fmt.Sprintf(" --client-port %d", c.ClientPort)
	}
	remark(out, fmt.Sprintf(`
Next, on each machine of the application, install etcd-appliance and run as root:
  etcd-appliance cert %s --from %s %s --dir /etc/%s --install
Add --owner USER if the application is not root, and --restart UNIT if it reads its files only at startup.
For a pod, a task or another account, see `+docs.Pages+`clients.md#install-the-certificate`,
		a.userFlag(), from, keyFlags(ctx, c), a.User))
}
