package preflight

import (
	"errors"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/states"
)

func joinable() *Existing {
	hosts := []string{"10.0.0.5", "10.0.0.6", "10.0.0.7"}
	e := &Existing{PeerPort: 2380, PeerTLS: true, Inbound: []string{}, Instances: []status.Status{{
		Etcd: status.Etcd{Wanted: "3.5", Installed: []string{"3.5.30"}}, Migration: &status.Migration{Join: hosts, Quota: 2 << 30, Unreachable: []string{}, Behaviour: status.Behaviour{}},
	}}}
	for _, host := range hosts {
		m := states.Member{Name: "old", Address: host, ClientURL: "https://" + host + ":2379", Version: oldestJoinable}
		server := clusterview.Server{Member: m, Status: effects.EtcdStatus{MemberID: 1}, PeerURLs: []string{"https://" + host + ":2380"}}
		e.Members = append(e.Members, Outsider{Server: server, Behaviour: status.Behaviour{}})
	}
	return e
}

func TestJoinChecks_FindEachObstacle(t *testing.T) {
	refused := errors.New("refused")
	for i, c := range []struct {
		want   string
		change func(*Existing)
	}{
		{"", func(*Existing) {}},
		{"FAIL members", func(e *Existing) { e.Members[1].Err = refused }},
		{"FAIL members", func(e *Existing) { e.Members[1].Learner = true }},
		{"FAIL members", func(e *Existing) { e.Members[1].Name = "i-0a" }},
		{"warn members", func(e *Existing) { e.Members = e.Members[:1] }},
		{"FAIL peer URLs", func(e *Existing) { e.PeerTLS = false }},
		{"FAIL peer URLs", func(e *Existing) { e.PeerPort = 7001 }},
		{"FAIL peer URLs", func(e *Existing) {
			e.Members[0].Address = "localhost"
			e.Members[0].PeerURLs = []string{"https://localhost:2380"}
			e.Instances[0].Migration.Unreachable = []string{"localhost:2380"}
		}},
		{"FAIL certificates", func(e *Existing) { e.Members[2].PeerErr = refused }},
		{"FAIL certificates", func(e *Existing) { e.RootErr = refused }},
		{"FAIL version", func(e *Existing) { e.Members[2].Version.Patch-- }},
		{"FAIL version", func(e *Existing) { e.Members[2].Version.Minor++ }},
		{"FAIL version", func(e *Existing) { e.Instances[0].Etcd.Installed = []string{"3.6.17"} }},
		{"warn version", func(e *Existing) { e.Instances[0].Etcd.Wanted = "3.7" }},
		{"FAIL quota", func(e *Existing) { e.Members[1].Database.Size = 3 << 29 }},
		{"FAIL group to cluster", func(e *Existing) { e.Instances[0].Migration.Unreachable = []string{"10.0.0.5:2380"} }},
		{"warn group to cluster", func(e *Existing) { e.Instances[0].Migration.Unreachable = nil }},
		{"FAIL group to cluster", func(e *Existing) { e.Members[1].ClientURL = "https://etcd-2.corp:2379" }},
		{"warn group to cluster", func(e *Existing) { e.Instances[0].Migration.Join = []string{"10.0.0.5"} }},
		{"FAIL group", func(e *Existing) { e.Instances[0].Migration.OwnCluster = true }},
		{"FAIL data", func(e *Existing) { e.DataErr = effects.ErrDiffers }},
		{"warn data", func(e *Existing) { e.DataErr = effects.ErrIncomparable }},
		{"FAIL settings", func(e *Existing) { e.Members[2].Database.Quota = 8 << 30 }},
		{"FAIL settings", func(e *Existing) { e.Members[2].Behaviour["auto-compaction-retention"] = "1" }},
		{"FAIL settings", func(e *Existing) { e.Members[2].Behaviour["auth-token"] = "jwt,pub-key=a" }},
		{"", func(e *Existing) {
			e.Members[2].Behaviour = status.Behaviour{"max-request-bytes": "5000000", "auto-compaction-retention": "1"}
			e.Instances[0].Migration.Behaviour = status.Behaviour{"max-request-bytes": "10000000", status.CompactAfter: "1h0m0s"}
		}},
		{"warn settings", func(e *Existing) { e.Instances[0].Migration.Behaviour[status.CompactAfter] = "1h0m0s" }},
		{"warn settings", func(e *Existing) { e.Members[0].Behaviour = nil }},
		{"FAIL cluster to group", func(e *Existing) { e.Inbound = []string{"10.0.1.5:2380"} }},
		{"warn cluster to group", func(e *Existing) { e.Inbound = nil }},
	} {
		e := joinable()
		c.change(e)
		var found []string
		for _, check := range JoinChecks(e) {
			if check.Status != Pass {
				found = append(found, string(check.Status)+" "+check.What)
			}
		}
		if got := strings.Join(found, ", "); got != c.want {
			t.Errorf("case %d: %q, want %q", i, got, c.want)
		}
	}
}

func TestJoinChecks_PrintTheParametersOfTheStack(t *testing.T) {
	e := joinable()
	e.Instances = nil
	e.Members[0].Database.Quota = 8 << 30
	e.Members[0].Behaviour = status.BehaviourOf(strings.Fields("--name a -max-request-bytes 3000000 --experimental-compact-hash-check-enabled " +
		"--auto-compaction-mode=revision --auto-compaction-retention=1000 --snapshot-count=9"))
	e.Members[1].Behaviour = status.BehaviourOf([]string{"--max-request-bytes=4000000"})
	const want = "create the stack with Join=10.0.0.5,10.0.0.6,10.0.0.7 EtcdVersion=3.5 Settings='ETCD_APPLIANCE_COMPACT_AFTER=5m0s;" +
		"ETCD_APPLIANCE_ETCD_ARG=--experimental-compact-hash-check-enabled=true --max-request-bytes=4000000 --quota-backend-bytes=8589934592'"
	if got := e.settings().Fix; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
