package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// TestStatus_ShowsHealthOfRealCluster checks the status, probes and metrics of three daemons with real servers: while the cluster is healthy,
// while one server is stopped, and after its restart.
func TestStatus_ShowsHealthOfRealCluster(t *testing.T) {
	t.Parallel()
	servers := ownServers(t, rigtest.Etcd(t))
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	r, view := rigtest.Start(ctx, t, rig.Options{EtcdDir: servers, EtcdVersion: "3.7"}, 3)
	leader, _ := view.Leader()
	follower, _ := view.Follower()
	for _, i := range view.InService() {
		eventually(ctx, t, func() error { return checkReady(ctx, &i) })
		eventually(ctx, t, func() error { return surveyIs(ctx, &i, cli.ExitOK, view, &leader) })
	}

	dead := filepath.Join(servers, "3.7", "etcd")
	if err := os.Rename(dead, dead+".away"); err != nil { // otherwise the daemon restarts etcd before the test sees the failure
		t.Fatal(err)
	}
	if _, err := r.KillEtcd(ctx, follower.ID); err != nil {
		t.Fatal(err)
	}
	eventually(ctx, t, func() error { return checkNotReady(ctx, &follower, "etcd does not run") })
	eventually(ctx, t, func() error { return checkReady(ctx, &leader) })
	for _, i := range []*clusterview.Instance{&leader, &follower} {
		eventually(ctx, t, func() error {
			return surveySays(ctx, i, "member "+follower.ID+" is not healthy", follower.ID+" is not ready")
		})
	}

	if err := os.Rename(dead+".away", dead); err != nil {
		t.Fatal(err)
	}
	eventually(ctx, t, func() error { return checkReady(ctx, &follower) })
	eventually(ctx, t, func() error { return surveyIs(ctx, &follower, cli.ExitOK, view, &leader) })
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

// eventually waits until a check passes.
func eventually(ctx context.Context, t *testing.T, check func() error) {
	t.Helper()
	limit := time.Now().Add(time.Minute)
	for {
		err := check()
		if err == nil {
			return
		}
		if ctx.Err() != nil || time.Now().After(limit) {
			t.Fatal(err)
		}
		time.Sleep(50 * time.Millisecond)
	}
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
func survey(ctx context.Context, i *clusterview.Instance) (code int, v *status.Survey, err error) {
	var out, complaints bytes.Buffer
	code = run(ctx, []string{"status", "--json", "--status-address", rig.StatusAddress(i)}, &out, &complaints)
	v = &status.Survey{}
	if err := json.Unmarshal(out.Bytes(), v); err != nil {
		return code, nil, fmt.Errorf("%w: %s%s", err, &out, &complaints)
	}
	return code, v, nil
}

// surveyIs compares the output of status with the view of the cluster from outside.
func surveyIs(ctx context.Context, i *clusterview.Instance, code int, view *clusterview.View, leader *clusterview.Instance) error {
	got, v, err := survey(ctx, i)
	if err != nil {
		return err
	}
	if got != code || v.Here.Instance != i.ID || v.Here.Zone != i.Zone || len(v.Members) != 3 || v.Here.Upgrade.Known.String() != "yes" || v.Here.Upgrade.Lock != nil {
		return fmt.Errorf("%s: code %d, %d members, problems %q", i.ID, got, len(v.Members), v.Problems)
	}
	if d := v.Here.Database; d == nil || d.Size < 16<<10 || d.InUse > d.Size || d.Quota < 2<<30 || v.Here.Disk == nil {
		return fmt.Errorf("%s: database %+v, disk %+v", i.ID, d, v.Here.Disk)
	}
	for _, m := range v.Members {
		seen, ok := view.Instance(m.Instance)
		role := status.Follower
		if seen.ID == leader.ID {
			role = status.Leader
		}
		want := status.Member{Here: seen.ID == i.ID}
		want.ID, want.Instance, want.Address, want.ClientURL = fmt.Sprintf("%x", seen.Etcd.MemberID), seen.ID, seen.Address, seen.Etcd.URL
		want.Zone, want.Role, want.Health, want.Version = seen.Zone, role, status.Fact{Is: states.Yes}, seen.Etcd.Version
		m.Applied, m.Lag, m.Speed = 0, nil, nil // they change all the time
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
func surveySays(ctx context.Context, i *clusterview.Instance, problems ...string) error {
	code, v, err := survey(ctx, i)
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
