package main

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
)

func TestCloud_GroupHasHooksAndPolicyUnlessFlagsTurnThemOff(t *testing.T) {
	policy := awsfake.Bounds{Min: 100, Max: 134}
	for _, tt := range []struct {
		flag   string
		hooks  int
		policy awsfake.Bounds
	}{{"", 2, policy}, {"--no-hooks", 0, policy}, {"--no-maintenance-policy", 2, awsfake.Bounds{}}} {
		var c cloudFlags
		flags := pflag.NewFlagSet("cloud", pflag.ContinueOnError)
		c.addStack(flags)
		if err := flags.Parse([]string{"--no-tls", tt.flag}); err != nil { // a key takes long to generate
			t.Fatal(err)
		}
		r, err := rig.Start(t.Context(), c.stack(rig.Options{Cloud: awsfake.Options{LaunchDelay: time.Hour}}))
		if err != nil {
			t.Fatal(err)
		}
		err = r.Launch(t.Context(), 3)
		var group awsfake.Group
		r.Cloud.Do(func(c *awsfake.Cloud) { group, _ = c.Group(r.Options().Group) })
		err = errors.Join(err, r.Close())
		if err != nil || len(group.Hooks) != tt.hooks || group.Maintenance != tt.policy {
			t.Errorf("with %q the group is %+v: %v", tt.flag, group, err)
		}
	}
}

// With --daemon the cloud may be unable to check the cluster. The commands help to find out why.
func TestCloud_PrintsCommandsWithoutAHealthyCluster(t *testing.T) {
	daemon := filepath.Join(t.TempDir(), "daemon.sh")
	if err := os.WriteFile(daemon, []byte("#!/bin/sh\nexec sleep 60\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithTimeout(t.Context(), 30*time.Second)
	defer stop()
	said, out := io.Pipe()
	ended := make(chan error, 1)
	go func() {
		err := runCloud(ctx, rig.Options{Daemon: daemon, EtcdDir: t.TempDir(), Dir: t.TempDir()}, 1, time.Second, out)
		_ = out.Close()
		ended <- err
	}()
	buffer, text := make([]byte, 1<<10), ""
	for {
		n, err := said.Read(buffer)
		text += string(buffer[:n])
		if err != nil {
			break
		}
		if strings.Contains(text, "tail -f") {
			stop()
		}
	}
	if err := <-ended; err != nil || !strings.Contains(text, "The cluster is not healthy yet") || !strings.Contains(text, "tail -f") {
		t.Errorf("%v, output:\n%s", err, text)
	}
}
