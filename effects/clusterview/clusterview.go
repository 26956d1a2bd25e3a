// Package clusterview reads the state of a cluster from outside, as an operator does: the instances from AWS, the published records from the name server,
// and the state of every server from that server. It changes nothing.
package clusterview

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/etcd-appliance/etcd-appliance/effects"
)

// Target is a cluster, and the services to ask for it.
type Target struct {
	Groups  []Group     // one in each region
	DNS     string      // name server, host and port
	Cluster string      // name in DNS
	Zone    string      // hosted zone; empty if the cluster is published in none
	Bucket  string      // of the bootstrap claim; empty if the claim is a record of the zone
	S3      S3          // for the bucket
	TLS     *tls.Config // for the client ports, if they use TLS; then the peer ports are not asked
	V2      bool        // its servers may run 2.3, which serves only the v2 API

	ClientPort, PeerPort int  // of every member; 0: 2379 and 2380
	Public               bool // members reach each other at their public addresses
}

// S3 is the part of S3 that is used; see [s3.Client.GetObject].
type S3 interface {
	GetObject(ctx context.Context, in *s3.GetObjectInput, opts ...func(*s3.Options)) (*s3.GetObjectOutput, error)
}

// Group is an auto-scaling group, and the clients of its region.
type Group struct {
	Name        string
	AutoScaling effects.AutoScaling
	EC2         effects.EC2
}

// Watcher reads the state of a cluster from outside.
type Watcher struct {
	target  Target
	dns     *resolver
	servers *servers

	mu       sync.Mutex
	latest   *View
	renewed  chan struct{}   // closed when latest is replaced
	clusters map[uint64]bool // every cluster ID ever seen
}

// New returns a watcher without a view yet.
func New(t Target) *Watcher {
	t.ClientPort, t.PeerPort = cmp.Or(t.ClientPort, 2379), cmp.Or(t.PeerPort, 2380)
	if t.Zone != "" {
		t.Zone = strings.TrimSuffix(t.Zone, ".") + "." // or the resolver would also try the search domains of the machine
	}
	return &Watcher{
		target: t, dns: newResolver(t.DNS), servers: newServers(&t),
		latest: &View{}, renewed: make(chan struct{}), clusters: map[uint64]bool{},
	}
}

// Close closes the connections. It must not be called while a look is under way.
func (w *Watcher) Close() { w.servers.close() }

// Watch looks at the cluster at intervals, until ctx ends.
func (w *Watcher) Watch(ctx context.Context, pause time.Duration) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		v := w.Look(ctx)
		if ctx.Err() != nil {
			return // the view is incomplete
		}
		w.publish(v)
		timer.Reset(pause)
	}
}

func (w *Watcher) publish(v *View) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.latest = v
	for _, id := range v.ClusterIDs() {
		w.clusters[id] = true
	}
	close(w.renewed)
	w.renewed = make(chan struct{})
}

// Latest returns the last view of [Watcher.Watch], which must not be changed.
func (w *Watcher) Latest() *View {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.latest
}

// OneCluster returns an error unless all servers that were ever seen belong to one cluster.
func (w *Watcher) OneCluster() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.clusters) != 1 {
		ids := make([]string, 0, len(w.clusters))
		for id := range w.clusters {
			ids = append(ids, fmt.Sprintf("%x", id))
		}
		slices.Sort(ids)
		return fmt.Errorf("%d cluster IDs were seen instead of one: %v", len(ids), ids)
	}
	return nil
}

// Wait waits for a view that passes the check, among those that Watch begins from now on. When ctx ends, it returns the last view and the error of the
// check.
func (w *Watcher) Wait(ctx context.Context, check func(*View) error) (*View, error) {
	begun := time.Now()
	failed := errors.New("no view yet")
	for {
		w.mu.Lock()
		v, renewed := w.latest, w.renewed
		w.mu.Unlock()
		if v.Begun.After(begun) {
			if failed = check(v); failed == nil {
				return v, nil
			}
		}
		select {
		case <-renewed:
		case <-ctx.Done():
			return v, fmt.Errorf("%w (%w after %s)", failed, context.Cause(ctx), time.Since(begun).Round(100*time.Millisecond))
		}
	}
}

// WaitHealthy waits until the n instances of the group are the n voters of one healthy cluster; see [View.Healthy].
func (w *Watcher) WaitHealthy(ctx context.Context, n int) (*View, error) {
	return w.Wait(ctx, func(v *View) error { return v.Healthy(n) })
}

// WaitDNS waits until DNS and the claim match as well; see [View.DNSRight] and [View.ClaimRight].
func (w *Watcher) WaitDNS(ctx context.Context, n int) (*View, error) {
	return w.Wait(ctx, func(v *View) error { return v.Settled(n) })
}

// Settled returns an error unless the cluster is healthy, and DNS (if it is published) and the claim match it.
func (v *View) Settled(n int) error {
	for _, check := range []func() error{func() error { return v.Healthy(n) }, v.DNSRight, v.ClaimRight} {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

const lookTimeout = 5 * time.Second

// Look asks everything once, in parallel as far as one answer does not depend on another.
func (w *Watcher) Look(ctx context.Context) *View {
	v := &View{Begun: time.Now(), Unpublished: w.target.Zone == "", ClientPort: w.target.ClientPort, PeerPort: w.target.PeerPort}
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	var all sync.WaitGroup
	var awsErr, dnsErr, claimErr error
	all.Go(func() {
		if awsErr = askAWS(ctx, w.target.Groups, w.target.Public, v); awsErr == nil {
			w.askServers(ctx, v.Instances)
		}
	})
	if !v.Unpublished {
		all.Go(func() { v.DNS, dnsErr = w.askDNS(ctx) })
	}
	all.Go(func() { v.Claim, claimErr = w.askClaim(ctx) })
	all.Wait()
	for _, err := range []error{awsErr, dnsErr, claimErr} {
		if err != nil {
			v.Errors = append(v.Errors, err)
		}
	}
	v.Ended = time.Now()
	return v
}

// Instances returns a view with only the instances of groups.
func Instances(ctx context.Context, groups []Group, public bool) (*View, error) {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	v := &View{Begun: time.Now()}
	return v, askAWS(ctx, groups, public, v)
}

// askAWS lists the instances of EC2, in order of launch, with their states in the groups.
func askAWS(ctx context.Context, groups []Group, public bool, v *View) error {
	for i := range groups {
		if err := groups[i].ask(ctx, v, public); err != nil {
			return err
		}
	}
	slices.SortStableFunc(v.Instances, func(a, b Instance) int {
		return cmp.Or(a.Launched.Compare(b.Launched), cmp.Compare(a.ID, b.ID))
	})
	return nil
}

// ask adds the instances of one group.
func (g *Group) ask(ctx context.Context, v *View, public bool) error {
	groups, err := g.AutoScaling.DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{g.Name}})
	if err != nil {
		return fmt.Errorf("describe group %s: %w", g.Name, err)
	}
	lifecycle, zone := map[string]string{}, map[string]string{}
	for _, found := range groups.AutoScalingGroups {
		v.Desired += int(aws.ToInt32(found.DesiredCapacity))
		for _, i := range found.Instances {
			id := aws.ToString(i.InstanceId)
			lifecycle[id], zone[id] = string(i.LifecycleState), aws.ToString(i.AvailabilityZone)
		}
	}
	described, unread, err := g.Describe(ctx, slices.Sorted(maps.Keys(lifecycle)), describeTimeout)
	if err != nil && len(described) == 0 {
		return err
	}
	for _, i := range described { // in any order: the caller sorts them
		v.Instances = append(v.Instances, instanceOf(&i, lifecycle, public))
	}
	for _, id := range unread {
		v.Instances = append(v.Instances, Instance{ID: id, Zone: zone[id], State: Undescribed, Lifecycle: lifecycle[id], Launched: v.Begun}) // the last one
	}
	return nil
}

// describeTimeout bounds the call for all instances, and then the calls for each, so that a look has
// time left to ask the servers.
const describeTimeout = 1500 * time.Millisecond

// Describe returns the group's instances by ID. EC2 cannot list them during the outage of any
// availability zone, so it then queries each of the listed IDs. It returns the error of the list in
// that case, and the IDs that EC2 cannot describe. The limit applies to each of the two steps.
func (g *Group) Describe(ctx context.Context, listed []string, limit time.Duration) (described map[string]ec2types.Instance, unread []string, err error) {
	if described, err = g.list(ctx, limit); err == nil {
		return described, nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	described, unread, _ = effects.DescribeEach(ctx, g.EC2, listed, Parallel)
	return described, unread, fmt.Errorf("describe the instances of %s: %w", g.Name, err)
}

func (g *Group) list(ctx context.Context, limit time.Duration) (map[string]ec2types.Instance, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	found := map[string]ec2types.Instance{}
	pages := ec2.NewDescribeInstancesPaginator(g.EC2, &ec2.DescribeInstancesInput{
		Filters: []ec2types.Filter{{Name: aws.String("tag:aws:autoscaling:groupName"), Values: []string{g.Name}}},
	})
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return nil, err
		}
		for _, reservation := range page.Reservations {
			for _, i := range reservation.Instances {
				found[aws.ToString(i.InstanceId)] = i
			}
		}
	}
	return found, nil
}

// Parallel calls a function with 0 to n-1, each on a goroutine of its own, and waits for all.
func Parallel(n int, f func(int)) {
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() { f(i) })
	}
	all.Wait()
}

func instanceOf(i *ec2types.Instance, lifecycle map[string]string, public bool) Instance {
	id := aws.ToString(i.InstanceId)
	out := Instance{
		ID: id, Address: aws.ToString(i.PrivateIpAddress), DNSName: aws.ToString(i.PrivateDnsName),
		State: string(i.State.Name), Lifecycle: lifecycle[id], Launched: aws.ToTime(i.LaunchTime),
	}
	if public {
		out.Address, out.DNSName = aws.ToString(i.PublicIpAddress), aws.ToString(i.PublicDnsName)
	}
	if i.Placement != nil {
		out.Zone = aws.ToString(i.Placement.AvailabilityZone)
	}
	return out
}

// askServers asks the servers of running instances, and then those of instances that EC2 cannot
// describe, at the addresses that the members have for them.
func (w *Watcher) askServers(ctx context.Context, instances []Instance) {
	var urls []string
	for _, state := range []string{string(ec2types.InstanceStateNameRunning), Undescribed} {
		var all sync.WaitGroup
		for n := range instances {
			i := &instances[n]
			if i.State != state {
				continue
			}
			if state == Undescribed {
				i.Address = addressOf(i.ID, instances)
				i.Etcd.Err = errUndescribed
			}
			if i.Address != "" {
				urls = append(urls, w.servers.url(i.Address))
				all.Go(func() { i.Etcd = w.servers.ask(ctx, i.Address) })
			}
		}
		all.Wait()
	}
	w.servers.etcd.Forget(urls)
}

var errUndescribed = errors.New("EC2 cannot describe it now, as in the outage of its availability zone, and no member knows its address")

// addressOf returns the address at which the members reach the member of an instance; empty if they know none.
func addressOf(id string, instances []Instance) string {
	for _, i := range instances {
		for _, m := range i.Etcd.Members {
			if m.Name != id || len(m.PeerURLs) == 0 {
				continue
			}
			if at, err := url.Parse(m.PeerURLs[0]); err == nil {
				return at.Hostname()
			}
		}
	}
	return ""
}

// ClientURLs returns the client URLs of the members from their SRV records.
func (w *Watcher) ClientURLs(ctx context.Context) ([]string, error) {
	return Published(ctx, w.target.DNS, w.target.Cluster+"."+w.target.Zone, w.target.TLS != nil)
}

// Published finds the client URLs of a cluster by its name in DNS, as a client of etcd does.
func Published(ctx context.Context, nameserver, name string, hasTLS bool) ([]string, error) {
	service, scheme := "_etcd-client", "http://"
	if hasTLS {
		service, scheme = service+ssl, "https://"
	}
	found, err := newResolver(nameserver).endpoints(ctx, service+"._tcp."+strings.TrimSuffix(name, ".")+".")
	for i := range found {
		found[i] = scheme + found[i]
	}
	return found, err
}

func (w *Watcher) askDNS(ctx context.Context) (DNS, error) {
	name := w.target.Cluster + "." + w.target.Zone
	published := DNS{SRV: map[string][]string{}}
	var err error
	if published.A, err = w.dns.addresses(ctx, name); err != nil {
		return DNS{}, err
	}
	names := []string{httpService}
	for _, s := range services {
		names = append(names, s.Name, s.Name+ssl)
	}
	for _, service := range names {
		if published.SRV[service], err = w.dns.endpoints(ctx, service+"._tcp."+name); err != nil {
			return DNS{}, err
		}
	}
	return published, nil
}
