package preflight

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Existing is the input of the checks before a group joins a cluster.
type Existing struct {
	ListErr   error // why the member list could not be read through quorum
	Members   []Outsider
	RootErr   error // why the daemons' certificate does not have the role root
	DataErr   error // why the members' hashes differ, or could not be compared
	PeerPort  int
	PeerTLS   bool
	Instances []status.Status // of the group's daemons; empty if none could be read
	// Inbound are the instances' ports that this machine cannot reach; nil unless it runs a member.
	Inbound []string
}

// Outsider is a member of that cluster.
type Outsider struct {
	clusterview.Server
	PeerErr error // why its peer port does not respond
	// Behaviour is nil if its settings are not on its command line, or that cannot be read.
	Behaviour status.Behaviour
}

const needsGroup = "create the group, and run this again with --stack"

// JoinChecks evaluates all checks of a migration.
func JoinChecks(e *Existing) []Check {
	if e.ListErr != nil {
		return []Check{fail("cluster", "check --join, and give the cluster's CA with --ca-cert and --ca-key; for a cluster without TLS, "+
			"create the group without it", "cannot read the member list: %v", e.ListErr)}
	}
	if m := e.unreachableByName(); m != nil { // the other checks would test this machine, and blame the firewall
		fix := fmt.Sprintf("run etcdctl member update %x --peer-urls=%sHOST:%d with its address, and let it listen there with --listen-peer-urls", m.ID, e.scheme(), e.PeerPort)
		return []Check{e.group(), fail("peer URLs", fix, "%q has %q, which no other machine can reach", m.Name, m.PeerURLs)}
	}
	return []Check{e.group(), e.health(), e.data(), e.urls(), e.access(), e.versions(), e.quota(), e.settings(), e.outbound(), e.inbound()}
}

func (e *Existing) group() Check {
	const what = "group"
	if len(e.Instances) == 0 {
		return warn(what, needsGroup, "no instance is known")
	}
	if slices.ContainsFunc(e.Instances, func(s status.Status) bool { return s.Migration.OwnCluster }) {
		return fail(what, "create a new group with another name and --join", "it already has its own cluster, and cannot join another")
	}
	return pass(what, "it has no cluster of its own")
}

// data finds a difference that no check of the old members has noticed. A new member would copy it.
func (e *Existing) data() Check {
	const what = "data"
	switch {
	case errors.Is(e.DataErr, effects.ErrDiffers):
		return fail(what, "find the wrong member with etcdctl endpoint hashkv --cluster, and replace it", "%v", e.DataErr)
	case e.DataErr != nil:
		return warn(what, "run this again", "the members' hashes are unknown: %v", e.DataErr)
	}
	return pass(what, "all members have the same hash")
}

func (e *Existing) health() Check {
	const what = "members"
	for i := range e.Members {
		switch m := &e.Members[i]; {
		case m.Learner || !m.Started():
			return fail(what, "promote or remove it", "%s is not a voter", m.Address)
		case m.Err != nil:
			return fail(what, "repair or remove it; its first advertised client URL must be reachable", "%s is unhealthy: %v", m.Address, m.Err)
		case m.Alarm != "":
			return fail(what, "fix the cause, and run etcdctl alarm disarm", "%s has the alarm %s", m.Address, m.Alarm)
		case m.Ours():
			return fail(what, "restart it with another --name", "%q is named like an instance, so the daemons would manage it", m.Name)
		}
	}
	if len(e.Members) == 1 {
		return warn(what, "take a snapshot, and run etcd-appliance migrate commit before you move the clients",
			"one member: no instance joins before you commit, because the quorum then depends on the group")
	}
	if len(e.Members) == 2 {
		return warn(what, "run etcd-appliance migrate commit before you move the clients", "two members: only one instance joins before you commit")
	}
	return pass(what, "%d healthy voters", len(e.Members))
}

// unreachableByName returns a member whose peer URL means each machine itself, as etcd's default does.
func (e *Existing) unreachableByName() *Outsider {
	for i := range e.Members {
		if m := &e.Members[i]; slices.Contains([]string{"localhost", "127.0.0.1", "::1", "0.0.0.0"}, strings.ToLower(m.Address)) {
			return m
		}
	}
	return nil
}

func (e *Existing) scheme() string {
	if e.PeerTLS {
		return "https://"
	}
	return "http://"
}

// urls compares what a joining server must repeat exactly (membership/cluster.go ValidateClusterAndAssignIDs).
func (e *Existing) urls() Check {
	scheme := e.scheme()
	for i := range e.Members {
		m := &e.Members[i]
		if want := scheme + net.JoinHostPort(m.Address, strconv.Itoa(e.PeerPort)); m.Responds() && m.Err == nil && !slices.Equal(m.PeerURLs, []string{want}) {
			return fail("peer URLs", "give the group the same --peer-port and TLS setting, and each member one peer URL",
				"%q has %q, and the group expects %s", m.Name, m.PeerURLs, want)
		}
	}
	return pass("peer URLs", "%sHOST:%d", scheme, e.PeerPort)
}

func (e *Existing) access() Check {
	const what = "certificates"
	for i := range e.Members {
		if m := &e.Members[i]; m.PeerErr != nil {
			return fail(what, "open the peer port, give its CA with --peer-ca-cert and --peer-ca-key, and remove --peer-cert-allowed-cn",
				"the peer port of %s rejects the request: %v", m.Address, m.PeerErr)
		}
	}
	if e.RootErr != nil {
		return fail(what, "run the members with --client-cert-auth; the daemons authenticate by a certificate for root",
			"no access as root: %v", e.RootErr)
	}
	return pass(what, "both ports of every member accept the group, with the rights of root")
}

// Older servers can raise false CORRUPT alarms under the hash check that the group's leader runs
// (etcd issue 15919).
var oldestJoinable = states.Version{Major: 3, Minor: 5, Patch: 10}

func (e *Existing) versions() Check {
	const what = "version"
	var minor states.MinorVersion
	for i := range e.Members {
		switch m := &e.Members[i]; {
		case !m.Version.Known():
			return warn(what, "repair it", "%s does not report its version", m.Address)
		case m.Version.Less(oldestJoinable):
			return fail(what, fmt.Sprintf("upgrade it to %s or later, or migrate from a snapshot", oldestJoinable), "%s runs etcd %s", m.Address, m.Version)
		case minor.Known() && minor != m.Version.MinorOf():
			return fail(what, "complete the upgrade first", "the members run etcd %s and %s", minor, m.Version.MinorOf())
		default:
			minor = m.Version.MinorOf()
		}
	}
	isMinor := func(text string) bool { v, _ := states.ParseVersion(text); return v.MinorOf() == minor }
	for i := range e.Instances {
		switch in := &e.Instances[i]; {
		case !slices.ContainsFunc(in.Etcd.Installed, isMinor):
			return fail(what, "install a release that has it", "the cluster runs etcd %s, which %s lacks", minor, in.Instance)
		case !isMinor(in.Etcd.Wanted):
			return warn(what, "to keep the version, set the group's to "+minor.String(),
				"the cluster runs etcd %s, and the group changes to %s after the migration", minor, in.Etcd.Wanted)
		}
	}
	return pass(what, "etcd %s", minor)
}

func (e *Existing) quota() Check {
	const what = "quota"
	var largest states.Database
	for i := range e.Members {
		largest.Size = max(largest.Size, e.Members[i].Database.Size)
	}
	if len(e.Instances) == 0 {
		return warn(what, needsGroup, "the database has %d MiB, and the group's quota is unknown", largest.Size>>20)
	}
	least := e.leastQuota()
	const saw = "the database has %d MiB, and the group's quota is %d MiB"
	if !largest.FitsQuota(least) {
		return fail(what, "defragment the members, or give the group a larger volume or --quota-backend-bytes", saw, largest.Size>>20, least>>20)
	}
	return pass(what, saw, largest.Size>>20, least>>20)
}

func (e *Existing) outbound() Check {
	const what = "group to cluster"
	if len(e.Instances) == 0 {
		return warn(what, needsGroup, "no instance reports its connections")
	}
	for i := range e.Instances {
		switch in := &e.Instances[i]; {
		case in.Migration.Unreachable == nil:
			return warn(what, "run this again in 30 seconds", "%s has not tried yet", in.Instance)
		case len(in.Migration.Unreachable) > 0:
			return fail(what, "allow the group's subnets in the members' firewall; the result is up to a minute old",
				"%s cannot reach %s", in.Instance, strings.Join(in.Migration.Unreachable, ", "))
		}
		for _, host := range e.advertised() {
			switch fix := "set Join=" + strings.Join(e.advertised(), ","); {
			case slices.Contains(e.Instances[i].Migration.Join, host):
			case net.ParseIP(host) == nil:
				return fail(what, fix, "the members advertise the name %s, which no instance has tried to resolve", host)
			default:
				return warn(what, fix, "the members advertise %s, which no instance has tried", host)
			}
		}
	}
	return pass(what, "%d instances reach both ports of every member", len(e.Instances))
}

// advertised returns the hosts in the members' peer and client URLs, which the instances must reach.
func (e *Existing) advertised() (hosts []string) {
	for i := range e.Members {
		hosts = append(hosts, strings.ToLower(e.Members[i].Address))
		if client, err := url.Parse(e.Members[i].ClientURL); err == nil && client.Hostname() != "" {
			hosts = append(hosts, strings.ToLower(client.Hostname()))
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

func (e *Existing) inbound() Check {
	const what = "cluster to group"
	switch {
	case len(e.Instances) == 0:
		return warn(what, needsGroup, "no instance is known")
	case e.Inbound == nil:
		return warn(what, "run this on the members' machines", "this machine runs no member")
	case len(e.Inbound) > 0:
		return fail(what, "allow the members in the group's security group (ClientCidr)", "this machine cannot reach %s", strings.Join(e.Inbound, ", "))
	}
	return pass(what, "this machine reaches the peer port of %d instances", len(e.Instances))
}
