package states

import (
	"fmt"
	"slices"
	"strings"
)

// clearWayToJoin removes the member of a terminated instance while no daemon can lead. It would keep
// every new instance out.
func (t *turn) clearWayToJoin(v *verdict) {
	if !t.standsInForLeader() {
		return
	}
	if removing := t.removeTerminated(v); removing != "" {
		v.why = removing
	}
}

// recordMigration records that the group has joined a cluster, and later that the old members are
// gone. Without the record, a group that has formed its own cluster would look the same.
func (t *turn) recordMigration(v *verdict) {
	m := &t.Cluster.Migration
	if t.Cluster.Upgrade.Known != Yes || !t.hasMemberFacts() {
		return
	}
	record := func(phase MigrationPhase) {
		if t.Local().Alarm == "" { // else etcd writes no key
			v.commands = append(v.commands, RecordMigration{m.In(phase, t.Existing, t.Cluster.Members)})
		}
	}
	switch isOver := m.IsOpen() && !slices.ContainsFunc(t.Cluster.Members, isExternal); {
	case t.isMigrating() && !m.IsOpen():
		record(MigrationJoined)
	case isOver && !t.mayHaveForcedOutOld():
		record(MigrationFinished)
	case isOver && t.Now.Sub(t.entered) > reportAfter: // migrate finish may be about to record it
		text := "the old members at %s are no longer listed, and migrate finish has not confirmed their removal: keep their disks, which may have writes that the cluster lacks"
		v.advise(DataKept, fmt.Sprintf(text, strings.Join(m.Hosts, ", ")), Remedy{Action: ReviewOld})
	case t.IgnoresJoin(t.Existing):
		v.report(JoinBlocked, fmt.Sprintf("--join is ignored, because this group has its own cluster, and no migration from %s is recorded: "+
			"keep those machines running; to migrate, create a new group with --join, and otherwise remove the setting", strings.Join(t.Existing, ", ")))
	}
}
