// Package issued keeps, in etcd, the newest client certificate of each user, so that its expiry is
// known in advance. etcd itself only logs a certificate when it rejects it.
package issued

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Notice is how long before its expiry a certificate is due for renewal, at most.
const Notice = 30 * 24 * time.Hour

// Nameless stands for the user of a certificate without one, in the names of its files and units.
const Nameless = "client"

// Certificate is the newest certificate of a user. Its JSON is stored, so the fields must stay.
type Certificate struct {
	// The application's etcd user.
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
func (c *Certificate) IsDue(now time.Time) bool { return !now.Before(c.Due()) }

// Warning names the user, and the commands that end the warning. It only changes at the expiry and
// with the trusted keys, because each new text notifies the alarm's recipients.
func (c *Certificate) Warning(now time.Time, cluster string, trust states.Trust) string {
	user, flag, unit := cli.Quote(c.User), "--user "+cli.Quote(c.User), Unit(c.User)
	if c.NoUser {
		flag, unit = "--no-user", Unit("")
	}
	end := c.NotAfter.UTC().Format(time.DateTime) + " UTC"
	state, cause := "expires at "+end, "its renewal has stopped: "
	switch {
	case !now.Before(c.NotAfter):
		state = "has expired at " + end
	case c.IsRejected(trust):
		state, cause = "is from a CA key that the cluster does not trust", "to renew it "
	}
	renew := fmt.Sprintf("to renew it, run etcd-appliance cert %s %s in the directory of its files", cli.Quote(cluster), flag)
	if c.Client != "" {
		renew = fmt.Sprintf("%son %s, run systemctl restart %s, or read the log of its sidecar; if that host has several, systemctl list-timers --all %s names their units",
			cause, c.Client, cli.Quote(unit), cli.Quote(unit+"*"))
	}
	return fmt.Sprintf("the newest certificate of the user %s %s: %s; if it is no longer used, run etcd-appliance dismiss %s %s",
		user, state, renew, cli.Quote(cluster), user)
}

// Unit returns the name of the systemd service and timer that renew a host's first certificate with
// a common name. Those of further ones begin with it. systemd would take an @ for the start of an
// instance name.
func Unit(user string) string {
	return "etcd-certificate-" + strings.ReplaceAll(cmp.Or(user, Nameless), "@", "-at-")
}
