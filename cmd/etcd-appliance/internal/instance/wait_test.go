package instance

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/instance/instancetest"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config/configtest"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// withMember creates a data directory in which etcd of a minor has run as a member.
func withMember(t *testing.T, minor states.MinorVersion) string {
	t.Helper()
	root := t.TempDir()
	dir, err := datadir.New(root)
	if err != nil {
		t.Fatal(err)
	}
	if err := dir.RecordStart(states.StartEtcd{Name: "i-1", Address: "10.0.0.1", State: states.ClusterNew, Minor: minor}); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.MkdirAll(root+"/etcd/member/wal", 0o700), os.WriteFile(root+"/etcd/member/wal/0.wal", []byte("x"), 0o600)); err != nil {
		t.Fatal(err)
	}
	return root
}

// Each case happens while instances boot. In earlier versions the daemon exited, and was not
// restarted.
func TestAwaitConfig_WaitsForMissingFiles(t *testing.T) {
	move := func(from, to string) func() error { return func() error { return os.Rename(from, to) } }
	for name, tt := range map[string]struct {
		late func(dir string) (args []string, come func() error)
		says string // in the log
	}{
		"directory of servers": {func(dir string) ([]string, func() error) {
			return []string{"--etcd-dir=" + dir + "/late"}, move(dir+"/servers", dir+"/late")
		}, "/late: no such file"},
		"configured server": {func(dir string) ([]string, func() error) {
			return []string{"--etcd-dir=" + dir + "/servers", "--etcd-version=3.8"}, move(dir+"/servers/3.7", dir+"/servers/3.8")
		}, "no etcd 3.8 in"},
		"certificate": {func(dir string) ([]string, func() error) {
			return tlsOf(dir, "late.pem", "both.key"), move(dir+"/both.pem", dir+"/late.pem")
		}, "/late.pem: no such file"},
		"certificate of a new key": {func(dir string) ([]string, func() error) {
			return tlsOf(dir, "server.pem", "both.key"), move(dir+"/both.pem", dir+"/server.pem")
		}, "private key does not match"},
		"configuration file": {func(dir string) ([]string, func() error) {
			return []string{"--etcd-dir=" + dir + "/servers", "--config=" + dir + "/config.yaml"}, func() error {
				return os.WriteFile(dir+"/config.yaml", []byte("cluster-name: releaseetcd\n"), 0o600)
			}
		}, "/config.yaml: no such file"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := configtest.Certificates(t)
			if err := os.Rename(configtest.Servers(t, "3.7"), dir+"/servers"); err != nil {
				t.Fatal(err)
			}
			args, come := tt.late(dir)
			args = append(args, "--data-dir="+dir+"/data")
			synctest.Test(t, func(t *testing.T) {
				var log bytes.Buffer
				ended := make(chan error, 1)
				go func() {
					_, err := AwaitConfig(t.Context(), func() (config.Config, error) { return instancetest.Load(t, args...) }, &log)
					ended <- err
				}()
				time.Sleep(time.Minute)
				synctest.Wait()
				if text := log.String(); strings.Count(text, "waiting_for_files") != 1 || !strings.Contains(text, tt.says) {
					t.Errorf("log of the first minute, want one line with %q:\n%s", tt.says, text)
				}
				select {
				case err := <-ended:
					t.Fatalf("awaitConfig returned before the file existed: %v", err)
				default:
				}
				if err := come(); err != nil {
					t.Fatal(err)
				}
				if err := <-ended; err != nil {
					t.Error(err)
				}
			})
		})
	}
}

// tlsOf returns the arguments for TLS between members.
func tlsOf(dir, cert, key string) []string {
	return []string{
		"--etcd-dir=" + dir + "/servers", "--peer-trusted-ca-file=" + dir + "/ca.pem",
		"--peer-cert-file=" + filepath.Join(dir, cert), "--peer-key-file=" + filepath.Join(dir, key),
	}
}

// The cluster may need the data of the member for its quorum.
func TestAwaitConfig_StartsExistingMemberDespiteMissingFiles(t *testing.T) {
	old := states.MinorVersion{Major: 3, Minor: 6}
	data, dir := withMember(t, old), configtest.Certificates(t)
	for name, tt := range map[string]struct {
		args []string
		want string // version
	}{
		"no certificate":                     {append(tlsOf(dir, "none.pem", "both.key"), "--etcd-dir="+configtest.Servers(t, "3.7")), "3.7"},
		"no server":                          {[]string{"--etcd-dir=" + dir + "/none", "--etcd-version=3.7"}, "3.6"},
		"configured server missing":          {[]string{"--etcd-dir=" + configtest.Servers(t, "3.6"), "--etcd-version=3.7.3"}, "3.6"},
		"two servers, no version configured": {[]string{"--etcd-dir=" + configtest.Servers(t, "3.6", "3.7")}, "3.6"},
		"nothing missing":                    {[]string{"--etcd-dir=" + configtest.Servers(t, "3.6", "3.7"), "--etcd-version=3.7"}, "3.7"},
		"one server, no version configured":  {[]string{"--etcd-dir=" + configtest.Servers(t, "3.7")}, "3.7"},
	} {
		t.Run(name, func(t *testing.T) {
			var log bytes.Buffer
			c, err := AwaitConfig(t.Context(), func() (config.Config, error) { return instancetest.Load(t, append(tt.args, "--data-dir="+data)...) }, &log)
			if err != nil || c.EtcdVersion.String() != tt.want || c.EtcdExact.Known() || c.DataDir != data {
				t.Errorf("error %v, etcd version %s %s, want %s", err, c.EtcdVersion, c.EtcdExact, tt.want)
			}
			if missing := tt.want == "3.6" || strings.HasPrefix(name, "no cert"); strings.Contains(log.String(), "files_missing") != missing {
				t.Errorf("log has a report files_missing: %t, want %t:\n%s", !missing, missing, &log)
			}
		})
	}
}

// In an earlier version a signal before signal.Notify was lost. The stop then took a minute, and
// left etcd running.
func TestRun_StopsAfterEarlySignal(t *testing.T) {
	t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", "http://127.0.0.1:1")
	c, err := instancetest.Load(t, "--etcd-dir="+configtest.Servers(t, "3.7"), "--data-dir="+t.TempDir(), "--status-address=off")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(errors.New("terminated"))
	ended := make(chan error, 1)
	go func() {
		ended <- Run(ctx, c, func() (config.Config, error) { return c, nil }, "dev", zerolog.Nop())
	}()
	select {
	case err := <-ended:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(50 * time.Second):
		t.Error("the daemon is still running after 50 s")
	}
}
