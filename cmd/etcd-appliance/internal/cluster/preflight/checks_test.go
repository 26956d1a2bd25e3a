package preflight

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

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

// healthyCluster returns a cluster on 3.5 that can be upgraded to 3.7.
func healthyCluster() *Seen {
	s := &Seen{
		To: minorOf("3.7"), Auth: states.No, Group: "releaseetcd", Desired: 3, EtcdDir: "/opt/etcd", Args: []string{"--quota-backend-bytes=1"},
		Servers: []states.MinorVersion{minorOf("3.5"), minorOf("3.6"), minorOf("3.7")},
		Patches: []states.Version{version("3.5.35"), version("3.6.16"), version("3.7.3")}, V2Dir: "/var/lib/etcd-appliance/etcd", V2Data: states.No,
		Name: "releaseetcd.elephant.example.org", Published: []string{"http://10.0.0.1:2379", "http://10.0.0.2:2379", "http://10.0.0.3:2379"},
	}
	for i, name := range []string{"i-a", "i-b", "i-c"} {
		address := fmt.Sprintf("10.0.0.%d", i+1)
		s.Members = append(s.Members, Member{
			Member:  states.Member{ID: uint64(0xa1 + i), Name: name, Address: address, ClientURL: "http://" + address + ":2379", Version: version("3.5.35")},
			Leader:  0xa2,
			Cluster: minorOf("3.5"),
		})
	}
	return s
}

// eachMember edits every member.
func eachMember(s *Seen, do func(*Member)) {
	for i := range s.Members {
		do(&s.Members[i])
	}
}

// goldenCases are clusters that differ from the healthy one in one thing each.
var goldenCases = []struct {
	name string
	edit func(*Seen)
}{
	{"healthy cluster", func(*Seen) {}},
	{"no quorum", func(s *Seen) { s.ListErr = errors.New("etcdserver: request timed out") }},
	{"member list needs a user", func(s *Seen) { s.ListErr = errors.New("etcdserver: user name is empty") }},
	{"no DNS in the VPC", func(s *Seen) { s.Published = nil }},
	{"no name server", func(s *Seen) { s.Published, s.PublishedErr = nil, errors.New("i/o timeout") }},
	{"a member does not answer", func(s *Seen) { s.Members[1].Err = errors.New("connection refused") }},
	{"a member knows no leader", func(s *Seen) { s.Members[2].Leader, s.Members[2].Err = 0, errors.New("reports no leader") }},
	{"two leaders", func(s *Seen) { s.Members[2].Leader = 0xa3 }},
	{"a learner", func(s *Seen) { s.Members[2].Learner = true }},
	{"a member that never started", func(s *Seen) { s.Members[2].ClientURL, s.Members[2].Name = "", "" }},
	{"an alarm", func(s *Seen) { s.Members[0].Alarm = "memberID:1 alarm:NOSPACE" }},
	{"two members", func(s *Seen) { s.Members, s.Desired = s.Members[:2], 2 }},
	{"four members", func(s *Seen) { s.Members, s.Desired = append(s.Members, s.Members[2]), 4 }},
	{"smaller than its group", func(s *Seen) { s.Desired = 5 }},
	{"no permission to tag", func(s *Seen) { s.TagErr = errors.New("AccessDenied") }},
	{"no AWS", func(s *Seen) { s.GroupErr = errors.New("no AWS region") }},
	{"on an instance", func(s *Seen) { s.Write, s.WriteMost = 1234*time.Microsecond, 3*time.Millisecond }},
	{"a slow disk", func(s *Seen) { s.Write, s.WriteMost = 9*time.Millisecond, 45*time.Millisecond }},
	{"a disk that cannot be measured", func(s *Seen) { s.WriteErr = errors.New("permission denied") }},
	{"an archive", func(s *Seen) { s.Archive = "s3://my-backups/releaseetcd" }},
	{"an archive without a bucket", func(s *Seen) {
		s.Archive, s.ArchiveErr, s.ArchiveFix = "s3://my-backups/releaseetcd", errors.New("list the objects: NoSuchBucket"), "create the bucket, or correct its name"
	}},
	{"wanted version runs already", func(s *Seen) { s.To = minorOf("3.5") }},
	{"older version wanted", func(s *Seen) { s.To = minorOf("3.4") }},
	{"unknown version wanted", func(s *Seen) { s.To = minorOf("3.9") }},
	{"no member reports its version", func(s *Seen) { eachMember(s, func(m *Member) { m.Version = states.Version{} }) }},
	{"upgrade in progress", func(s *Seen) { s.Members[0].Version = version("3.6.16") }},
	{"cluster version not raised yet", func(s *Seen) { eachMember(s, func(m *Member) { m.Cluster = minorOf("3.0") }) }},
	{"cluster version unknown", func(s *Seen) { s.Members[0].Cluster = states.MinorVersion{} }},
	{"data of another version", func(s *Seen) {
		eachMember(s, func(m *Member) { m.Version, m.Cluster, m.Storage = version("3.6.16"), minorOf("3.6"), minorOf("3.6") })
		s.Members[1].Storage = minorOf("3.5")
	}},
	{"a downgrade", func(s *Seen) { s.Members[1].Downgrade = minorOf("3.4") }},
	{"an old patch runs", func(s *Seen) { s.Members[1].Version = version("3.5.31") }},
	{"the oldest sufficient patch runs", func(s *Seen) { s.Members[1].Version = version("3.5.32") }},
	{"an old patch is installed", func(s *Seen) { s.Patches[1] = version("3.6.10") }},
	{"a server is missing", func(s *Seen) { s.Servers = s.Servers[1:2] }},
	{"a server that prints no version", func(s *Seen) { s.Patches = s.Patches[:2] }},
	{"a server that is not safe to use", func(s *Seen) {
		s.To, s.Servers, s.Patches = minorOf("3.5"), s.Servers[:1], []states.Version{version("3.5.2")}
		eachMember(s, func(m *Member) { m.Version, m.Cluster = version("3.4.45"), minorOf("3.4") })
	}},
	{"servers unknown", func(s *Seen) { s.ServerErr = errors.New("open /opt/etcd: no such file or directory") }},
	{"a removed flag", func(s *Seen) { s.Args = []string{"-experimental-corrupt-check-time=1h"} }},
	{"another removed flag", func(s *Seen) { s.Args = []string{"--enable-v2"} }},
	{"no configuration", func(s *Seen) { s.ConfigErr = errors.New("open etcd.yaml: no such file or directory") }},
	{"authentication", func(s *Seen) { s.Auth, s.LockErr = states.Yes, errors.New("etcdserver: user name is empty") }},
	{"authentication with an authority key", func(s *Seen) { s.Auth, s.Authority = states.Yes, "alias/etcd" }},
	{"an authority key that cannot sign", func(s *Seen) {
		s.Authority, s.AuthorityErr, s.AuthorityFix = "alias/etcd", errors.New("AccessDeniedException"), "correct the policy of the key"
	}},
	{"authentication unknown", func(s *Seen) { s.Auth, s.AuthErr = states.Unknown, errors.New("timed out") }},
	{"v2 keys", func(s *Seen) { s.Members[1].V2Keys = states.Yes }},
	{"v2 keys in the snapshot", func(s *Seen) { s.V2Data = states.Yes }},
	{"no snapshot here", func(s *Seen) { s.V2Data, s.V2Err = states.Unknown, datadir.ErrNoSnapshot }},
	{"no snapshot here, but the v2 API lists no keys", func(s *Seen) {
		s.V2Data = states.Unknown
		eachMember(s, func(m *Member) { m.V2Keys = states.No })
	}},
	{"upgrade from a version without v2 store", func(s *Seen) {
		eachMember(s, func(m *Member) { m.Version, m.Cluster, m.Storage = version("3.6.16"), minorOf("3.6"), minorOf("3.6") })
		s.V2Data = states.Yes
	}},
	{"before 3.2", func(s *Seen) {
		s.To, s.Servers = minorOf("3.2"), []states.MinorVersion{minorOf("3.2")}
		eachMember(s, func(m *Member) { m.Version, m.Cluster, m.Revision = version("3.1.20"), minorOf("3.1"), 2 })
	}},
	{"before 3.2, without v3 keys", func(s *Seen) {
		s.To, s.Servers = minorOf("3.2"), []states.MinorVersion{minorOf("3.2")}
		eachMember(s, func(m *Member) { m.Version, m.Cluster, m.Revision = version("3.1.20"), minorOf("3.1"), 1 })
	}},
	{"from 2.3 to 3.2", func(s *Seen) {
		s.To, s.Servers = minorOf("3.2"), []states.MinorVersion{minorOf("3.0"), minorOf("3.1"), minorOf("3.2")}
		eachMember(s, func(m *Member) { m.Version, m.Cluster = version("2.3.8"), minorOf("2.3") })
	}},
	{"locked", func(s *Seen) { s.Lock = states.UpgradeLock{Owner: "i-b", From: minorOf("3.5"), To: minorOf("3.6")} }},
	{"halted", func(s *Seen) {
		s.Halted = states.UpgradeLock{Owner: "i-b", From: minorOf("3.5"), To: minorOf("3.6"), Why: "panic"}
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
		for _, c := range Checks(s) {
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
	median, most, err := WriteTimes(dir)
	if err != nil || median <= 0 || most < median {
		t.Errorf("%s, %s, %v", median, most, err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
	if _, _, err := WriteTimes(dir + "/missing"); err == nil {
		t.Error("no error without a directory")
	}
}
