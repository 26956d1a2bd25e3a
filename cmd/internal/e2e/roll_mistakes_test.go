package e2e

import (
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// rollMistakes has a plausible wrong value for each flag of roll, and what it prints as it refuses.
var rollMistakes = map[string]string{
	"--to=3.9":                       "has etcd .*, and not 3.9",
	"--to=3,7":                       "is not a version",
	"--group=release-etcd":           "there is no auto-scaling group",
	"--hosted-zone=example.com":      "cannot observe|claim is not found",
	"--bucket=no-claims":             "cannot observe|claim is not found",
	"--cluster-name=prod":            "cannot observe|claim is not found",
	"--client-port=2380":             "cannot observe",
	"--address=internal":             "use private or public",
	"--authority-key=alias/etcd-no":  "alias/etcd-no",
	"--cert-file=/no/client.pem":     "client.pem|key-file",
	"--key-file=/no/client.key":      "client.key|cert-file",
	"--trusted-ca-file=/no/ca.pem":   "ca.pem|trusted-ca-file",
	"--config=/no/config.yaml":       "config.yaml",
	"--profile=prdo":                 "prdo",
	"--region=eu-west-1":             "must exist in this region",
	"--also=eu-west-1":               "REGION=NAME",
	"--nameserver=127.0.0.1:1":       "cannot observe",
	"--step-timeout=15":              "with a unit",
	"--stack=prdo":                   "prdo",
	"--instance=i-0123456789abcdef0": "requires --stack",
}

// harmlessForRoll says why a wrong value of a flag does no harm.
var harmlessForRoll = map[string]string{
	"data-dir":         "it holds no member, so roll finds the cluster as it does on a laptop",
	"environment-file": "a missing file sets nothing, and a warning says so",
	"peer-port":        "the upgrade is the one that was asked for, and roll ends with the error that DNS has another port",
	"tls-server-name":  "with TLS no member can be observed, as with a wrong client port",
}

func TestRoll_RefusesMistakes(t *testing.T) {
	t.Parallel()
	ctx, r, _ := upgradeRigFrom(t, 3, rig.Options{EtcdDir: rigtest.Etcd(t), EtcdVersion: "3.6", Args: []string{"--tag-interval=1s"}})
	help, _ := rollCommand(ctx, t, r, "--help").CombinedOutput()
	flags := regexp.MustCompile(`(?m)^ +--([a-z-]+) \S`).FindAllStringSubmatch(string(help), -1)
	if len(flags) < 15 {
		t.Fatalf("the flags are not found in:\n%s", help)
	}
	for _, flag := range flags {
		hasRow := harmlessForRoll[flag[1]] != ""
		for mistake := range rollMistakes {
			hasRow = hasRow || strings.HasPrefix(mistake, "--"+flag[1]+"=")
		}
		if !hasRow {
			t.Errorf("the flag --%s has no row", flag[1])
		}
	}
	var commands sync.WaitGroup
	for mistake, want := range rollMistakes {
		commands.Go(func() {
			if out, err := rollCommand(ctx, t, r, "--to=3.7", mistake).CombinedOutput(); err == nil || !regexp.MustCompile(want).Match(out) {
				t.Errorf("%s: got %v, want an error with %s:\n%s", mistake, err, want, out)
			}
		})
	}
	commands.Wait()
	version := func() (tag string) {
		r.Cloud.Do(func(c *awsfake.Cloud) {
			g, _ := c.Group(r.Options().Group)
			for _, one := range g.Tags {
				if one.Key == "etcd-version" {
					tag = one.Value
				}
			}
		})
		return tag
	}
	if tag := version(); tag != "" {
		t.Fatalf("the group has the version %s", tag)
	}
	// An earlier release has set any version.
	for _, flag := range []string{"--to=3.9 --cancel", "--to=3.6"} {
		if err := r.Tag(ctx, "3.9"); err != nil {
			t.Fatal(err)
		}
		if out, err := rollCommand(ctx, t, r, strings.Fields(flag)...).CombinedOutput(); err != nil || version() != "3.6" {
			t.Errorf("%s: got %v and the version %s, want 3.6:\n%s", flag, err, version(), out)
		}
	}
}
