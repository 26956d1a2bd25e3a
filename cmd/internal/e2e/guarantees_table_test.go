package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// proof names what shows that a row of docs/guarantees.md holds.
type proof struct {
	scenarios string   // in sim/scenario/testdata, with spaces between them
	tests     []string // with real servers, here or on booted machines
}

var proofs = map[string]proof{
	"A daemon crashes":              {"crash_every_command daemon_gone", []string{"TestCluster/daemon is killed", "TestGuarantees_HoldUnderSilentFaults/frozen daemon"}},
	"The leader cannot reach AWS":   {"archive_leader_cut_off archive_two_cut_off", []string{"TestLeadership_MovesFromLeaderThatCannotArchive"}},
	"Upgrade, refresh or migration": {"upgrade refresh migrate", []string{"TestLife/upgrade", "TestUpgrade_FinishesByInstanceRefresh", "TestMigrate_In"}},
	"An update has a wrong setting": {"refresh_harmful", []string{"TestWalk/rollback", "TestMistakes/a plain update is rolled back by AWS"}},
	"One etcd, instance or availability zone fails": {
		"etcd_crash replace_leader zone_lost detached_stopped", []string{"TestLife/replace", "TestClients/silent death", "TestCluster/one reboots"},
	},
	"One member is partitioned or frozen, or its disk stalls": {
		"partition disk_stalls stalled_member hung_leader upgrade_holder_cut_off", []string{"TestClients/partition", "TestClients/frozen", "TestHungInstance_IsReplaced"},
	},
	"One member's data is corrupt": {
		"data_differs data_differs_replaced", []string{"TestGuarantees_HoldUnderSilentFaults/damaged leader", "TestGuarantees_HoldUnderSilentFaults/damaged survivor"},
	},
	"The database is full": {"full_of_history full_one_delete", []string{"TestDatabase_RecoversWhenFull", "TestDatabase_IsWritableAfterOneDelete"}},
	"Auto Scaling, EC2, Route53 or S3 APIs fail": {
		"outage join_in_outages archive_stalls", []string{"TestOutage_NewInstanceJoinsOrReportsTheCause", "TestCluster/one is isolated from AWS"},
	},
	"KMS fails":                             {"kms_outage launches_fail", []string{"TestAuthority_ClusterSurvivesOutageOfKMS"}},
	"A majority is down, with intact disks": {"reboot_all hung_majority", []string{"TestCluster/all reboot", "TestVolume/volumes of a lost majority return"}},
	"A majority is terminated":              {"recover recover_archived recover_beside_learner", []string{"TestLife/recover", "TestRecover_BesideLearnerThatLoads", "TestRecover_DaemonStopsNoMemberBeforeItHasStaged"}},
	"A majority hangs, and fails EC2's status checks": {
		"hung_majority hung_all", []string{"TestHungMajority_ReturnsAfterOneReboot"},
	},
	"A majority fails EC2's status checks, but serves behind a partition": {
		"serving_majority", []string{"TestCutOffMajority_KeepsItsInstancesAndWrites"},
	},
	"Most or all hosts are dead":    {"dead_majority dead_all", []string{"TestDeadMajority_IsAbandonedWithOneCommand"}},
	"All instances are terminated":  {"loss_restored", []string{"TestLife/total-loss"}},
	"The group scales to zero":      {"zero_restored", []string{"TestArchive_KeepsEveryWriteOfGroupScaledToZero"}},
	"Keys are deleted by mistake":   {"revert restore_running", []string{"TestLife/revert", "TestLife/restore"}},
	"The region or account is lost": {"fail_over", []string{"TestDocs_SurvivesLostRegion"}},
}

func TestGuarantees_EachRowIsProven(t *testing.T) {
	rows := guaranteedRows(strings.Split(readPage(t, "guarantees.md"), "\n## ")[0])
	if len(rows) != len(proofs) {
		t.Errorf("the table has %d rows, and there are proofs of %d", len(rows), len(proofs))
	}
	sources := readAll(t, "*_test.go", checkout+"/sim/localcloud/machine/*_test.go")
	skipped := strings.Fields(readAll(t, checkout+"/.ci/skips.txt"))
	for _, row := range rows {
		p := proofs[row]
		if p.scenarios == "" || len(p.tests) == 0 {
			t.Errorf("%q needs a scenario, and a test with real servers", row)
		}
		for name := range strings.FieldsSeq(p.scenarios) {
			if _, err := os.Stat(checkout + "/sim/scenario/testdata/" + name + ".txt"); err != nil {
				t.Errorf("%q: %v", row, err)
			}
		}
		for _, name := range p.tests {
			test, step, hasStep := strings.Cut(name, "/")
			if !strings.Contains(sources, "func "+test+"(") || hasStep && !strings.Contains(sources, `{"`+step+`",`) {
				t.Errorf("%q: there is no test %s", row, name)
			}
			if slices.Contains(skipped, test) || slices.Contains(skipped, strings.ReplaceAll(name, " ", "_")) {
				t.Errorf("%q: %s may be skipped", row, name)
			}
		}
	}
}

// guaranteedRows returns the first column of the table, without its header and its links.
func guaranteedRows(page string) (rows []string) {
	link := regexp.MustCompile(`\[([^]]*)]\([^)]*\)`)
	for _, m := range regexp.MustCompile(`(?m)^\| (.*?) \|`).FindAllStringSubmatch(page, -1) {
		rows = append(rows, link.ReplaceAllString(m[1], "$1"))
	}
	return rows[1:]
}

func readAll(t *testing.T, patterns ...string) string {
	t.Helper()
	var all strings.Builder
	for _, pattern := range patterns {
		files, _ := filepath.Glob(pattern) // it is well-formed
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			all.Write(text)
		}
	}
	return all.String()
}
