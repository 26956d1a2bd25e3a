package lifecycle

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/docs"
)

// checkRenewals objects to an update after which applications with IAM roles get no certificates.
// They would work until theirs expire, weeks later.
func (u *update) checkRenewals(context.Context) error {
	if !u.stack.parameters.givesCertificates() || u.parameters.givesCertificates() {
		return nil
	}
	names := u.applicationsAt("which applications cannot renew their certificates", func(netip.Addr) bool { return true })
	if len(names) == 0 {
		return nil
	}
	return u.object("give them certificates without a role, or dismiss them first",
		"without RoleCertificates, these applications lose access when their certificates expire: %s", list(names))
}

func (p parameters) givesCertificates() bool {
	return p[paramTLS] == "on" && p[paramRoleCertificates] == "on"
}

// warnOfLostClients names the applications whose addresses an update may shut out.
func (u *update) warnOfLostClients(context.Context) error {
	before, p := u.stack.parameters, u.parameters
	isRemoved := func(name string) bool { return before[name] != "" && u.changed(name) }
	if !isRemoved(paramClientSecurityGroup) && !slices.ContainsFunc(clientRanges, isRemoved) {
		return nil
	}
	names := u.applicationsAt("which applications lose access", func(address netip.Addr) bool {
		return !p.hasRangeFor(address) && (before.hasRangeFor(address) || isRemoved(paramClientSecurityGroup))
	})
	if len(names) > 0 {
		u.warn("these applications lose access%s: %s", unlessIn(p[paramClientSecurityGroup]), list(names))
	}
	return nil
}

// checkPorts says which clients must have moved before the ports are separated.
func (u *update) checkPorts(context.Context) error {
	if !u.changed(paramSeparatePorts) || u.parameters[paramSeparatePorts] != "on" {
		return nil
	}
	if u.parameters[paramTLS] != "on" {
		return refuse("leave it out", "without TLS, %s gains nothing", paramSeparatePorts)
	}
	u.warn("port 2379 stops serving HTTP. Patroni, APISIX, kubeadm's checks and curl must use port 2383 by then: %sclients.md#separate-the-ports", docs.Pages)
	return nil
}

func (p parameters) hasRangeFor(address netip.Addr) bool {
	return slices.ContainsFunc(clientRanges, func(name string) bool {
		open, err := netip.ParsePrefix(p[name])
		return err == nil && open.Contains(address)
	})
}

// applicationsAt returns the applications whose IAM roles have got valid certificates at matching
// addresses. If the status may lack some, the plan lists the question as unchecked.
func (u *update) applicationsAt(question string, matches func(netip.Addr) bool) (names []string) {
	if u.seen == nil {
		u.skip("%s, because %v", question, u.unseen)
		return nil
	}
	certificates := u.seen.Applications()
	if len(certificates) == status.MostIssued {
		u.skip("%s, beyond the %d that the status lists", question, status.MostIssued)
	}
	for _, c := range certificates {
		if address, err := netip.ParseAddr(c.Client); err == nil && matches(address) && c.NotAfter.After(time.Now()) {
			names = append(names, c.Holder())
		}
	}
	return names
}
