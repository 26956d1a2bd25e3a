package status

import (
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/issued"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// mostIssued is how many certificates a status lists. It is sent twice a minute, and Systems Manager
// returns only 24,000 characters.
const mostIssued = 10

// Issued publishes the applications' certificates, in the order of [issued.Records.List]. Any
// goroutine may call it. The list must not change afterwards.
func (b *Board) Issued(list []issued.Certificate) { b.issued.Store(&list) }

// ClientCertificates returns what [Board.Issued] has published.
func (b *Board) ClientCertificates() []issued.Certificate {
	if list := b.issued.Load(); list != nil {
		return *list
	}
	return nil
}

func (b *Board) firstIssued() []issued.Certificate {
	list := b.ClientCertificates()
	return list[:min(len(list), mostIssued)]
}

// firstDue returns the zero time unless a certificate is due.
func (b *Board) firstDue(now time.Time) (due time.Time) {
	if list := b.ClientCertificates(); len(list) > 0 && list[0].IsDue(now) {
		due = list[0].Due()
	}
	return due
}

// ExpiryWarnings returns a text for each application whose certificate is due.
func (s *Status) ExpiryWarnings() (list []string) {
	for i := range s.ClientCertificates {
		if c := &s.ClientCertificates[i]; c.IsDue(s.At) {
			list = append(list, c.Warning(s.At, s.Cluster))
		}
	}
	return list
}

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

// IsWhole reports whether the cluster itself is healthy, whatever its applications need. It is what
// a change of the cluster requires, and waits for.
func (v *Survey) IsWhole() bool {
	return v.Healthy || len(v.found) > 0 && !slices.ContainsFunc(v.found, func(p problem) bool { return !p.ofApplication })
}

// applicationsLine says until when each application can connect.
func (v *Survey) applicationsLine() string {
	var list []string
	for _, c := range v.newestReady().ClientCertificates {
		list = append(list, c.User+" has a certificate until "+c.NotAfter.UTC().Format(time.DateOnly))
	}
	if len(list) == mostIssued {
		list = append(list, "...")
	}
	return strings.Join(list, ", ")
}
