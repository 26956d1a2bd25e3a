package status

import (
	"fmt"
)

// Migration is the state of an instance that has the setting --join.
type Migration struct {
	Join        []string `json:"join"`
	Quota       int64    `json:"quota"`       // of its database, in bytes
	Unreachable []string `json:"unreachable"` // ports of these hosts, before it joined; null until they were probed
}

// Probed stores which ports of the existing cluster this instance cannot reach.
func (b *Board) Probed(unreachable []string) { b.unreachable.Store(&unreachable) }

func (b *Board) migration() *Migration {
	if len(b.Rules.Existing) == 0 {
		return nil
	}
	m := &Migration{Join: b.Rules.Existing, Quota: b.Rules.Quota}
	if unreachable := b.unreachable.Load(); unreachable != nil {
		m.Unreachable = *unreachable
	}
	return m
}

// migrating returns how many external members a group with --join still has.
func (v *Survey) migrating() (external int) {
	for i := range v.Members {
		if v.Here.Migration != nil && v.Members[i].External {
			external++
		}
	}
	return external
}

// judgeMigration names the last step, which is easy to forget.
func (v *Survey) judgeMigration() {
	if v.Here.Migration != nil && len(v.Members) > 0 && v.migrating() == 0 {
		v.bad("the migration is finished: remove the setting --join, which prevents an automatic restore")
	}
}

// migrationVerdict names the next step of a migration whose members are healthy.
func (v *Survey) migrationVerdict(c count) Verdict {
	external := v.migrating()
	next := "Next: point the clients at the group, then run etcd-appliance migrate finish."
	if c.voters < c.wanted {
		next = "Next: wait for the other instances to join."
	}
	cause := fmt.Sprintf("%d of %d instances and %d external members are healthy. %s", c.voters-external, c.wanted-external, external, next)
	return Verdict{Grade: Busy, Title: "Migrating", Cause: cause}
}
