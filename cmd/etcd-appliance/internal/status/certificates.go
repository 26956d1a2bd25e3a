package status

import (
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
)

// ExpiresSoon is the time before its expiry from which a certificate is shown. An automatic renewal would have replaced it by then.
const ExpiresSoon = 30 * 24 * time.Hour

// AuthorityKey is the setting of the certificates that the daemon renews itself.
const AuthorityKey = "authority-key"

// Soon returns the time before its expiry from which a certificate is shown. One that is renewed daily is valid for a week, so then several renewals
// have failed.
func (c *Certificate) Soon() time.Duration {
	if c.Setting == AuthorityKey {
		return 4 * 24 * time.Hour
	}
	return ExpiresSoon
}

// Certificate is a certificate that an instance presents or trusts.
type Certificate struct {
	// The setting that provides the certificate, such as `cert-file` or `authority-key`.
	Setting string `json:"setting"`
	tlsfiles.Expiry
}

// Certified publishes the current certificates. Any goroutine may call it. The list must not change afterwards.
func (b *Board) Certified(list []Certificate) { b.certificates.Store(&list) }

// Certificates returns the certificates that were last published.
func (b *Board) Certificates() []Certificate {
	if list := b.certificates.Load(); list != nil && *list != nil {
		return *list
	}
	return []Certificate{}
}

// FirstOfEach returns for each file the certificate that expires first. While an authority is being replaced, its file has two certificates with
// the same name, so a metric per certificate would not be unique.
func FirstOfEach(list []Certificate) (first []Certificate) {
	for _, c := range list {
		i := slices.IndexFunc(first, func(f Certificate) bool { return f.Setting == c.Setting && f.File == c.File })
		switch {
		case i < 0:
			first = append(first, c)
		case c.NotAfter.Before(first[i].NotAfter):
			first[i] = c
		}
	}
	return first
}

// grade returns the grade of the remaining time of a certificate.
func grade(now time.Time, c Certificate) Grade {
	switch left := c.Left(now); {
	case left <= 0:
		return Bad
	case left < c.Soon():
		return Warn
	default:
		return Good
	}
}

// term says how long a certificate is still valid.
func term(now time.Time, c Certificate) string {
	if c.Left(now) <= 0 {
		return "EXPIRED " + ago(now, c.NotAfter) + " ago"
	}
	return "expires in " + ago(c.NotAfter, now)
}

// expiring lists the certificates that expire soon or have expired, of all instances whose daemons answer.
func (v *Survey) expiring(now time.Time) (lines []string) {
	for _, s := range v.Statuses() {
		for _, c := range s.Certificates {
			if grade(now, c) != Good {
				lines = append(lines, s.Instance+" "+c.Setting+" "+c.File+" ("+c.Subject+") "+term(now, c))
			}
		}
	}
	return lines
}

// judgeCertificates reports certificates that have expired or soon will, because new connections with them fail.
func judgeCertificates(s *Status, bad func(string, ...any)) {
	for _, c := range s.Certificates {
		if c.Left(s.At) <= 0 {
			bad("%s has an expired certificate: %s in %s", s.Instance, c.Subject, c.File)
		} else if grade(s.At, c) != Good {
			bad("%s has a certificate that expires soon: %s in %s", s.Instance, c.Subject, c.File)
		}
	}
}
