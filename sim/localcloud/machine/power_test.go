package machine_test

import (
	"testing"

	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/machine"
)

var powerCases = []testCase{
	// A shutdown does this to the command with which reboots polls.
	{"a command is stopped and continued", func(t *testing.T, c *cluster) {
		sh(t, c.follower(t), "(while sleep 0.2; do kill -CONT $$ || exit; done) >/dev/null 2>&1 & kill -STOP $$")
	}},
	{"one reboots", func(t *testing.T, c *cluster) { reboots(t, c.follower(t)) }},
	{"all reboot", func(t *testing.T, c *cluster) { reboots(t, c.machines()...) }},
	{"power of all is cut", func(t *testing.T, c *cluster) {
		err := all(c.machines(), func(m *machine.Machine) error {
			m.PowerCut()
			return m.Boot()
		})
		if err != nil {
			t.Fatal(err)
		}
	}},
}

// reboots reboots machines, and waits until they are up again.
func reboots(t *testing.T, machines ...*machine.Machine) {
	for _, m := range machines {
		sh(t, m, "touch /run/before && systemctl reboot")
	}
	for _, m := range machines {
		eventually(t, patience, m, "! [ -e /run/before ]")
	}
}
