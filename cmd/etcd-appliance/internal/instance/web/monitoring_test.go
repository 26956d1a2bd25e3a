package web

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/monitoring"
)

const monitoringDir = "../../status/monitoring"

// rule is an alert in alerts.yaml.
type rule struct {
	Alert       string
	Expr        string
	Labels      map[string]string
	Annotations map[string]string
}

func alerts(t *testing.T) []rule {
	t.Helper()
	var file struct{ Groups []struct{ Rules []rule } }
	if err := yaml.Unmarshal(monitoring.Alerts, &file); err != nil || len(file.Groups) != 1 || len(file.Groups[0].Rules) < 10 {
		t.Fatalf("%v: %+v", err, file)
	}
	return file.Groups[0].Rules
}

// existing fails the test if an expression has a metric that does not exist. The series of a histogram have a suffix after its name.
func existing(t *testing.T, names []string, where, expr string) {
	t.Helper()
	for _, name := range regexp.MustCompile(namespace+`_[a-z_]+`).FindAllString(expr, -1) {
		whole := regexp.MustCompile(`_(bucket|count|sum)$`).ReplaceAllString(name, "")
		if !slices.Contains(names, name) && !slices.Contains(names, whole) {
			t.Errorf("%s uses the metric %s, which does not exist", where, name)
		}
	}
}

func TestAlerts_HaveARunbookAndATest(t *testing.T) {
	names := own(t)
	runbook, err := os.ReadFile(filepath.Join("..", "..", "..", "..", "..", "docs", "reports.md"))
	if err != nil {
		t.Fatal(err)
	}
	tests, err := os.ReadFile(filepath.Join(monitoringDir, "testdata", "alerts_test.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	const docs = "https://github.com/etcd-appliance/etcd-appliance/blob/main/docs/reports.md#"
	for _, a := range alerts(t) {
		section := strings.TrimPrefix(a.Annotations["runbook_url"], docs)
		if section != "{{ $labels.code }}" && !strings.Contains(strings.ReplaceAll(strings.ToLower(string(runbook)), " ", "-"), "#-"+section+"\n") {
			t.Errorf("%s: docs/reports.md has no section %q", a.Alert, section)
		}
		existing(t, names, a.Alert, a.Expr)
		if !strings.Contains(string(runbook), "`"+a.Alert+"`") {
			t.Errorf("%s: docs/reports.md does not name it", a.Alert)
		}
		if !strings.Contains(string(tests), "alertname=\""+a.Alert+"\"") {
			t.Errorf("%s: no test makes it fire", a.Alert)
		}
		if a.Annotations["summary"] == "" || a.Annotations["description"] == "" {
			t.Errorf("%s: annotations %v", a.Alert, a.Annotations)
		}
		if s := a.Labels["severity"]; s != "warning" && s != "critical" {
			t.Errorf("%s: severity %q", a.Alert, s)
		}
	}
	for _, heading := range regexp.MustCompile(`(?m)^### (EtcdAppliance\w+)$`).FindAllStringSubmatch(string(runbook), -1) {
		if !slices.ContainsFunc(alerts(t), func(a rule) bool { return a.Alert == heading[1] }) {
			t.Errorf("docs/reports.md explains %s, which is not an alert", heading[1])
		}
	}
}

func TestAlerts_PassPromtool(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIPPED with -short: promtool takes seconds")
	}
	promtool, err := exec.LookPath("promtool")
	if err != nil {
		t.Skip("SKIPPED: no promtool on PATH to check the alerts (Debian: prometheus)")
	}
	for _, args := range [][]string{{"check", "rules", "alerts.yaml"}, {"test", "rules", filepath.Join("testdata", "alerts_test.yaml")}} {
		cmd := exec.Command(promtool, args...)
		cmd.Dir = monitoringDir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
		}
	}
}

func TestDashboard_UsesExistingMetricsOfOneCluster(t *testing.T) {
	var board struct {
		Title, UID string
		Panels     []struct {
			ID          int
			Title, Type string
			GridPos     struct{ X, Y, W, H int }
			Targets     []struct{ Expr, RefID string }
		}
	}
	if err := json.Unmarshal(monitoring.Dashboard, &board); err != nil {
		t.Fatal(err)
	}
	names, asked := own(t), 0
	taken := map[[2]int]string{}
	for _, p := range board.Panels {
		for _, target := range p.Targets {
			asked++
			existing(t, names, p.Title, target.Expr)
			if !strings.Contains(target.Expr, `cluster=~"$cluster"`) {
				t.Errorf("%s: not limited to the selected cluster: %s", p.Title, target.Expr)
			}
		}
		for x := p.GridPos.X; x < p.GridPos.X+p.GridPos.W; x++ {
			for y := p.GridPos.Y; y < p.GridPos.Y+p.GridPos.H; y++ {
				if other := taken[[2]int{x, y}]; other != "" || x >= 24 {
					t.Fatalf("%s overlaps %s, or is outside the grid", p.Title, other)
				}
				taken[[2]int{x, y}] = p.Title
			}
		}
	}
	if board.UID == "" || asked < 15 {
		t.Errorf("UID %q, %d expressions", board.UID, asked)
	}
}
