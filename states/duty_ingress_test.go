package states

import (
	"net/netip"
	"reflect"
	"slices"
	"testing"
	"time"
)

// ingressVerdict returns the verdict of i-a, a member of a cluster in two regions: i-b and i-c are in the other one.
// change modifies the facts.
func ingressVerdict(change func(o *Observation, c *Config)) verdict {
	instance := func(id string, far bool) Instance {
		return Instance{ID: id, Address: addressOf(id), State: InstanceRunning, InGroup: true, OtherRegion: far}
	}
	o := Observation{
		Now: epoch, Self: Self{ID: "i-a", Address: addressOf("i-a")},
		Group:   Group{Known: Yes, At: epoch, Desired: 3, Instances: []Instance{instance("i-a", false), instance("i-b", true), instance("i-c", true)}},
		Cluster: Cluster{Known: Yes, At: epoch, Members: []Member{member("i-a"), member("i-b"), member("i-c")}},
		Ingress: Ingress{Configured: true, Known: Yes, At: epoch, Open: []Opening{rule("10.0.0.2/32", true), rule("10.0.0.3/32", true)}},
	}
	c := testConfig
	change(&o, &c)
	t := turn{Observation: &o, Config: &c, State: Running, memory: memory{entered: epoch}}
	v := verdict{}
	t.updateIngress(&v)
	return v
}

func member(id string) Member {
	return Member{ID: uint64(number(id)), Name: id, Address: addressOf(id), ClientURL: "http://" + addressOf(id) + ":2379", Health: Yes}
}

func rule(from string, own bool) Opening { return Opening{From: netip.MustParsePrefix(from), Own: own} }

// A security group accepts 60 rules by default.
func TestIngress_RevokesBeforeAuthorizing(t *testing.T) {
	v := ingressVerdict(func(o *Observation, _ *Config) {
		o.Ingress.Open = []Opening{rule("10.0.0.2/32", true), rule("10.0.0.9/32", true)}
		o.Group.Absent = []Absence{{Key: "10.0.0.9", Since: epoch.Add(-time.Hour), Reads: 9}}
	})
	want := []Command{RevokePeers{[]string{"10.0.0.9"}}, AuthorizePeers{[]string{"10.0.0.3"}}}
	if !reflect.DeepEqual(v.commands, want) {
		t.Errorf("commands %v, want %v", v.commands, want)
	}
}

// Peers are allowed before they join, because a new instance in another region cannot connect before that.
func TestIngress_AllowsPeersOfOtherRegions(t *testing.T) {
	for what, c := range map[string]struct {
		change func(o *Observation, c *Config)
		want   []string
	}{
		"all allowed":  {func(*Observation, *Config) {}, nil},
		"one missing":  {func(o *Observation, _ *Config) { o.Ingress.Open = o.Ingress.Open[:1] }, []string{"10.0.0.3"}},
		"none allowed": {func(o *Observation, _ *Config) { o.Ingress.Open = nil }, []string{"10.0.0.2", "10.0.0.3"}},
		"sorted by address": {func(o *Observation, _ *Config) {
			o.Ingress.Open = nil
			o.Group.Instances[1].Address, o.Group.Instances[2].Address = o.Group.Instances[2].Address, o.Group.Instances[1].Address
		}, []string{"10.0.0.2", "10.0.0.3"}},
		"allowed for one port only":        {func(o *Observation, _ *Config) { o.Ingress.Open[1].Half = true }, []string{"10.0.0.3"}},
		"allowed by a wider rule":          {func(o *Observation, _ *Config) { o.Ingress.Open = []Opening{rule("10.0.0.0/8", false)} }, nil},
		"public addresses: own region too": {func(_ *Observation, c *Config) { c.Public = true }, []string{"10.0.0.1"}},
		"leaving and stopped instances": {func(o *Observation, _ *Config) {
			o.Ingress.Open = nil
			o.Group.Instances[1].InGroup = false
			o.Group.Instances[2].State = InstanceStopped
		}, nil},
		"rules unknown":          {func(o *Observation, _ *Config) { o.Ingress.Open, o.Ingress.Known = nil, Unknown }, nil},
		"group unknown":          {func(o *Observation, _ *Config) { o.Ingress.Open, o.Group.Known = nil, Unknown }, nil},
		"ingress not configured": {func(o *Observation, _ *Config) { o.Ingress.Open, o.Ingress.Configured = nil, false }, nil},
	} {
		v := ingressVerdict(c.change)
		var want []Command
		if c.want != nil {
			want = []Command{AuthorizePeers{c.want}}
		}
		if len(v.commands) != len(want) || len(want) > 0 && v.commands[0].String() != want[0].String() {
			t.Errorf("%s: %v, want %v", what, v.commands, want)
		}
	}
}

// The predecessor revoked rules even if the member had not been removed.
func TestIngress_RevokesOnlyUnusedAddresses(t *testing.T) {
	left := func(o *Observation) { // i-c was removed, and AWS does not list it any more
		o.Cluster.Members, o.Group.Instances, o.Group.Desired = o.Cluster.Members[:2], o.Group.Instances[:2], 2
		o.Group.Absent = []Absence{{Key: "10.0.0.3", Since: epoch.Add(-time.Minute), Reads: 3}}
	}
	for what, c := range map[string]struct {
		change func(o *Observation)
		gone   bool
	}{
		"unused":                            {func(*Observation) {}, true},
		"unused, allowed for one port only": {func(o *Observation) { o.Ingress.Open[1].Half = true }, true},
		"still a member":                    {func(o *Observation) { o.Cluster.Members = append(o.Cluster.Members, member("i-c")) }, false},
		"member list too old":               {func(o *Observation) { o.Cluster.At = epoch.Add(-staleMembers - 1) }, false},
		"member list as old as permitted":   {func(o *Observation) { o.Cluster.At = epoch.Add(-staleMembers) }, true},
		"no quorum":                         {func(o *Observation) { o.Cluster.Known = No }, false},
		"member list never read":            {func(o *Observation) { o.Cluster.Known = Unknown }, false},
		"missing in one read only":          {func(o *Observation) { o.Group.Absent[0].Reads = 1 }, false},
		"rule of another tool":              {func(o *Observation) { o.Ingress.Open[1].Own = false }, false},
		"rule for a range":                  {func(o *Observation) { o.Ingress.Open[1].From = netip.MustParsePrefix("10.0.0.3/31") }, false},
		"address used by another instance": {func(o *Observation) {
			o.Group.Instances = append(o.Group.Instances,
				Instance{ID: "i-d", Address: "10.0.0.3", State: InstanceTerminated}, Instance{ID: "i-e", Address: "10.0.0.3", State: InstancePending, InGroup: true, OtherRegion: true})
		}, false},
	} {
		v := ingressVerdict(func(o *Observation, _ *Config) { left(o); c.change(o) })
		if gone := slices.ContainsFunc(v.commands, func(c Command) bool { return c.String() == "revoke ingress from 10.0.0.3" }); gone != c.gone || len(v.commands) > 1 {
			t.Errorf("%s: %v", what, v.commands)
		}
	}
}

// The remaining members update the rules.
func TestIngress_UnchangedWhileLeaving(t *testing.T) {
	o := Observation{Now: epoch, Ingress: Ingress{Configured: true}}
	for _, c := range []struct {
		state State
		done  bool
	}{{Leaving, false}, {Running, true}} {
		v := verdict{done: c.done}
		(&turn{Observation: &o, Config: &testConfig, State: c.state}).doDuties(&v)
		if v.needs != (Needs{}) {
			t.Errorf("%s: needs %+v", c.state, v.needs)
		}
	}
}

// A follower has no other reason to query AWS, but no other daemon allows new peers in its region.
func TestIngress_QueriesGroupForNewPeers(t *testing.T) {
	for what, c := range map[string]struct {
		change         func(o *Observation)
		group, ingress time.Duration
	}{
		"nothing to do":  {func(*Observation) {}, 30 * time.Second, time.Minute},
		"member missing": {func(o *Observation) { o.Cluster.Members = o.Cluster.Members[:2] }, 10 * time.Second, time.Minute},
		"rules unknown":  {func(o *Observation) { o.Ingress.Known = Unknown }, 30 * time.Second, time.Second},
		"group unknown":  {func(o *Observation) { o.Group.Known = Unknown }, 30 * time.Second, time.Second},
	} {
		if needs := ingressVerdict(func(o *Observation, _ *Config) { c.change(o) }).needs; needs.Group != c.group || needs.Ingress != c.ingress {
			t.Errorf("%s: needs %+v", what, needs)
		}
	}
}

// A range is not the address of an instance, so no termination can be proven for it.
func TestIngressOwn_ReturnsOnlySingleAddresses(t *testing.T) {
	in := Ingress{Open: []Opening{rule("10.0.0.2/32", true), rule("10.0.0.3/32", false), rule("10.0.0.0/24", true)}}
	if own := in.Own(); !slices.Equal(own, []string{"10.0.0.2"}) {
		t.Errorf("%v", own)
	}
	if !in.allows("no address") {
		t.Error("an invalid address would be authorized again and again")
	}
}
