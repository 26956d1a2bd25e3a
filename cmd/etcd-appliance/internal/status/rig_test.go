package status

import (
	"flag"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/statustest"
	"github.com/etcd-appliance/etcd-appliance/effects/issued"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
	"github.com/etcd-appliance/etcd-appliance/states"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the golden files; read the diff before you commit it")

var (
	noon, wonLeadership, follows         = statustest.Noon, statustest.WonLeadership, statustest.Follows
	leading, following, lostAfterLeading = statustest.Leading, statustest.Following, statustest.LostAfterLeading
)

func newBoard() *Board {
	b := NewBoard("1.2.3", states.Config{ClientPort: 2379, PeerPort: 2380, TTL: time.Minute, OnTotalLoss: states.HaltOnTotalLoss})
	b.Now = func() time.Time { return noon.Add(5 * time.Millisecond) }
	return b
}

// turn publishes a turn with a new decision.
func (b *Board) turn(o *states.Observation, d *states.Decision) {
	b.Decided(o.Now, d)
	b.Turned(o, d)
}

// board returns the board of the leader's daemon.
func board() *Board {
	b := newBoard()
	b.Busy = func() []states.Command { return []states.Command{states.PublishDNS{}} }
	b.Certified(papers())
	b.Issued([]issued.Certificate{{User: "app", Issued: noon, NotAfter: noon.AddDate(0, 0, 30), Client: "10.0.1.5"}})
	b.Recorder.Turned(&states.Observation{Now: noon.Add(-time.Minute)}, &states.Decision{Reports: wonLeadership.Reports}) // so that the report has lasted
	b.turn(leading(), wonLeadership)
	return b
}

// papers returns a certificate that is valid for long, and an authority that is being replaced in time.
func papers() []Certificate {
	one := func(setting, file, subject string, days int) Certificate {
		return Certificate{Setting: setting, Expiry: tlsfiles.Expiry{File: file, Subject: subject, NotAfter: noon.AddDate(0, 0, days)}}
	}
	return []Certificate{
		one("cert-file", "/etc/etcd/server.pem", "CN=i-a", 90),
		one("trusted-ca-file", "/etc/etcd/ca.pem", "CN=authority", 3650),
		one("trusted-ca-file", "/etc/etcd/ca.pem", "CN=authority", 20),
	}
}

// golden compares a text with a file in testdata.
func golden(t *testing.T, name, got string) {
	t.Helper()
	path := filepath.Join("testdata", name)
	if *rewrite {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("differs from %s; if this is intended, run with -rewrite\n%s", path, got)
	}
}
