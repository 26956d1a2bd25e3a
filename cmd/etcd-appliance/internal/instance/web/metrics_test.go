package web

import (
	"context"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// own returns the names of all our metrics. The board knows all values, so that no metric is missing.
func own(t *testing.T) []string {
	t.Helper()
	families, err := board().Registry().Gather()
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, f := range families {
		if strings.HasPrefix(f.GetName(), namespace) {
			names = append(names, f.GetName())
		}
	}
	return names
}

func TestMetrics_FollowTheConventionsOfPrometheus(t *testing.T) {
	problems, err := testutil.GatherAndLint(board().Registry())
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range problems {
		t.Errorf("%s: %s", p.Metric, p.Text)
	}
	if n := len(own(t)); n < 25 {
		t.Errorf("only %d metrics", n)
	}
}

// values returns our metrics as scraped, each as "name{labels} value".
func values(t *testing.T, b *Server) []string {
	t.Helper()
	return slices.DeleteFunc(strings.Split(get(t, b.Handler(), "/metrics").Body.String(), "\n"), func(line string) bool {
		return !strings.HasPrefix(line, namespace+"_")
	})
}

func TestGauges_OmitUnknownValues(t *testing.T) {
	ill := following()
	ill.Process.Running, ill.Process.Exits, ill.Cluster.Known = states.No, 4, states.No
	ill.Cluster.Upgrade.Lock = states.UpgradeLock{Owner: "i-b"}
	drifted := leading()
	drifted.DNS.Records[0].Values = []string{"10.0.0.9"}
	drifted.Cluster.Members[2].Health = states.No
	drifted.Wanted = states.MinorVersion{Major: 3, Minor: 6}
	drifted.Cluster.Upgrade.Halted = states.UpgradeLock{Owner: "i-b"}
	joined := leading() // its daemon has checked all members, and has read the zone before the leader updated it
	joined.Self, joined.Cluster.Local.MemberID, joined.Cluster.By = states.Self{ID: "i-b", Address: "10.0.0.2"}, 0xa2, 0xa2
	joined.DNS.Records[0].Values = []string{"10.0.0.1", "10.0.0.3", "10.0.0.9"}
	elected := leading()
	elected.DNS.At, elected.DNS.Records[0].Values = noon.Add(-time.Second), joined.DNS.Records[0].Values
	damaged := following()
	damaged.Verification.Damage = "a byte differs"
	for what, c := range map[string]struct {
		facts *states.Observation
		says  []string
		not   []string // names of metrics that must be missing
	}{
		"a leader": {leading(), []string{
			"ready 1", "unhealthy_seconds 0", "leader 1", "quorum 1", `members{role="voter"} 3`, `members{role="learner"} 0`, "members_healthy 3",
			`member_lag_entries{instance_id="i-c",member_id="a3"} 2`, "dns_drift 0", "upgrade_lock_held 0", "upgrade_halted 0", `cluster_info{cluster_id="c1"} 1`,
			`etcd_info{version="3.7.3",wanted="3.7"} 1`, "etcd_change_wanted 0", "group_desired_instances 3", "group_instances 3",
			`state{state="Running"} 1`, `state{state="Leaving"} 0`, `last_turn_timestamp_seconds 1.767268800005e+09`,
			"database_compacted_timestamp_seconds 1.76726808e+09", "database_defragmented_timestamp_seconds 1.7669952e+09",
		}, nil},
		"a follower":                              {following(), []string{"ready 1", "leader 0"}, []string{"dns_drift", "members_healthy", "member_lag_entries"}},
		"an unhealthy follower":                   {ill, []string{"ready 0", "unhealthy_seconds 0.005", "quorum 0", "etcd_exits 4", "upgrade_lock_held 1", "upgrade_lock_held_here 1"}, []string{"members"}},
		"a member that has just joined":           {joined, []string{"ready 1", "leader 0"}, []string{"dns_drift"}},
		"a leader that has not read the zone yet": {elected, []string{"ready 1", "leader 1"}, []string{"dns_drift"}},
		"a leader with outdated DNS":              {drifted, []string{"dns_drift 1", "members_healthy 2", "etcd_change_wanted 1", "upgrade_halted 1"}, nil},
		"a damaged archive":                       {damaged, nil, []string{"archive_verified_timestamp_seconds", "archive_oldest_timestamp_seconds"}},
		"nothing is known": {&states.Observation{Now: noon}, []string{"ready 0"}, []string{
			"quorum", "cluster_info", "members", "group_desired_instances", "group_instances", "dns_drift", "upgrade_lock_held", "upgrade_halted",
			"database_compacted_timestamp_seconds", "database_defragmented_timestamp_seconds",
		}},
	} {
		b := boardOf(c.facts, follows)
		lines := values(t, b)
		for _, want := range c.says {
			if !slices.Contains(lines, namespace+"_"+want) {
				t.Errorf("%s: %s is missing:\n%s", what, want, strings.Join(lines, "\n"))
			}
		}
		for _, name := range c.not {
			if slices.ContainsFunc(lines, func(l string) bool { return regexp.MustCompile(`^` + namespace + "_" + name + `[ {]`).MatchString(l) }) {
				t.Errorf("%s: has a value for %s, which is not known", what, name)
			}
		}
	}
}

func TestCounters_CountDecisionsEdgesAndCalls(t *testing.T) {
	b := board()
	for name, want := range map[string]float64{
		"decisions": testutil.ToFloat64(b.counters.decisions), "found data": testutil.ToFloat64(b.counters.perEdge.WithLabelValues("Discovering", "Running", "member data found")),
		"leadership": testutil.ToFloat64(b.counters.perEdge.WithLabelValues("Running", "LeadingHousekeeping", "leadership won")),
		"calls":      testutil.ToFloat64(b.counters.aws.WithLabelValues("EC2", "DescribeInstances", "ok")),
		"throttled":  testutil.ToFloat64(b.counters.aws.WithLabelValues("EC2", "DescribeInstances", "throttled")),
	} {
		if want != 1 {
			t.Errorf("%s: %v", name, want)
		}
	}
}

// Two members can have the same name, and a name can be invalid UTF-8.
func TestMetrics_AcceptAnyMemberName(t *testing.T) {
	o := leading()
	o.Cluster.Members[0].Name, o.Cluster.Members[1].Name = "\xff", "i-c"
	b := boardOf(o, follows)
	if _, err := b.Registry().Gather(); err != nil {
		t.Error(err)
	}
}

// A file can contain several certificates.
func TestCertificateGauges_ShowTheFirstExpiryOfEachFile(t *testing.T) {
	gauges := func(b *Server) []string {
		return slices.DeleteFunc(values(t, b), func(line string) bool { return !strings.Contains(line, "appliance_certificate") })
	}
	got, want := gauges(board()), []string{
		`etcd_appliance_certificate_expiration_timestamp_seconds{file="/etc/etcd/ca.pem",setting="trusted-ca-file"} 1.7689968e+09`,
		`etcd_appliance_certificate_expiration_timestamp_seconds{file="/etc/etcd/server.pem",setting="cert-file"} 1.7750448e+09`,
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	plain := boardOf(leading(), follows)
	if got := gauges(plain); len(got) > 0 {
		t.Errorf("without TLS: %q", got)
	}
}

func TestEtcdMetrics_AreThoseOfTheOwnServer(t *testing.T) {
	o := leading()
	o.Process.Clients = "https://0.0.0.0:2379"
	b := boardOf(o, wonLeadership)
	b.EtcdMetrics = func(_ context.Context, endpoint string) ([]byte, error) { return []byte("# " + endpoint), nil }
	if got := get(t, b.Handler(), "/metrics/etcd"); got.Code != http.StatusOK || got.Body.String() != "# https://10.0.0.1:2379" {
		t.Errorf("%d %s", got.Code, got.Body)
	}
	o.Process.Running = states.No
	b.turn(o, wonLeadership)
	if got := get(t, b.Handler(), "/metrics/etcd"); got.Code != http.StatusServiceUnavailable {
		t.Errorf("without a server: %d %s", got.Code, got.Body)
	}
}
