package access

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/relay"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdv3"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Grants is what admit would change, and who could access what if it enabled authentication. It passes
// between releases.
type Grants struct {
	IsEnforced bool
	Obstacle   string // why the daemons could not log in; empty if they can
	Users      []enforcedUser
	// Stranded are the first parts of the keys that no user but root may access, and HasMore says that
	// the search has ended early.
	Stranded [][]byte
	HasMore  bool
	Unmapped []string // IAM roles whose user does not exist, as "ROLE (USER)"
	Nameless []string // users whose newest certificate does not name them

	User       string              // the application's, in etcd
	Wanted     []grants.Permission // its whole grant afterwards
	Lost       []grants.Permission
	Had        []grants.Permission
	IsNew      bool // the user does not exist yet
	HadRoles   []string
	HadMaxSize int64
	// SizeOverLimit is the size of the application's keys, if that size exceeds a new limit; else 0.
	SizeOverLimit int64
	// HadLife and Life are the validity of the certificates of its IAM roles; 0 without a role.
	HadLife, Life time.Duration
	LosesPassword bool
	Removal       Removal
	// SetsPassword says that the user gets a password, and NeedsNoFiles that it gets no certificate.
	SetsPassword, NeedsNoFiles bool
	Overlaps                   []grants.Overlap
	IsUnchanged                bool   // the application has all that the command line names
	CA                         []byte // the certificate of the CA for clients, in DER, if the query has run on an instance
}

type enforcedUser struct {
	Name   string
	IsRoot bool
	Ranges []grants.Permission
}

// mostStranded bounds the plan, and the requests for it.
const mostStranded = 20

// Query returns the query for the grants, as they will be once the application is admitted.
func (a *Application) Query(c *cluster.Cluster) relay.Query[Grants] {
	return relay.Query[Grants]{Name: "grants", Run: func(ctx context.Context) (Grants, error) {
		etcd, err := c.Etcd(ctx)
		if err != nil {
			return Grants{}, err
		}
		r, err := a.observe(ctx, etcd)
		if err == nil {
			err = r.check()
		}
		if err != nil {
			return Grants{}, err
		}
		state := r.repaired
		g, err := r.describe(ctx, r.preview(r.fill))
		if err != nil {
			return g, err
		}
		if ca, err := authority.Read(etcd.Config.TLS.Clients.CA); err == nil && etcd.Config.HasAuthority() {
			g.CA = ca.Raw
		}
		if !a.Enforce || g.IsEnforced {
			return g, nil
		}
		return g, a.findLockedOut(ctx, etcd, state, &g)
	}}
}

// describe returns what a plan changes for the application.
func (r *admitting) describe(ctx context.Context, plan *grants.Plan) (Grants, error) {
	state, after := r.repaired, plan.After.Application(r.User)
	g := Grants{
		IsEnforced: state.IsEnforced, User: after.User, Wanted: after.Permissions, Lost: grants.Beyond(r.before.Permissions, after.Permissions),
		Had: r.before.Permissions, IsNew: !r.before.Exists, HadRoles: r.before.IAMRoles, HadMaxSize: r.before.MaxSize,
		HadLife: lifeOf(&r.before), Life: lifeOf(&after), Removal: removalIn(plan, r.User, r.certificates),
		SetsPassword: r.password != "", LosesPassword: r.losesPassword(), NeedsNoFiles: !r.isCertified() || !r.etcd.Config.HasAuthority(),
		Overlaps: state.Overlaps(r.User, r.permissions()), IsUnchanged: plan.IsEmpty(),
	}
	g.Removal.HasPassword = r.hasPassword == states.Yes && !g.SetsPassword && !g.LosesPassword
	if isTighter := after.MaxSize > 0 && (g.HadMaxSize == 0 || after.MaxSize < g.HadMaxSize); !isTighter {
		return g, nil
	}
	size, err := etcdv3.SizeOf(ctx, r.etcd.KeyspaceAt(r.etcd.Endpoints...), after.Writable())
	if err != nil {
		return g, fmt.Errorf("measure the keys of %s: %w", r.User, err)
	}
	if size > after.MaxSize {
		g.SizeOverLimit = size
	}
	return g, nil
}

// findLockedOut adds the clients that authentication would lock out.
func (a *Application) findLockedOut(ctx context.Context, etcd *cluster.Etcd, state *grants.State, g *Grants) (err error) {
	if g.Obstacle, err = obstacleOf(ctx, etcd); err != nil {
		return err
	}
	for _, other := range state.Applications() {
		switch {
		case other.User == g.User:
		case other.Exists:
			g.Users = append(g.Users, enforcedUser{other.User, other.IsRoot, other.Permissions})
		default:
			for _, role := range other.IAMRoles {
				g.Unmapped = append(g.Unmapped, role+" ("+other.User+")")
			}
		}
	}
	g.Users = append(g.Users, enforcedUser{Name: g.User, Ranges: g.Wanted})
	if err := g.findStranded(func(from string) (string, error) { return etcd.FirstKey(ctx, etcd.Endpoints, from) }); err != nil {
		return err
	}
	return a.findStrandedCertificates(ctx, etcd, state, g)
}

// findStrandedCertificates adds the certificates that the cluster knows of, and that select no user.
func (a *Application) findStrandedCertificates(ctx context.Context, etcd *cluster.Etcd, state *grants.State, g *Grants) error {
	list, err := ReadCertificates(ctx, etcd, state)
	for i := range list {
		switch c, app := &list[i], state.Application(list[i].User); {
		case c.User == a.User || c.User == grants.Root:
		case c.NoUser:
			g.Nameless = append(g.Nameless, c.User)
		case !app.IsKnown():
			g.Unmapped = append(g.Unmapped, "the certificate of "+c.User)
		}
	}
	if a.NoUser && !a.GetsPassword {
		g.Nameless = append(g.Nameless, a.User)
	}
	g.Nameless = slices.Compact(slices.Sorted(slices.Values(g.Nameless)))
	g.Unmapped = slices.Compact(slices.Sorted(slices.Values(g.Unmapped)))
	return err
}

// obstacleOf returns why authentication would lock out the daemons, which log in with their certificates.
func obstacleOf(ctx context.Context, etcd *cluster.Etcd) (string, error) {
	list, err := etcd.Members(ctx, etcd.Endpoints)
	switch {
	case err != nil:
		return "", err
	case !etcd.Config.HasAuthority():
		return "the cluster has no CA key", nil
	case slices.ContainsFunc(list.Members, func(m states.Member) bool { return strings.HasPrefix(m.ClientURL, "http://") }):
		return "some members accept plain HTTP", nil
	case slices.ContainsFunc(list.Members, func(m states.Member) bool { return m.Started() && !states.IsInstanceID(m.Name) }):
		return "the cluster has members outside the group", nil
	}
	return "", nil
}

// noEnd is the end of a range that has all later keys.
const noEnd = "\x00"

// findStranded visits one key of each range, because a database can have millions.
func (g *Grants) findStranded(firstKey func(from string) (string, error)) error {
	granted := []grants.Permission{grants.ToPrefix(effects.KeyPrefix, true)}
	for _, u := range g.Users {
		granted = append(granted, u.Ranges...)
	}
	for from := noEnd; ; {
		key, err := firstKey(from)
		if key == "" || err != nil {
			return err
		}
		if from = endOfGrant(granted, key); from == "" && len(g.Stranded) == mostStranded {
			g.HasMore = true
			return nil
		} else if from == "" {
			prefix := strandedPrefix(granted, key)
			g.Stranded, from = append(g.Stranded, []byte(prefix)), clientv3.GetPrefixRangeEnd(prefix)
			if prefix == key {
				from = key + "\x00"
			}
		}
		if from == noEnd {
			return nil
		}
	}
}

// endOfGrant returns the key after a range that contains a key; an empty string if none does.
func endOfGrant(granted []grants.Permission, key string) string {
	for _, r := range granted {
		if r.Has(key) {
			return cmp.Or(r.Limit(), noEnd)
		}
	}
	return ""
}

// strandedPrefix returns the shortest folder of a key in which no range begins, or the key.
func strandedPrefix(granted []grants.Permission, key string) string {
	for i := 1; i < len(key); i++ {
		folder := []byte(key[:i+1])
		if key[i] == '/' && !slices.ContainsFunc(granted, func(r grants.Permission) bool { return bytes.HasPrefix(r.Key, folder) }) {
			return string(folder)
		}
	}
	return key
}

// ShowEnforcement prints what enabling authentication does to clients.
func (g *Grants) ShowEnforcement(t *ui.Terminal) {
	t.Show("Enables", "authentication: a certificate then grants only the keys of its user")
	for _, u := range g.Users {
		t.Show("Admits", "%s: %s", cli.Escaped(u.Name), describeKeys(&u))
	}
	for _, prefix := range g.Stranded {
		t.Show("Locks out", "clients that use %s, because no user may access these keys", cli.Readable(prefix))
	}
	if g.HasMore {
		t.Show("Locks out", "clients that use further keys")
	}
	for _, role := range g.Unmapped {
		t.Show("Locks out", "%s, whose user does not exist", cli.Escaped(role))
	}
	for _, user := range g.Nameless {
		t.Show("Locks out", "%s, unless it logs in with a password: its certificate has no user", cli.Escaped(user))
	}
	t.Show("Locks out", "any client whose certificate or password is not for one of these users or root")
}

func describeKeys(u *enforcedUser) string {
	if u.IsRoot {
		return "all keys"
	}
	return describe(u.Ranges)
}

// NeedsConfirmation reports whether the grant takes access away, or reaches another application's keys.
func (g *Grants) NeedsConfirmation() bool {
	return len(g.Lost)+len(g.Overlaps)+len(g.Removal.IAMRoles) > 0 || g.Removal.Disconnects || (g.SetsPassword && !g.IsNew) || g.LosesPassword ||
		g.SizeOverLimit > 0
}

// ShowPlan shows what [Application.Admit] changes for the application itself.
func (a *Application) ShowPlan(t *ui.Terminal, g *Grants) {
	if !a.Enforce || g.IsEnforced { // else it is among all users
		t.Show("Admits", "%s: %s", g.User, describe(g.Wanted))
	}
	if len(g.Lost) > 0 {
		t.Show("Removes", "its earlier grant to %s; to keep that, name it too", describe(g.Lost))
	}
	for _, o := range g.Overlaps {
		t.Show("Shares", "%s overlaps %s of %s", o.Own.Describe(cli.Readable), o.With.Describe(cli.Readable), cli.Escaped(o.Other))
	}
	for _, role := range a.Roles {
		if !slices.Contains(g.HadRoles, string(role)) {
			t.Show("Allows", "%s, which then gets certificates for %s", role, a.User)
		}
	}
	if g.changesLife() {
		t.Show("Sets", "the validity of its next certificates to %s", describeLife(g.Life))
	}
	if g.LosesPassword {
		t.Show("Removes", "the password of %s, which then never works again", g.User)
	}
	switch {
	case a.MaxSize == nil || *a.MaxSize == g.HadMaxSize:
	case *a.MaxSize == 0:
		t.Show("Lifts", "the limit of its size")
	default:
		t.Show("Limits", "the size of its keys to %s, and stops its writes while it has more", describeSize(*a.MaxSize))
	}
	if g.SizeOverLimit > 0 {
		t.Show("Stops", "its writes and its leases now, because it has %s", describeSize(g.SizeOverLimit))
	}
	if g.SetsPassword && g.IsNew {
		t.Show("Sets", "a password for %s", g.User)
	} else if g.SetsPassword {
		t.Show("Sets", "a new password for %s; no earlier one works afterwards", g.User)
	}
	g.Removal.show(t)
}

func (g *Grants) changesLife() bool { return g.HadLife != 0 && g.Life != 0 && g.HadLife != g.Life }

// RecordChanges is [Application.ShowPlan] for --json.
func (a *Application) RecordChanges(t *ui.Terminal, g *Grants) {
	if g.IsNew {
		t.Does(plan.Add, "user", g.User)
	}
	recordGrants(t, slices.Concat(g.Had, g.Lost), g.Wanted)
	for _, role := range a.Roles {
		if !slices.Contains(g.HadRoles, string(role)) {
			t.Sets("iam_role", string(role), "", a.User)
		}
	}
	for _, role := range g.Removal.IAMRoles {
		t.Sets("iam_role", role, a.User, "")
	}
	if a.MaxSize != nil {
		t.Sets("max_size", a.User, describeSize(g.HadMaxSize), describeSize(*a.MaxSize))
	}
	if g.SetsPassword && !g.IsNew {
		t.Does(plan.Modify, "password", g.User)
	}
	if a.WritesFiles(g) {
		t.Does(plan.Add, "certificate", g.User)
	}
	if g.LosesPassword {
		t.Does(plan.Remove, "password", g.User)
	}
	if g.changesLife() {
		t.Sets("valid_for", a.User, describeLife(g.HadLife), describeLife(g.Life))
	}
	if a.Enforce && !g.IsEnforced {
		t.Sets("authentication", "cluster", "off", "on")
	}
}

// recordGrants names each grant by its first key.
func recordGrants(t *ui.Terminal, before, after []grants.Permission) {
	accessIn := func(list []grants.Permission, key []byte) string {
		if i := slices.IndexFunc(list, func(p grants.Permission) bool { return bytes.Equal(p.Key, key) }); i >= 0 {
			return strings.ToLower(list[i].Type().String())
		}
		return ""
	}
	for _, p := range slices.Concat(after, before) {
		t.Sets("grant", cli.Escaped(string(p.Key)), accessIn(before, p.Key), accessIn(after, p.Key))
	}
}
