package access

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/relay"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/effects/issuer"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Declared is an application of a cluster's file, which names all its access. Its JSON passes between releases.
type Declared struct {
	Name         string
	Prefixes     []string      `json:",omitempty"`
	ReadPrefixes []string      `json:",omitempty"`
	Roles        []issuer.Role `json:",omitempty"`
	MaxSize      int64         `json:",omitempty"`
	Life         time.Duration `json:",omitempty"`
	HasPassword  bool          `json:",omitempty"`
	NoUser       bool          `json:",omitempty"`
	// LacksPassword and LacksFiles say that an interrupted run has not written a secret, which the
	// cluster may have issued.
	LacksPassword, LacksFiles bool `json:",omitempty"`
}

// Application returns what the command line of [Declared.Flags] admits.
func (d *Declared) Application() *Application {
	return &Application{
		Certificate: Certificate{User: d.Name, Life: d.Life, NoUser: d.NoUser || d.HasPassword, Dir: os.DevNull},
		Prefixes:    d.Prefixes, ReadPrefixes: d.ReadPrefixes, Roles: d.Roles, MaxSize: new(d.MaxSize), GetsPassword: d.HasPassword, IsExact: true,
		ReplacesPassword: d.HasPassword && d.LacksPassword, WantsFiles: d.LacksFiles,
	}
}

// Flags returns the flags of admit.
func (d *Declared) Flags() []string {
	flags := []string{"--exact", "--password=" + strconv.FormatBool(d.HasPassword), "--no-user=" + strconv.FormatBool(d.NoUser)}
	if d.Application().ReplacesPassword {
		flags = append(flags, "--new-password")
	}
	for _, prefix := range d.Prefixes {
		flags = append(flags, "--prefix="+prefix)
	}
	for _, prefix := range d.ReadPrefixes {
		flags = append(flags, "--read-prefix="+prefix)
	}
	for _, role := range d.Roles {
		flags = append(flags, "--role="+string(role))
	}
	if d.MaxSize != 0 {
		flags = append(flags, fmt.Sprint("--max-size=", d.MaxSize))
	}
	if d.Life != 0 {
		flags = append(flags, "--valid-for="+d.Life.String())
	}
	return flags
}

// Wish is all applications of a file.
type Wish struct {
	Applications []Declared
	Prunes       bool // the others are dismissed first
	ChecksRoles  bool // the daemons' settings stay, so they must issue certificates to IAM roles
}

// Comparison is how a cluster differs from a [Wish]. Its JSON passes between releases.
type Comparison struct {
	IsEnforced bool
	// Admissions are the applications that change, in an order in which each can be admitted.
	Admissions []Admitted
	Others     []Other
	// Refusal is why the application Refused cannot be admitted; nil if all can.
	Refusal *cli.Cause `json:",omitempty"`
	Refused string     `json:",omitempty"`
}

// Admitted is the plan of one application.
type Admitted struct {
	Name   string
	Grants Grants
}

// Other is an application that the file lacks.
type Other struct {
	Declared
	// Obstacle says why no file can describe the application; empty if [Other.Declared] does.
	Obstacle string `json:",omitempty"`
	// IsKept says that dismiss refuses the application.
	IsKept bool `json:",omitempty"`
}

// WishFlag passes a wish to the instance that compares it.
const WishFlag = "wish"

// Query returns the query that compares the wish with a cluster. It plans all applications together,
// so a role can move from one application to another.
func (w *Wish) Query(c *cluster.Cluster) relay.Query[Comparison] {
	text, _ := json.Marshal(w) // it has no type that can fail
	line := []string{cluster.Observe, "--" + WishFlag + "=" + base64.StdEncoding.EncodeToString(text)}
	return relay.Query[Comparison]{Name: "applications", Line: line, Run: func(ctx context.Context) (Comparison, error) {
		etcd, err := c.Etcd(ctx)
		if err != nil {
			return Comparison{}, err
		}
		change, err := beginChange(ctx, etcd)
		if err != nil {
			return Comparison{}, err
		}
		result := Comparison{IsEnforced: change.repaired.IsEnforced}
		if result.Others, err = w.others(ctx, change); err == nil {
			err = w.addAdmissions(ctx, change, &result)
		}
		return result, err
	}}
}

// others returns the applications that the wish lacks, and previews their dismissal.
func (w *Wish) others(ctx context.Context, c *change) (list []Other, err error) {
	records := c.repaired.Records()
	for _, app := range c.repaired.Applications() {
		if records.IsDismissed(app.User) || slices.ContainsFunc(w.Applications, func(d Declared) bool { return d.Name == app.Name }) {
			continue
		}
		other := otherOf(&app)
		if other.Obstacle == "" {
			has, err := c.etcd.HasPassword(ctx, c.etcd.Endpoints, app.User)
			if err != nil {
				return nil, fmt.Errorf("check whether %s has a password: %w", app.Name, err)
			}
			other.HasPassword = has == states.Yes
		}
		list = append(list, other)
		if w.Prunes && !other.IsKept {
			c.repaired = c.preview(func(plan *grants.Plan) { plan.Dismiss(app.Name) }).After
		}
	}
	return list, nil
}

func otherOf(app *grants.Application) Other {
	o := Other{Declared: Declared{Name: app.Name, MaxSize: app.MaxSize}}
	if life := lifeOf(app); life != roleLife {
		o.Life = life
	}
	for _, role := range app.IAMRoles {
		o.Roles = append(o.Roles, issuer.Role(role))
	}
	for _, p := range app.Permissions {
		switch {
		case !p.IsPrefix() || !p.Read || !utf8.Valid(p.Key):
			o.Obstacle = "it may " + describe([]grants.Permission{p})
		case p.Write:
			o.Prefixes = append(o.Prefixes, string(p.Key))
		default:
			o.ReadPrefixes = append(o.ReadPrefixes, string(p.Key))
		}
	}
	switch err := o.Application().Check(); {
	case app.IsRoot:
		o.Obstacle, o.IsKept = "it has the role root", true
	case err != nil:
		o.Obstacle, o.IsKept = cmp.Or(o.Obstacle, err.Error()), issuer.CheckUser(app.Name) != nil
	}
	return o
}

// addAdmissions previews one application after the other. An application waits while another has one of its roles.
func (w *Wish) addAdmissions(ctx context.Context, c *change, to *Comparison) error {
	certificates, err := ReadCertificates(ctx, c.etcd, c.repaired)
	if err != nil {
		return err
	}
	for left := slices.Clone(w.Applications); len(left) > 0; {
		next := max(0, slices.IndexFunc(left, func(d Declared) bool { return d.Application().checkRolesAreFree(c.repaired) == nil }))
		a := left[next].Application()
		left = slices.Delete(left, next, next+1)
		r, err := a.observeIn(ctx, c, certificates)
		if err != nil {
			return err
		}
		refusal := r.check()
		if refusal == nil && w.ChecksRoles {
			refusal = a.CheckRole(c.etcd.Config)
		}
		if refusal != nil {
			to.Refused, to.Refusal = a.User, &cli.Cause{Message: refusal.Error(), Hint: cli.HintOf(refusal)}
			return nil
		}
		plan := r.preview(r.fill)
		g, err := r.describe(ctx, plan)
		if err != nil {
			return err
		}
		if plan.ChangesAccess() || a.WritesFiles(&g) {
			to.Admissions = append(to.Admissions, Admitted{a.User, g})
			c.repaired = plan.After
		}
	}
	return nil
}

// GrantsIfNew returns the plan for a cluster that does not exist yet.
func (d *Declared) GrantsIfNew(hasAuthority bool) Grants {
	return Grants{
		IsEnforced: true, User: d.Name, Wanted: d.Application().permissions(), IsNew: true,
		SetsPassword: d.HasPassword, NeedsNoFiles: !hasAuthority,
	}
}
