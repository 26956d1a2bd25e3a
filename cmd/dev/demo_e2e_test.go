package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

func TestDemo_PassesAllChecksAndStopsAllProcesses(t *testing.T) {
	t.Parallel()
	servers := rigtest.Etcd(t)
	c := rigtest.Run(t, rigtest.Dev(t), "demo", "--plain", "--daemon", rigtest.Daemon(t), "--etcd-dir", servers, "--etcd-version", "3.7")
	c.WaitEnd(t, cli.ExitOK)
	for _, want := range []string{"act 8 of 8 completed", "ok      every acknowledged key can be read", "All checks passed"} {
		if !strings.Contains(c.Output(), want) {
			t.Errorf("the output lacks %q", want)
		}
	}
	_, summary, _ := strings.Cut(c.Output(), "\n\n")
	t.Logf("\n%s", summary)
}

// An impatient user presses Ctrl-C twice.
func TestDemo_StopsAllProcessesWhenInterrupted(t *testing.T) {
	t.Parallel()
	servers := rigtest.Etcd(t)
	type interruption struct {
		when    string
		signals []os.Signal
	}
	twice, term := []os.Signal{os.Interrupt, os.Interrupt}, []os.Signal{syscall.SIGTERM}
	cases := []interruption{{"act 1 of", term}, {"act 3 of", twice}, {"act 1 of", twice}, {"act 3 of", term}}
	for _, tt := range cases {
		t.Run(fmt.Sprint(tt.when, tt.signals), func(t *testing.T) {
			c := rigtest.Run(t, rigtest.Dev(t), "demo", "--plain", "--daemon", rigtest.Daemon(t), "--etcd-dir", servers, "--etcd-version", "3.7")
			c.WaitOutput(t, tt.when)
			if len(c.Processes()) == 0 && tt.when != "act 1 of" {
				t.Error("no process is marked, so the test cannot find leftover processes")
			}
			for _, s := range tt.signals {
				_ = c.Process.Signal(s)
			}
			c.WaitEnd(t, cli.ExitFailure)
		})
	}
}

// etcd 2.3 has only the v2 API.
func TestCloud_ShowsCommandsForEtcd2(t *testing.T) {
	t.Parallel()
	servers := rigtest.Etcd(t)
	c := rigtest.Run(t, rigtest.Dev(t), "cloud", "--daemon", rigtest.Daemon(t), "--etcd-dir", servers, "--etcd-version", "2.3", "--no-tls")
	c.WaitOutput(t, "/v2/keys/hello")
	_ = c.Process.Signal(os.Interrupt)
	c.WaitEnd(t, cli.ExitOK)
}

// startCloud runs the command cloud until the test ends, and returns the commands that it prints.
func startCloud(t *testing.T, flags ...string) string {
	t.Helper()
	servers := rigtest.Etcd(t)
	for _, program := range []string{"aws", "dig"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("SKIPPED: the printed commands are not tested: %v", err)
		}
	}
	args := []string{"cloud", "--daemon", rigtest.Daemon(t), "--etcd-dir", servers}
	c := rigtest.Run(t, rigtest.Dev(t), append(args, flags...)...)
	t.Cleanup(func() {
		_ = c.Process.Signal(os.Interrupt)
		c.WaitEnd(t, cli.ExitOK)
	})
	c.WaitOutput(t, "tail -f")
	_, commands, _ := strings.Cut(c.Output(), "Commands to try:\n")
	commands, _, _ = strings.Cut(commands, "tail -f")
	return commands
}

// paste runs commands in a shell, and returns their output. The first failure fails the test.
func paste(t *testing.T, commands string) string {
	t.Helper()
	shell := exec.CommandContext(t.Context(), "sh", "-ec", commands)
	shell.Dir = t.TempDir()
	out, err := shell.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", commands, err, out)
	}
	return string(out)
}

func TestCloud_RunsTheDefaultStackAndPrintedCommandsWork(t *testing.T) {
	t.Parallel()
	before, faults, _ := strings.Cut(startCloud(t), "# Freeze")
	freeze, rest, _ := strings.Cut("# Freeze"+faults, "# Mark")
	_, frozen, _ := strings.Cut(freeze, "kill -STOP ")
	const states = `until ! ps -o stat= $pids | grep -qv T; do sleep 0.1; done
		ps -o state=,comm= $pids; kill -CONT $pids`
	out := paste(t, before+freeze+"pids="+frozen+states+"\n# Mark"+rest)
	for _, want := range []string{
		"https://127.", "may read and write /app/, and no other keys", "Archive       can be restored ", "T etcd\n", "T etcd-appliance\n",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("the output lacks %q:\n%s", want, out)
		}
	}
}

func TestCloud_PrintedEtcdCommandsWorkWithoutAnyPartOfTheStack(t *testing.T) {
	t.Parallel()
	commands := startCloud(t, "--size=1", "--no-tls", "--no-archive", "--no-hooks", "--no-maintenance-policy")
	_, commands, _ = strings.Cut(commands, "\n# etcd\n")
	commands, _, _ = strings.Cut(commands, "# Freeze")
	if out := paste(t, commands); strings.Contains(out, "https://127.") || strings.Contains(out, "can be restored") {
		t.Errorf("the cluster has TLS or an archive:\n%s", out)
	}
}

// It has no certificates that it reads again.
func TestCloud_RefusesToEncryptEtcd2(t *testing.T) {
	servers := rigtest.Etcd(t)
	c := rigtest.Run(t, rigtest.Dev(t), "cloud", "--daemon", rigtest.Daemon(t), "--etcd-dir", servers, "--etcd-version", "2.3")
	c.WaitEnd(t, cli.ExitUsage)
	if !strings.Contains(c.Output(), "--no-tls") {
		t.Errorf("no hint:\n%s", c.Output())
	}
}

func TestCloud_RunsWithoutInstances(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIPPED with -short: it builds the program")
	}
	c := rigtest.Run(t, rigtest.Dev(t), "cloud", "--no-instances")
	c.WaitOutput(t, "aws route53 list-resource-record-sets")
	_ = c.Process.Signal(os.Interrupt)
	c.WaitEnd(t, cli.ExitOK)
}
