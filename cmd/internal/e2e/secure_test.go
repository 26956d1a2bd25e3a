package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// An operator encrypts a running cluster while clients write over HTTP. An instance is replaced, and then he closes HTTP.
func TestSecure_RunningClusterMovesToTLS(t *testing.T) {
	t.Parallel()
	for _, minor := range []string{"3.5", "3.6", "3.7"} {
		t.Run(minor, func(t *testing.T) { testSecure(t, minor) })
	}
}

func testSecure(t *testing.T, minor string) {
	t.Helper()
	ctx, r, w := upgradeRigFrom(t, 3, rig.Options{
		EtcdDir: rigtest.Etcd(t), EtcdVersion: minor,
		Without: rig.Without{TLS: "the command secure turns it on"},
	})
	if err := r.CreateAuthority(ctx); err != nil {
		t.Fatal(err)
	}
	begun := time.Now()
	secure(ctx, t, r)
	documented(t, "write gap while TLS is enabled", w.Progress().Longest, plannedGap)
	handedOver(t, r, begun)
	// An instance that is launched now has the key from the tag.
	leader, _ := r.Latest().Leader()
	replaceOther(ctx, t, r, leader.ID)
	encrypted := func(v *clusterview.View) error { return errors.Join(v.Settled(3), peersUseTLS(v)) }
	if _, err := r.Wait(ctx, encrypted); err != nil {
		t.Fatal(err)
	}
	settings, err := r.ClientTLS(ctx, "app")
	if err != nil {
		t.Fatal(err)
	}
	overTLS := strings.Replace(leader.Etcd.URL, "http://", "https://", 1)
	get := func(ctx context.Context, c *clientv3.Client) error { _, err := c.Get(ctx, "x"); return err }
	if err := errors.Join(withClient(ctx, leader.Etcd.URL, nil, get), withClient(ctx, overTLS, settings, get)); err != nil {
		t.Errorf("clients can use HTTP and HTTPS: %v", err)
	}
	holds(ctx, t, r, w, minor, begun)

	secure(ctx, t, r, "--close-http")
	soon, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if err := withClient(soon, leader.Etcd.URL, nil, get); err == nil {
		t.Error("a member accepts plain HTTP")
	}
	if err := withClient(ctx, overTLS, settings, get); err != nil {
		t.Error(err)
	}
}

// The template of a stack has a key now, and its cluster has none. The update replaces all instances, and clients without
// TLS notice nothing. An instance of the old template can still join, because a failed update is rolled back.
func TestUpdate_InstancesWithKeyJoinClusterWithoutTLS(t *testing.T) {
	t.Parallel()
	var updated atomic.Bool
	var launched sync.Map // the flags of each instance, which it keeps
	ctx, r, w := upgradeRigFrom(t, 3, rig.Options{
		EtcdDir: rigtest.Etcd(t), EtcdVersion: "3.7", Args: []string{"--tag-interval=1s"},
		Without: rig.Without{TLS: "the cluster is older than the key"},
		Prepare: func(i localcloud.Instance, _ string) ([]string, error) {
			var flags []string
			if updated.Load() {
				flags = []string{"--authority-key=" + rig.AuthorityKey}
			}
			first, _ := launched.LoadOrStore(i.ID, flags)
			return first.([]string), nil
		},
	})
	if err := r.CreateAuthority(ctx); err != nil {
		t.Fatal(err)
	}
	begun := time.Now()
	updated.Store(true)
	replaceOther(ctx, t, r, "")
	updated.Store(false)
	replaceOther(ctx, t, r, "")
	updated.Store(true)
	if err := r.Refresh(ctx, 100, 134); err != nil {
		t.Fatal(err)
	}
	refreshed(ctx, t, r)
	if err := peersUseTLS(r.Latest()); err == nil {
		t.Error("the members use TLS, which nobody has asked for")
	}
	secure(ctx, t, r)
	if err := peersUseTLS(r.Look(ctx)); err != nil {
		t.Error(err)
	}
	holds(ctx, t, r, w, "3.7", begun)
}

// secure runs the command of an operator, which ends when all members have changed.
func secure(ctx context.Context, t *testing.T, r *rig.Rig, args ...string) {
	t.Helper()
	runChange(ctx, t, r, "secure", args...)
}

// runChange runs a command that changes how the cluster uses TLS, and returns its output.
func runChange(ctx context.Context, t *testing.T, r *rig.Rig, command string, args ...string) string {
	t.Helper()
	out, err := tryChange(ctx, t, r, command, args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func tryChange(ctx context.Context, t *testing.T, r *rig.Rig, command string, args ...string) (string, error) {
	t.Helper()
	args = append([]string{command, "--yes", "--group=" + r.Options().Group, "--cluster-name=" + r.Options().Group, "--authority-key=" + rig.AuthorityKey, "--environment-file=/none"}, args...)
	cmd := exec.CommandContext(ctx, rigtest.Daemon(t), args...)
	cmd.Env = append(os.Environ(), r.Cloud.Env("operator", "")...)
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	return string(out), err
}

// peersUseTLS returns an error unless every member has an https URL for the others.
func peersUseTLS(v *clusterview.View) error {
	for _, i := range v.InService() {
		for _, m := range i.Etcd.Members {
			if !strings.HasPrefix(strings.Join(m.PeerURLs, ","), "https://") {
				return fmt.Errorf("%s lists %s at %v", i.ID, m.Name, m.PeerURLs)
			}
		}
	}
	return nil
}
