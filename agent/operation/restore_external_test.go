package operation

import (
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

const externalHost = "192.0.2.1"

// newMigratingDesk has a silent external member that only the claim lists.
func newMigratingDesk(t *testing.T) *desk {
	t.Helper()
	d := newDesk(t)
	d.claim.Members = append(d.claim.Members, states.ClaimMember{ID: externalHost, Address: externalHost})
	return d
}

func TestRestore_AsksExternalMembers(t *testing.T) {
	for name, c := range map[string]struct {
		prepare  func(*desk)
		want     string
		clusters int
	}{
		"responds":        {func(d *desk) { d.servers[externalHost] = d.servers[here.Address] }, "has external members", 0},
		"silent":          {func(*desk) {}, "requires confirmation", 0},
		"stopped":         {func(d *desk) { d.refusing = externalHost }, "", 1},
		"another cluster": {func(d *desk) { d.servers[externalHost] = effects.EtcdStatus{ClusterID: 0x2f} }, "", 1},
		"an instance":     {func(d *desk) { d.daemon.Instances = []states.ClaimMember{{ID: "i-d", Address: externalHost}} }, "", 1},
	} {
		t.Run(name, func(t *testing.T) {
			d := newMigratingDesk(t)
			c.prepare(d)
			d.expect(d.restore(d.file("one", true)), c.want, c.clusters)
		})
	}
}

func TestRestore_BesideSilentExternalMember(t *testing.T) {
	d := newMigratingDesk(t)
	d.answers = []func() bool{agree, agree}
	if d.expect(d.restore(d.file("one", false)), "", 1); !strings.Contains(d.plan.Text, "do not respond: "+externalHost) {
		t.Errorf("the plan has no warning:\n%s", d.plan.Text)
	}

	d = newMigratingDesk(t)
	returns := func() bool { d.servers[externalHost] = d.servers[here.Address]; return true }
	d.answers = []func() bool{returns}
	d.expect(d.restore(d.file("one", false)), "has external members", 0)
}

func TestRestore_RefusesIfExternalMemberBecomesSilent(t *testing.T) {
	d := newMigratingDesk(t)
	d.refusing = externalHost
	d.answers = []func() bool{func() bool { d.refusing = ""; return true }}
	d.expect(d.restore(d.file("one", false)), "may be running", 0)
}
