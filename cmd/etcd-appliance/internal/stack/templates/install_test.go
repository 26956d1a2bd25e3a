package templates

import (
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/instance/instancetest"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/cloudwatch"
)

func TestInstallScript_UsesProxyAndReportsFailure(t *testing.T) {
	tool(t, "aws", fromDebian)
	instancetest.AtDesk(t)
	output := write(t, "output", "")
	script := strings.NewReplacer(
		"/etc/etcd-appliance/environment", write(t, "environment", "ETCD_APPLIANCE_LOG_GROUP=/etcd\nHTTPS_PROXY=http://127.0.0.1:9\n"),
		"/var/log/cloud-init-output.log", output, "/var/lib/cloud/data/instance-id", write(t, "id", "i-0a\n"),
	).Replace(render("install.sh", fullValues.fields()))
	const curl = `curl() { echo "through $HTTPS_PROXY" >&2; return 22; }; `
	if code, _ := run(t, "", "bash", "-c", "export TMPDIR="+t.TempDir()+"; exec >>"+output+" 2>&1; "+curl+script); code != 22 {
		t.Errorf("the script exits with %d, want the code of curl", code)
	}
	group, err := cloudwatch.Open(t.Context(), "/etcd")
	if err != nil {
		t.Fatal(err)
	}
	list, err := group.Events(t.Context(), time.Time{}, 10)
	if len(list) != 1 || list[0].Instance != "i-0a" || list[0].Text() != "the installation failed (through http://127.0.0.1:9)" {
		t.Errorf("events %+v, %v", list, err)
	}
}

func TestInstallScript_OutlastsMissingCredentials(t *testing.T) {
	for failures, want := range map[string]int{"5": 0, "6": 1} {
		const stubs = `set -e; source=s3://releases/a sha256=; sleep() { :; }; sha256sum() { cat >/dev/null; }; aws() { ((++calls > failures)); }; failures=`
		if code, out := run(t, render("release.sh", nil)+stubs+failures+"; download file", "bash"); code != want {
			t.Errorf("after %s failures, the script exits with %d: %s", failures, code, out)
		}
	}
}
