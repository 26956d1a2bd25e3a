package fault

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// portPoints are the points that the ports of sim/check, or the calls to AWS, give the commands.
var portPoints = map[string][]string{
	"start etcd":                        {"StartEtcd"},
	"stop etcd":                         {"StopEtcd", "StopForUpgrade"},
	"set data aside":                    {"SetAsideData"},
	"delete what was set aside":         {"ReviewData"},
	"record joined":                     {"RecordJoined"},
	"restore data":                      {"RestoreData"},
	"hold lock":                         {"HoldJoinLock"},
	"release lock":                      {"ReleaseJoinLock"},
	"add member":                        {"AddMember"},
	"update member":                     {"UpdateMember"},
	"promote member":                    {"PromoteMember"},
	"remove member":                     {"RemoveMember"},
	"move leader":                       {"MoveLeader"},
	"take " + effects.UpgradeLockKey:    {"HoldUpgradeLock"},
	"release " + effects.UpgradeLockKey: {"ReleaseUpgradeLock"},
	"take " + effects.UpgradeHaltKey:    {"HaltUpgrade"},
	"take " + effects.HistoryKey:        {"RecordHistory"},
	"take " + effects.MigrationKey:      {"RecordMigration"},
	"advance log":                       {"AdvanceLog"},
	"compact":                           {"Compact"},
	"defragment":                        {"Defragment"},
	"disarm":                            {"Disarm"},
	"raise alarm":                       {"RaiseCorrupt"},
	"enable authentication":             {"EnableAuth"},
	"change users":                      {"RepairAccess", "LimitApplication"},
	"write receipt":                     {"ConfirmEpoch"},
	"record certificates":               {"RecordCertificates"},
	putRemoval:                          {"ArchiveRemovals"},
	putVolumes:                          {"RecordVolumes"},
	putFinalState:                       {"RecordFinalState"},
	putNotice:                           {"NoteEarlierData", "CheckLosses"},
	"ChangeResourceRecordSets":          {"CreateClaim", "UpdateClaim", "PublishDNS"},
	"RecordLifecycleActionHeartbeat":    {"HookHeartbeat"},
	"CompleteLifecycleAction":           {"CompleteHook", "AbandonLaunch"},
	"RebootInstances":                   {"RebootInstances"},
	"SetInstanceHealth":                 {"ReplaceInstance"},
	"AuthorizeSecurityGroupIngress":     {"AuthorizePeers"},
	"RevokeSecurityGroupIngress":        {"RevokePeers"},
}

// onlyRead are the commands that change nothing, so a fault at any of their calls stands for all.
var onlyRead = []string{"ConsultArchive", "CacheDatabase", "CompareData", "CompareCopy"}

func TestCommands_HaveAPoint(t *testing.T) {
	points := map[string]string{}
	for site, names := range portPoints {
		for _, name := range names {
			points[name] = site
		}
	}
	for _, c := range states.Commands() {
		name := strings.TrimPrefix(fmt.Sprintf("%T", c), "states.")
		if site := cmp.Or(localPoint(c), points[name]); !IsCommand(site) && !slices.Contains(onlyRead, name) {
			t.Errorf("no fault strikes %s at %q: add a point to localPoint, or to a port and commands", name, site)
		}
	}
}
