package operation

import (
	"fmt"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// write completes a plan with its text.
func (r *restoration) write(p *Plan, s *source) {
	var text strings.Builder
	if r.old == 0 {
		fmt.Fprintln(&text, "Replaces  the cluster whose claim was deleted")
	} else {
		fmt.Fprintf(&text, "Replaces  cluster %016x on %s\n", r.old, strings.Join(idsOf(r.members), ", "))
	}
	for _, cluster := range p.archived {
		fmt.Fprintf(&text, "Replaces  cluster %016x, whose data is in the archive\n", cluster)
	}
	fmt.Fprintf(&text, "Restore   revision %d of %s\n", p.Revision, s.name)
	if wanted := r.daemon.Wanted; wanted.Known() && wanted.Less(r.minor) {
		fmt.Fprintf(&text, "Upgrades  etcd from %s to %s, which this data needs\n", wanted, r.minor)
	}
	lost := "is lost"
	switch {
	case p.From.Kept:
		fmt.Fprintln(&text, "Loses     everything in the current cluster that is not in this data")
	case p.From == states.Restore{Cluster: r.old}:
		lost = "is restored\nonly if it reaches the archive"
		fmt.Fprintln(&text, "Loses     only what is not archived when etcd stops; if that cannot be restored, all after this revision")
	default:
		fmt.Fprintf(&text, "Loses     every change after %s UTC\n", utc(s.plan.Time))
	}
	writeMissing(&text, p)
	if r.interrupts() {
		fmt.Fprintf(&text, "warning: this replaces another restore, which is in progress on %s\n", r.claim.Members[0].ID)
	} else if r.repeats() {
		fmt.Fprintln(&text, "warning: the same command already restored the current cluster, and that restore is complete")
	}
	fmt.Fprintf(&text, `
It takes up to a minute until the members stop. What clients write until then %s.
The old data is set aside in kept/ of each data directory.

%s restores the data and starts alone. The other instances join when
you approve the data. Clients that reach %[2]s can use it before that: stop
those that must not.
`, lost, p.On.ID)
	if len(r.silent) > 0 {
		p.NeedsPerson = true
		fmt.Fprintf(&text, `
WARNING: these external members do not respond: %s.
Continue only if etcd is disabled on them. Otherwise they keep serving the old data.
`, strings.Join(r.silent, ", "))
	}
	p.Text = text.String()
}
