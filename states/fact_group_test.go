package states

import (
	"testing"
	"time"
)

// EC2 shows no address for a terminated instance. A member without any data must not match it.
func TestGroupInstance_FoundByIDOrAddress(t *testing.T) {
	g := Group{Known: Yes, Instances: []Instance{
		{ID: "i-a", Address: "10.0.0.1", State: InstanceRunning}, {ID: "i-b", Address: "10.0.0.2", State: InstanceRunning}, {ID: "i-c", State: InstanceTerminated},
	}}
	for key, want := range map[string]string{
		"i-a": "i-a", "i-c": "i-c", "i-d": "", "10.0.0.1": "i-a", "10.0.0.2": "i-b", "10.0.0.3": "", "": "",
	} {
		if in, ok := g.Instance(key); in.ID != want || ok != (want != "") {
			t.Errorf("%q is found as %q, %v; want %q", key, in.ID, ok, want)
		}
	}
	if gone := g.Terminated(""); gone != Unknown {
		t.Errorf("a member without name and address is terminated: %s", gone)
	}
}

// An instance without an address cannot be queried, and cannot be listed in a claim.
func TestInstanceUp_NeedsAddressAndState(t *testing.T) {
	for _, c := range []struct {
		instance Instance
		want     bool
	}{
		{Instance{}, false},
		{Instance{Address: "10.0.0.1"}, false},
		{Instance{State: InstanceRunning}, false},
		{Instance{State: InstancePending}, false},
		{Instance{Address: "10.0.0.1", State: InstancePending}, true},
		{Instance{Address: "10.0.0.1", State: InstanceRunning}, true},
		{Instance{Address: "10.0.0.1", State: InstanceStopped}, false},
		{Instance{Address: "10.0.0.1", State: InstanceTerminated}, false},
	} {
		if got := c.instance.Up(); got != c.want {
			t.Errorf("%+v is up: %v", c.instance, got)
		}
	}
}

func TestGone_ProofIsForOneInstance(t *testing.T) {
	g := Group{Known: Yes, At: epoch, Absent: []Absence{{Key: "i-c", Reads: 9, Since: epoch.Add(-time.Hour)}}}
	if g.Terminated("i-c") != Yes || g.Terminated("i-d") != Unknown || !g.missing("i-c") || g.missing("i-d") {
		t.Errorf("i-c is terminated: %v, i-d: %v", g.Terminated("i-c"), g.Terminated("i-d"))
	}
}
