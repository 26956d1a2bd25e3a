package e2e

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// The network of TestClients is a namespace with only loopback, on which packets can be dropped.
const (
	resolverAddress = "127.0.0.53"
	route53Address  = "127.0.0.54"
	balancerAddress = "127.0.0.55"
	propagation     = time.Minute // the longest that AWS documents as usual
)

// groupOf returns the group ID of an instance's processes. The firewall knows them by it, because
// all connections on loopback have the same source address.
func groupOf(address string) int { return firstGroup + int(netip.MustParseAddr(address).As4()[3]) }

const firstGroup = 40000

// keepsTracking makes the kernel track connections between two firewalls too. Otherwise a handshake
// that one firewall has delayed ends unseen, and the next firewall cannot cut that connection for two
// minutes, because its packets count as invalid.
const keepsTracking = `table ip tracking {
	chain out { type filter hook output priority 0; ct state invalid counter; }
}`

// startInNamespace starts a default stack with its real DNS settings, behind a caching resolver.
func startInNamespace(ctx context.Context, t *testing.T) (*rig.Rig, *lateDNS) {
	t.Helper()
	if os.Getenv("CLIENTS") == "" || os.Getpid() != 1 {
		t.Skip("SKIPPED: make client-test runs this in its namespaces")
	}
	mustRun(t, "", "ip", "link", "set", "lo", "up")
	mustRun(t, keepsTracking, "nft", "-f", "-")
	daemon := filepath.Join(t.TempDir(), "daemon")
	script := "#!/bin/sh\nexec setpriv --regid $(cat group) --clear-groups --bounding-set -all " + rigtest.Daemon(t) + ` "$@"`
	if err := os.WriteFile(daemon, []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	r, _ := rigtest.Start(ctx, t, rig.Options{
		Daemon: daemon, EtcdDir: rigtest.Etcd(t), EtcdVersion: "3.7", Look: 500 * time.Millisecond,
		// Patroni is among the clients, and its page asks for a cluster without authentication.
		Args: []string{"--dns-ttl=10s", "--dns-propagation=60s", certificatePort, noAuthentication},
		Prepare: func(i localcloud.Instance, disk string) ([]string, error) {
			err := os.WriteFile(filepath.Join(disk, "group"), fmt.Append(nil, groupOf(i.PrivateIP)), 0o600)
			return []string{"--health-address=" + i.PrivateIP + ":2384"}, err
		},
	}, 3)
	late := startLateDNS(ctx, t, r)
	n := besideCluster(ctx, t, r, resolverAddress)
	n.write("unbound.conf", fmt.Sprintf(unboundConfig, resolverAddress, r.Name(), balancerAddress, route53Address))
	n.start("unbound", "exec unbound -d -c $PWD/unbound.conf")
	if err := syscall.Mount(filepath.Join(n.dir, "resolv.conf"), "/etc/resolv.conf", "", syscall.MS_BIND, ""); err != nil {
		t.Fatal(err)
	}
	return r, late
}

const unboundConfig = `server:
  interface: %s
  username: ""
  chroot: ""
  pidfile: ""
  use-syslog: no
  module-config: iterator
  do-not-query-localhost: no
  local-data: "lb.%s. A %s"
remote-control:
  control-enable: no
forward-zone:
  name: .
  forward-addr: %s
`

func mustRun(t *testing.T, input string, args ...string) {
	t.Helper()
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Stdin = strings.NewReader(input)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", args, err, out)
	}
}

// lateDNS serves the records of the cluster as they were a propagation delay ago.
type lateDNS struct{ answers sync.Map }

func startLateDNS(ctx context.Context, t *testing.T, r *rig.Rig) *lateDNS {
	t.Helper()
	late := &lateDNS{}
	publish := func(after time.Duration) {
		for name, kind := range map[string]uint16{r.Name(): dns.TypeA, "_etcd-client-ssl-http._tcp." + r.Name(): dns.TypeSRV} {
			if m, err := dns.Exchange(new(dns.Msg).SetQuestion(name+".", kind), r.Cloud.DNS()); err == nil {
				time.AfterFunc(after, func() { late.answers.Store(m.Question[0], m.Answer) })
			}
		}
	}
	publish(0)
	go func() {
		for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
			publish(propagation - 100*time.Millisecond)
		}
	}()
	socket, err := net.ListenPacket("udp", route53Address+":53")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { socket.Close() })
	go dns.ActivateAndServe(nil, socket, dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
		if m, err := dns.Exchange(q, r.Cloud.DNS()); err == nil {
			if old, ok := late.answers.Load(q.Question[0]); ok {
				m.Answer = old.([]dns.RR)
			}
			w.WriteMsg(m)
		}
	}))
	return late
}

// lists reports whether Route53 responds with the address of one of the instances.
func (l *lateDNS) lists(name string, instances ...clusterview.Instance) bool {
	answer, _ := l.answers.Load(dns.Question{Name: name + ".", Qtype: dns.TypeA, Qclass: dns.ClassINET})
	return slices.ContainsFunc(answer.([]dns.RR), func(rr dns.RR) bool {
		return slices.ContainsFunc(instances, func(in clusterview.Instance) bool { return in.Address == rr.(*dns.A).A.String() })
	})
}

// marks numbers the firewalls. A connection that outlives one keeps its mark, so a later firewall with
// the same mark would cut it too.
var marks atomic.Uint32

// firewall applies rules to the packets that are sent, until the returned function is called. The
// action LOSE drops the packets of a connection on arrival, so that the sender gets no error.
func firewall(t *testing.T, name, rules string) (undo func()) {
	t.Helper()
	mark := fmt.Sprint(marks.Add(1))
	mustRun(t, `table ip `+name+` {
		chain out { type filter hook output priority 0; `+strings.ReplaceAll(rules, "LOSE", "ct mark set "+mark)+`; }
		chain in { type filter hook input priority 0; ct mark `+mark+` drop; }
	}`, "nft", "-f", "-")
	return sync.OnceFunc(func() { mustRun(t, "", "nft", "delete", "table", "ip", name) })
}

// pinClients lets clients connect to only one member. Our own programs mark their packets.
func pinClients(t *testing.T, to *clusterview.Instance) (undo func()) {
	return firewall(t, "pin", fmt.Sprintf("meta skgid < %d ip dscp != 3 ip daddr != { %s, %s } tcp dport { 2379, 2383 } reject with tcp reset",
		firstGroup, to.Address, balancerAddress))
}

// cutOff drops everything between an instance and the others. Clients and AWS still reach it.
func cutOff(t *testing.T, in *clusterview.Instance) (heal func()) {
	return firewall(t, "partition", fmt.Sprintf(`meta skgid %[1]d ip daddr != %[2]s tcp dport 2379-2383 LOSE
		meta skgid >= %[3]d meta skgid != %[1]d ip daddr %[2]s LOSE`, groupOf(in.Address), in.Address, firstGroup))
}

// silence lets an instance die as on EC2, without closing a connection.
func silence(t *testing.T, r *rig.Rig, in *clusterview.Instance) {
	t.Helper()
	firewall(t, "dead_"+in.ID[2:], fmt.Sprintf("ip daddr %[1]s LOSE; ip saddr %[1]s LOSE", in.Address))
	if err := r.Freeze(in.ID); err != nil {
		t.Fatal(err)
	}
}
