package preflight

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/states"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the golden file; read its diff before it is committed")

func version(text string) states.Version {
	v, err := states.ParseVersion(text)
	if err != nil {
		panic(err)
	}
	return v
}

func minorOf(text string) states.MinorVersion { return version(text).MinorOf() }

const dnsName = "releaseetcd.elephant.example.org"

// healthyCluster returns a cluster on 3.5 that can be upgraded to 3.7.
func healthyCluster() *upgrade {
	s := &upgrade{
		View: &clusterview.View{Auth: states.No}, to: minorOf("3.7"), etcdDir: "/opt/etcd", args: []string{"--quota-backend-bytes=1"},
		minors:   []states.MinorVersion{minorOf("3.5"), minorOf("3.6"), minorOf("3.7")},
		versions: []states.Version{version("3.5.35"), version("3.6.16"), version("3.7.3")}, v2Dir: "/var/lib/etcd-appliance/etcd", v2Data: states.No,
		surroundings: []Check{
			groupCheck("releaseetcd", 3, 3, nil), rollCheck("releaseetcd", nil),
			namesCheck(dnsName, []string{"http://10.0.0.1:2379", "http://10.0.0.2:2379", "http://10.0.0.3:2379"}, nil),
		},
	}
	for i, name := range []string{"i-a", "i-b", "i-c"} {
		address := fmt.Sprintf("10.0.0.%d", i+1)
		s.Servers = append(s.Servers, clusterview.Server{
			Member:         states.Member{ID: uint64(0xa1 + i), Name: name, Address: address, ClientURL: "http://" + address + ":2379", Version: version("3.5.35")},
			Status:         effects.EtcdStatus{Leader: 0xa2},
			ClusterVersion: minorOf("3.5"),
		})
	}
	return s
}

func (u *upgrade) add(c Check) { u.surroundings = append(u.surroundings, c) }

// eachMember edits every member.
func eachMember(s *upgrade, do func(*clusterview.Server)) {
	for i := range s.Servers {
		do(&s.Servers[i])
	}
}

// goldenCases are clusters that differ from the healthy one in one thing each.
var goldenCases = []struct {
	name string
	edit func(*upgrade)
}{
	{"healthy cluster", func(*upgrade) {}},
	{"no quorum", func(s *upgrade) { s.ListErr = errors.New("etcdserver: request timed out") }},
	{"member list needs a user", func(s *upgrade) { s.ListErr = errors.New("etcdserver: user name is empty") }},
	{"no DNS in the VPC", func(s *upgrade) { s.add(namesCheck(dnsName, nil, nil)) }},
	{"no name server", func(s *upgrade) { s.add(namesCheck(dnsName, nil, errors.New("i/o timeout"))) }},
	{"a member does not answer", func(s *upgrade) { s.Servers[1].Err = errors.New("connection refused") }},
	{"a member knows no leader", func(s *upgrade) { s.Servers[2].Status.Leader, s.Servers[2].Err = 0, errors.New("reports no leader") }},
	{"two leaders", func(s *upgrade) { s.Servers[2].Status.Leader = 0xa3 }},
	{"a learner", func(s *upgrade) { s.Servers[2].Learner = true }},
	{"a member that never started", func(s *upgrade) { s.Servers[2].ClientURL, s.Servers[2].Name = "", "" }},
	{"an alarm", func(s *upgrade) { s.Servers[0].Alarm = "memberID:1 alarm:NOSPACE" }},
	{"two members", func(s *upgrade) { s.Servers = s.Servers[:2]; s.add(groupCheck("releaseetcd", 2, 2, nil)) }},
	{"four members", func(s *upgrade) {
		s.Servers = append(s.Servers, s.Servers[2])
		s.add(groupCheck("releaseetcd", 4, 4, nil))
	}},
	{"smaller than its group", func(s *upgrade) { s.add(groupCheck("releaseetcd", 5, 3, nil)) }},
	{"no permission to tag", func(s *upgrade) { s.add(rollCheck("releaseetcd", errors.New("AccessDenied"))) }},
	{"no AWS", func(s *upgrade) { s.add(groupCheck("", 0, 3, errors.New("no AWS region"))) }},
	{"on an instance", func(s *upgrade) { s.add(diskCheck(1234*time.Microsecond, 3*time.Millisecond, nil)) }},
	{"a slow disk", func(s *upgrade) { s.add(diskCheck(9*time.Millisecond, 45*time.Millisecond, nil)) }},
	{"a disk that cannot be measured", func(s *upgrade) { s.add(diskCheck(0, 0, errors.New("permission denied"))) }},
	{"an archive", func(s *upgrade) { s.add(archiveCheck("s3://my-backups/releaseetcd", nil)) }},
	{"an archive without a bucket", func(s *upgrade) {
		s.add(archiveCheck("s3://my-backups/releaseetcd", cli.WithHint(errors.New("list the objects: NoSuchBucket"), "create the bucket, or correct its name")))
	}},
	{"wanted version runs already", func(s *upgrade) { s.to = minorOf("3.5") }},
	{"older version wanted", func(s *upgrade) { s.to = minorOf("3.4") }},
	{"unknown version wanted", func(s *upgrade) { s.to = minorOf("3.9") }},
	{"no member reports its version", func(s *upgrade) { eachMember(s, func(m *clusterview.Server) { m.Version = states.Version{} }) }},
	{"upgrade in progress", func(s *upgrade) { s.Servers[0].Version = version("3.6.16") }},
	{"cluster version not raised yet", func(s *upgrade) { eachMember(s, func(m *clusterview.Server) { m.ClusterVersion = minorOf("3.0") }) }},
	{"cluster version unknown", func(s *upgrade) { s.Servers[0].ClusterVersion = states.MinorVersion{} }},
	{"data of another version", func(s *upgrade) {
		eachMember(s, func(m *clusterview.Server) {
			m.Version, m.ClusterVersion, m.Status.Storage = version("3.6.16"), minorOf("3.6"), minorOf("3.6")
		})
		s.Servers[1].Status.Storage = minorOf("3.5")
	}},
	{"a downgrade", func(s *upgrade) { s.Servers[1].Status.Downgrade = minorOf("3.4") }},
	{"an old patch runs", func(s *upgrade) { s.Servers[1].Version = version("3.5.31") }},
	{"the oldest sufficient patch runs", func(s *upgrade) { s.Servers[1].Version = version("3.5.32") }},
	{"an old patch is installed", func(s *upgrade) { s.versions[1] = version("3.6.10") }},
	{"a server is missing", func(s *upgrade) { s.minors = s.minors[1:2] }},
	{"a server that prints no version", func(s *upgrade) { s.versions = s.versions[:2] }},
	{"a server that is not safe to use", func(s *upgrade) {
		s.to, s.minors, s.versions = minorOf("3.5"), s.minors[:1], []states.Version{version("3.5.2")}
		eachMember(s, func(m *clusterview.Server) { m.Version, m.ClusterVersion = version("3.4.45"), minorOf("3.4") })
	}},
	{"servers unknown", func(s *upgrade) { s.serverErr = errors.New("open /opt/etcd: no such file or directory") }},
	{"a removed flag", func(s *upgrade) { s.args = []string{"-experimental-corrupt-check-time=1h"} }},
	{"another removed flag", func(s *upgrade) { s.args = []string{"--enable-v2"} }},
	{"no configuration", func(s *upgrade) { s.configErr = errors.New("open etcd.yaml: no such file or directory") }},
	{"authentication", func(s *upgrade) { s.Auth, s.LockErr = states.Yes, errors.New("etcdserver: user name is empty") }},
	{"authentication with an authority key", func(s *upgrade) {
		s.Auth = states.Yes
		s.hasAuthority = true
		s.add(authorityCheck("alias/etcd", nil))
	}},
	{"an authority key that cannot sign", func(s *upgrade) {
		s.add(authorityCheck("alias/etcd", cli.WithHint(errors.New("AccessDeniedException"), "correct the policy of the key")))
	}},
	{"authentication unknown", func(s *upgrade) { s.Auth, s.AuthErr = states.Unknown, errors.New("timed out") }},
	{"v2 keys", func(s *upgrade) { s.Servers[1].V2Keys = states.Yes }},
	{"v2 keys in the snapshot", func(s *upgrade) { s.v2Data = states.Yes }},
	{"no snapshot here", func(s *upgrade) { s.v2Data, s.v2Err = states.Unknown, datadir.ErrNoSnapshot }},
	{"no snapshot here, but the v2 API lists no keys", func(s *upgrade) {
		s.v2Data = states.Unknown
		eachMember(s, func(m *clusterview.Server) { m.V2Keys = states.No })
	}},
	{"upgrade from a version without v2 store", func(s *upgrade) {
		eachMember(s, func(m *clusterview.Server) {
			m.Version, m.ClusterVersion, m.Status.Storage = version("3.6.16"), minorOf("3.6"), minorOf("3.6")
		})
		s.v2Data = states.Yes
	}},
	{"before 3.2", func(s *upgrade) {
		s.to, s.minors = minorOf("3.2"), []states.MinorVersion{minorOf("3.2")}
		eachMember(s, func(m *clusterview.Server) {
			m.Version, m.ClusterVersion, m.Status.Revision = version("3.1.20"), minorOf("3.1"), 2
		})
	}},
	{"before 3.2, without v3 keys", func(s *upgrade) {
		s.to, s.minors = minorOf("3.2"), []states.MinorVersion{minorOf("3.2")}
		eachMember(s, func(m *clusterview.Server) {
			m.Version, m.ClusterVersion, m.Status.Revision = version("3.1.20"), minorOf("3.1"), 1
		})
	}},
	{"from 2.3 to 3.2", func(s *upgrade) {
		s.to, s.minors = minorOf("3.2"), []states.MinorVersion{minorOf("3.0"), minorOf("3.1"), minorOf("3.2")}
		eachMember(s, func(m *clusterview.Server) { m.Version, m.ClusterVersion = version("2.3.8"), minorOf("2.3") })
	}},
	{"locked", func(s *upgrade) { s.Lock = states.UpgradeLock{Owner: "i-b", From: minorOf("3.5"), To: minorOf("3.6")} }},
	{"halted", func(s *upgrade) {
		s.Halt = states.UpgradeLock{Owner: "i-b", From: minorOf("3.5"), To: minorOf("3.6"), Why: "panic"}
	}},
}

// TestGoldenChecks prints for each case the lines that differ from those of the healthy cluster.
func TestGoldenChecks(t *testing.T) {
	var b strings.Builder
	known := map[string]bool{}
	for _, tt := range goldenCases {
		s := healthyCluster()
		tt.edit(s)
		fmt.Fprintf(&b, "# %s\n", tt.name)
		for _, c := range s.checks() {
			if line := c.String(); !known[line] {
				fmt.Fprintln(&b, line)
				known[line] = tt.name == "healthy cluster"
			}
			if (c.Status == Pass) != (c.Fix == "") {
				t.Errorf("%s: a check must have a fix if and only if it does not pass: %s", tt.name, c)
			}
		}
	}
	const file = "testdata/checks.txt"
	if *rewrite {
		if err := os.WriteFile(file, []byte(b.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if b.String() != string(want) {
		t.Errorf("%s differs; if that is intended, run with -rewrite\n%s", file, b.String())
	}
}

func TestWriteTimes(t *testing.T) {
	dir := t.TempDir()
	median, most, err := writeTimes(dir)
	if err != nil || median <= 0 || most < median {
		t.Errorf("%s, %s, %v", median, most, err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
	if _, _, err := writeTimes(dir + "/missing"); err == nil {
		t.Error("no error without a directory")
	}
}
