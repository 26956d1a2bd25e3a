package lifecycle

import (
	"fmt"
	"slices"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
)

// expectRules checks whom the cluster's security group admits, besides its members.
func (d *desk) expectRules(want ...string) {
	d.Helper()
	id := d.stack().output("SecurityGroupId")
	var got []string
	d.cloud.Do(func(c *awsfake.Cloud) {
		for _, g := range c.SecurityGroups() {
			for _, r := range g.Rules {
				if g.ID == id && r.Group != id {
					got = append(got, fmt.Sprint(r.From, " ", r.CIDR+r.Group))
				}
			}
		}
	})
	slices.Sort(got)
	if slices.Sort(want); !slices.Equal(got, want) {
		d.Fatalf("the rules are %q, want %q", got, want)
	}
}

func TestCreate_OpensCertificatePortWithTLS(t *testing.T) {
	for setting, want := range map[string][]string{
		"InstanceCount=1":      {"2379 10.0.0.0/16", "2382 10.0.0.0/16"},
		"Tls=off":              {"2379 10.0.0.0/16"},
		"RoleCertificates=off": {"2379 10.0.0.0/16"},
	} {
		t.Run(setting, func(t *testing.T) {
			d := newDesk(t)
			d.running("CloudWatch=off", setting)
			d.expectRules(want...)
			d.expect(d.update(Request{Release: d.release}), "Nothing to change")
		})
	}
}
