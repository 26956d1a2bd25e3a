package access

import (
	"bytes"
	"cmp"
	"context"
	"reflect"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/relay"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdv3"
	"github.com/etcd-appliance/etcd-appliance/effects/issuer"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Grants is who could access what if authentication were enabled. It passes between releases.
type Grants struct {
	IsEnforced bool
	Obstacle   string // why the daemons could not log in; empty if they can
	Users      []etcdv3.User
	// Stranded are the first parts of the keys that no user but root may access, and HasMore says that
	// the search has ended early.
	Stranded [][]byte
	HasMore  bool
	Unmapped []string // IAM roles whose user does not exist, as "ROLE (USER)"
	Nameless []string // users whose newest certificate does not name them
}

// mostStranded bounds the plan, and the requests for it.
const mostStranded = 20

// Query returns the query for the grants, as they will be once the application is admitted.
func (a *Application) Query(connect func(context.Context) (*cluster.Connection, error)) relay.Query[Grants] {
	return relay.Query[Grants]{Name: "grants", Run: func(ctx context.Context) (g Grants, err error) {
		etcd, err := connect(ctx)
		if err != nil {
			return g, err
		}
		defer etcd.Close()
		on, err := etcd.Auth(ctx, etcd.Endpoints)
		if g.IsEnforced = on == states.Yes; err != nil || g.IsEnforced {
			return g, err
		}
		if g.Obstacle, err = obstacleOf(ctx, etcd); err != nil {
			return g, err
		}
		if g.Users, err = etcd.Users(ctx, etcd.Endpoints); err != nil {
			return g, err
		}
		g.add(a)
		if err := g.findStranded(func(from string) (string, error) { return etcd.FirstKey(ctx, etcd.Endpoints, from) }); err != nil {
			return g, err
		}
		if g.Nameless, err = a.nameless(ctx, etcd); err != nil {
			return g, err
		}
		roles, err := (&Roles{Etcd: etcd, Endpoints: etcd.Endpoints}).Read(ctx)
		for _, role := range roles {
			if !slices.ContainsFunc(g.Users, func(u etcdv3.User) bool { return u.Name == role.Value }) {
				g.Unmapped = append(g.Unmapped, strings.TrimPrefix(role.Key, issuer.AllowedKeys)+" ("+role.Value+")")
			}
		}
		return g, err
	}}
}

func (a *Application) nameless(ctx context.Context, etcd *cluster.Connection) (users []string, err error) {
	list, err := recordsOf(etcd).List(ctx)
	for i := range list {
		if list[i].NoUser && list[i].User != a.User {
			users = append(users, list[i].User)
		}
	}
	if a.NoUser && !a.GetsPassword {
		users = append(users, a.User)
	}
	return users, err
}

// obstacleOf returns why authentication would lock out the daemons, which log in with their certificates.
func obstacleOf(ctx context.Context, etcd *cluster.Connection) (string, error) {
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

func (g *Grants) add(a *Application) {
	i := slices.IndexFunc(g.Users, func(u etcdv3.User) bool { return u.Name == a.User })
	if i < 0 {
		i, g.Users = len(g.Users), append(g.Users, etcdv3.User{Name: a.User})
	}
	for _, prefix := range a.Prefixes {
		if r := rangeOf(prefix); !slices.ContainsFunc(g.Users[i].Ranges, func(old etcdv3.Range) bool { return reflect.DeepEqual(old, r) }) {
			g.Users[i].Ranges = append(g.Users[i].Ranges, r)
		}
	}
}

func rangeOf(prefix string) etcdv3.Range {
	return etcdv3.Range{Key: []byte(prefix), End: []byte(clientv3.GetPrefixRangeEnd(prefix))}
}

// noEnd is the end of a range that has all later keys.
const noEnd = "\x00"

// findStranded visits one key of each range, because a database can have millions.
func (g *Grants) findStranded(firstKey func(from string) (string, error)) error {
	granted := []etcdv3.Range{rangeOf(effects.KeyPrefix)}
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
func endOfGrant(granted []etcdv3.Range, key string) string {
	for _, r := range granted {
		end := cmp.Or(string(r.End), string(r.Key)+"\x00")
		if string(r.Key) <= key && (key < end || end == noEnd) {
			return end
		}
	}
	return ""
}

// strandedPrefix returns the shortest folder of a key in which no range begins, or the key.
func strandedPrefix(granted []etcdv3.Range, key string) string {
	for i := 1; i < len(key); i++ {
		folder := []byte(key[:i+1])
		if key[i] == '/' && !slices.ContainsFunc(granted, func(r etcdv3.Range) bool { return bytes.HasPrefix(r.Key, folder) }) {
			return string(folder)
		}
	}
	return key
}

// Show prints what enabling authentication does to clients.
func (g *Grants) Show(t *ui.Terminal) {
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

func describeKeys(u *etcdv3.User) string {
	if u.IsRoot {
		return "all keys"
	}
	var list []string
	for _, r := range u.Ranges {
		text := cli.Readable(r.Key)
		if len(r.End) > 0 && !reflect.DeepEqual(r, rangeOf(string(r.Key))) {
			text += " to " + cli.Readable(r.End)
		}
		list = append(list, text)
	}
	return cmp.Or(strings.Join(list, ", "), "no keys")
}
