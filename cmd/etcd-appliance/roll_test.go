package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/instance/instancetest"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

func TestRoll_RejectsMissingGroupBeforeConfirmation(t *testing.T) {
	cloud := instancetest.AtDesk(t)
	var out, errs bytes.Buffer
	code := run(t.Context(), []string{"roll", "--group", "no-such-group", "--hosted-zone", "example.org", "--nameserver", cloud.DNS(), "--to", "3.7"}, &out, &errs)
	if code != cli.ExitFailure || !strings.Contains(errs.String(), "there is no auto-scaling group no-such-group in eu-central-1") || out.Len() > 0 {
		t.Errorf("exit code %d, stdout %q, stderr %q", code, out.String(), errs.String())
	}
}

func TestRoll_HintNamesMissingFlag(t *testing.T) {
	instancetest.AtDesk(t)
	for settings, want := range map[string]string{
		"":                       "--group",
		"ETCD_APPLIANCE_GROUP=g": "--hosted-zone",
	} {
		path := filepath.Join(t.TempDir(), "environment")
		if err := os.WriteFile(path, []byte(settings), 0o600); err != nil {
			t.Fatal(err)
		}
		var out, errs bytes.Buffer
		code := run(t.Context(), []string{"roll", "--to", "3.7", "--environment-file", path}, &out, &errs)
		if code != cli.ExitUsage || !strings.Contains(errs.String(), want) {
			t.Errorf("%q: exit code %d with %q, want a hint with %s", settings, code, &errs, want)
		}
	}
}
