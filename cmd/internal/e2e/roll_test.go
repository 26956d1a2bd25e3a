package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// rollCommand returns the command roll for the rig's cloud.
func rollCommand(ctx context.Context, t *testing.T, r *rig.Rig, args ...string) *exec.Cmd {
	t.Helper()
	o := r.Options()
	if o.Bucket != "" {
		args = append(args, "--bucket", o.Bucket)
	}
	args = append([]string{"roll", "--group", o.Group, "--hosted-zone", o.Zone, "--nameserver", r.Cloud.DNS(), "--yes"}, args...)
	cmd := exec.CommandContext(ctx, rigtest.Daemon(t), args...)
	cmd.Env = operatorEnv(r)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// roll replaces the instances by others with the next minor. It is interrupted after the first one, and started again.
func TestRoll_ContinuesReplacementAfterInterruption(t *testing.T) {
	t.Parallel()
	ctx, r, w := upgradeRig(t, rigtest.Etcd(t), "3.6")
	began := time.Now()
	if err := r.Configure("3.7"); err != nil {
		t.Fatal(err)
	}
	first := rollCommand(ctx, t, r, "--to", "3.7", "--replace")
	var out strings.Builder
	first.Stdout, first.Stderr = &out, &out
	if err := first.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := r.Wait(ctx, func(v *clusterview.View) error {
		if n := upgraded(v); n != 1 {
			return fmt.Errorf("%d members run 3.7", n)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	if err := first.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	var exit *exec.ExitError
	if err := first.Wait(); !errors.As(err, &exit) || exit.ExitCode() != cli.ExitFailure || !strings.Contains(out.String(), "interrupted") {
		t.Fatalf("%v\n%s", err, out.String())
	}
	t.Log("\n" + out.String())
	again, err := rollCommand(ctx, t, r, "--to", "3.7", "--replace").CombinedOutput()
	t.Log("\n" + string(again))
	if err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(out.String()+string(again), "terminating i-"); n != 3 && n != 4 { // roll may have terminated the second instance before the interruption
		t.Errorf("%d instances were terminated, want 3 or 4", n)
	}
	holds(ctx, t, r, w, "3.7", began)
}

func upgraded(v *clusterview.View) (n int) {
	for _, in := range v.InService() {
		if strings.HasPrefix(in.Etcd.Version, "3.7.") {
			n++
		}
	}
	return n
}

// The claim of the cluster is in a bucket. EC2 cannot describe one of the instances.
func TestRoll_UpgradesInPlaceOverTwoMinors(t *testing.T) {
	t.Parallel()
	ctx, r, w := upgradeRigFrom(t, 3, rig.Options{EtcdDir: rigtest.Etcd(t), EtcdVersion: "3.5", Bucket: "claims", Args: []string{"--tag-interval=1s"}})
	r.Cloud.Do(func(c *awsfake.Cloud) { c.DisruptZone(c.Instances()[0].Zone, time.Hour) })
	began := time.Now()
	out, err := rollCommand(ctx, t, r, "--to", "3.7").CombinedOutput()
	t.Log("\n" + string(out))
	if err != nil {
		t.Fatal(err)
	}
	holds(ctx, t, r, w, "3.7", began)
	if out, err := rollCommand(ctx, t, r, "--to", "3.6", "--replace").CombinedOutput(); err == nil || !strings.Contains(string(out), `tag etcd-version of group releaseetcd is "3.7"`) {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestRoll_StopsIfAnotherInstanceIsTerminated(t *testing.T) {
	t.Parallel()
	ctx, r, _ := upgradeRig(t, rigtest.Etcd(t), "3.6") // 3.6 is also configured for new instances, so that the roll makes no progress
	before, err := r.WaitDNS(ctx, 3)
	if err != nil {
		t.Fatal(err)
	}
	isNew := func(i clusterview.Instance) bool {
		_, known := before.Instance(i.ID)
		return !known
	}
	cmd := rollCommand(ctx, t, r, "--to", "3.7", "--replace")
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	first, err := r.Wait(ctx, func(v *clusterview.View) error {
		// A view reads the group before EC2, so it can list the new instance while the old one is still in service.
		if !slices.ContainsFunc(v.InService(), isNew) {
			return errors.New("no replacement is in service")
		}
		return v.Settled(3)
	})
	if err != nil {
		t.Fatal(err)
	}
	victim := first.InService()[0].ID
	if err := r.Terminate(ctx, victim); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err == nil || !strings.Contains(out.String(), victim+" left the group, but the roll did not terminate it") {
		t.Errorf("%v\n%s", err, out.String())
	}
}

// status, preflight and roll read the ports from the environment file of the daemon.
func TestCommands_UsePortsFromSettingsOfDaemon(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), hang)
	defer cancel()
	r, view := rigtest.Start(ctx, t, rig.Options{EtcdDir: rigtest.Etcd(t), EtcdVersion: "3.6", ClientPort: 4001, PeerPort: 7001, Args: []string{"--tag-interval=1s"}}, 3)
	instance := view.InService()[0]
	settings := filepath.Join(t.TempDir(), "environment")
	text := "ETCD_APPLIANCE_CLIENT_PORT=4001\nETCD_APPLIANCE_PEER_PORT=7001\nETCD_APPLIANCE_ETCD_VERSION=3.6\n" +
		"ETCD_APPLIANCE_ETCD_DIR=" + r.Options().EtcdDir + "\nETCD_APPLIANCE_DATA_DIR=" + filepath.Join(r.Dir(), instance.ID, "data") +
		"\nETCD_APPLIANCE_STATUS_ADDRESS=" + rig.StatusAddress(&instance) +
		"\nETCD_APPLIANCE_AUTHORITY_KEY=" + rig.AuthorityKey + "\n"
	if err := os.WriteFile(settings, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, command := range [][]string{{"status"}, {"preflight", "--to", "3.7"}} {
		eventually(ctx, t, func() error { // etcd raises the version of its data up to 4 s after that of the cluster
			cmd := exec.CommandContext(ctx, rigtest.Daemon(t), append(command, "--environment-file", settings)...)
			cmd.Env = r.Cloud.Env("operator", "")
			if out, err := cmd.CombinedOutput(); err != nil {
				return fmt.Errorf("%s: %w\n%s", command, err, out)
			}
			return nil
		})
	}
	if out, err := rollCommand(ctx, t, r, "--to", "3.7", "--environment-file", settings).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if _, err := r.Wait(ctx, func(v *clusterview.View) error { return errors.Join(v.Settled(3), v.Run("3.7")) }); err != nil {
		t.Error(err)
	}
}
