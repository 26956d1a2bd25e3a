package grants

import (
	"slices"
	"strings"
	"testing"
	"time"
)

var noon = time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)

func enforced() *State {
	return &State{IsEnforced: true, Revision: 3, Users: map[string][]string{Root: {Root}}}
}

// changed returns the state after all requests of a plan.
func changed(s *State, fill func(*Plan)) *State {
	plan := s.Plan(noon.Add(time.Duration(s.Revision) * time.Second)) //nolint:gosec // small
	fill(plan)
	after := s.Clone()
	after.InKeys = plan.After.InKeys
	for _, c := range plan.Changes() {
		after.apply(c)
	}
	return after
}

// granting parses prefixes, of which those that end with r are read-only.
func granting(name, prefixes string) func(*Plan) {
	var list []Permission
	for word := range strings.FieldsSeq(prefixes) {
		prefix, isReadOnly := strings.CutSuffix(word, "r")
		list = append(list, ToPrefix(prefix, !isReadOnly))
	}
	return func(p *Plan) { p.Grant(name, list) }
}

func accessOf(s *State, user string) string {
	return Describe(sorted(s.permissionsOf(user)), func(key []byte) string { return string(key) })
}

func TestPlan_DisconnectsOnlyIfAWatchCanLoseItsPermission(t *testing.T) {
	before := changed(enforced(), func(p *Plan) {
		granting("app", "/a/ /b/x/r")(p)
		p.Allow("arn:one", "app")
		p.SetLife("app", time.Hour)
	})
	for name, c := range map[string]struct {
		fill func(*Plan)
		want bool
	}{
		"read becomes write":         {granting("app", "/a/ /b/x/"), false},
		"write becomes read":         {granting("app", "/a/r /b/x/r"), false},
		"a wider prefix":             {granting("app", "/a/ /b/r"), false},
		"another life":               {func(p *Plan) { p.SetLife("app", time.Minute) }, false},
		"a stop":                     {func(p *Plan) { p.Stop("app") }, false},
		"a new user with a password": {func(p *Plan) { p.AddUser("web", "secret") }, false},
		"a narrower prefix":          {granting("app", "/a/x/ /b/x/r"), true},
		"another password":           {func(p *Plan) { p.SetPassword("app", "secret", true) }, true},
		"a role less":                {func(p *Plan) { p.Disallow("arn:one") }, true},
		"a dismissal":                {func(p *Plan) { p.Dismiss("app") }, true},
	} {
		// A daemon may read only after a second change.
		after := changed(changed(before, c.fill), func(p *Plan) { p.SetMaxSize("other", 1); p.SetMaxSize("other", 2) })
		from, until := after.Harmless()
		if isHarmless := from <= before.Removals() && until == after.Removals(); isHarmless == c.want {
			t.Errorf("%s: removals rise from %d to %d, and %d to %d is harmless", name, before.Removals(), after.Removals(), from, until)
		}
	}
}

func TestRepeat_CutsAnOlderStateAndSparesALaterGrant(t *testing.T) {
	old := changed(enforced(), func(p *Plan) {
		granting("app", "/a/x/ /b/ /c/")(p)
		p.Allow("arn:one", "app")
		p.Allow("arn:two", "app")
		granting("web", "/w/")(p)
	})
	now := old
	for _, fill := range []func(*Plan){
		granting("app", "/a/ /b/ /c/"), granting("app", "/b/r /c/"),
		func(p *Plan) { p.Disallow("arn:two") }, func(p *Plan) { p.Dismiss("web") }, granting("app", "/a/ /b/r /c/"),
	} {
		now = changed(now, fill)
	}
	repair := func(p *Plan) { p.Repair(now.Records().Removals()) }
	restored := changed(old, repair)
	one, two := old.Records().UserOf("arn:one"), old.Records().UserOf("arn:two")
	for user, want := range map[string]string{"app": "read and write /c/; read /b/", one: "read and write /c/; read /b/", two: "use no keys", "web": "use no keys"} {
		if got := accessOf(restored, user); got != want {
			t.Errorf("in the older state, %s may %s, want %s", user, got, want)
		}
	}
	if got := accessOf(changed(now, repair), one); got != "read and write /a/, /c/; read /b/" {
		t.Errorf("in the present state, the role may %s", got)
	}
	again := changed(changed(enforced(), repair), func(p *Plan) { granting("app", "/a/")(p); p.Allow("arn:one", "app"); p.Allow("arn:two", "app") })
	if records := again.Records(); records.UserOf("arn:one") != one || records.UserOf("arn:two") == two || records.UserFor("web") == "web" {
		t.Errorf("an empty cluster gets the users %v", again.Users)
	}
}

func TestRecord_OfALongPrefixFitsS3AndCutsIt(t *testing.T) {
	old := changed(enforced(), granting("app", "/b/ /"+strings.Repeat("a", 2000)))
	removals := changed(old, granting("app", "/b/")).Records().Removals()
	if got := accessOf(changed(old, func(p *Plan) { p.Repeat(removals) }), "app"); got != "read and write /b/" || len(removals[0].Name()) > 800 {
		t.Errorf("after a record of %d bytes, it may %.40s", len(removals[0].Name()), got)
	}
}

// The roles are as 479e85e9 has written them.
func TestDisallow_RetiresAUserThatRolesHaveShared(t *testing.T) {
	shared := changed(enforced(), granting("app", "/a/"))
	for _, role := range []string{"allowed/app/arn:one", "allowed/app/arn:two", "valid-for/app/100h0m0s"} {
		shared.Roles[KeyPrefix+role] = nil
	}
	separated := changed(shared, (*Plan).SeparateRoles)
	one, two := separated.Records().UserOf("arn:one"), separated.Records().UserOf("arn:two")
	for _, user := range []string{"app", one, two} {
		if got := accessOf(separated, user); got != "read and write /a/" || one == two || separated.Removals() != shared.Removals() {
			t.Errorf("after the update, %s may %s", user, got)
		}
	}
	after := changed(separated, func(p *Plan) { p.Disallow("arn:two") })
	for user, want := range map[string]string{"app": "use no keys", two: "use no keys", one: "read and write /a/", "app+2": "read and write /a/"} {
		if got := accessOf(after, user); got != want {
			t.Errorf("after the removal, %s may %s, want %s", user, got, want)
		}
	}
	list := after.Applications()
	if len(list) != 1 || !slices.Equal(list[0].IAMRoles, []string{"arn:one"}) || after.Records().Life(one) != 100*time.Hour {
		t.Errorf("the applications are %+v", list)
	}
	if left := changed(after, func(p *Plan) { p.Dismiss("app") }); len(left.Users) != 1 || len(left.Records()) != len(left.Roles) {
		t.Errorf("a dismissal leaves the users %v and the roles %v", left.Users, left.Roles)
	}
}

func TestResume_GivesBackOnlyWhatIsStillGranted(t *testing.T) {
	stopped := changed(changed(enforced(), granting("app", "/a/ /b/r")), func(p *Plan) { p.Stop("app") })
	resume := func(p *Plan) { p.Resume("app") }
	for want, s := range map[string]*State{
		"read /a/, /b/":                changed(stopped, granting("app", "/a/ /b/r")),
		"read and write /a/; read /b/": changed(stopped, resume),
		"read /a/":                     changed(changed(stopped, granting("app", "/a/r")), resume),
	} {
		if got := accessOf(s, "app"); got != want {
			t.Errorf("it may %s, want %s", got, want)
		}
	}
}

func TestRepair_LeavesNoStoppedApplicationItsWrites(t *testing.T) {
	running := changed(enforced(), func(p *Plan) { granting("app", "/a/ /b/")(p); p.Allow("arn:one", "app") })
	stopped := changed(running, func(p *Plan) { p.Stop("app") })
	for before, fill := range map[*State]func(*Plan, string){running: (*Plan).Stop, stopped: (*Plan).Resume} {
		plan, interrupted := before.Plan(noon), before.Clone()
		fill(plan, "app")
		for i, change := range plan.Changes() {
			interrupted.apply(change)
			s := changed(interrupted, func(p *Plan) { p.Repair(nil) })
			want := map[bool]string{true: "read /a/, /b/", false: "read and write /a/, /b/"}[s.Application("app").IsStopped]
			if got := accessOf(s, s.Records().UserOf("arn:one")); got != want {
				t.Errorf("after %d requests and a repair it may %s, want %s", i+1, got, want)
			}
		}
	}
}

func TestRepair_FollowsAChangeOfTheMainUserByHand(t *testing.T) {
	s := changed(enforced(), func(p *Plan) { granting("app", "/a/")(p); p.Allow("arn:one", "app") })
	s.apply(Change{Op: DeleteUser, User: "app"})
	if got := accessOf(changed(s, func(p *Plan) { p.Repair(nil) }), s.Records().UserOf("arn:one")); got != "use no keys" {
		t.Errorf("the IAM role of a deleted user may %s", got)
	}
}

func TestChangesAccess_IgnoresTheNamesOfRoles(t *testing.T) {
	byHand := &State{Users: map[string][]string{"app": {"readers"}}, Roles: map[string][]Permission{"readers": {ToPrefix("/a/", false)}}}
	for prefixes, want := range map[string]bool{"/a/r": false, "/a/": true, "/a/r /b/r": true} {
		plan := byHand.Plan(noon)
		granting("app", prefixes)(plan)
		if plan.IsEmpty() || plan.ChangesAccess() != want {
			t.Errorf("%s: the changes are %v", prefixes, plan.Changes())
		}
	}
}
