package cloudwatch

import (
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
)

// heartbeat is the status of a daemon, and its metrics in the embedded metric format: CloudWatch
// extracts the fields that _aws names.
type heartbeat struct {
	AWS     metadata `json:"_aws"`
	Cluster string
	status.Vitals
	Status status.Status `json:"status"`
}

type metadata struct {
	Timestamp         int64
	CloudWatchMetrics []directive
}

type directive struct {
	Namespace  string
	Dimensions [][]string
	Metrics    []metric
}

type metric struct{ Name string }

// newHeartbeat uses no dimension for the instance, because each would be another metric to pay for.
func newHeartbeat(now time.Time, s status.Status, v status.Vitals) heartbeat {
	s.Decisions, s.Events = []status.LoggedDecision{}, nil // the other streams have them
	metrics := []metric{{"Serving"}, {"Problems"}, {"Restored"}}
	if v.ArchiveAge != nil {
		metrics = append(metrics, metric{"ArchiveAge"})
	}
	if v.Expiring > 0 {
		metrics = append(metrics, metric{"Expiring"})
	}
	if v.Filling > 0 {
		metrics = append(metrics, metric{"Filling"})
	}
	directives := []directive{{"EtcdAppliance", [][]string{{"Cluster"}}, metrics}}
	return heartbeat{AWS: metadata{now.UnixMilli(), directives}, Cluster: s.Cluster, Vitals: v, Status: s}
}
