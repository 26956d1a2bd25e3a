package cloudwatch

import (
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/trend"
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
	return heartbeat{AWS: newMetadata(now, metrics), Cluster: s.Cluster, Vitals: v, Status: s}
}

func newMetadata(at time.Time, metrics []metric) metadata {
	return metadata{at.UnixMilli(), []directive{{"EtcdAppliance", [][]string{{"Cluster"}}, metrics}}}
}

// measured is a sample in the same format. The plots read these lines, because IAM can limit an
// instance to its own log group, but not to its own metrics.
type measured struct {
	AWS     metadata `json:"_aws"`
	Cluster string
	trend.Sample
}

func newMeasured(cluster string, s trend.Sample) measured {
	var metrics []metric
	for _, name := range s.Names() {
		metrics = append(metrics, metric{name})
	}
	return measured{newMetadata(s.At, metrics), cluster, s}
}
