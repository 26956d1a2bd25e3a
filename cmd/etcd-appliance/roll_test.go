package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/instance/instancetest"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
)

func TestRoll_RejectsMissingGroupBeforeConfirmation(t *testing.T) {
	cloud := instancetest.AtDesk(t)
	var out, errs bytes.Buffer
	code := run(t.Context(), []string{"roll", "--group", "no-such-group", "--hosted-zone", "example.org", "--nameserver", cloud.DNS(), "--to", "3.7"}, &out, &errs)
	if code != cli.ExitFailure || !strings.Contains(errs.String(), "there is no auto-scaling group no-such-group in eu-central-1") || out.Len() > 0 {
		t.Errorf("exit code %d, stdout %q, stderr %q", code, out.String(), errs.String())
	}
}

// rolled returns the cluster that roll finds with these settings of a daemon and these flags.
func rolled(t *testing.T, settings string, args ...string) (config.Config, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "environment")
	if err := os.WriteFile(path, []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	var f rollFlags
	flags := pflag.NewFlagSet("test", pflag.ContinueOnError)
	f.addFlags(flags)
	if err := flags.Parse(append(args, "--environment-file", path)); err != nil {
		t.Fatal(err)
	}
	return rolledCluster(t.Context(), cluster.Here(flags))
}

func TestRoll_ReadsClusterFromSettingsOfDaemon(t *testing.T) {
	const settings = "ETCD_APPLIANCE_GROUP=etcd-cluster\nHOSTED_ZONE=example.org\nETCD_APPLIANCE_CLIENT_PORT=4001\nETCD_APPLIANCE_PEER_PORT=7001\nETCD_APPLIANCE_ADDRESS=public\n"
	c, err := rolled(t, settings, "--peer-port", "7002")
	if err != nil {
		t.Fatal(err)
	}
	if c.Group != "etcd-cluster" || c.HostedZone != "example.org" || c.ClientPort != 4001 || c.PeerPort != 7002 || c.Address != config.PublicAddress {
		t.Errorf("%+v", c)
	}
}

func TestRoll_HintNamesMissingFlag(t *testing.T) {
	for settings, want := range map[string]string{
		"":                       "--group",
		"ETCD_APPLIANCE_GROUP=g": "--hosted-zone",
	} {
		if _, err := rolled(t, settings); err == nil || !strings.Contains(cli.HintOf(err), want) {
			t.Errorf("%q: %v (%s), want a hint with %s", settings, err, cli.HintOf(err), want)
		}
	}
}
