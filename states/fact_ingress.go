package states

import (
	"net/netip"
	"slices"
	"time"
)

// Ingress lists the sources that the security group of this instance allows to reach the ports of
// etcd. A rule cannot refer to a security group in another region, and a rule that refers to a
// group does not apply to public addresses. Such peers are allowed by address, one by one.
type Ingress struct {
	Configured bool
	Known      Fact
	At         time.Time // when the read of these facts began
	Open       []Opening
}

// Opening is one allowed source.
type Opening struct {
	From netip.Prefix
	Own  bool // created by a daemon of this cluster, and revoked by one
	Half bool // for one of the two ports only
}

func (in *Ingress) allows(address string) bool {
	a, err := netip.ParseAddr(address)
	return err != nil || slices.ContainsFunc(in.Open, func(o Opening) bool { return !o.Half && o.From.Contains(a) })
}

// Own returns the single addresses that rules of the daemons allow.
func (in *Ingress) Own() (addresses []string) {
	for _, o := range in.Open {
		if o.Own && o.From.IsSingleIP() {
			addresses = append(addresses, o.From.Addr().String())
		}
	}
	return addresses
}
