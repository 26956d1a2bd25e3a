package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdv3"
	"github.com/etcd-appliance/etcd-appliance/effects/issuer"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Application is what an operator admits.
type Application struct {
	Certificate
	Prefixes []string
	ReadOnly bool
	Enforce  bool        // it enables authentication
	Role     issuer.Role // empty: it gets a certificate
	// PublicKey is the DER key to certify, if the private key is on another machine. See
	// [Application.AdmitThrough].
	PublicKey []byte
}

const unenforced = "Authentication is disabled, so no prefix is enforced: any certificate grants access to all keys.\n" +
	"To enable it, run admit with --enforce.\n"

// CheckPrefix returns an error for a prefix that is meant as a pattern or a list. etcd has neither.
func CheckPrefix(prefix string) error {
	if before, _, isPattern := strings.Cut(prefix, "*"); isPattern {
		return cli.WithHint(fmt.Errorf("flag --prefix: the * in %q stands for itself", prefix), "use --prefix "+cli.Quote(before))
	}
	if strings.Contains(prefix, ",/") || strings.Contains(prefix, "/,") {
		return cli.WithHint(fmt.Errorf("flag --prefix: %q is one prefix with a comma", prefix), "repeat --prefix for each")
	}
	return nil
}

// WarnOfPatterns prints a warning for each prefix that fails [CheckPrefix].
func WarnOfPatterns(w io.Writer, prefixes []string) {
	for _, prefix := range prefixes {
		if err := CheckPrefix(prefix); err != nil {
			fmt.Fprintf(w, "warning: %v: %s\n", err, cli.HintOf(err))
		}
	}
}

// ParseRole is [issuer.ParseRole] for a flag.
func ParseRole(text string) (issuer.Role, error) {
	role, err := issuer.ParseRole(text)
	if err != nil {
		return "", config.Refuse("is not the ARN of an IAM role", "use a value such as arn:aws:iam::123456789012:role/app")
	}
	return role, nil
}

// Check returns a usage error unless the application can be admitted.
func (a *Application) Check() error {
	if err := issuer.CheckUser(a.User); err != nil {
		return cli.UsageError(cli.WithHint(err, "for example: etcd-appliance admit app --prefix /app/"))
	}
	for _, prefix := range a.Prefixes {
		if err := CheckPrefix(prefix); err != nil {
			return cli.UsageError(err)
		}
		// The daemons' keys say which IAM role becomes which user.
		if strings.HasPrefix(effects.KeyPrefix, prefix) || strings.HasPrefix(prefix, effects.KeyPrefix) {
			return cli.UsageError(cli.WithHint(fmt.Errorf("flag --prefix: %q includes keys below %s", prefix, effects.KeyPrefix),
				"give the application its own prefix, such as /"+a.User+"/"))
		}
	}
	if a.Role != "" {
		return nil
	}
	return a.Certificate.Check()
}

// Admit creates what is missing, and prints the client's settings. Remarks begin with #, so that a
// shell can read the output.
func (a *Application) Admit(ctx context.Context, c *config.Config, etcd *etcdv3.Etcd, endpoints []string, out io.Writer) error {
	roles, _, err := etcd.Roles(ctx, endpoints, a.User)
	if err != nil {
		return cli.WithHint(fmt.Errorf("read the user %s: %w", a.User, err), cluster.AccessHint(ctx, err, "check etcd-appliance status", endpoints...))
	}
	if slices.Contains(roles, "root") {
		return cli.WithHint(fmt.Errorf("the user %s has the root role, which cannot be granted to applications", a.User), "choose another name")
	}
	enforced, err := etcd.Auth(ctx, endpoints)
	if err == nil {
		err = etcd.Grant(ctx, endpoints, a.User, a.Prefixes, a.ReadOnly)
	}
	if err != nil {
		return cli.WithHint(fmt.Errorf("grant the prefixes: %w", err), "run the command again")
	}
	if a.Enforce && enforced != states.Yes {
		if err := etcd.EnableAuth(ctx, endpoints); err != nil {
			return cli.WithHint(fmt.Errorf("enable authentication: %w", err), "run the command again")
		}
		enforced = states.Yes
	}
	remark(out, a.Grant())
	if enforced == states.Yes {
		remark(out, "Authentication is enabled, so other keys are refused.")
	} else {
		remark(out, unenforced)
	}
	switch {
	case a.Role != "":
		return a.admitRole(ctx, c, &Roles{Etcd: etcd, Endpoints: endpoints, Out: io.Discard}, out)
	case !c.HasAuthority():
		remark(out, "This cluster has no CA key. Give the application a certificate of your own CA with the common name "+a.User+", or a password.")
		return nil
	case a.PublicKey != nil:
		return a.printCertificate(ctx, c, out)
	}
	return a.certify(ctx, c, out)
}

// Grant says what the application gets.
func (a *Application) Grant() string {
	return fmt.Sprintf("The user %s may %s the keys that begin with %q.", a.User, map[bool]string{true: "read", false: "read and write"}[a.ReadOnly], a.Prefixes)
}

// CheckRole returns an error if a stack with these settings cannot admit the application's IAM role.
func (a *Application) CheckRole(c *config.Config) error {
	if a.Role != "" && (!c.HasAuthority() || c.TLS.CertificatePort == 0) {
		return cli.WithHint(errors.New("this cluster issues no certificates to IAM roles: nothing was changed"),
			"run etcd-appliance update --set RoleCertificates=on, or omit --role")
	}
	return nil
}

// certify writes the certificate, and prints how to use and renew it.
func (a *Application) certify(ctx context.Context, c *config.Config, out io.Writer) error {
	a.isCareful = true
	if err := a.Create(ctx, c, out); err != nil {
		return err
	}
	dir, _ := filepath.Abs(a.Dir) // Create has returned its error
	remark(out, "To renew the certificate on this machine:\n"+a.renewal(fmt.Sprintf("--dir %s --authority-key %s --cluster-name %s",
		cli.Quote(dir), cli.Quote(c.TLS.SigningKey()), cli.Quote(cmp.Or(c.ClusterName, c.Group, "CLUSTER")))))
	return nil
}

func (a *Application) admitRole(ctx context.Context, c *config.Config, roles *Roles, out io.Writer) error {
	if err := roles.Set(ctx, a.Role, a.User); err != nil {
		return err
	}
	flags := fmt.Sprintf("--dir /etc/%s --from %s --authority-key %s", a.User, clusterAddress(ctx, c), cli.Quote(c.TLS.SigningKey()))
	remark(out, fmt.Sprintf("%s gets certificates for that user. On the application's machine, this prints its settings:\n"+
		"  etcd-appliance cert --user %s %s\nA certificate is valid for 24 hours. To renew it:\n%s", a.Role, a.User, flags, a.renewal(flags)))
	return nil
}

func (a *Application) renewal(flags string) string {
	return fmt.Sprintf("  etcd-appliance template renewal --user %s %s -o /etc/systemd/system/\n  systemctl enable --now %s.timer", a.User, flags, RenewalUnit(a.User))
}

// RenewalUnit returns the name of the service and the timer that renew the certificate of a user.
// systemd would take an @ for the start of an instance name.
func RenewalUnit(user string) string {
	return "etcd-certificate-" + strings.ReplaceAll(cmp.Or(user, "client"), "@", "-at-")
}

func remark(out io.Writer, text string) {
	for line := range strings.Lines(strings.TrimSuffix(text, "\n") + "\n") {
		fmt.Fprint(out, "# ", line)
	}
}
