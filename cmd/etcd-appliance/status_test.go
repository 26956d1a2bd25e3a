package main

import (
	"bytes"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
)

func TestStatusAddress_UsesLoopbackForAllAddresses(t *testing.T) {
	for given, want := range map[string]string{
		"127.0.0.1:2381": "127.0.0.1:2381", "10.0.0.1:9": "10.0.0.1:9", "0.0.0.0:2381": "127.0.0.1:2381", ":2381": "127.0.0.1:2381", "[::]:2381": "127.0.0.1:2381",
	} {
		if got, err := cluster.StatusAddress(&config.Config{StatusAddress: given}); err != nil || got != want {
			t.Errorf("%s: %s, %v; want %s", given, got, err, want)
		}
	}
}

func TestStatus_ThroughAnInstanceNamesItInTheCommand(t *testing.T) {
	daemon := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"api": 1, "instance": "i-d", "clients": {"unserved": "2026-01-01T12:00:00Z"}, "reports": ["bootstrap_blocked: no member responds"],
			"remedies": [{"report": "bootstrap_blocked", "action": "restore", "instance": "i-d", "text": "worded by another release"}]}`)
	}))
	defer daemon.Close()
	t.Setenv(plan.Variable, "")
	var out, complaints bytes.Buffer
	code := run(t.Context(), []string{"status", "--status-address", daemon.Listener.Addr().String()}, &out, &complaints)
	if code != cli.ExitFailure {
		t.Errorf("exit code %d for a cluster that serves no client", code)
	}
	if want := "run `etcd-appliance restore --cluster --instance i-d`."; !strings.Contains(out.String(), want) {
		t.Errorf("want %s in\n%s%s", want, &out, &complaints)
	}
}

func TestStatus_ExplainsUnreachableDaemon(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := l.Addr().String()
	_ = l.Close() // nothing listens there now
	for _, c := range []struct {
		args []string
		code int
		says []string
	}{
		{[]string{"--status-address", address}, cli.ExitUnavailable, []string{"cannot read the status of the daemon at " + address, "connection refused", "systemctl status etcd-appliance"}},
		{[]string{"--json", "--status-address", address}, cli.ExitUnavailable, []string{"cannot read the status of the daemon"}},
		{[]string{"--status-address", "off"}, cli.ExitUsage, []string{"flag --status-address: the status endpoint is disabled", "hint: give the daemon an address"}},
		{[]string{"--status-address", "nowhere"}, cli.ExitUsage, []string{"is not an address to listen on"}},
	} {
		var out, complaints bytes.Buffer
		if code := run(t.Context(), append([]string{"status"}, c.args...), &out, &complaints); code != c.code {
			t.Errorf("%q: exit code %d, want %d", c.args, code, c.code)
		}
		if isJSON := c.args[0] == "--json"; isJSON != strings.HasPrefix(out.String(), `{"error":{"code":"unavailable","exit_code":69,`) || !isJSON && out.Len() > 0 {
			t.Errorf("%q: stdout is %q, want the error only for --json", c.args, &out)
		}
		for _, want := range c.says {
			if !strings.Contains(complaints.String(), want) {
				t.Errorf("%q: stderr does not contain %q:\n%s", c.args, want, &complaints)
			}
		}
	}
}
