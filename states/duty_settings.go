package states

import (
	"fmt"
	"strconv"
	"strings"
)

// reportSettings reports that etcd does not take what the operator sets for it. Where it has served before, it runs with
// the settings that it had.
func (t *turn) reportSettings(v *verdict) {
	switch p := &t.Process; {
	case p.Refused == "":
	case p.Running == Yes:
		v.report(SettingsRefused, "etcd keeps its old settings, because it does not start with the new ones: "+p.Refused)
	default:
		v.report(SettingsRefused, "etcd does not start with its settings: "+p.Refused)
	}
}

// reportByHand reports a server that somebody has started on the data of this member, and that listens elsewhere. The
// daemon adopts it, because the data may be in use, but neither it nor a client can reach it.
func (t *turn) reportByHand(v *verdict) {
	p := &t.Process
	if p.Running != Yes || p.Clients == "" || t.Self.Address == "" {
		return
	}
	port := ":" + strconv.Itoa(t.ClientPort)
	for _, host := range []string{t.Self.Address, "0.0.0.0", "[::]", Loopback(t.Self.Address)} {
		if strings.Contains(p.Clients+",", "//"+host+port+",") {
			return
		}
	}
	v.report(EtcdByHand, fmt.Sprintf("process %d serves the data of this member at %s, and not at %s%s: it was started by hand. Stop it, and the daemon starts its own server",
		p.PID, p.Clients, t.Self.Address, port))
}
