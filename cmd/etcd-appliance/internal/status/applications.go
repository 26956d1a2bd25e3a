package status

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/effects/issued"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// MostIssued is how many certificates a status lists. It is sent twice a minute, and Systems
// Manager returns only 24,000 characters.
const MostIssued = 10

// Issued publishes the applications' certificates, in the order of [issued.In]. Any
// goroutine may call it. The list must not change afterwards.
func (b *Board) Issued(list []issued.Certificate) { b.issued.Store(&list) }

// ClientCertificates returns what [Board.Issued] has published.
func (b *Board) ClientCertificates() []issued.Certificate {
	if list := b.issued.Load(); list != nil {
		return *list
	}
	return nil
}

// firstIssued returns the certificates that need attention first: those that are due, and then
// those that a key rotation waits for.
func (b *Board) firstIssued(now time.Time, trust states.Trust) []issued.Certificate {
	var due, old, others []issued.Certificate
	for _, c := range b.ClientCertificates() {
		switch {
		case c.User == grants.Root:
		case needsRenewal(&c, now, trust):
			due = append(due, c)
		case c.Key != signerOf(trust):
			old = append(old, c)
		default:
			others = append(others, c)
		}
	}
	list := slices.Concat(due, old, others)
	return list[:min(len(list), MostIssued)]
}

func needsRenewal(c *issued.Certificate, now time.Time, trust states.Trust) bool {
	return c.IsDue(now) || c.IsRejected(trust)
}

func signerOf(trust states.Trust) issued.KeyID {
	first, _, _ := strings.Cut(string(trust), " ")
	return issued.KeyID(first)
}

// firstDue returns the zero time unless a certificate is due.
func (b *Board) firstDue(now time.Time, trust states.Trust) time.Time {
	for _, c := range b.ClientCertificates() {
		if needsRenewal(&c, now, trust) {
			return c.Due()
		}
	}
	return time.Time{}
}

func (s *Status) trust() states.Trust { return states.Trust(strings.Join(s.CAKeys, " ")) }

// ExpiryWarnings returns a text for each application whose certificate is due, or is from a CA key
// that the cluster does not trust.
func (s *Status) ExpiryWarnings() (list []string) {
	for i := range s.ClientCertificates {
		if c := &s.ClientCertificates[i]; needsRenewal(c, s.At, s.trust()) {
			list = append(list, warningOf(c, s.At, s.Cluster, s.trust()))
		}
	}
	return list
}

// warningOf names the user, and the commands that end the warning. It only changes at the expiry and
// with the trusted keys, because each new text notifies the alarm's recipients.
func warningOf(c *issued.Certificate, now time.Time, cluster string, trust states.Trust) string {
	user, flag, unit := cli.Quote(c.User), "--user "+cli.Quote(c.User), issued.Unit(c.User)
	if c.NoUser {
		flag, unit = "--no-user", issued.Unit("")
	}
	expiry := c.NotAfter.UTC().Format(time.DateTime) + " UTC"
	state, cause := "expires at "+expiry, "its renewal has stopped: "
	switch {
	case !now.Before(c.NotAfter):
		state = "has expired at " + expiry
	case c.IsRejected(trust):
		state, cause = "is from a CA key that the cluster does not trust", "to renew it "
	}
	renew := fmt.Sprintf("to renew it, run etcd-appliance cert %s %s in the directory of its files", cli.Quote(cluster), flag)
	if c.NoUser && c.User != issued.Nameless { // cert could not record whose certificate it renews
		renew = fmt.Sprintf("to renew it, run etcd-appliance admit %s %s --no-user --dir . in the directory of its files", cli.Quote(cluster), user)
	}
	end := "if it is no longer used, run etcd-appliance dismiss " + cli.Quote(cluster) + " " + user
	if c.Client != "" {
		renew = fmt.Sprintf("%son %s, run systemctl restart %s, or read the log of its sidecar; if that host has several, systemctl list-timers --all %s names their units",
			cause, c.Client, cli.Quote(unit), cli.Quote(unit+"*"))
	}
	return fmt.Sprintf("a certificate of the user %s %s: %s; %s", user, state, renew, end)
}

// Applications returns the certificates in the newest status, which has at most [MostIssued].
func (v *Survey) Applications() []issued.Certificate { return v.newestReady().ClientCertificates }

// newestReady returns the newest status of a daemon that can read etcd, or an empty one.
func (v *Survey) newestReady() *Status {
	newest := &Status{}
	for _, s := range v.Statuses() {
		if s.Ready && s.At.After(newest.At) {
			newest = s
		}
	}
	return newest
}

// judgeApplications follows the verdict on the cluster itself, and replaces only a good one: an
// expiry in some weeks must hide neither trouble nor progress.
func (v *Survey) judgeApplications() {
	warnings := v.newestReady().ExpiryWarnings()
	for _, text := range warnings {
		v.add(problem{Report: states.Report{Text: text}, ofApplication: true})
	}
	if len(warnings) > 0 && v.Verdict.Grade == Good {
		v.Verdict = Verdict{Grade: Warn, Title: "An application needs a new certificate", Cause: v.Verdict.Cause}
	}
}

// IsWhole reports whether the cluster itself is healthy, whatever its applications need, and whatever
// gap its archive has. It is what a change of the cluster requires, and waits for.
func (v *Survey) IsWhole() bool { return v.IsWholeDespite() }

// IsWholeDespite is [Survey.IsWhole] for a command that is about to end the reports with these codes.
func (v *Survey) IsWholeDespite(codes ...states.Code) bool {
	isOfCluster := func(p problem) bool {
		return !p.ofApplication && p.Code != states.ArchiveGap && p.Code != states.ApplicationStopped && !slices.Contains(codes, p.Code)
	}
	return v.Healthy || (len(v.found) > 0 && !slices.ContainsFunc(v.found, isOfCluster))
}

// applicationsLine says until when each application can connect.
func (v *Survey) applicationsLine() string {
	var list, named []string
	s := v.newestReady()
	for _, c := range s.ClientCertificates {
		if slices.Contains(named, c.User) { // its most urgent host is the first
			continue
		}
		named = append(named, c.User)
		text := c.User + " has a certificate until " + c.NotAfter.UTC().Format(time.DateOnly)
		switch {
		case c.IsRejected(s.trust()):
			text = c.User + " is locked out"
		case c.Key == "" && s.trust() != "":
			text += " (CA key not recorded)"
		}
		list = append(list, text)
	}
	if len(s.ClientCertificates) == MostIssued {
		list = append(list, "...")
	}
	return strings.Join(list, ", ")
}

// rotationNotice shows a rotation of the CA key until its last step. It calls neither key the
// new one, because the old one signs until the members have restarted twice.
func (v *Survey) rotationNotice() string {
	s := v.newestReady()
	if len(s.CAKeys) < 2 {
		return ""
	}
	signer := signerOf(s.trust())
	text := fmt.Sprintf("a rotation of the CA key is in progress: %s signs, and %s is also trusted", signer, strings.Join(s.CAKeys[1:], " and "))
	var waiting []string
	for _, c := range s.ClientCertificates {
		if c.Key != signer {
			waiting = append(waiting, c.Holder())
		}
	}
	if len(s.ClientCertificates) == MostIssued && s.ClientCertificates[MostIssued-1].Key != signer {
		waiting = append(waiting, "and perhaps more")
	}
	if len(waiting) > 0 {
		text += fmt.Sprintf("; not renewed with %s yet: %s", signer, strings.Join(waiting, ", "))
	}
	return text + "; for the next steps, repeat the command rekey"
}
