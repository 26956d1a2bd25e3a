package operation

import (
	"slices"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// write completes a plan with its lines.
func (r *restoration) write(p *Plan, s *source) {
	if r.old == 0 {
		p.add("Replaces", "the cluster whose claim was deleted")
	} else {
		p.add("Replaces", "cluster %016x on %s", r.old, strings.Join(idsOf(r.members), ", "))
	}
	for _, cluster := range p.archived {
		p.add("Replaces", "cluster %016x, whose data is in the archive", cluster)
	}
	p.add("Restore", "revision %d of %s", p.Revision, s.name)
	if wanted := r.daemon.Wanted; wanted.Known() && wanted.Less(r.minor) {
		p.add("Upgrades", "etcd from %s to %s, which this data needs", wanted, r.minor)
	}
	if s.plan != nil {
		p.Time = s.plan.Time
	}
	lost := "is lost"
	switch {
	case p.From.Kept:
		p.add("Loses", "everything in the current cluster that is not in this data")
	case p.From == states.Restore{Cluster: r.old}:
		lost = "is restored\nonly if it reaches the archive"
		p.add("Loses", "only writes that have not reached the archive when etcd stops;\nif the last archived writes cannot be restored, everything after this revision")
	default:
		p.add("Loses", "every change after %s UTC", utc(s.plan.Time))
	}
	r.writeAccess(p, s)
	p.addMissing()
	if r.interrupts() {
		p.add(Warning, "this replaces another restore, which is in progress on %s", r.claim.Members[0].ID)
	} else if r.repeats() {
		p.add(Warning, "the same command already restored the current cluster, and that restore is complete")
	}
	p.add("", `
The members take up to a minute to stop. What clients write until then %s.
Each instance keeps its old data, in kept/ of its data directory.`, lost)
	p.add("", `
%s restores the data and starts alone. Applications can connect, and the
other instances join, when you approve the data.`, p.On.ID)
	if len(r.silent) > 0 {
		p.add("", "")
		p.requirePerson(`these external members do not respond: %s.
Continue only if etcd is disabled on them. Otherwise they keep serving the old data.`, strings.Join(r.silent, ", "))
	}
}

// writeAccess says who may use the restored cluster.
func (r *restoration) writeAccess(p *Plan, s *source) {
	hasLeftAccess := r.hadOldData || r.Archive != nil && (r.old != 0 || len(p.archived) > 0)
	switch {
	case r.request.BackupUsers && len(s.access) == 0:
		p.add("Access", "as in the backup, which differs from today's at most in passwords")
	case r.request.BackupUsers:
		p.add("Access", "as in the backup, with its passwords:")
		for _, difference := range s.access {
			p.add("Access", "%s", difference)
		}
	case r.claim.Restore.Review && strings.HasSuffix(r.claim.Token, states.BackupUsers):
		p.requirePerson("access stays as in the unapproved restore, which has the users of its backup.\nTo get the earlier ones back, undo that restore with --backup-users.")
	case hasLeftAccess && !p.From.Kept && r.old != 0 && p.From.Cluster != r.old && !slices.Contains(r.claim.Replaced, p.From.Cluster):
		p.add("Access", "as in this cluster or in cluster %016x, whichever has had more changes of users", p.From.Cluster)
	case hasLeftAccess:
		p.add("Access", "stays as it is now: authentication, users and IAM roles are not restored")
	default:
		p.add("Access", "as in the backup, because the lost cluster has left no users on this instance or in an archive")
	}
}
