package status

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/grants"
)

// applicationFacts lists each application that may write or has a certificate. It omits prefixes,
// because the status port needs no login.
func (b *Board) applicationFacts(s *Snapshot, now time.Time) (facts []viewFact) {
	parts, marks := map[string][]string{}, map[string]string{}
	for _, c := range b.ClientCertificates() {
		if c.User == grants.Root || parts[c.User] != nil { // its most urgent host is the first
			continue
		}
		parts[c.User] = []string{"certificate until " + c.NotAfter.UTC().Format(time.DateOnly)}
		if needsRenewal(&c, now, s.Facts.Disk.Trust) {
			marks[c.User] = "NEEDS RENEWAL"
		}
	}
	for _, app := range s.Facts.Access.Applications {
		text := "no size limit"
		if app.MaxSize > 0 {
			text = "limited to " + Size(uint64(app.MaxSize))
		}
		if parts[app.Name] = append(parts[app.Name], text); app.IsStopped {
			marks[app.Name] = "OVER ITS LIMIT"
		}
	}
	for _, name := range slices.Sorted(maps.Keys(parts)) {
		facts = append(facts, viewFact{Name: name, Text: strings.Join(parts[name], ", "), Mark: marks[name], Grade: Warn})
	}
	return facts
}
