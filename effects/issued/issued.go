// Package issued describes the records of the newest client certificate of each host, from which an
// expiry is known in advance. etcd itself only logs a certificate when it rejects it. It does no I/O.
package issued

import (
	"cmp"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Notice is how long before its expiry a certificate is due for renewal, at most.
const Notice = 30 * 24 * time.Hour

// Nameless stands for the user of a certificate without one, in the names of its files and units.
const Nameless = "client"

// Certificate is the newest certificate of a host, or the newest that an operator has signed for a user.
// Its JSON is stored, so the fields must stay.
type Certificate struct {
	// The application's name, or `root`.
	User string `json:"user"`
	// True if the certificate itself does not name the user.
	NoUser bool `json:"noUser,omitempty"`
	// When it was issued.
	Issued time.Time `json:"issued"`
	// When it expires.
	NotAfter time.Time `json:"notAfter"`
	// The address from which an IAM role requested it. Omitted if an operator issued it.
	Client string `json:"client,omitempty"`
	// True if it replaced a certificate that was still valid.
	IsRenewal bool `json:"renewal,omitempty"`
	// The beginning of the ID of the CA key that has signed it. Omitted if that is not recorded.
	Key KeyID `json:"key,omitempty"`
	// The etcd user whose access it has. Omitted if that is not recorded.
	EtcdUser string `json:"etcdUser,omitempty"`
	// Identifies the host by a hash of its public key. Omitted if an operator issued it.
	Host string `json:"host,omitempty"`
	// When the host was last seen connected, if its renewal was overdue.
	Seen time.Time `json:"seen,omitzero"`
}

// Due returns the time from which the certificate needs attention. One that is renewed regularly
// may be valid for less than [Notice], so it gets half of its life.
func (c *Certificate) Due() time.Time {
	notice := Notice
	if c.Client != "" || c.IsRenewal {
		notice = min(notice, c.NotAfter.Sub(c.Issued)/2)
	}
	return c.NotAfter.Add(-notice)
}

// DueUnder is [Certificate.Due] for members that trust these keys. One that they reject is overdue.
func (c *Certificate) DueUnder(trust states.Trust) time.Time {
	if c.IsRejected(trust) {
		return c.Issued
	}
	return c.Due()
}

// IsDue reports whether the certificate needs attention because of its age.
// One for root is meant to expire.
func (c *Certificate) IsDue(now time.Time) bool { return c.User != grants.Root && !now.Before(c.Due()) }

// Unit returns the name of the systemd service and timer that renew a host's first certificate with
// a common name. Those of further ones begin with it. systemd would take an @ for the start of an
// instance name.
func Unit(user string) string {
	return "etcd-certificate-" + strings.ReplaceAll(cmp.Or(user, Nameless), "@", "-at-")
}

// Holder names the application, and the host if that is known.
func (c *Certificate) Holder() string {
	if c.Client == "" {
		return c.User
	}
	return c.User + " at " + c.Client
}
