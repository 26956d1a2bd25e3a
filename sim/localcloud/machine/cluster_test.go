package machine_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/machine"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/stack"
)

const (
	region = "eu-central-1"
	image  = "registry.example.org/etcd-appliance:test" // any name that is not a URL; see root/usr/bin/docker
)

// patience only detects a hang: on a busy host a machine boots in minutes. It is shorter than the
// timeouts of the lifecycle hooks, so no wait succeeds because a hook has timed out.
const patience = 285 * time.Second

// cluster is a cluster from the CloudFormation template, as an operator sees it.
type cluster struct {
	*clusterview.Watcher
	name       string
	parameters map[string]string
	stack      *stack.Stack
	groups     map[string]string // names by region
	tls        *tls.Config       // nil for plain HTTP
	hasImage   bool

	stopWatching context.CancelFunc
}

// testCase receives a healthy cluster, and must leave a healthy cluster.
type testCase struct {
	name string
	run  func(t *testing.T, c *cluster)
}

// TestCluster checks that a cluster survives failures of its machines.
func TestCluster(t *testing.T) {
	long(t)
	runCases(t, map[string]string{"EtcdVersion": "3.6"}, slices.Concat(refreshCases, daemonCases, powerCases, diskCases, partitionCases, replaceCases)...)
}

// runCases forms a cluster and runs the cases on it, one after the other. If a case leaves it broken, the next one gets a new cluster.
func runCases(t *testing.T, parameters map[string]string, cases ...testCase) {
	var c *cluster
	ok := t.Run("form", func(t *testing.T) { c = form(t, parameters) })
	for _, test := range cases {
		if !ok && c == nil {
			return // a new cluster would not form either
		}
		ok = t.Run(test.name, func(t *testing.T) {
			if c == nil || c.broken(t) {
				c = nil
				c = form(t, parameters)
			}
			t.Cleanup(func() {
				c.explain(t)
				c.restart(t)
			})
			test.run(t, c)
			c.settles(t, patience)
			c.intact(t)
		})
	}
	c.delete(t)
}

var clusters atomic.Int32

// newCluster returns a cluster with a name and the parameters for its stack.
func newCluster(parameters map[string]string) *cluster {
	c := &cluster{name: fmt.Sprintf("etcd%d", clusters.Add(1)), parameters: map[string]string{
		"VpcId": "vpc-1", "Subnets": "subnet-1", "ClientCidr": "10.0.0.0/16", "Source": machine.ArchiveURL, "SourceSha256": checksum,
	}}
	maps.Copy(c.parameters, parameters)
	c.parameters["StackVersion"], c.parameters["HostedZone"] = c.name, c.name+".example.org" // its stack creates the zone
	return c
}

// form creates the stack and waits for the cluster.
func form(t *testing.T, parameters map[string]string) *cluster {
	t.Helper()
	c := newCluster(parameters)
	var err error
	if c.stack, err = stack.Create(t.Context(), cloud.AWS(region), c.name, template(t), c.parameters); err != nil {
		t.Fatal(err)
	}
	if c.parameters["Tls"] != "off" {
		if c.tls, err = rig.ClientTLS(t.Context(), cloud.AWS(region), "alias/etcd-"+c.name, c.name, "root"); err != nil {
			t.Fatal(err)
		}
	}
	c.watch(map[string]string{region: c.group()})
	t.Cleanup(func() { c.explain(t) })
	c.forms(t)
	return c
}

// keptKey has the prefix of the application as which some tests connect.
const keptKey = "/app/kept"

// forms waits until the cluster has formed, and writes the key that must survive all cases.
func (c *cluster) forms(t *testing.T) {
	t.Helper()
	c.settles(t, 2*patience)
	if _, err := c.client(t).Put(t.Context(), keptKey, c.name); err != nil {
		t.Fatal(err)
	}
}

// template returns the template that the released program prints.
func template(t *testing.T) string {
	t.Helper()
	text, err := exec.Command(product, "template", "cloudformation").Output()
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// watch observes the cluster, which has a group in each region, until it is deleted.
func (c *cluster) watch(names map[string]string) {
	c.groups = names
	var groups []clusterview.Group
	for region, name := range names {
		settings := cloud.AWS(region)
		groups = append(groups, clusterview.Group{Name: name, AutoScaling: autoscaling.NewFromConfig(settings), EC2: ec2.NewFromConfig(settings)})
	}
	c.Watcher = clusterview.New(clusterview.Target{Groups: groups, DNS: cloud.DNS(), Cluster: c.name, Zone: c.parameters["HostedZone"], TLS: c.tls})
	ctx, stop := context.WithCancel(context.Background())
	c.stopWatching = stop
	go c.Watch(ctx, 1500*time.Millisecond) // each view costs three servers a quorum read
}

func (c *cluster) group() string { return "etcd-cluster-" + c.name }

// unit returns the name of the unit that the user data has installed.
func (c *cluster) unit() string {
	if c.parameters["Source"] == image {
		return "etcd-appliance-container"
	}
	return "etcd-appliance"
}

// settles waits until the instances of the group are the voters of one healthy cluster, and DNS and claim are correct.
func (c *cluster) settles(t *testing.T, limit time.Duration) *clusterview.View {
	t.Helper()
	return c.until(t, limit, func(v *clusterview.View) error { return v.Settled(v.Desired) })
}

func (c *cluster) until(t *testing.T, limit time.Duration, condition func(*clusterview.View) error) *clusterview.View {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	v, err := c.Wait(ctx, condition)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// broken reports whether an earlier case has left a cluster that does not recover, and deletes that cluster.
func (c *cluster) broken(t *testing.T) bool {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err := c.WaitDNS(ctx, c.Latest().Desired); err != nil {
		c.delete(t)
		return true
	}
	return false
}

// restart restarts units that a failed case has left inactive.
func (c *cluster) restart(t *testing.T) {
	if !t.Failed() {
		return
	}
	for _, m := range c.machines() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		_, err := m.Run(ctx, "systemctl is-active --quiet "+c.unit()+" || systemctl restart "+c.unit())
		cancel()
		if err != nil {
			t.Log(err)
		}
	}
}

// delete terminates the machines, so that they do not slow down the other tests. MACHINES=keep keeps them.
func (c *cluster) delete(t *testing.T) {
	if c == nil || mode == "keep" {
		return
	}
	c.stopWatching()
	for region, name := range c.groups {
		_, err := autoscaling.NewFromConfig(cloud.AWS(region)).DeleteAutoScalingGroup(context.WithoutCancel(t.Context()),
			&autoscaling.DeleteAutoScalingGroupInput{AutoScalingGroupName: aws.String(name), ForceDelete: aws.Bool(true)})
		if err != nil {
			t.Error(err)
		}
	}
}

// intact checks that the daemon runs on all machines, and that the key from the beginning still exists.
func (c *cluster) intact(t *testing.T) {
	t.Helper()
	for _, m := range c.machines() {
		eventually(t, patience, m, "systemctl is-active "+c.unit())
	}
	got, err := c.client(t).Get(t.Context(), keptKey)
	if err != nil || len(got.Kvs) != 1 || string(got.Kvs[0].Value) != c.name {
		t.Errorf("the key is lost: %v, %v", got, err)
	}
}

// client returns a client of the members in service.
func (c *cluster) client(t *testing.T) *clientv3.Client {
	t.Helper()
	var endpoints []string
	for _, i := range c.Latest().InService() {
		endpoints = append(endpoints, i.Etcd.URL)
	}
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, TLS: c.tls, Logger: zap.NewNop(), DialTimeout: 5 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

// put writes a key. It retries, because a member may be stopping or have no leader.
func put(t *testing.T, client *clientv3.Client, key, value string) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); ; {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		_, err := client.Put(ctx, key, value)
		cancel()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("write %s: %v", key, err)
		}
	}
}

// machines returns the machines of the instances in service.
func (c *cluster) machines() (list []*machine.Machine) {
	for _, i := range c.Latest().InService() {
		if m := cloud.Machine(i.ID); m != nil {
			list = append(list, m)
		}
	}
	return list
}

// follower returns the machine of a follower.
func (c *cluster) follower(t *testing.T) *machine.Machine {
	t.Helper()
	return c.pick(t, "follower", (*clusterview.View).Follower)
}

func (c *cluster) leader(t *testing.T) *machine.Machine {
	t.Helper()
	return c.pick(t, "leader", (*clusterview.View).Leader)
}

// pick waits for a view that shows an instance in a role. On a busy host, one view can lack any answer.
func (c *cluster) pick(t *testing.T, role string, find func(*clusterview.View) (clusterview.Instance, bool)) *machine.Machine {
	t.Helper()
	i, _ := find(c.until(t, patience, func(v *clusterview.View) error {
		if _, ok := find(v); !ok {
			return errors.New("no " + role)
		}
		return nil
	}))
	return cloud.Machine(i.ID)
}

// all calls do for all machines in parallel.
func all(machines []*machine.Machine, do func(*machine.Machine) error) error {
	errs := make(chan error, len(machines))
	for _, m := range machines {
		go func() { errs <- do(m) }()
	}
	var failed error
	for range machines {
		failed = errors.Join(failed, <-errs)
	}
	return failed
}

// sh runs a command in a machine.
func sh(t *testing.T, m *machine.Machine, command string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	out, err := m.Run(ctx, command)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// eventually waits until a command in a machine succeeds.
func eventually(t *testing.T, limit time.Duration, m *machine.Machine, command string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	for {
		out, err := m.Run(ctx, command)
		if err == nil {
			return out
		}
		select {
		case <-ctx.Done():
			t.Fatalf("timeout after %s: %v", limit, err)
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// explain logs the state of the machines if the test has failed.
func (c *cluster) explain(t *testing.T) {
	if !t.Failed() {
		return
	}
	for _, i := range c.Latest().Instances {
		m := cloud.Machine(i.ID)
		if m == nil {
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		out, err := m.Run(ctx, `systemctl --no-pager --failed --no-legend; systemctl show -p ActiveState,ExecMainStatus,NRestarts 'etcd-appliance*' --all | paste -sd' '
			journalctl --no-pager -o cat -u 'etcd-appliance*' | grep -v '"level":"info","component":"etcd"' | tail -n 12 | cut -c1-400; tail -n 3 /var/log/cloud-init-output.log`)
		cancel()
		t.Logf("%s %s %s %s: %v\n%s", i.ID, i.Address, i.State, i.Lifecycle, err, out)
	}
}
