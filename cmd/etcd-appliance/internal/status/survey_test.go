package status

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// agents serves boards on loopback addresses, all on one port, like daemons. It skips the test on a machine with only one loopback address.
func agents(t *testing.T, boards map[string]*Board) (port string) {
	t.Helper()
	port = "0"
	for _, address := range []string{"127.0.0.1", "127.0.0.2", "127.0.0.3"} {
		b := boards[address]
		if b == nil {
			continue
		}
		l, err := net.Listen("tcp", net.JoinHostPort(address, port))
		if err != nil {
			t.Skipf("SKIPPED: no second daemon can listen: %v", err)
		}
		_, port, _ = net.SplitHostPort(l.Addr().String())
		server := &httptest.Server{Listener: l, Config: &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, responseOf(b))
		})}}
		server.Start()
		t.Cleanup(server.Close)
	}
	return port
}

// at moves the three instances to loopback addresses.
func at(o *states.Observation) *states.Observation {
	move := func(address string) string { return strings.Replace(address, "10.", "127.", 1) }
	o.Self.Address = move(o.Self.Address)
	for i := range o.Group.Instances {
		o.Group.Instances[i].Address = move(o.Group.Instances[i].Address)
	}
	for i := range o.Cluster.Members {
		o.Cluster.Members[i].Address = move(o.Cluster.Members[i].Address)
	}
	if len(o.DNS.Records) > 0 {
		for i, v := range o.DNS.Records[0].Values {
			o.DNS.Records[0].Values[i] = move(v)
		}
	}
	return o
}

func boardOf(o *states.Observation, d *states.Decision) *Board {
	b := newBoard()
	b.turn(o, d)
	return b
}

// alone returns the survey of a daemon that asks nobody.
func alone(o *states.Observation) *Survey {
	b := boardOf(o, follows)
	return b.Others.around(context.Background(), b.Status(b.Latest()), "")
}

var errSilent = errors.New("no server listens")

// servers is a fake of the members' etcd servers.
type servers struct {
	err     error  // of every request
	stalled string // client URL of the server whose disk has stalled
}

var silent, answering = servers{err: errSilent}, servers{}

// Status reports a leader even if the disk has stalled.
func (s servers) Status(_ context.Context, url string) (effects.EtcdStatus, error) {
	if s.err != nil {
		return effects.EtcdStatus{}, s.err
	}
	id := uint64(0xa0) + uint64(strings.TrimSuffix(url, ":2379")[len("http://10.0.0.")]-'0')
	return effects.EtcdStatus{MemberID: id, Leader: 0xa1, Applied: 77, Version: states.Version{Major: 3, Minor: 7, Patch: 2}}, nil
}

func (s servers) Keys(_ context.Context, urls []string, _ string) ([]effects.EtcdKey, error) {
	if urls[0] == s.stalled {
		return nil, context.DeadlineExceeded
	}
	return nil, nil
}

// protect turns authentication on, and the daemon has no user.
func protect(o *states.Observation) {
	o.Cluster.Known, o.Cluster.Local = states.Unknown, states.Local{Answers: states.No, Protected: true}
}

var keepsHouse = &states.Decision{From: states.LeadingHousekeeping, To: states.LeadingHousekeeping, Why: "leader: cluster is healthy"}

// The survey starts at the follower i-b. Two of three daemons answer, or only the one of i-b.
func TestSurvey_CombinesDaemonsAndMembers(t *testing.T) {
	for what, c := range map[string]struct {
		leader, follower func(*states.Observation) // nil leader: its daemon does not answer
		etcd             servers
		health           string // of i-a, i-b, i-c
		problems         []string
	}{
		"two daemons answer, all members are healthy": {func(*states.Observation) {}, func(*states.Observation) {}, silent, "yes yes yes", nil},
		"one daemon answers, all members are healthy": {nil, func(*states.Observation) {}, answering, "yes yes yes", nil},
		"one daemon answers, and a disk has stalled": {nil, func(*states.Observation) {}, servers{stalled: "http://10.0.0.3:2379"}, "yes yes no", []string{
			"member i-c is not healthy",
		}},
		"one daemon answers, and no other member": {nil, func(*states.Observation) {}, silent, "no yes no", []string{
			"member i-a is not healthy", "member i-c is not healthy",
		}},
		"the leader reports an unhealthy member": {
			func(o *states.Observation) {
				o.Cluster.Members[2].Health, o.Cluster.Members[2].Unhealthy = states.No, noon
			},
			func(*states.Observation) {}, answering, "yes yes no", []string{"member i-c is not healthy"},
		},
		"the own member is unhealthy": {func(o *states.Observation) {
			o.Cluster.Members[1].Health, o.Cluster.Members[1].Unhealthy = states.No, noon
		}, func(o *states.Observation) {
			o.Process.Running, o.Process.Detail = states.No, "killed"
		}, silent, "yes no yes", []string{"i-b is not ready: etcd is not running: killed"}},
		"DNS is out of date, and an upgrade is halted": {
			func(o *states.Observation) { o.DNS.Records[0].Values = []string{"127.0.0.9"} },
			func(o *states.Observation) { o.Cluster.Upgrade.Halted = states.UpgradeLock{Owner: "i-c", Why: "panic"} }, silent, "yes yes yes",
			[]string{"an upgrade is halted: panic", "DNS is out of date (record sets to update: 1)"},
		},
		"no quorum, and no other member answers": {nil, lostAfterLeading, silent, "unknown no no", []string{
			"i-b is not ready: the member has no leader", "the instance of member i-c is terminated",
		}},
		"no quorum, and the other member refuses connections": {nil, lostAfterLeading, servers{err: effects.ErrRefused}, "no no no", []string{
			"i-b is not ready: the member has no leader", "member i-a is not healthy", "the instance of member i-c is terminated",
		}},
		"no quorum on this instance": {nil, lostAfterLeading, answering, "yes no no", []string{
			"i-b is not ready: the member has no leader", "the instance of member i-c is terminated",
		}},
		"two daemons answer, and members refuse requests without a user": {protect, protect, servers{err: effects.ErrUser}, "unknown unknown unknown", []string{
			"i-b is not ready: etcd has authentication enabled, and this daemon has no user", "i-a is not ready: etcd has authentication enabled, and this daemon has no user",
		}},
		"one daemon answers, and its member has an alarm": {nil, func(o *states.Observation) { o.Cluster.Local.Alarm = "CORRUPT" }, answering, "yes yes yes", []string{
			"etcd has raised the alarm CORRUPT: members have different data; the daemons replace the data of any member that differs from the majority",
		}},
		"two clusters": {func(o *states.Observation) { o.Cluster.ID = 0xff }, func(*states.Observation) {}, answering, "yes yes yes", []string{
			"i-a is in another cluster, ff instead of c1",
		}},
		"an instance that is not a member": {func(*states.Observation) {}, func(o *states.Observation) { o.Group.Desired = 4 }, silent, "yes yes yes", []string{
			"the cluster has 3 voters, but the group's desired capacity is 4",
		}},
	} {
		t.Run(what, func(t *testing.T) {
			follower := at(following())
			c.follower(follower)
			boards := map[string]*Board{"127.0.0.2": boardOf(follower, follows)}
			if c.leader != nil {
				leader := at(leading())
				c.leader(leader)
				boards["127.0.0.1"] = boardOf(leader, keepsHouse)
			}
			port := agents(t, boards)
			s := &Surveyor{Client: http.DefaultClient, Etcd: c.etcd, Limit: time.Minute}
			v, err := s.Survey(t.Context(), net.JoinHostPort("127.0.0.2", port))
			if err != nil {
				t.Fatal(err)
			}
			var health []string
			for _, m := range v.Members {
				health = append(health, m.Health.String())
			}
			if got := strings.Join(health, " "); got != c.health {
				t.Errorf("health %s, want %s", got, c.health)
			}
			if !slices.Equal(v.Problems, c.problems) && len(v.Problems)+len(c.problems) > 0 || v.Healthy != (len(c.problems) == 0) {
				t.Errorf("healthy %t, problems %q, want %q", v.Healthy, v.Problems, c.problems)
			}
			answer := 0
			for _, a := range v.Others {
				if a.Status != nil {
					answer++
				}
			}
			if want := len(boards) - 1; answer != want || len(v.Others) != 2 {
				t.Errorf("%d of %d others answer, want %d", answer, len(v.Others), want)
			}
		})
	}
}

func TestSurvey_ChecksAllOverrulesTheLeadersLastCheck(t *testing.T) {
	b := boardOf(leading(), keepsHouse)
	v := surveyOf(b.Status(b.Latest()))
	(&Surveyor{Etcd: servers{stalled: "http://10.0.0.3:2379"}, Limit: time.Minute, ChecksAll: true}).askServers(t.Context(), v.Members, noon.Add(time.Minute))
	if m := v.Members; m[1].Health.Is != states.Yes || !m[1].At.After(noon) || m[2].Health.Is != states.No {
		t.Errorf("%+v", m)
	}
}

func TestSurvey_BeginsWithLostQuorum(t *testing.T) {
	v := &Survey{Here: Status{Instance: "i-a", Reports: []states.Report{{Code: states.EtcdFailing, Text: "refused"}, {Code: states.QuorumLost, Text: "do not terminate i-a"}}}}
	v.judge()
	if want := "i-a reports: quorum_lost: do not terminate i-a"; v.Problems[0] != want {
		t.Errorf("%q, want %q first", v.Problems, want)
	}
}

func TestSurvey_FailsWithoutADaemon(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_ = l.Close() // so that no server listens there
	if v, err := (&Surveyor{Client: http.DefaultClient, Limit: time.Second}).Survey(t.Context(), l.Addr().String()); err == nil {
		t.Errorf("%+v", v)
	}
}

func TestScreen_MatchesGoldenFiles(t *testing.T) {
	well := &Survey{Here: board().Status(board().Latest()), Others: []Agent{{Instance: "i-b", Address: "10.0.0.2", Error: "refused"}}}
	well.Here.Reports, well.Here.Certificates = nil, papers()[:2]
	well.merge()
	well.judge()
	ill := following()
	ill.Process.Running, ill.Process.Detail, ill.Cluster.Members[1].Health = states.No, "exit status 1: \x1b[2Jpanic", states.No
	ill.Cluster.Upgrade.Lock = states.UpgradeLock{Owner: "i-c", From: states.MinorVersion{Major: 3, Minor: 6}, To: states.MinorVersion{Major: 3, Minor: 7}}
	ill.Cluster.Members[2].ClientURL, ill.Cluster.Members[2].Name = "", ""
	lost := following()
	lostAfterLeading(lost)
	for name, v := range map[string]*Survey{"well.txt": well, "ill.txt": alone(ill), "lost.txt": alone(lost)} {
		text := v.Screen(noon.Add(90 * time.Second))
		if strings.Contains(text, "\x1b") {
			t.Errorf("%s: text from etcd can move the cursor", name)
		}
		golden(t, name, text)
	}
}

func TestGoldenFiles_AreAllUsed(t *testing.T) {
	files, err := os.ReadDir("testdata")
	if err != nil || len(files) != 6 {
		t.Errorf("%d golden files, want 6: %v", len(files), err)
	}
}
