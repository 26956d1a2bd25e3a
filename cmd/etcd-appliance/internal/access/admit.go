package access

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/effects/issued"
	"github.com/etcd-appliance/etcd-appliance/effects/issuer"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Application is what an operator admits.
type Application struct {
	Certificate
	// Prefixes and ReadPrefixes are the whole grant. Without any, the application keeps what it has.
	Prefixes, ReadPrefixes []string
	ReadOnly               bool // Prefixes grant no writes either
	Enforce                bool // the command enables authentication
	// IsExact says that the application loses the IAM roles, the password and the limit that are not named.
	IsExact bool
	// Roles are all IAM roles of the application. Without any, it keeps those that it has.
	Roles   []issuer.Role
	MaxSize *int64 // nil: the limit stays; 0: there is none
	// PublicKey is the DER key to certify, if the private key is on another machine. See
	// [Application.AdmitThrough].
	PublicKey        []byte
	WantsFiles       bool // the command line names a directory
	GetsPassword     bool // unless it has one
	ReplacesPassword bool
	Journal          Journal

	// Password is set once a new one works.
	Password string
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

// smallestLimit catches a size whose unit is missing.
const smallestLimit = 16 << 10

// SetMaxSize sets the limit to a size such as 500MiB.
func (a *Application) SetMaxSize(text string) error {
	size, err := humanize.ParseBytes(text)
	if err != nil || (size > 0 && size < smallestLimit) || size > math.MaxInt64 || strings.Contains(text, ",") {
		return cli.WithHint(fmt.Errorf("%q is not a size of at least 16KiB", text), "use a value such as 500MiB or 1.5GiB, or 0 for no limit")
	}
	a.MaxSize = new(int64(size))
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
	if a.IsExact && len(a.permissions()) == 0 {
		return cli.UsageError(cli.WithHint(fmt.Errorf("%s has no prefix", a.User), "give it one, such as /"+a.User+"/"))
	}
	if len(a.Roles) > 0 {
		return a.checkLife()
	}
	return a.Certificate.Check()
}

// admitting is one run of admit.
type admitting struct {
	*Application
	*change
	before       grants.Application
	certificates []issued.Certificate
	hasPassword  states.Fact // unknown also if the command does not depend on it
	password     string      // empty: none is set
}

// observe returns why nothing may be changed, or what the change depends on.
func (a *Application) observe(ctx context.Context, etcd *cluster.Etcd) (*admitting, error) {
	c, err := beginChange(ctx, etcd)
	if err != nil {
		return nil, err
	}
	certificates, err := ReadCertificates(ctx, etcd, c.repaired)
	if err != nil {
		return nil, err
	}
	return a.observeIn(ctx, c, certificates)
}

func (a *Application) observeIn(ctx context.Context, c *change, certificates []issued.Certificate) (_ *admitting, err error) {
	r := &admitting{Application: a, change: c, before: c.repaired.Application(a.User), certificates: certificates, hasPassword: states.No}
	if r.before.Exists {
		r.hasPassword = states.Unknown
	}
	if r.before.Exists && (a.NoUser || len(a.Roles) > 0 || a.IsExact) {
		if r.hasPassword, err = c.etcd.HasPassword(ctx, c.etcd.Endpoints, r.before.User); err != nil {
			return nil, fmt.Errorf("check whether %s has a password: %w", a.User, err)
		}
	}
	if a.ReplacesPassword || (a.GetsPassword && (r.hasPassword == states.No || c.preview(r.fill).Retires(a.User))) {
		r.password = rand.Text()
	}
	return r, nil
}

// check returns why nothing may be changed.
func (r *admitting) check() error {
	isEnforced := r.repaired.IsEnforced
	switch {
	case r.before.IsRoot:
		return cli.WithHint(fmt.Errorf("the user %s has the root role, which cannot be granted to applications", r.User), "choose another name")
	case !r.before.Exists && len(r.permissions()) == 0:
		return cli.UsageError(cli.WithHint(fmt.Errorf("the user %s is new, and needs a prefix", r.User), "add --prefix /"+r.User+"/"))
	case r.NoUser && !r.GetsPassword && isEnforced && (r.hasPassword == states.No || r.IsExact):
		return cli.WithHint(errors.New("with authentication, a certificate without a user has no access: nothing was changed"), "use --password instead of --no-user")
	case r.MaxSize != nil && *r.MaxSize > 0 && !isEnforced && !r.Enforce:
		return cli.WithHint(errors.New("without authentication, no write can be stopped: nothing was changed"), "add --enforce")
	}
	return r.checkRolesAreFree(r.repaired)
}

// fill adds all changes but the enforcement. Removals of IAM roles come first, because they can replace the user.
func (r *admitting) fill(plan *grants.Plan) {
	for _, role := range r.before.IAMRoles {
		if (len(r.Roles) > 0 || r.IsExact) && !slices.Contains(r.Roles, issuer.Role(role)) {
			plan.Disallow(role)
		}
	}
	switch {
	case r.losesPassword() && !plan.Retires(r.User):
		plan.SetPassword(r.User, "", false)
	case r.password == "":
	case r.before.Exists:
		plan.SetPassword(r.User, r.password, r.hasPassword == states.Yes && !plan.Retires(r.User))
	default:
		plan.AddUser(r.User, r.password)
	}
	if list := r.permissions(); len(list) > 0 {
		plan.Grant(r.User, list)
	}
	if r.MaxSize != nil {
		plan.SetMaxSize(r.User, *r.MaxSize)
	}
	if life := r.wantedLife(); life != 0 {
		plan.SetLife(r.User, life)
	}
	for _, role := range r.Roles {
		plan.Allow(string(role), r.User)
	}
}

func (r *admitting) losesPassword() bool {
	return r.IsExact && !r.GetsPassword && r.hasPassword == states.Yes
}

// wantedLife returns the validity of the IAM roles' certificates; 0 if the record stays.
func (r *admitting) wantedLife() time.Duration {
	hadRoles := len(r.before.IAMRoles) > 0
	switch exact := cmp.Or(r.Life, roleLife); {
	case r.IsExact && (len(r.Roles) == 0 || (hadRoles && exact == lifeOf(&r.before))):
		return 0
	case r.IsExact:
		return exact
	case len(r.Roles) > 0 || (r.Life != 0 && hadRoles && !r.isCertified()):
		return cmp.Or(r.Life, r.before.Life, roleLife)
	}
	return 0
}

// lifeOf returns the validity of the certificates that the IAM roles get; 0 without a role.
func lifeOf(app *grants.Application) time.Duration {
	if len(app.IAMRoles) == 0 {
		return 0
	}
	return cmp.Or(app.Life, issuer.Life)
}

// isCertified reports whether the command signs a certificate. An application that has a way to get
// one gets no other, unless the command line asks for that.
func (r *admitting) isCertified() bool {
	hasCertificate := slices.ContainsFunc(r.certificates, func(c issued.Certificate) bool { return c.User == r.User })
	switch {
	case len(r.Roles) > 0:
		return false
	case r.WantsFiles || r.PublicKey != nil || !r.before.Exists:
		return true
	case r.IsExact:
		return len(r.before.IAMRoles) > 0
	}
	return len(r.before.IAMRoles) == 0 && (!hasCertificate || r.Life != 0)
}

// Admit makes the changes, and prints the resulting access and the client's settings. Remarks begin
// with #, so that a shell can read the output.
func (a *Application) Admit(ctx context.Context, etcd *cluster.Etcd, out io.Writer) error {
	r, err := a.observe(ctx, etcd)
	if err == nil {
		err = r.check()
	}
	if err != nil {
		return err
	}
	err = r.admit(ctx, out)
	if err != nil && !r.before.IsKnown() {
		return errors.Join(err, r.undo(ctx))
	}
	return err
}

// undo deletes a new user. It has no certificate, so its name stays free.
func (r *admitting) undo(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	state, err := r.etcd.Grants(ctx, r.etcd.Endpoints)
	if err == nil {
		plan := state.Plan(time.Now())
		plan.Forget(r.User)
		err = r.etcd.Apply(ctx, r.etcd.Endpoints, plan.Changes()...)
		recordChange(r.Journal, state, plan.After)
	}
	if err != nil {
		return fmt.Errorf("the user %s may be left, which etcd-appliance dismiss removes: %w", r.before.User, err)
	}
	r.Password = ""
	return nil
}

func (r *admitting) admit(ctx context.Context, out io.Writer) error {
	after, err := r.grant(ctx)
	if err != nil {
		return err
	}
	app := after.Application(r.User)
	r.etcdUser = app.User
	remark(out, describeResult(&app, after))
	r.remarkOnSharing(ctx, after, out)
	if r.GetsPassword && r.password == "" && !r.IsExact {
		remark(out, "Its password is unchanged. To set a new one, add --new-password.")
	}
	if r.takesAway(after) {
		seen, err := r.lockOut(ctx, after, "correct what etcd-appliance status shows, and the daemons complete the change")
		if err == nil {
			err = r.awaitSnapshot(ctx, after)
		}
		if err != nil {
			return err
		}
		if seen != "" {
			remark(out, seen)
		}
	}
	c := r.etcd.Config
	r.signed = func(certificate *x509.Certificate) {
		RemarkOnRecord(out, r.etcd.Certificates().Add(ctx, r.Record(certificate)))
	}
	switch {
	case len(r.Roles) > 0:
		r.printRoleStep(ctx, c, &app, out)
		return nil
	case !r.isCertified():
		return nil
	case !c.HasAuthority():
		remark(out, "This cluster has no CA key. Give the application a certificate of your own CA with the common name "+app.User+", or a password.")
		return nil
	case r.PublicKey != nil:
		return r.printCertificate(ctx, c, out)
	}
	return r.certify(ctx, c, out)
}

// takesAway reports whether the command has left a record of a removal, or has enabled authentication.
func (r *admitting) takesAway(after *grants.State) bool {
	return len(after.Records().Removals().Without(r.repaired.Records())) > 0 || after.IsEnforced != r.Before.IsEnforced
}

// isolatesFrom is the first minor whose members one transaction cannot set apart (etcd issue 18667).
var isolatesFrom = states.MinorVersion{Major: 3, Minor: 7}

func (r *admitting) remarkOnSharing(ctx context.Context, after *grants.State, out io.Writer) {
	if r.before.Exists || len(after.Applications()) < 2 {
		return
	}
	for _, s := range clusterview.Probe(ctx, r.etcd, clusterview.At(r.etcd.Endpoints[0])) {
		if minor := s.Version.MinorOf(); s.Responds() && minor.Less(isolatesFrom) {
			remark(out, fmt.Sprintf("warning: on etcd %s, one application can make the members' data differ. A shared cluster needs %s.", minor, isolatesFrom))
		}
	}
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

// grant changes etcd's users and roles, and returns the result.
func (r *admitting) grant(ctx context.Context) (*grants.State, error) {
	after, err := r.apply(ctx, r.Journal, r.fill)
	if err != nil {
		return nil, err
	}
	r.Password = r.password
	if r.password != "" {
		r.Journal(r.User + " has a new password")
	} else if r.losesPassword() {
		r.Journal(r.User + " has no password any more")
	}
	if !r.Enforce || after.IsEnforced {
		return after, nil
	}
	if err := r.etcd.EnableAuth(ctx, r.etcd.Endpoints); err != nil {
		return nil, cli.WithHint(fmt.Errorf("enable authentication: %w", err), "run the command again")
	}
	r.Journal("authentication is enabled")
	return ReadGrants(ctx, r.etcd)
}

// describeResult says what an application can do now.
func describeResult(app *grants.Application, state *grants.State) string {
	text := fmt.Sprintf("The user %s may %s, and no other keys.", app.User, describe(app.Permissions))
	if !state.IsEnforced {
		text = fmt.Sprintf("The user %s is set up to %s.\n%s", app.User, describe(app.Permissions), strings.TrimSpace(Unenforced))
	}
	if app.MaxSize > 0 {
		text += "\nIts writes are stopped while it has more than " + describeSize(app.MaxSize) + "."
	}
	if app.User != app.Name {
		text += fmt.Sprintf("\nAn earlier user %s was dismissed, so this one has another name in etcd and in its certificates.", app.Name)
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
		"To let the application get and renew its own, give it an IAM role: with --role of admit, or with role in the file of apply.")
	return nil
}

func remark(out io.Writer, text string) {
	for line := range strings.Lines(strings.TrimSuffix(text, "\n") + "\n") {
		fmt.Fprintln(out, strings.TrimRight("# "+line, " \n"))
	}
}
