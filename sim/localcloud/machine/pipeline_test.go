package machine_test

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/iamtest"
)

// pausing stands in for the program. It reports each command on descriptor 3, and waits for a line
// on descriptor 4, so that the test can look at the cluster between two commands of the script. It
// adds [unprinted] to the file.
const pausing = `#!/bin/bash
echo "$*" >&3 && read -r <&4
grep -q ^release: prod.yaml || cat >>prod.yaml <<EOF
release: %s
env: {ETCD_APPLIANCE_DNS_TTL: 2s, ETCD_APPLIANCE_DNS_PROPAGATION: 0s}
EOF
exec %s "$@" 3>&- 4<&-
`

// TestPipeline runs the script of the manual in a new account, from a laptop without a route.
func TestPipeline(t *testing.T) {
	if !alone(t) {
		return
	}
	u := user{laptopOf(t, &cluster{name: "prod", stopWatching: func() {}})}
	u.caller = "admin@pipeline"
	cloud.Record()
	cloud.SetAccount(localcloud.NewAccount)
	u.types(t, "", 1, `"causes".*free plan.*5 vCPUs`, "create prod --yes --json"+unprinted())
	cloud.SetAccount(localcloud.Account{CPUQuota: 16, LacksLinkedRole: true})

	f := &filed{user: u, log: filepath.Join(t.TempDir(), "job.log")}
	before := map[string]func(*testing.T){
		"etcdctl prod put":                     u.hearsAlarms,
		"apply prod.yaml --dry-run":            f.startsWriter,
		"apply prod.yaml --json":               f.changesByHand,
		"apply prod.yaml --yes --json --prune": f.isRepaired,
		"rekey prod --yes": func(t *testing.T) {
			f.isPruned(t)
			f.exports(t)
			f.losesNothing(t)
			u.interruptsRekey(t)
		},
		"cert prod":              u.seesWhoHasNotRenewed,
		"create staging":         u.addsPassword,
		"delete staging --purge": u.inspectsCopy,
	}
	u.runsScript(t, f.log, func(line string) {
		for start, check := range before {
			if strings.HasPrefix(line, start) {
				check(t)
				delete(before, start)
			}
		}
	})
	for start := range before {
		t.Errorf("the script has no command %s", start)
	}

	keys := slices.DeleteFunc(cloud.Inventory(), func(line string) bool { return !strings.HasPrefix(line, "key ") })
	if pending := strings.Count(strings.Join(keys, "\n"), "pending deletion"); len(keys) != 3 || pending != 2 {
		t.Errorf("the keys are %q, want the closed one, and the two that the purges have deleted", keys)
	}
	policy := joinPolicies(t, operatorPolicy(t, "prod"), operatorPolicy(t, "staging"))
	iamtest.Allows(t, "the operator", policy, cloud.TakeRequests(u.caller),
		"freetier:GetAccountPlanState", "servicequotas:GetServiceQuota", "iam:CreateServiceLinkedRole", "kms:CreateKey", "sns:GetTopicAttributes")
	iamtest.Allows(t, "the instances", cloud.Stacks().PolicyOf("prod"), cloud.TakeRequests(u.group()), "kms:Sign")
}

// runsScript calls before with the arguments of each command.
func (u user) runsScript(t *testing.T, logFile string, before func(line string)) {
	script := regexp.MustCompile("(?s)```sh TestPipeline\n(.*?)```").FindStringSubmatch(readPage(t, manual+"scripts.md"))[1]
	inNetwork, program := u.program[:len(u.program)-1], u.program[len(u.program)-1]
	bin := t.TempDir()
	lines, report, reportErr := os.Pipe()
	waits, proceed, proceedErr := os.Pipe()
	if err := errors.Join(reportErr, proceedErr, os.WriteFile(filepath.Join(bin, "etcd-appliance"), fmt.Appendf(nil, pausing, release, program), 0o700)); err != nil {
		t.Fatal(err)
	}
	shell := exec.CommandContext(t.Context(), inNetwork[0], slices.Concat(inNetwork[1:], []string{"bash", "-x", "-c", script})...)
	shell.Dir = u.dir
	shell.Env = append(u.command(t.Context()).Env, "PATH="+bin+":"+os.Getenv("PATH"))
	shell.ExtraFiles = []*os.File{report, waits}
	jobLog, err := os.Create(logFile)
	if err != nil {
		t.Fatal(err)
	}
	defer jobLog.Close()
	shell.Stdout = io.MultiWriter(t.Output(), jobLog)
	shell.Stderr = shell.Stdout
	if err := errors.Join(shell.Start(), report.Close(), waits.Close()); err != nil {
		t.Fatal(err)
	}
	for commands := bufio.NewScanner(lines); commands.Scan(); {
		before(commands.Text())
		if _, err := io.WriteString(proceed, "\n"); err != nil {
			t.Fatal(err)
		}
	}
	if err := shell.Wait(); err != nil {
		t.Fatal(err)
	}
}

func (u user) hearsAlarms(t *testing.T) {
	u.awaits(t, allHealthy)
	u.types(t, "", 0, "the alarms reach nobody, because their subscription is not confirmed", "status prod")
	cloud.ConfirmSubscriptions()
	if out := u.types(t, "", 0, "^Healthy", "status prod"); strings.Contains(out, "nobody") {
		t.Error("the note stays after the confirmation")
	}
}

// interruptsRekey leaves a key that the script's command must continue with.
func (u user) interruptsRekey(t *testing.T) {
	u.types(t, "", 0, `"dry_run": true.*"kind": "ca_key".*"name": "alias/etcd-prod"`, "rekey prod --json")
	u.signalAt(t, "tags are set", os.Kill, "rekey", "prod", "--yes")
}

func (u user) seesWhoHasNotRenewed(t *testing.T) {
	u.types(t, "", 1, "app loses access.*nothing was changed", "rekey prod --close-old --yes")
	u.types(t, "", 0, `not renewed with \w+ yet: app`, "status prod")
}

func (u user) addsPassword(t *testing.T) {
	u.types(t, "", 0, "User legacy created", "etcdctl prod --yes user add legacy:secret")
}

func (u user) inspectsCopy(t *testing.T) {
	u.types(t, "", 0, "\nroot\n$", "etcdctl staging user list")
	u.types(t, "", 0, "Manager\n_etcd-appliance/imported\n$", "etcdctl staging role list") // the copy's own leader has added it
	u.types(t, "", 0, "Authentication Status: true", "etcdctl staging auth status")
	u.types(t, "", 0, "The user app may read and write", "admit staging app --prefix /app/ --dir staging")
	tags := cloud.Stacks().RoleTagsOf
	const archiveTag = "aws:PrincipalTag/etcd-appliance:archive"
	for name, want := range map[string]string{"prod": "ExplicitlyDenied", "staging": "Allowed"} {
		read := localcloud.Request{Action: "s3:GetObject", Resource: fmt.Sprint("arn:aws:s3:::", tags(name)[archiveTag], "snapshot/1"), Context: tags("staging")}
		if got := iamtest.Evaluate(t, cloud.Stacks().PolicyOf("staging"), []localcloud.Request{read})[0]; got != want {
			t.Errorf("the copy's instances read %s: %s, want %s", read.Resource, got, want)
		}
	}
}

func joinPolicies(t *testing.T, policies ...string) string {
	t.Helper()
	var all []any
	for _, text := range policies {
		var one struct{ Statement []any }
		if err := json.Unmarshal([]byte(text), &one); err != nil {
			t.Fatal(err)
		}
		all = append(all, one.Statement...)
	}
	joined, _ := json.Marshal(map[string]any{"Version": "2012-10-17", "Statement": all}) // it was JSON
	return string(joined)
}
