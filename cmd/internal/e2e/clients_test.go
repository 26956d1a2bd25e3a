package e2e

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/kms"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdv3"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
)

// event is something that happens to the leader, to which all clients are connected.
type event struct {
	*neighbour
	dns    *lateDNS
	leader *clusterview.Instance
	other  *clusterview.Instance
	unpin  func()
	at     time.Time
}

const renewApp = "etcd-appliance cert --user app --authority-key " + rig.AuthorityKey + " --cluster-name releaseetcd"

// TestClients measures availability where the client sits. It logs the table of docs/integrations.md.
func TestClients(t *testing.T) {
	r, late := startInNamespace(t.Context(), t)
	examples := buildExamples(t)
	for _, c := range []struct {
		name   string
		happen func(*event)
	}{
		{"idle", (*event).idles},
		{"frozen", (*event).freezes},
		{"stalled disk", (*event).stalls},
		{"overload", (*event).isOverloaded},
		{"certificate", (*event).renewsCertificate},
		{"partition", (*event).isCutOff},
		{"partition under the upgrade lock", (*event).isCutOffWithLock},
		{"no new connections", (*event).acceptsNothing},
		{"silent death", (*event).dies},
		{"refresh", (*event).isRefreshed},
		{"total loss", (*event).losesAll},
	} {
		t.Run(c.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
			defer cancel()
			e := &event{neighbour: besideCluster(ctx, t, r, resolverAddress), dns: late}
			e.examples = examples
			e.prepare()
			defer func() { e.unpin() }() // startPostgres replaces it
			c.happen(e)
		})
	}
}

func (e *event) prepare() {
	e.settles(func(v *clusterview.View) error {
		addresses, err := net.DefaultResolver.LookupHost(e.ctx, e.Name())
		for _, in := range v.InService() {
			if !slices.Contains(addresses, in.Address) || len(addresses) != 3 {
				return errors.Join(err, fmt.Errorf("the name resolves to %s", addresses))
			}
			if leader, ok := v.Leader(); ok && leader.ID == in.ID {
				e.leader = &in
			} else {
				e.other = &in
			}
		}
		return nil
	})
	e.run(renewApp + `
		etcdctl del --prefix /
		etcdctl user delete kubernetes && etcdctl role delete kubernetes
		etcdctl put /app/config before`)
	e.unpin = pinClients(e.t, e.leader)
}

// begin returns once all clients work.
func (e *event) begin() {
	eventually(e.ctx, e.t, func() (err error) {
		for _, c := range e.clients {
			err = errors.Join(err, c.begin())
		}
		return err
	})
	time.Sleep(time.Second) // a watcher reads its key before it watches
	e.unpin()
	e.at = time.Now()
}

// change changes the watched key on a member that serves.
func (e *event) change() {
	etcd := e.plainGo(e.other.Address)
	eventually(e.ctx, e.t, func() error {
		ctx, cancel := context.WithTimeout(e.ctx, 500*time.Millisecond)
		defer cancel()
		_, err := etcd.Put(ctx, "/app/config", "after")
		return err
	})
}

// judge lets the event last for a time, and until all clients work again.
func (e *event) judge(atLeast time.Duration) {
	e.change()
	time.Sleep(time.Until(e.at.Add(atLeast)))
	e.awaitClients()
	for _, c := range e.clients {
		wait, lostLease := c.waited(e.at)
		documented(e.t, c.name, wait, c.limit)
		if lostLease {
			e.t.Errorf("%s has lost its lease", c.name)
		}
	}
}

func (e *event) awaitClients() {
	now := time.Now()
	eventually(e.ctx, e.t, func() (err error) {
		for _, c := range e.clients {
			err = errors.Join(err, c.worksAfter(now, "after"))
		}
		return err
	})
}

// connects returns an error unless a new client can connect to the leader of the event.
func (e *event) connects() error { return errors.Join(e.connectsTo("2379"), e.connectsTo("2383")) }

func (e *event) connectsTo(port string) error {
	c, err := tls.DialWithDialer(&net.Dialer{Timeout: time.Second}, "tcp", net.JoinHostPort(e.leader.Address, port), e.Options().TLS)
	if err == nil {
		c.Close()
	}
	return err
}

func (e *event) isShedding() error {
	for _, port := range []string{"2379", "2383"} {
		if err := e.connectsTo(port); !errors.Is(err, syscall.ECONNRESET) {
			return errors.Join(fmt.Errorf("a new connection to port %s is not reset", port), err)
		}
	}
	return nil
}

// idles lasts for more than five pings of each client. gRPC's server disconnects a client at the third
// ping that breaks its rules.
func (e *event) idles() {
	e.startExamples(time.Second, time.Second)
	e.begin()
	connections := func() (list []string) {
		out, err := exec.CommandContext(e.ctx, "ss", "-Htnp", "state", "established", "dst", e.leader.Address+":2379").Output()
		e.must(err)
		for line := range strings.Lines(string(out)) {
			if !strings.Contains(line, `"etcd`) && !strings.Contains(line, `"e2e.test"`) {
				list = append(list, strings.Fields(line)[2])
			}
		}
		return list
	}
	before := connections()
	time.Sleep(time.Minute)
	after := connections()
	if len(before) < len(e.clients) || slices.ContainsFunc(before, func(c string) bool { return !slices.Contains(after, c) }) {
		e.t.Errorf("%d clients had the connections %v, and now have %v", len(e.clients), before, after)
	}
	e.at = time.Now()
	e.judge(0)
}

func (e *event) freezes() {
	e.startPlain(20 * time.Second)
	e.begin()
	pid := e.EtcdPID(e.leader.ID)
	e.must(syscall.Kill(pid, syscall.SIGSTOP))
	e.judge(0)
	e.must(errors.Join(e.isShedding(), syscall.Kill(pid, syscall.SIGKILL)))
	eventually(e.ctx, e.t, e.connects) // the next server gets the port
}

func (e *event) stalls() {
	e.startPlain(20 * time.Second)
	e.begin()
	slowDisk(e.t, e.EtcdPID(e.leader.ID), time.Hour)
	e.judge(0)
}

// isOverloaded makes a follower so slow that it responds to no read within a second.
func (e *event) isOverloaded() {
	e.unpin()
	e.startPlainWriters(e.leader.Address, 0)
	e.leader = e.other
	slowDisk(e.t, e.EtcdPID(e.leader.ID), 1500*time.Millisecond)
	for end := time.Now().Add(20 * time.Second); time.Now().Before(end); time.Sleep(250 * time.Millisecond) {
		if e.isShedding() == nil {
			e.t.Fatal("a member that is only slow sheds its clients")
		}
	}
}

func (e *event) renewsCertificate() {
	key, err := authority.Open(e.ctx, kms.NewFromConfig(e.AWS("operator")), rig.AuthorityKey)
	e.must(err)
	ca, err := authority.Read(filepath.Join(e.dir, "ca.pem"))
	e.must(err)
	current, err := authority.Read(filepath.Join(e.dir, "app.pem"))
	e.must(err)
	short, err := key.Issue(e.ctx, ca, current.PublicKey, &authority.Leaf{User: "app", Life: 40 * time.Second}) // six clients must start and connect with it
	e.must(err)
	e.write("app.pem", string(authority.PEM(short)))
	e.startExamples(6*time.Second, 6*time.Second)
	time.Sleep(time.Until(short.NotAfter) + time.Second)
	e.begin()
	e.run(renewApp)
	_, err = e.KillEtcd(e.ctx, e.leader.ID)
	e.must(err)
	e.judge(0)
}

func (e *event) isCutOff() {
	e.startPostgres(2*time.Second, "pg1")
	e.startAPIServer(10 * time.Second)
	e.startExamples(10*time.Second, 10*time.Second)
	e.startPlain(10 * time.Second)
	e.begin()
	heal := cutOff(e.t, e.leader)
	defer heal()
	time.Sleep(time.Second) // a connection is cut with the next packet of the side that has opened it
	e.judge(35 * time.Second)

	// Operators still reach the member, and the shedding ends with the daemon or the partition.
	e.must(e.isShedding())
	if out, _ := e.on(e.leader, "status").CombinedOutput(); !strings.Contains(string(out), "Member isolated.") {
		e.t.Errorf("status:\n%s", out)
	}
	operator := etcdv3.New(etcdv3.Config{TLS: tlsfiles.Fixed(e.Options().TLS), Attempt: 3 * time.Second}) // as in recover
	defer operator.Close()
	_, err := operator.Status(e.ctx, e.leader.Etcd.URL)
	e.must(err)
	_, err = e.KillDaemon(e.ctx, e.leader.ID)
	e.must(err)
	time.Sleep(500 * time.Millisecond) // until the kernel has closed its files
	e.must(e.connects())
	eventually(e.ctx, e.t, e.isShedding)
	heal()
	e.settles(func(*clusterview.View) error { return nil })
	serves := time.Now()
	eventually(e.ctx, e.t, e.connects)
	e.t.Logf("| clients are admitted after it serves again | %.1f s |", time.Since(serves).Seconds())
}

// isCutOffWithLock lasts for longer than any timeout of the daemon that sheds.
func (e *event) isCutOffWithLock() {
	e.startPlain(10 * time.Second)
	e.begin()
	e.must(syscall.Kill(e.DaemonPID(e.leader.ID), syscall.SIGSTOP)) // else it would release the lock before the partition
	lock := fmt.Sprintf(`{"owner":%q,"member":"%x","from":"3.6","to":"3.7"}`, e.leader.ID, e.leader.Etcd.MemberID)
	e.run("etcdctl put " + effects.UpgradeLockKey + " '" + lock + "'")
	heal := cutOff(e.t, e.leader)
	defer heal()
	e.must(syscall.Kill(e.DaemonPID(e.leader.ID), syscall.SIGCONT))
	e.judge(150 * time.Second)
	addresses, err := net.DefaultResolver.LookupHost(e.ctx, e.Name())
	if e.must(errors.Join(err, e.isShedding())); slices.Contains(addresses, e.leader.Address) {
		e.t.Error("DNS still lists the member")
	}
}

// acceptsNothing keeps the open connections, on which every health check passes. An etcd that is out of
// file descriptors behaves so until it exits, when it next lists its snapshots.
func (e *event) acceptsNothing() {
	e.startPlain(time.Second)
	e.begin()
	full := e.other
	heal := firewall(e.t, "full", "ip daddr "+full.Address+" tcp dport 2379 tcp flags syn / syn,ack LOSE")
	defer heal()
	e.other = e.leader
	e.change() // a watch is timed from the fault, and DNS takes minutes
	eventually(e.ctx, e.t, func() error {
		addresses, err := net.DefaultResolver.LookupHost(e.ctx, e.Name())
		if slices.Contains(addresses, full.Address) {
			return errors.New("DNS still lists the member")
		}
		return err
	})
	if out, _ := e.on(e.leader, "status").CombinedOutput(); !strings.Contains(string(out), "accepts no new client connection") {
		e.t.Errorf("status:\n%s", out)
	}
	heal()
	e.judge(0)
}

func (e *event) dies() {
	e.startPostgres(2*time.Second, "pg1")
	e.startAPIServer(47 * time.Second) // its keepalive takes 40 s, and a dead address a third of 20 s
	e.startExamples(6*time.Second, 15*time.Second)
	e.startBalancer()
	e.startPlainWriters("lb."+e.Name(), 25*time.Second) // without it they would hang
	e.begin()
	silence(e.t, e.Rig, e.leader)
	e.judge(35 * time.Second)
	e.must(e.Destroy(e.ctx, e.leader.ID))
}

// isRefreshed makes a new connection for each request. An instance is silent once its server has stopped.
func (e *event) isRefreshed() {
	e.startExamples(6*time.Second, 6*time.Second)
	e.begin()
	old := e.Latest().InService()
	e.must(e.Refresh(e.ctx, 100, 134))
	var requests sync.WaitGroup
	var made, failed atomic.Int32
	for end := time.Now(); time.Since(end) < 15*time.Second; time.Sleep(250 * time.Millisecond) {
		if e.must(e.ctx.Err()); len(old) > 0 {
			end = time.Now()
		}
		old = slices.DeleteFunc(old, func(in clusterview.Instance) bool {
			stopped := e.EtcdPID(in.ID) == 0
			if stopped {
				firewall(e.t, "gone_"+in.ID[2:], "ip daddr "+in.Address+" tcp dport { 2379, 2383 } LOSE")
			}
			return stopped
		})
		requests.Go(func() {
			if made.Add(1); e.putOnce() != nil {
				failed.Add(1)
			}
		})
	}
	requests.Wait()
	if e.t.Logf("| new connections | %d of %d fail |", failed.Load(), made.Load()); failed.Load() > 0 {
		e.t.Fail()
	}
	e.other, e.at = &e.Latest().InService()[0], time.Now()
	e.judge(0)
}

// putOnce has the timeout of etcdctl.
func (e *event) putOnce() error {
	ctx, cancel := context.WithTimeout(e.ctx, 5*time.Second)
	defer cancel()
	sent := time.Now()
	etcd, err := clientv3.New(e.plainConfig(e.Name()))
	if err != nil {
		e.t.Log(err)
		return err
	}
	defer etcd.Close()
	if _, err = etcd.Put(ctx, "/app/once", "yes"); err != nil {
		e.t.Logf("write of %s: %v; connection %s%s", sent.Format(time.StampMilli), err, etcd.ActiveConnection().GetState(), e.commandsNear(sent))
	}
	return err
}

// commandsNear lists the daemons' commands within a second of a moment. A failed test prints only the last decisions.
func (e *event) commandsNear(moment time.Time) string {
	var lines strings.Builder
	for _, d := range e.Decisions() {
		if after := d.At.Sub(moment); after.Abs() < time.Second && len(d.Commands) > 0 {
			fmt.Fprintf(&lines, "\n%+d ms %s %q", after.Milliseconds(), d.Instance, d.Commands)
		}
	}
	return lines.String()
}

// losesAll measures from the moment at which Route53 shows the restored cluster.
func (e *event) losesAll() {
	e.startPostgres(time.Minute, "pg1", "pg2") // the primary can step down without etcd, and either node can win the key
	e.startAPIServer(time.Minute)
	e.startExamples(30*time.Second, 30*time.Second)
	e.must(e.Archived(e.ctx))
	e.begin()
	lost := e.Latest()
	for _, in := range lost.InService() {
		silence(e.t, e.Rig, &in)
	}
	destroy(e.ctx, e.t, e.Rig, lost.InService()...)
	e.another(lost)
	e.settles(func(*clusterview.View) error { return nil })
	e.other = &e.Latest().InService()[0]
	e.change()
	for ; e.dns.lists(e.Name(), lost.InService()...); time.Sleep(100 * time.Millisecond) {
		e.must(e.ctx.Err())
	}
	shown := time.Since(e.at)
	e.awaitClients()
	for _, c := range e.clients {
		wait, _ := c.waited(e.at)
		documented(e.t, fmt.Sprintf("%s, and DNS took %.1f s", c.name, shown.Seconds()), wait, shown+c.limit)
	}
}
