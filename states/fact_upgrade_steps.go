package states

import (
	"fmt"
	"slices"
	"strings"
)

// UpgradeStep is the upgrade from one minor to the next, with the requirements of etcd. The rules and preflight use
// this table. It is the only place for the requirements of a version.
type UpgradeStep struct {
	From, To MinorVersion
	// Least is the oldest patch of From that any member may run while another member upgrades to To. Why is what
	// happens to older ones. The zero value permits every patch.
	Least Version
	Why   string
	// Fit is the oldest patch of To that is safe to use. The zero value permits every patch.
	Fit Version
	// Gone lists the flags that To does not know any more: etcd exits with status 2 if it gets one. A * stands for any
	// rest of the name.
	Gone []string
	// NoAuth is set if authentication must be disabled for the step.
	NoAuth bool
	// NoV2 is set if the v2 store must be empty.
	NoV2 bool
	// NewLog is set if the next server crashes on log entries of older servers, even if they were applied long ago.
	// Entries that a snapshot covers are not read any more, but a small cluster never takes a snapshot by itself.
	NewLog bool
	// Keyed is set if a v3 key must have been written, because the database must contain its raft index.
	Keyed bool
}

// upgradeSteps lists all steps in order. Sources: etcd.io/docs/v3.N/upgrades/upgrade_3_N for the requirements,
// and etcd's source for the flags, with which a test compares them. Other sources are named at the line.
var upgradeSteps = []UpgradeStep{
	{
		From: MinorVersion{2, 3}, To: MinorVersion{3, 0},
		Gone: []string{"addr", "bind-addr", "peer-addr", "peer-bind-addr", "peers", "peers-file", "experimental-*"},
	},
	{From: MinorVersion{3, 0}, To: MinorVersion{3, 1}},
	// 3.2 looks for FILE.snap.db if the database does not contain its raft index (etcdserver/backend.go
	// recoverSnapshotBackend; etcd issue 9480).
	{From: MinorVersion{3, 1}, To: MinorVersion{3, 2}, Keyed: true},
	{From: MinorVersion{3, 2}, To: MinorVersion{3, 3}},
	{From: MinorVersion{3, 3}, To: MinorVersion{3, 4}, Gone: []string{"ca-file", "peer-ca-file"}},
	{
		From: MinorVersion{3, 4}, To: MinorVersion{3, 5}, NoAuth: true, // the log entries of authentication have another format
		Fit:  Version{3, 5, 3}, // Documentation/postmortems/v3.5-data-inconsistency.md
		Gone: []string{"debug", "log-output", "log-package-levels", "next-cluster-version-compatible", "experimental-backend-bbolt-freelist-type"},
	},
	{
		// Least is the minimum in etcd's upgrade guide. After an upgrade from a patch before 3.5.20 or 3.5.24 promoted
		// learners are learners again in 3.6, and after one from a patch before 3.5.26 removed members come back
		// (etcd.io/blog/2025: upgrade_from_3.5_to_3.6_issue, its followup, zombie_members_upgrade).
		From: MinorVersion{3, 5}, To: MinorVersion{3, 6}, Least: Version{3, 5, 32}, NoV2: true,
		Why:  "members that were removed may come back",
		Gone: []string{"enable-v2", "experimental-enable-v2v3", "proxy*"},
		// The entries are reads of the v2 store, which 3.3 and 3.4 write for each request to their /health (seen on
		// 3.4.23 -> 3.5.35 -> 3.6.16: "detected disallowed v2 WAL"; etcd issues 20809 and 20870).
		NewLog: true,
	},
	{
		From: MinorVersion{3, 6}, To: MinorVersion{3, 7}, Least: Version{3, 6, 11}, Why: "required by etcd's upgrade guide",
		Gone: []string{"discovery", "discovery-proxy", "experimental-*"},
		// The entries are the requests with which servers up to 3.5 publish themselves and the version (seen on 3.5.35
		// -> 3.6.16 -> 3.7.3: "unmarshal should never fail", server/etcdserver/apply.go). 3.7.4 ignores them (seen on
		// 3.5.36 -> 3.6.17 -> 3.7.4: "dropping legacy v2 WAL request"). The snapshot is taken for 3.7.4 as well,
		// because an older 3.7 may be installed later.
		NewLog: true,
	},
}

// UpgradeStepFrom returns the step from a minor to the next, if there is one.
func UpgradeStepFrom(m MinorVersion) (UpgradeStep, bool) {
	i := slices.IndexFunc(upgradeSteps, func(s UpgradeStep) bool { return s.From == m })
	if i < 0 {
		return UpgradeStep{}, false
	}
	return upgradeSteps[i], true
}

// UpgradeSteps lists the steps from one minor to another, in order. The list is empty if there is no upgrade path.
func UpgradeSteps(from, to MinorVersion) []UpgradeStep {
	var steps []UpgradeStep
	for at := from; at.Less(to); {
		step, ok := UpgradeStepFrom(at)
		if !ok || to.Less(step.To) {
			return nil
		}
		steps, at = append(steps, step), step.To
	}
	return steps
}

// stepBetween returns the step of an upgrade. It returns the zero value for a downgrade, and for a change of the patch
// only.
func stepBetween(from, to MinorVersion) UpgradeStep {
	if step, _ := UpgradeStepFrom(from); step.To == to {
		return step
	}
	return UpgradeStep{}
}

// Takes reports whether a member may run a version while another member makes this step. It only checks patches of
// From. Members with another minor, or an unknown version, are checked elsewhere.
func (s *UpgradeStep) Takes(v Version) bool { return v.MinorOf() != s.From || !v.Less(s.Least) }

// Drops reports whether the servers after this step reject a flag. The name has no hyphens in front.
func (s *UpgradeStep) Drops(flag string) bool {
	return slices.ContainsFunc(s.Gone, func(gone string) bool {
		rest, wild := strings.CutSuffix(gone, "*")
		return flag == gone || wild && strings.HasPrefix(flag, rest)
	})
}

// tooOld names a member that blocks the step, and how to fix that. A member that does not answer has no version, and is
// not checked: when it comes back, the remaining upgrades wait for it.
func (s *UpgradeStep) tooOld(members []Member) string {
	for i := range members {
		if m := &members[i]; !s.Takes(m.Version) {
			return fmt.Sprintf("member %s runs etcd %s, but the upgrade to %s requires %s or a later %s on every member (%s): install it in its --etcd-dir",
				m.Key(), m.Version, s.To, s.Least, s.From, s.Why)
		}
	}
	return ""
}
