package etcdv2

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
)

const maxMetrics = 16 << 20

// Metrics reads the metrics of a server of any version. Older servers have fewer.
func (e *Etcd) Metrics(ctx context.Context, endpoint string) (m effects.EtcdMetrics, err error) {
	err = e.readMetrics(ctx, endpoint, func(text io.Reader) (err error) {
		m, err = parseMetrics(text)
		return err
	})
	return m, err
}

// MetricsText returns the metrics of a server in the text format of Prometheus.
func (e *Etcd) MetricsText(ctx context.Context, endpoint string) (all []byte, err error) {
	err = e.readMetrics(ctx, endpoint, func(text io.Reader) (err error) {
		all, err = effects.ReadAtMost(text, maxMetrics)
		return err
	})
	return all, err
}

func (e *Etcd) readMetrics(ctx context.Context, endpoint string, read func(io.Reader) error) error {
	return e.attempt(ctx, endpoint, func(ctx context.Context, endpoint string) error {
		resp, err := e.open(ctx, http.MethodGet, endpoint, "/metrics", "", "")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return fmt.Errorf("query %s: /metrics: HTTP status %d", endpoint, resp.StatusCode)
		}
		if err := read(resp.Body); err != nil {
			return fmt.Errorf("query %s: /metrics: %w", endpoint, err)
		}
		return nil
	})
}

// parseMetrics reads what this daemon needs of a text of 2,000 lines and 200 KB, most of which are zero or parts of a histogram.
func parseMetrics(text io.Reader) (effects.EtcdMetrics, error) {
	m := effects.EtcdMetrics{RoundTrips: map[uint64]effects.Timing{}}
	limited := &io.LimitedReader{R: text, N: maxMetrics + 1}
	lines := bufio.NewScanner(limited)
	for lines.Scan() {
		line := lines.Bytes()
		end := bytes.LastIndexByte(line, ' ')
		if end < 0 || line[0] == '#' || string(line[end:]) == " 0" || bytes.Contains(line, []byte("_bucket{")) {
			continue
		}
		name, labels, _ := bytes.Cut(line[:end], []byte("{"))
		if value, err := strconv.ParseFloat(string(line[end+1:]), 64); err == nil {
			add(&m, string(name), string(labels), value)
		}
	}
	if limited.N == 0 {
		return m, fmt.Errorf("the response exceeds the limit of %d KiB", maxMetrics>>10)
	}
	return m, lines.Err()
}

// add adds a value to its field. The names are the same from 3.0 to 3.7, as far as a server has them.
func add(m *effects.EtcdMetrics, name, labels string, value float64) {
	switch name {
	case "etcd_debugging_mvcc_db_compaction_last": // from 3.5 on
		m.Compacted = time.Unix(int64(value), 0)
	case "etcd_debugging_auth_revision":
		m.AuthRevision = uint64(value)
	case "etcd_debugging_mvcc_total_put_size_in_bytes":
		m.PutBytes = value
	case "etcd_server_quota_backend_bytes":
		m.Quota = int64(value)
	case "etcd_disk_wal_fsync_duration_seconds_sum":
		m.Writes.Seconds = value
	case "etcd_disk_wal_fsync_duration_seconds_count":
		m.Writes.Count = value
	case "etcd_disk_backend_commit_duration_seconds_sum":
		m.Commits.Seconds = value
	case "etcd_disk_backend_commit_duration_seconds_count":
		m.Commits.Count = value
	case "etcd_network_peer_round_trip_time_seconds_sum", "etcd_network_peer_round_trip_time_seconds_count":
		_, to, _ := strings.Cut(labels, `To="`)
		to, _, _ = strings.Cut(to, `"`)
		id, err := strconv.ParseUint(to, 16, 64)
		if err != nil {
			return
		}
		t := m.RoundTrips[id]
		if strings.HasSuffix(name, "_sum") {
			t.Seconds = value
		} else {
			t.Count = value
		}
		m.RoundTrips[id] = t
	case "etcd_server_leader_changes_seen_total":
		m.LeaderChanges = value
	case "etcd_server_proposals_applied_total":
		m.Applied = value
	case "etcd_server_slow_apply_total":
		m.Slow = value
	case "etcd_disk_backend_defrag_duration_seconds_sum", "etcd_disk_defrag_inflight":
		m.Defragmented += value
	case "etcd_network_snapshot_send_total_duration_seconds_sum", "etcd_network_snapshot_send_inflights_total":
		m.Snapshots += value
	case "etcd_network_client_grpc_sent_bytes_total":
		m.Sent = value
	case "grpc_server_handled_total":
		if strings.Contains(labels, `grpc_method="Range"`) {
			m.Reads += value
			if strings.Contains(labels, `grpc_code="PermissionDenied"`) {
				m.DeniedReads += value
			}
		}
		if strings.Contains(labels, `grpc_type="bidi_stream"`) {
			m.Streams -= value
		}
	case "grpc_server_started_total":
		addStarted(m, labels, value)
	}
}

// addStarted counts the calls of clients. etcd does not label them by caller, but a health check is
// one Status and one Range (see [effects.CheckHealth]), a daemon reads its keys after each member
// list, and it polls the leases of the others.
func addStarted(m *effects.EtcdMetrics, labels string, value float64) {
	switch {
	case strings.Contains(labels, `grpc_type="bidi_stream"`):
		m.Streams += value
	case strings.Contains(labels, `grpc_method="LeaseTimeToLive"`):
	case strings.Contains(labels, `grpc_method="Status"`), strings.Contains(labels, `grpc_method="MemberList"`):
		m.ClientReads -= value
	case strings.Contains(labels, `grpc_method="Range"`):
		m.ClientReads += value
	case strings.Contains(labels, "etcdserverpb.KV"), strings.Contains(labels, "etcdserverpb.Lease"):
		m.Requests += value
	}
}

// CommandLine returns the arguments of a server, without its program. Go's expvar publishes them.
func (e *Etcd) CommandLine(ctx context.Context, endpoint string) (args []string, err error) {
	err = e.attempt(ctx, endpoint, func(ctx context.Context, endpoint string) error {
		resp, err := e.open(ctx, http.MethodGet, endpoint, "/debug/vars", "", "")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		var vars struct{ Cmdline []string }
		if err := json.NewDecoder(io.LimitReader(resp.Body, maxMetrics)).Decode(&vars); err != nil || len(vars.Cmdline) == 0 {
			return fmt.Errorf("query %s: /debug/vars has no command line (HTTP status %d)", endpoint, resp.StatusCode)
		}
		args = vars.Cmdline[1:]
		return nil
	})
	return args, err
}
