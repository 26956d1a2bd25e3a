// Package monitoring contains alarms for CloudWatch, alerts for Prometheus and a dashboard for Grafana. docs/reports.md is the runbook of the alerts.
package monitoring

import _ "embed" // both files

// Alerts are rules for Prometheus, in YAML. They need the job name etcd-appliance, and a label cluster.
//
//go:embed alerts.yaml
var Alerts []byte

// Dashboard is a dashboard for Grafana, in JSON.
//
//go:embed dashboard.json
var Dashboard []byte
