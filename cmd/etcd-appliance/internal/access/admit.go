package access

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/effects/issuer"
)

// Application is what an operator admits.
type Application struct {
	Certificate
	// Prefixes and ReadPrefixes are the whole grant. Without any, the application keeps what it has.
	Prefixes, ReadPrefixes []string
	ReadOnly               bool        // Prefixes grant no writes either
	Enforce                bool        // it enables authentication
	Role                   issuer.Role // empty: it gets a certificate
	// PublicKey is the DER key to certify, if the private key is on another machine. See
	// [Application.AdmitThrough].
	PublicKey    []byte
	GetsPassword bool
	// PasswordHash replaces the password of the user. See [Application.NewPassword].
	PasswordHash []byte
}

// Unenforced says what follows while authentication is disabled.
const Unenforced = "Authentication is disabled, so no prefix is enforced: any certificate grants access to all keys.\n" +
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
	for _, prefix := range slices.Concat(a.Prefixes, a.ReadPrefixes) {
		if err := CheckPrefix(prefix); err != nil {
			return cli.UsageError(err)
		}
		if !a.ReadOnly && slices.Contains(a.Prefixes, prefix) && slices.Contains(a.ReadPrefixes, prefix) {
			return cli.UsageError(cli.WithHint(fmt.Errorf("%q is in both --prefix and --read-prefix", prefix), "--prefix grants reading too"))
		}
		// The daemons' keys are their locks.
		if strings.HasPrefix(effects.KeyPrefix, prefix) || strings.HasPrefix(prefix, effects.KeyPrefix) {
			return cli.UsageError(cli.WithHint(fmt.Errorf("the prefix %q includes keys below %s", prefix, effects.KeyPrefix),
				"give the application its own prefix, such as /"+a.User+"/"))
		}
	}
	if a.Role != "" {
		return a.checkLife()
	}
	return a.Certificate.Check()
}

// Admit makes the changes, and prints the resulting access and the client's settings. Remarks begin
// with #, so that a shell can read the output.
func (a *Application) Admit(ctx context.Context, etcd *cluster.Etcd, out io.Writer) error {
	before, err := ReadGrants(ctx, etcd)
	if err != nil {
		return err
	}
	if err := a.checkUser(ctx, etcd, before); err != nil {
		return err
	}
	former := before.Application(a.User)
	a.etcdUser = former.User
	err = a.admit(ctx, etcd, before, out)
	if err != nil && !former.IsKnown() {
		return errors.Join(err, a.undo(ctx, etcd))
	}
	return err
}

// undo deletes a new user. It has no certificate, so its name stays free.
func (a *Application) undo(ctx context.Context, etcd *cluster.Etcd) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	state, err := etcd.Grants(ctx, etcd.Endpoints)
	if err == nil {
		err = etcd.Apply(ctx, etcd.Endpoints, state.Forget(a.etcdUser)...)
	}
	if err != nil {
		return fmt.Errorf("the user %s may be left, which etcd-appliance dismiss removes: %w", a.etcdUser, err)
	}
	return nil
}

func (a *Application) admit(ctx context.Context, etcd *cluster.Etcd, before *grants.State, out io.Writer) error {
	after, err := a.grant(ctx, etcd, before)
	if err != nil {
		return err
	}
	app := after.Application(a.User)
	remark(out, describeResult(&app, after))
	if after.IsEnforced && a.takesAway(before) {
		seen, err := lockOut(ctx, etcd, after, "correct what etcd-appliance status shows, and the daemons complete the change")
		if err != nil {
			return err
		}
		remark(out, seen)
	}
	c := etcd.Config
	a.signed = func(certificate *x509.Certificate) {
		RemarkOnRecord(out, etcd.Certificates().Add(ctx, a.Record(certificate)))
	}
	switch {
	case a.Role != "":
		a.printRoleStep(ctx, c, &app, out)
		return nil
	case !c.HasAuthority():
		remark(out, "This cluster has no CA key. Give the application a certificate of your own CA with the common name "+app.User+", or a password.")
		return nil
	case a.PublicKey != nil:
		return a.printCertificate(ctx, c, out)
	}
	return a.certify(ctx, c, out)
}

// checkUser returns why nothing may be changed.
func (a *Application) checkUser(ctx context.Context, etcd *cluster.Etcd, state *grants.State) error {
	switch app := state.Application(a.User); {
	case app.IsRoot:
		return cli.WithHint(fmt.Errorf("the user %s has the root role, which cannot be granted to applications", a.User), "choose another name")
	case !app.Exists && len(a.permissions()) == 0:
		return cli.UsageError(cli.WithHint(fmt.Errorf("the user %s is new, and needs a prefix", a.User), "add --prefix /"+a.User+"/"))
	}
	if a.GetsPassword {
		if err := checkTakesHash(ctx, etcd); err != nil {
			return err
		}
	}
	return a.checkRoleIsFree(state)
}

// permissions returns the grant of the command line.
func (a *Application) permissions() []grants.Permission {
	var list []grants.Permission
	for _, prefix := range a.Prefixes {
		list = append(list, grants.ToPrefix(prefix, !a.ReadOnly))
	}
	for _, prefix := range a.ReadPrefixes {
		list = append(list, grants.ToPrefix(prefix, false))
	}
	return list
}

// wanted returns the permissions that the application has afterwards.
func (a *Application) wanted(state *grants.State) []grants.Permission {
	if list := a.permissions(); len(list) > 0 {
		return list
	}
	return state.Application(a.User).Permissions
}

// lost returns the permissions that the application has now, and not afterwards.
func (a *Application) lost(state *grants.State) []grants.Permission {
	return grants.Beyond(state.Application(a.User).Permissions, a.wanted(state))
}

// takesAway reports whether the daemons will disconnect the clients. To them, a first password looks like
// the replacement of one.
func (a *Application) takesAway(before *grants.State) bool {
	return len(a.lost(before)) > 0 || a.Enforce && !before.IsEnforced || a.GetsPassword || len(before.FinishDismissals(a.User)) > 0
}

// changes returns all changes but the password and the enforcement.
func (a *Application) changes(state *grants.State) []grants.Change {
	changes := state.FinishDismissals(a.User)
	if list := a.permissions(); len(list) > 0 {
		changes = append(changes, state.Grant(a.User, list)...)
	}
	if a.Role != "" {
		life := cmp.Or(a.Life, state.Application(a.User).Life, roleLife)
		changes = slices.Concat(changes, state.SetLife(a.User, life), state.Allow(string(a.Role), a.User))
	}
	return changes
}

// grant changes etcd's users and roles, and returns the result.
func (a *Application) grant(ctx context.Context, etcd *cluster.Etcd, before *grants.State) (*grants.State, error) {
	after, err := change(ctx, etcd, before, a.changes(before))
	if err != nil {
		return nil, err
	}
	if a.PasswordHash != nil {
		if err := etcd.SetPassword(ctx, etcd.Endpoints, a.etcdUser, a.PasswordHash); err != nil {
			return nil, cli.WithHint(fmt.Errorf("set the password: %w", err), "run the command again")
		}
	}
	if !a.Enforce || after.IsEnforced {
		return after, nil
	}
	if err := etcd.EnableAuth(ctx, etcd.Endpoints); err != nil {
		return nil, cli.WithHint(fmt.Errorf("enable authentication: %w", err), "run the command again")
	}
	return ReadGrants(ctx, etcd)
}

// describeResult says what an application can do now.
func describeResult(app *grants.Application, state *grants.State) string {
	text := fmt.Sprintf("The user %s may %s, and no other keys.", app.User, describe(app.Permissions))
	if !state.IsEnforced {
		text = fmt.Sprintf("The user %s is set up to %s.\n%s", app.User, describe(app.Permissions), strings.TrimSpace(Unenforced))
	}
	if app.User != app.Name {
		text += fmt.Sprintf("\nAn earlier %s was dismissed, so this one has another name in etcd and in its certificates.", app.Name)
	}
	return text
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
