package access

import (
	"context"
	"crypto/x509"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects"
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
	PublicKey    []byte
	GetsPassword bool
	// PasswordHash replaces the password of the user. See [Application.NewPassword].
	PasswordHash []byte
}

const unenforced = "Authentication is disabled, so no prefix is enforced: any certificate grants access to all keys.\n" +
	"To enable it, run admit with --enforce.\n"

// CheckPrefix returns an error for a prefix that is meant as a pattern or a list. etcd has neither.
func CheckPrefix(prefix string) error {
	if before, _, isPattern := strings.Cut(prefix, "*"); isPattern {
		return cli.WithHint(fmt.Errorf("flag --prefix: the * in %q is not a wildcard", prefix), "use --prefix "+cli.Quote(before))
	}
	if strings.Contains(prefix, ",/") || strings.Contains(prefix, "/,") {
		return cli.WithHint(fmt.Errorf("flag --prefix: %q is not a list: the comma would be part of the prefix", prefix), "repeat --prefix for each")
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
		return a.checkLife()
	}
	return a.Certificate.Check()
}

// Admit creates what is missing, and prints the client's settings. Remarks begin with #, so that a
// shell can read the output.
func (a *Application) Admit(ctx context.Context, etcd *cluster.Connection, out io.Writer) error {
	if err := a.checkUser(ctx, etcd); err != nil {
		return err
	}
	isEnforced, err := a.grant(ctx, etcd)
	if err != nil {
		return cli.WithHint(err, "run the command again")
	}
	remark(out, a.Grant())
	switch {
	case !isEnforced:
		remark(out, unenforced)
	case a.NoUser && !a.GetsPassword:
		remark(out, "Authentication is enabled, so the application must log in with a password. If the user has none, add --password.")
	default:
		remark(out, "Authentication is enabled, so other keys are refused.")
	}
	c := etcd.Config
	a.signed = func(certificate *x509.Certificate) {
		RemarkOnRecord(out, recordsOf(etcd).Add(ctx, a.Record(certificate)))
	}
	switch {
	case a.Role != "":
		return a.admitRole(ctx, etcd, out)
	case !c.HasAuthority():
		remark(out, "This cluster has no CA key. Give the application a certificate of your own CA with the common name "+a.User+", or a password.")
		return nil
	case a.PublicKey != nil:
		return a.printCertificate(ctx, c, out)
	}
	return a.certify(ctx, c, out)
}

// checkUser returns why nothing may be changed.
func (a *Application) checkUser(ctx context.Context, etcd *cluster.Connection) error {
	switch roles, exists, err := etcd.Roles(ctx, etcd.Endpoints, a.User); {
	case err != nil:
		return cli.WithHint(fmt.Errorf("read the user %s: %w", a.User, err), cluster.AccessHint(ctx, err, "check etcd-appliance status", etcd.Endpoints...))
	case slices.Contains(roles, "root"):
		return cli.WithHint(fmt.Errorf("the user %s has the root role, which cannot be granted to applications", a.User), "choose another name")
	case !exists && len(a.Prefixes) == 0:
		return cli.UsageError(cli.WithHint(fmt.Errorf("the user %s is new, and needs a prefix", a.User), "add --prefix /"+a.User+"/"))
	}
	if a.PasswordHash != nil {
		if err := checkTakesHash(ctx, etcd); err != nil {
			return err
		}
	}
	if a.Role == "" {
		return nil
	}
	return a.checkRoleIsFree(ctx, etcd)
}

// grant changes etcd's users and roles, and reports whether authentication is then enabled.
func (a *Application) grant(ctx context.Context, etcd *cluster.Connection) (isEnforced bool, err error) {
	enforced, err := etcd.Auth(ctx, etcd.Endpoints)
	if err == nil && len(a.Prefixes) > 0 {
		err = etcd.Grant(ctx, etcd.Endpoints, a.User, a.Prefixes, a.ReadOnly)
	}
	if err != nil {
		return false, fmt.Errorf("grant the prefixes: %w", err)
	}
	if a.PasswordHash != nil {
		if err := etcd.SetPassword(ctx, etcd.Endpoints, a.User, a.PasswordHash); err != nil {
			return false, fmt.Errorf("set the password: %w", err)
		}
	}
	if a.Enforce && enforced != states.Yes {
		if err := etcd.EnableAuth(ctx, etcd.Endpoints); err != nil {
			return false, fmt.Errorf("enable authentication: %w", err)
		}
	}
	return a.Enforce || enforced == states.Yes, nil
}

// Grant says what the application gets.
func (a *Application) Grant() string {
	if len(a.Prefixes) == 0 {
		return fmt.Sprintf("The user %s keeps its permissions.", a.User)
	}
	prefixes := make([]string, len(a.Prefixes))
	for i, prefix := range a.Prefixes {
		prefixes[i] = strconv.Quote(prefix)
	}
	access := map[bool]string{true: "read", false: "read and write"}[a.ReadOnly]
	return fmt.Sprintf("The user %s may %s the keys that begin with %s.", a.User, access, strings.Join(prefixes, " or "))
}

// ShowPlan shows what [Application.Admit] gives, for a dry run.
func (a *Application) ShowPlan(t *ui.Terminal) {
	t.Show("Admits", "%s", a.Grant())
	if a.Role != "" {
		t.Show("Allows", "%s, which then gets certificates for %s", a.Role, a.User)
	}
	if a.GetsPassword {
		t.Show("Replaces", "the password of %s", a.User)
	}
}

// certify writes the certificate, and prints how to use it.
func (a *Application) certify(ctx context.Context, c *config.Config, out io.Writer) error {
	a.isCareful = true
	if _, err := a.Create(ctx, c, out); err != nil {
		return err
	}
	remark(out, "Next, copy the three files to the application's machine. Nothing renews this certificate.\n"+
		"To let the application get and renew its own, run this command again with --role and the ARN of its IAM role.")
	return nil
}

func remark(out io.Writer, text string) {
	for line := range strings.Lines(strings.TrimSuffix(text, "\n") + "\n") {
		fmt.Fprintln(out, strings.TrimRight("# "+line, " \n"))
	}
}
