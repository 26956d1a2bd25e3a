package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// TestStatus_ShowsHealthOfRealCluster checks the status, probes and metrics of three daemons with real servers: while the cluster is healthy,
// while one server is stopped, and after its restart.
func TestStatus_ShowsHealthOfRealCluster(t *testing.T) {
	t.Parallel()
	servers := ownServers(t, rigtest.Etcd(t))
	ctx, cancel := context.WithTimeout(t.Context(), hang)
	defer cancel()
	r, view := rigtest.Start(ctx, t, rig.Options{EtcdDir: servers, EtcdVersion: "3.7"}, 3)
	leader, _ := view.Leader()
	follower, _ := view.Follower()
	for _, i := range view.InService() {
		eventually(ctx, t, func() error { return checkReady(ctx, &i) })
		eventually(ctx, t, func() error { return surveyIs(ctx, t, &i, cli.ExitOK, view, &leader) })
	}

	dead := filepath.Join(servers, "3.7", "etcd")
	if err := os.Rename(dead, dead+".away"); err != nil { // otherwise the daemon restarts etcd before the test sees the failure
		t.Fatal(err)
	}
	if _, err := r.KillEtcd(ctx, follower.ID); err != nil {
		t.Fatal(err)
	}
	eventually(ctx, t, func() error { return checkNotReady(ctx, &follower, "etcd is not running") })
	eventually(ctx, t, func() error { return checkReady(ctx, &leader) })
	for _, i := range []*clusterview.Instance{&leader, &follower} {
		eventually(ctx, t, func() error {
			return surveySays(ctx, t, i, "member "+follower.ID+" is not healthy", follower.ID+" is not ready")
		})
	}

	if err := os.Rename(dead+".away", dead); err != nil {
		t.Fatal(err)
	}
	eventually(ctx, t, func() error { return checkReady(ctx, &follower) })
	eventually(ctx, t, func() error { return surveyIs(ctx, t, &follower, cli.ExitOK, view, &leader) })
}

// ownServers returns a directory of servers that a test may change.
func ownServers(t *testing.T, dir string) string {
	t.Helper()
	own := t.TempDir()
	if err := os.Mkdir(filepath.Join(own, "3.7"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(filepath.Join(dir, "3.7", "etcd"), filepath.Join(own, "3.7", "etcd")); err != nil {
		t.Fatal(err)
	}
	return own
}

// fetch requests a path from the daemon of an instance.
func fetch(ctx context.Context, i *clusterview.Instance, path string) (code int, text string, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+rig.StatusAddress(i)+path, nil)
	if err != nil {
		return 0, "", err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return response.StatusCode, string(body), err
}

// checkStatus checks the probes, the metrics and the page of a daemon.
func checkStatus(ctx context.Context, i *clusterview.Instance, ready int, why, metric string) error {
	for path, want := range map[string]struct {
		code int
		says string
	}{"/healthz": {http.StatusOK, "ok"}, "/readyz": {ready, why}, "/metrics": {http.StatusOK, metric}, "/": {http.StatusOK, "<svg"}} {
		code, text, err := fetch(ctx, i, path)
		if err != nil {
			return err
		}
		if code != want.code || !strings.Contains(text, want.says) {
			return fmt.Errorf("%s: %s returns status %d, want %d and %q:\n%s", i.ID, path, code, want.code, want.says, text)
		}
	}
	return nil
}

func checkReady(ctx context.Context, i *clusterview.Instance) error {
	return checkStatus(ctx, i, http.StatusOK, "ok", "\netcd_appliance_ready 1\n")
}

func checkNotReady(ctx context.Context, i *clusterview.Instance, why string) error {
	return checkStatus(ctx, i, http.StatusServiceUnavailable, why, "\netcd_appliance_ready 0\n")
}

// survey runs the command status on an instance.
func survey(ctx context.Context, t *testing.T, i *clusterview.Instance) (code int, v *clusterStatus, err error) {
	var out, complaints bytes.Buffer
	cmd := exec.CommandContext(ctx, rigtest.Daemon(t), "status", "--json", "--status-address", rig.StatusAddress(i))
	cmd.Env, cmd.Stdout, cmd.Stderr = []string{"AWS_EC2_METADATA_DISABLED=true"}, &out, &complaints
	ended := cmd.Run()
	v = &clusterStatus{}
	if err := json.Unmarshal(out.Bytes(), v); err != nil {
		return 0, v, fmt.Errorf("%w: %s%s", errors.Join(ended, err), &out, &complaints)
	}
	return cmd.ProcessState.ExitCode(), v, nil
}

// surveyIs compares the output of status with the view of the cluster from outside.
func surveyIs(ctx context.Context, t *testing.T, i *clusterview.Instance, code int, view *clusterview.View, leader *clusterview.Instance) error {
	got, v, err := survey(ctx, t, i)
	if err != nil {
		return err
	}
	if got != code || v.Here.Instance != i.ID || v.Here.Zone != i.Zone || len(v.Members) != view.Desired || v.Here.Upgrade.Known != "yes" || v.Here.Upgrade.Lock != nil {
		return fmt.Errorf("%s: code %d, %d members, problems %q", i.ID, got, len(v.Members), v.Problems)
	}
	if d := v.Here.Database; d == nil || d.Size < 16<<10 || d.InUse > d.Size || d.Quota < 2<<30 || v.Here.Disk == nil {
		return fmt.Errorf("%s: database %+v, disk %+v", i.ID, d, v.Here.Disk)
	}
	for _, m := range v.Members {
		seen, ok := view.Instance(m.Instance)
		role := "follower"
		if seen.ID == leader.ID {
			role = "leader"
		}
		want := memberStatus{Here: seen.ID == i.ID}
		want.ID, want.Instance, want.Address, want.ClientURL = fmt.Sprintf("%x", seen.Etcd.MemberID), seen.ID, seen.Address, seen.Etcd.URL
		want.Zone, want.Role, want.Health, want.Version = seen.Zone, role, "yes", seen.Etcd.Version
		if !ok || m != want {
			return fmt.Errorf("%s shows member %+v, want %+v", i.ID, m, want)
		}
	}
	for _, a := range v.Others {
		if a.Status == nil {
			return errors.New(a.Instance + " does not respond: " + a.Error)
		}
	}
	return nil
}

// surveySays checks that status exits with a failure and shows one of these problems.
func surveySays(ctx context.Context, t *testing.T, i *clusterview.Instance, problems ...string) error {
	code, v, err := survey(ctx, t, i)
	if err != nil {
		return err
	}
	for _, p := range v.Problems {
		for _, want := range problems {
			if code == cli.ExitFailure && strings.HasPrefix(p, want) {
				return nil
			}
		}
	}
	return fmt.Errorf("%s: code %d, problems %q, want one of %q", i.ID, code, v.Problems, problems)
}
