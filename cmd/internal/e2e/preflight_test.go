package e2e

import (
	"encoding/json"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// preflightOn runs preflight with the configuration and the data of an instance's daemon, as on that instance.
func preflightOn(t *testing.T, r *rig.Rig, instance, to string, env ...string) (byName map[string]preflightCheck, code int) {
	t.Helper()
	disk := filepath.Join(r.Dir(), instance)
	cmd := exec.Command(rigtest.Daemon(t), "preflight", "--to", to, "--json", "--nameserver", r.Cloud.DNS(), "--etcd-dir", r.Options().EtcdDir,
		"--config", filepath.Join(disk, "appliance.yaml"), "--data-dir", filepath.Join(disk, "data"))
	cmd.Env = append(append(operatorEnv(r), "ETCD_APPLIANCE_HOSTED_ZONE="+r.Options().Zone), env...)
	out, err := cmd.Output()
	if code = cmd.ProcessState.ExitCode(); code != 0 && code != cli.ExitFailure {
		t.Fatalf("preflight: %v", err)
	}
	var checks []preflightCheck
	if err := json.Unmarshal(out, &checks); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	byName = map[string]preflightCheck{}
	for _, c := range checks {
		byName[c.What] = c
	}
	return byName, code
}

// A new cluster on 3.5 passes all checks, except with a flag that 3.7 does not have, or with a target that no upgrade reaches. Afterwards
// the cluster is upgraded to 3.7 without a pause, which shows that preflight changes nothing. By hand that would crash 3.7, which cannot
// read the entries that 3.5 wrote to the raft log: between the steps every member needs a snapshot.
func TestPreflight_FindsRemovedFlagsAndUnreachableTargets(t *testing.T) {
	t.Parallel()
	servers := rigtest.Etcd(t)
	ctx, r, w := upgradeRigFrom(t, 3, rig.Options{EtcdDir: servers, EtcdVersion: "3.5"})
	instance := r.Latest().InService()[0]
	checks, code := preflightOn(t, r, instance.ID, "3.7")
	for name, c := range checks {
		// The check of the v2 data needs a snapshot, and etcd writes the first one after 5000 entries.
		if young := name == "v2 data" && c.Status == warn; c.Status != pass && !young {
			t.Errorf("healthy cluster: %s", c)
		}
	}
	if code != 0 || len(checks) != 24 {
		t.Errorf("exit code %d, want 0; %d checks, want 24", code, len(checks))
	}
	checks, code = preflightOn(t, r, instance.ID, "3.8", "ETCD_APPLIANCE_ETCD_ARG=--experimental-corrupt-check-time=1h")
	if c := checks["upgrade path"]; code != cli.ExitFailure || c.Status != fail {
		t.Errorf("code %d: %s", code, c)
	}
	checks, code = preflightOn(t, r, instance.ID, "3.7", "ETCD_APPLIANCE_ETCD_ARG=--experimental-corrupt-check-time=1h", "ETCD_APPLIANCE_ARCHIVE=s3://missing/prod")
	if c := checks["flags of 3.7"]; code != cli.ExitFailure || c.Status != fail || checks["flags of 3.6"].Status != pass {
		t.Errorf("code %d: %s", code, c)
	}
	if c := checks["archive"]; c.Status != fail || c.Fix != "create the bucket, or correct its name" {
		t.Errorf("an archive without a bucket: %s", c)
	}
	began := time.Now()
	if err := r.Edit("3.7"); err != nil { // the daemons must detect the change themselves
		t.Fatal(err)
	}
	holds(ctx, t, r, w, "3.7", began)
	neverHalted(t, r)
}

// etcd 3.6 would not start with a key in the v2 store of a 3.5 cluster. With authentication, the daemon could not acquire locks.
func TestPreflight_FindsV2KeysAndAuthentication(t *testing.T) {
	t.Parallel()
	servers := rigtest.Etcd(t)
	_, r, _ := upgradeRigFrom(t, 3, rig.Options{
		EtcdDir: servers, EtcdVersion: "3.5", Args: []string{"--etcd-arg=--enable-v2=true", "--snapshot-count=50"},
		Without: rig.Without{TLS: "with its certificate a daemon is the user root, and authentication is no obstacle"},
	})
	instance := r.Latest().InService()[0]
	for status := warn; status == warn; time.Sleep(50 * time.Millisecond) { // until there is a snapshot
		checks, _ := preflightOn(t, r, instance.ID, "3.6")
		c := checks["v2 data"]
		if status = c.Status; status == fail || status == pass && !strings.Contains(c.Saw, "newest snapshot") {
			t.Errorf("before the first v2 key: %s", c)
		}
	}
	answer, err := http.DefaultClient.Do(put(t, "http://"+instance.Address+":2379/v2/keys/foo", "value=bar"))
	if err != nil || answer.StatusCode != http.StatusCreated {
		t.Fatalf("%v: %v", answer, err)
	}
	_ = answer.Body.Close()
	checks, code := preflightOn(t, r, instance.ID, "3.6")
	if c := checks["v2 data"]; code != cli.ExitFailure || c.Status != fail || !strings.Contains(c.Saw, "has keys in the v2 store") {
		t.Errorf("code %d: %s", code, c)
	}
	if c := checks["authentication"]; c.Status != pass {
		t.Error(c)
	}
	for _, line := range []string{"user add root:secret", "user grant-role root root", "auth enable"} {
		args := append([]string{"--endpoints", "http://" + instance.Address + ":2379"}, strings.Fields(line)...)
		if out, err := exec.Command(filepath.Join(servers, "bin", "etcdctl"), args...).CombinedOutput(); err != nil {
			t.Fatalf("etcdctl %s: %v: %s", line, err, out)
		}
	}
	checks, _ = preflightOn(t, r, instance.ID, "3.6")
	if c := checks["authentication"]; c.Status != fail {
		t.Errorf("with authentication: %v", checks)
	}
}

// preflightAt23 checks a 2.3 cluster, which only has the v2 API: without authentication, with it, and without it again.
func preflightAt23(t *testing.T, r *rig.Rig) {
	t.Helper()
	instance := r.Latest().InService()[0]
	passes := func() {
		t.Helper()
		checks, code := preflightOn(t, r, instance.ID, "3.0")
		for _, c := range checks {
			if c.Status != pass {
				t.Errorf("healthy cluster: %s", c)
			}
		}
		if c := checks["upgrade path"]; code != 0 || len(checks) != 17 || c.Saw != "2.3 > 3.0, one minor version at a time" {
			t.Errorf("code %d, %d checks, %s", code, len(checks), c)
		}
	}
	passes()
	auth := "http://" + instance.Address + ":2379/v2/auth/"
	users := func(method, path, body string, want int) {
		t.Helper()
		request := put(t, auth+path, body)
		request.Method = method
		if method == http.MethodDelete {
			request.SetBasicAuth("root", "secret")
		}
		answer, err := http.DefaultClient.Do(request)
		if err != nil || answer.StatusCode != want {
			t.Fatalf("%s %s: %v: %v", method, path, answer, err)
		}
		_ = answer.Body.Close()
	}
	users(http.MethodPut, "users/root", `{"user":"root","password":"secret"}`, http.StatusCreated)
	users(http.MethodPut, "enable", "", http.StatusOK)
	if checks, code := preflightOn(t, r, instance.ID, "3.0"); code != cli.ExitFailure || checks["authentication"].Status != fail {
		t.Errorf("with authentication: exit code %d, %v", code, checks)
	}
	users(http.MethodDelete, "enable", "", http.StatusOK)
	passes()
}

// preflightAt30 checks the same cluster after its upgrade to 3.0. preflight reads its locks with both APIs, and everything else with v3.
// Only the next server is missing.
func preflightAt30(t *testing.T, r *rig.Rig) {
	t.Helper()
	checks, code := preflightOn(t, r, r.Latest().InService()[0].ID, "3.1")
	for name, c := range checks {
		if (c.Status == pass) != (name != "server 3.1") {
			t.Error(c)
		}
	}
	if c := checks["version"]; code != cli.ExitFailure || len(checks) != 17 || c.Saw != "the cluster version is 3.0" {
		t.Errorf("code %d, %d checks, %s", code, len(checks), c)
	}
}

func put(t *testing.T, to, body string) *http.Request {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPut, to, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	return request
}
