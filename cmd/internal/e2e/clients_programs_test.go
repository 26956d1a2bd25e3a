package e2e

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// client records the successes of a program that writes all the time, or of one that only watches.
type client struct {
	name    string
	watches bool
	limit   time.Duration // of its wait

	mu          sync.Mutex
	begun, last time.Time
	said        string        // last: its lease, or the value that it has seen
	changed     time.Time     // when that changed
	longest     time.Duration // between two successes
	count       int64         // of successes
}

func (c *client) succeeded(said string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if said != c.said {
		c.said, c.changed = said, time.Now()
	}
	c.longest, c.last = max(c.longest, time.Since(c.last)), time.Now()
	c.count++
}

func (c *client) successes() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.count
}

// forget starts to count the successes again.
func (c *client) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.count = 0
}

// begin starts a measurement, once the client works.
func (c *client) begin() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.longest, c.begun = 0, time.Now(); c.last.IsZero() {
		return fmt.Errorf("%s has not connected", c.name)
	}
	return nil
}

// waited returns the longest write gap, or how long after a fault the watch has shown the change.
func (c *client) waited(fault time.Time) (wait time.Duration, lostLease bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.watches {
		return c.changed.Sub(fault), false
	}
	return c.longest, c.changed.After(c.begun)
}

// worksAfter returns an error unless the client has written since a moment, or has seen a value.
func (c *client) worksAfter(moment time.Time, value string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.watches && c.said == value || !c.watches && c.last.After(moment) {
		return nil
	}
	return fmt.Errorf("%s: it still hangs", c.name)
}

// writeExamples writes the programs in docs/examples into a new directory, with the names of the rig.
func writeExamples(t *testing.T) (dir string) {
	t.Helper()
	rigtest.Etcd(t)
	modules, err := filepath.Abs(checkout + "/.cache/clients/node_modules")
	if _, missing := os.Stat(modules); err != nil || missing != nil {
		t.Skipf("SKIPPED: %v; make tools clients installs what the examples need", errors.Join(err, missing))
	}
	dir = t.TempDir()
	err = os.Symlink(modules, filepath.Join(dir, "node_modules"))
	for example, file := range map[string]string{"go/main.go": "app.go", "app.py": "app.py", "app.mjs": "app.mjs"} {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, file), []byte(withRigNames(readPage(t, "examples/"+example))), 0o644))
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestDocs_ExamplesPassLinters(t *testing.T) {
	t.Parallel()
	dir := writeExamples(t)
	mustRun(t, "", "/usr/bin/python3", "-m", "flake8", "--max-line-length", "120", dir+"/app.py",
		"testdata/moto_stack.py", checkout+"/sim/localcloud/testdata/moto_asg.py")
	mustRun(t, "", "/usr/bin/python3", "-m", "mypy", "--strict", "--ignore-missing-imports", "--cache-dir", dir, dir+"/app.py")
}

// buildExamples returns the commands of the programs of docs/clients.md.
func buildExamples(t *testing.T) map[string]string {
	t.Helper()
	dir := writeExamples(t)
	mustRun(t, "", "go", "build", "-tags", "grpcnotrace", "-o", dir+"/app", dir+"/app.go")
	return map[string]string{"Go": dir + "/app", "Python": "/usr/bin/python3 " + dir + "/app.py", "Node": "node " + dir + "/app.mjs"}
}

// plainPython has no settings but a timeout, and keeps its client.
const plainPython = `
import sys, time, etcd3
etcd = etcd3.client(sys.argv[1], 2379, ca_cert="ca.pem", cert_cert="app.pem", cert_key="app.key", timeout=2)
while True:
    try:
        if "watch" in sys.argv:
            value, meta = etcd.get("/app/config")
            print(value.decode(), flush=True)
            for event in etcd.watch("/app/config", start_revision=meta.mod_revision + 1)[0]:
                print(event.value.decode(), flush=True)
        else:
            etcd.put("/app/plain", "yes")
            print(flush=True)
    except Exception as error:
        print(repr(error), file=sys.stderr)
    time.sleep(0.25)
`

func (n *neighbour) add(name string, watches bool, limit time.Duration) *client {
	c := &client{name: name + map[bool]string{false: ", writes", true: ", watch"}[watches], watches: watches, limit: limit}
	n.clients = append(n.clients, c)
	return c
}

// program starts a command that prints a line for each success.
func (n *neighbour) program(c *client, command string) {
	pipe := fmt.Sprint("pipe", len(n.clients))
	n.run("mkfifo " + pipe)
	n.start(c.name, "exec "+command+" >"+pipe)
	out, err := os.Open(filepath.Join(n.dir, pipe))
	if err != nil {
		n.t.Fatal(err)
	}
	go func() {
		defer out.Close()
		for lines := bufio.NewScanner(out); lines.Scan(); {
			c.succeeded(lines.Text())
		}
	}()
}

// repeat calls use until the test ends.
func (n *neighbour) repeat(c *client, use func(context.Context) error) {
	go func() {
		for ; n.ctx.Err() == nil; time.Sleep(250 * time.Millisecond) {
			ctx, cancel := context.WithTimeout(n.ctx, 2*time.Second)
			if use(ctx) == nil {
				c.succeeded("")
			}
			cancel()
		}
	}()
}

func (n *neighbour) startExamples(writes, watches time.Duration) {
	for _, name := range []string{"Go", "Python", "Node"} {
		n.program(n.add(name+" example", false, writes), n.examples[name])
		n.program(n.add(name+" example", true, watches), n.examples[name]+" watch")
	}
}

func (e *event) plainConfig(host string) clientv3.Config {
	return clientv3.Config{Endpoints: []string{"https://" + host + ":2379"}, TLS: e.Options().TLS, Logger: zap.NewNop()}
}

func (e *event) plainGo(host string) *clientv3.Client {
	etcd, err := clientv3.New(e.plainConfig(host))
	if err != nil {
		e.t.Fatal(err)
	}
	e.t.Cleanup(func() { etcd.Close() })
	return etcd
}

func (e *event) startPlainWriters(host string, limit time.Duration) {
	etcd := e.plainGo(host)
	e.repeat(e.add("unmodified Go", false, limit), func(ctx context.Context) error {
		_, err := etcd.Put(ctx, "/app/plain", "yes")
		return err
	})
	e.write("plain.py", plainPython)
	e.program(e.add("unmodified Python", false, limit), "/usr/bin/python3 plain.py "+host)
}

func (e *event) startPlain(limit time.Duration) {
	e.startPlainWriters(e.Name(), limit)
	e.program(e.add("unmodified Python", true, limit), "/usr/bin/python3 plain.py "+e.Name()+" watch")
	c, etcd := e.add("unmodified Go", true, limit), e.plainGo(e.Name())
	go func() {
		for response := range etcd.Watch(e.ctx, "/app/config", clientv3.WithCreatedNotify()) {
			if response.Created {
				c.succeeded("before")
			}
			for _, change := range response.Events {
				c.succeeded(string(change.Kv.Value))
			}
		}
	}()
}

// startAPIServer counts a write only once a watch has shown it.
func (e *event) startAPIServer(limit time.Duration) {
	e.follow("Kubernetes")
	api := e.startKubernetes()
	e.repeat(e.add("kube-apiserver", false, limit), func(ctx context.Context) error {
		err := api.update(ctx)
		for ; err == nil; err = ctx.Err() {
			if seen, written := api.state(); seen == written {
				break
			}
			time.Sleep(10 * time.Millisecond)
		}
		return err
	})
}

// startPostgres measures for how long none of these nodes is the primary, with Patroni's default timeouts. Call it
// before any other client starts: it lifts the pin, because Patroni exits at startup if its first server is unreachable.
func (e *event) startPostgres(limit time.Duration, primaries ...string) {
	e.follow("Patroni")
	e.unpin()
	nodes := e.startPatroni(strings.Replace(patroniConfig, "ttl: 20, loop_wait: 2, retry_timeout: 5, ", "", 1))
	e.unpin = pinClients(e.t, e.leader)
	for node := range nodes {
		eventually(e.ctx, e.t, func() error {
			selected := e.selectedBy(node)
			addresses, err := net.DefaultResolver.LookupHost(e.ctx, selected[len(selected)-1])
			if err == nil && addresses[0] != e.leader.Address {
				err = fmt.Errorf("%s uses %s, not the leader %s", node, addresses, e.leader.Address)
			}
			return err
		})
	}
	e.repeat(e.add("Patroni", false, limit), func(ctx context.Context) (err error) {
		for _, node := range primaries {
			if err = patroniIs(ctx, nodes[node], "primary"); err == nil {
				break
			}
		}
		return err
	})
}

// startBalancer starts haproxy as a stand-in for the Network Load Balancer, with the template's health check.
func (e *event) startBalancer() {
	config := `listen etcd
		bind ` + balancerAddress + `:2379
		option httpchk
		timeout connect 3s
		timeout check 3s
		timeout client 350s
		timeout server 350s
		retries 0
		default-server check port 2384 inter 5s rise 2 fall 2 on-marked-down shutdown-sessions
`
	for _, in := range e.Latest().InService() {
		config += fmt.Sprintf("server %s %s:2379\n", in.ID, in.Address)
	}
	e.write("haproxy.cfg", config)
	e.start("haproxy", "exec haproxy -n 100 -db -f haproxy.cfg")
}
