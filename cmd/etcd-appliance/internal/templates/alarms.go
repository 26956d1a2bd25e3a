package templates

import (
	"strconv"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/docs"
)

// alarm fires when a metric of status.Vitals is beyond a threshold for some minutes.
type alarm struct {
	id, name, says     string
	statistic, metric  string
	comparison         string
	threshold, minutes int
	silenceFires       bool
	needsArchive       bool
}

var alarms = []alarm{
	{"NoQuorumAlarm", "no-quorum", "Clients cannot write, or all daemons are silent", "Maximum", "Serving", "Less", 1, 2, true, false},
	{"ArchiveAlarm", "archive-stale", "The archive lacks the last minutes", "Minimum", "ArchiveAge", "Greater", 120, 5, true, true},
	{"ReportAlarm", "standing-report", "A problem has lasted for 10 minutes", "Maximum", "Problems", "Greater", 0, 10, false, false},
	{"RestoreAlarm", "restored", "The cluster was restored, and may lack its last writes", "Maximum", "Restored", "Greater", 0, 1, false, false},
}

// alarmDialect is how a kind of template writes the conditions of an alarm.
type alarmDialect struct {
	file              string
	always, ifArchive string
	inOneRegion       string // missing data fires only in a cluster with one region
}

var (
	stackAlarms = alarmDialect{"alarm.yaml", "Monitor", "MonitorArchive", "!If [SpansRegions, notBreaching, breaching]"}

	moduleAlarms = alarmDialect{
		"terraform/alarm.tf", "var.cloudwatch", `var.cloudwatch && (var.create_archive_bucket || var.archive_bucket != "")`,
		`local.spans_regions ? "notBreaching" : "breaching"`,
	}
)

func (d alarmDialect) render() string {
	var all []string
	for _, a := range alarms {
		condition, missing := d.always, `"notBreaching"`
		if a.silenceFires {
			missing = `"breaching"`
		}
		if a.needsArchive {
			condition, missing = d.ifArchive, d.inOneRegion // only the leader sends it, to its own region
		}
		all = append(all, render(d.file, map[string]string{
			"ID": a.id, "Name": a.name, "Description": a.says + ". Runbook: " + docs.Reports + "#alarm-" + a.name, "Condition": condition,
			"Statistic": a.statistic, "Metric": a.metric, "Comparison": a.comparison + "ThanThreshold",
			"Threshold": strconv.Itoa(a.threshold), "Minutes": strconv.Itoa(a.minutes), "Missing": missing,
		}))
	}
	return strings.Join(all, "\n")
}
