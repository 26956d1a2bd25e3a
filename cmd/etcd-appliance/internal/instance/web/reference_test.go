package web

import (
	"fmt"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/monitoring"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/trend"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/reference"
)

func TestGoldenMetricsReference(t *testing.T) {
	p := reference.New(t, "metrics.md", "Metrics", "instance/web/gauges.go, instance/web/metrics.go, status/vitals.go, status/trend/sample.go and status/monitoring/alarms.go in cmd/etcd-appliance/internal",
		"Each daemon serves Prometheus metrics at `/metrics`, on port 2381 by default. If it has a log group, as it does\n"+
			"in a stack by default, it also sends a few metrics to CloudWatch, where they drive the alarms.")

	p.Heading(2, "Prometheus metrics")
	p.Add("A value that is unknown is omitted, rather than reported as 0. The standard Go and process metrics are included too.")
	p.Table([]string{"Metric", "Type", "Labels", "Meaning"}, prometheusRows(t))

	p.Heading(2, "CloudWatch metrics")
	p.Add("These have the namespace `EtcdAppliance` and the dimension `Cluster`.")
	var rows [][]string
	for _, f := range reference.Fields(t, reflect.TypeFor[status.Vitals]()) {
		rows = append(rows, []string{reference.Code(f.Name), reference.Sentence(f.Meaning)})
	}
	p.Table([]string{"Metric", "Meaning"}, rows)
	p.Add("Each instance sends these once a minute, for the plots:")
	rows = nil
	for _, f := range reference.Fields(t, reflect.TypeFor[trend.Values]()) {
		rows = append(rows, []string{reference.Code(f.Name), reference.Sentence(f.Meaning)})
	}
	p.Table([]string{"Metric", "Meaning"}, rows)

	p.Heading(2, "CloudWatch alarms")
	p.Add("The stack and the Terraform module create these alarms, and start their names with `etcd-cluster-NAME-`.\n" +
		reference.Text("Each has a section in docs/reports.md that says what to do."))
	rows = nil
	for _, a := range monitoring.Alarms() {
		rows = append(rows, []string{reference.Code(a.Name), reference.Sentence(a.Says), alarmCondition(&a)})
	}
	p.Table([]string{"Alarm", "Meaning", "Fires when"}, rows)
	p.Check(*rewrite)
}

func prometheusRows(t *testing.T) (rows [][]string) {
	families, err := board().Registry().Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		var labels []string
		for _, label := range f.GetMetric()[0].GetLabel() {
			labels = append(labels, label.GetName())
		}
		if strings.HasPrefix(f.GetName(), namespace) {
			rows = append(rows, []string{reference.Code(f.GetName()), strings.ToLower(f.GetType().String()), reference.Code(labels...), reference.Sentence(f.GetHelp())})
		}
	}
	return rows
}

func alarmCondition(a *monitoring.Alarm) string {
	side := map[string]string{"Less": "below", "Greater": "above"}[a.Comparison] + " " + strconv.Itoa(a.Threshold)
	if a.SilenceFires {
		side += ", or missing,"
	}
	text := fmt.Sprintf("The %s of %s is %s for %s.", strings.ToLower(a.Statistic), reference.Code(a.Metric), side, cli.Plural(a.Minutes, "minute", "minutes"))
	if a.NeedsArchive {
		text += " The alarm exists only with an archive. In a multi-region cluster, missing data does not fire it."
	}
	return text
}

// A gauge without a value is not gathered, so the reference would omit it.
func TestMetrics_AllHaveAValueOnTheTestBoard(t *testing.T) {
	source, err := os.ReadFile("gauges.go")
	declared := regexp.MustCompile(`gauge\("(\w+)"`).FindAllStringSubmatch(string(source), -1)
	if len(declared) == 0 {
		t.Fatalf("found no gauge: %v", err)
	}
	gathered := own(t)
	for _, m := range declared {
		if !slices.Contains(gathered, namespace+"_"+m[1]) {
			t.Errorf("board() has no value for %s", m[1])
		}
	}
}
