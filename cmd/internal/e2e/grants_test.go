package e2e

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/etcdv3"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
)

// grantsOn changes the users of a server without authentication, which lets anyone do that.
type grantsOn struct {
	*plainEtcd
	client *etcdv3.Etcd
}

func startGrants(t *testing.T, minor string) grantsOn {
	g := grantsOn{startPlain(t, minor, twoPorts(t), t.TempDir()+"/data", "--unsafe-no-fsync"), etcdv3.New(etcdv3.Config{})}
	t.Cleanup(g.client.Close)
	return g
}

func (g grantsOn) state() *grants.State {
	g.t.Helper()
	s, err := g.client.Grants(g.t.Context(), []string{g.url})
	if err != nil {
		g.t.Fatal(err)
	}
	return s
}

func (g grantsOn) apply(changes ...grants.Change) {
	g.t.Helper()
	if err := g.client.Apply(g.t.Context(), []string{g.url}, changes...); err != nil {
		g.t.Fatalf("%+v: %v", changes, err)
	}
}

// Each command is interrupted at a random request, and then repeated.
func TestGrants_ChangeOneApplicationAndCountEachRemoval(t *testing.T) {
	t.Parallel()
	for seed, minor := range []string{"3.5", "3.6", "3.7"} {
		t.Run(minor, func(t *testing.T) {
			t.Parallel()
			g, random := startGrants(t, minor), rand.New(rand.NewPCG(uint64(seed), 0))
			// As after a migration, the role with the name of one application is another user's.
			g.apply(grants.Change{Op: grants.AddRole, Role: "a"}, grants.Change{Op: grants.AddUser, User: "c"},
				grants.Change{Op: grants.GrantRole, User: "c", Role: "a"})
			dismissed := map[string]bool{}
			for step := range 60 {
				name, before := []string{"a", "b"}[random.IntN(2)], g.state()
				var wanted []grants.Permission
				for _, prefix := range []string{"/p", "/p/", "/q/"} {
					if random.IntN(2) == 0 {
						wanted = append(wanted, grants.ToPrefix(prefix, random.IntN(2) == 0))
					}
				}
				plan := func(s *grants.State) []grants.Change {
					p := s.Plan(time.Now())
					p.FinishDismissals()
					if app := s.Application(name); len(wanted) > 0 {
						p.Grant(name, wanted)
					} else if app.Exists {
						dismissed[app.User] = true
						p.Dismiss(name)
					}
					return p.Changes()
				}
				first := plan(before)
				g.apply(first[:random.IntN(len(first)+1)]...)
				g.apply(plan(g.state())...)

				after := g.state()
				app, what := after.Application(name), fmt.Sprintf("step %d, %s with %+v", step, name, first)
				if !reflect.DeepEqual(app.Permissions, wanted) || app.Exists != (len(wanted) > 0) || dismissed[app.User] {
					t.Fatalf("%s: got %+v, want %+v for a user that was never dismissed", what, app, wanted)
				}
				for _, other := range before.Applications() {
					if now := after.Application(other.Name); other.Name != name && !reflect.DeepEqual(now, other) {
						t.Fatalf("%s: %+v has become %+v", what, other, now)
					}
				}
				onlyAdds := !slices.ContainsFunc(before.Application(name).Permissions, func(p grants.Permission) bool {
					return !slices.ContainsFunc(wanted, func(w grants.Permission) bool { return reflect.DeepEqual(p, w) })
				})
				if hasGrown := after.Removals() > before.Removals(); hasGrown == onlyAdds {
					t.Fatalf("%s: the removals go from %d to %d", what, before.Removals(), after.Removals())
				}
			}
		})
	}
}

// The keys are as a9366a0a has written them.
func TestGrants_ImportTheKeysOnce(t *testing.T) {
	t.Parallel()
	const role, allowed = "arn:aws:iam::123456789012:role/app", "_etcd-appliance/allowed/"
	g := startGrants(t, "3.7")
	g.put(allowed+role, "app")
	g.put(allowed+role+"-admin", "root")
	g.put("_etcd-appliance/valid-for/app", "720h0m0s")
	want := []grants.Application{{Name: "app", User: "app", IAMRoles: []string{role}, Life: 720 * time.Hour}}
	check := func(when string) {
		t.Helper()
		if got := g.state().Applications(); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, want %+v", when, got, want)
		}
	}
	check("before the import")
	plan := g.state().Plan(time.Now())
	plan.Import()
	g.apply(plan.Changes()...)
	g.put(allowed+role, "other")
	g.put(allowed+role+"-restored", "app")
	check("after other keys have come back")
}
