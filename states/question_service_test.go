package states

import (
	"testing"
	"time"
)

func TestServed_WithoutGroup(t *testing.T) {
	const a, b, c = "i-0aaaaaaaaaaaaaaaa", "i-0bbbbbbbbbbbbbbbb", "i-0cccccccccccccccc"
	for name, test := range map[string]struct {
		down        []string
		claim, want Fact
	}{
		"the others are silent":                  {nil, Yes, Unknown},
		"the others are down":                    {[]string{b, c}, Unknown, No},
		"a silent one is no quorum":              {[]string{b}, Yes, No},
		"a silent one may have recovered unseen": {[]string{b}, Unknown, Unknown},
	} {
		o := Observation{Group: Group{Detached: true, Down: test.down}, Service: Service{Unserved: time.Unix(1, 0)}}
		o.Self.Address, o.Claim.Known = "10.0.0.1", test.claim
		o.Cluster.Members = []Member{{ID: 1, Name: a, Address: "10.0.0.1"}, {ID: 2, Name: b, Address: "10.0.0.2"}, {ID: 3, Name: c, Address: "10.0.0.3"}}
		if got := o.Served(); got != test.want {
			t.Errorf("%s: %v, want %v", name, got, test.want)
		}
	}
}
