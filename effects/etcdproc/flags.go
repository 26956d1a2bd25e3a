package etcdproc

import (
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// flag is a command-line flag of etcd. A server exits with status 2 if it does not know a flag, so each is given only to the releases that have it.
type flag struct {
	name         string
	since, until string // the first release that gets it; and the first one that does not get it any more, if there is one
	when         when
	value        func(o *Options, s *states.StartEtcd) string // no flag when empty
}

// when is the kind of start that a flag is for.
type when uint8

const (
	always  when = iota
	fresh        // on an empty data directory
	restart      // on the data of a member
)

// flags, in the order given to etcd. A test compares the releases with the flags in testdata, which are from etcd's source.
var flags = []flag{
	{"name", "2.3", "", always, func(_ *Options, s *states.StartEtcd) string { return s.Name }},
	{"data-dir", "2.3", "", always, func(o *Options, _ *states.StartEtcd) string { return o.DataDir }},
	// The listen URLs are IP addresses, since 3.2 refuses names (embed/config.go checkBindURLs).
	{"listen-peer-urls", "2.3", "", always, func(o *Options, s *states.StartEtcd) string { return peerURL(o, s, listenAddress(o, s)) }},
	{"listen-client-urls", "2.3", "", always, listenClientURLs},
	{"listen-client-http-urls", "3.5.10", "", always, func(o *Options, s *states.StartEtcd) string { return valueIf(s.SeparatesPorts, httpURL(o, s)) }},
	// Without this one etcd refuses listen-client-urls (embed/config.go ErrUnsetAdvertiseClientURLsFlag).
	{"advertise-client-urls", "2.3", "", always, func(o *Options, s *states.StartEtcd) string { return clientURLs(o, s, s.Address) }},
	{"initial-advertise-peer-urls", "2.3", "", always, func(o *Options, s *states.StartEtcd) string { return peerURL(o, s, s.Address) }},
	{"initial-cluster", "2.3", "", fresh, initialCluster},
	{"initial-cluster-state", "2.3", "", fresh, func(_ *Options, s *states.StartEtcd) string { return string(s.State) }},
	// A member that restarts ignores this (etcdserver/bootstrap.go bootstrapCluster). But if its log were missing, etcd would by default form a new
	// cluster of one (seen with 3.5.35 and 3.7.3); with this flag it fails instead.
	{"initial-cluster-state", "2.3", "", restart, func(*Options, *states.StartEtcd) string { return string(states.ClusterExisting) }},
	{"initial-cluster-token", "2.3", "", fresh, func(_ *Options, s *states.StartEtcd) string { return s.Token }},
	// Off by default up to 3.0.
	{"strict-reconfig-check", "2.3", "", always, func(*Options, *states.StartEtcd) string { return "true" }},
	// 100000 by default from 3.2 to 3.5, which makes restarts long.
	{"snapshot-count", "2.3", "", always, func(o *Options, _ *states.StartEtcd) string { return snapshotCount(o) }},
	{"experimental-snapshot-catchup-entries", "3.5.14", "3.6", always, func(o *Options, _ *states.StartEtcd) string { return catchUp(o) }},
	{"snapshot-catchup-entries", "3.6", "", always, func(o *Options, _ *states.StartEtcd) string { return catchUp(o) }},
	{"quota-backend-bytes", "3.0", "", always, func(o *Options, _ *states.StartEtcd) string { return quota(o) }},
	{"experimental-bootstrap-defrag-threshold-megabytes", "3.5", "3.6", restart, func(o *Options, _ *states.StartEtcd) string { return defragFrom(o) }},
	{"bootstrap-defrag-threshold-megabytes", "3.6", "", restart, func(o *Options, _ *states.StartEtcd) string { return defragFrom(o) }},
	// The leader compares the hashes that every member computes anyway while it compacts (server/etcdserver/corrupt.go CompactHashCheck). The other
	// checks read the whole database each time. The one at the start also rejects a member with the right data while any other has wrong data.
	// Before 3.5.10 it raises false alarms after a compaction was interrupted (etcd issue 15919).
	{"experimental-compact-hash-check-enabled", "3.5.10", "3.6", always, func(o *Options, s *states.StartEtcd) string {
		return valueIf(!s.Migrating && !o.given("experimental-compact-hash-check-enabled"), "true")
	}},
	{"feature-gates", "3.6", "", always, featureGates},
	{"cert-file", "2.3", "", always, func(o *Options, _ *states.StartEtcd) string { return o.Clients.Cert }},
	{"key-file", "2.3", "", always, func(o *Options, _ *states.StartEtcd) string { return o.Clients.Key }},
	// etcd requires a certificate of every client as soon as it has a CA for them (client/pkg/transport/listener.go ServerConfig).
	{"trusted-ca-file", "2.3", "", always, func(o *Options, _ *states.StartEtcd) string { return valueIf(o.ClientCertAuth, o.Clients.CA) }},
	{"client-cert-auth", "2.3", "", always, func(o *Options, _ *states.StartEtcd) string { return valueIf(o.ClientCertAuth, "true") }},
	{"peer-cert-file", "2.3", "", always, func(o *Options, _ *states.StartEtcd) string { return o.Peers.Cert }},
	{"peer-key-file", "2.3", "", always, func(o *Options, _ *states.StartEtcd) string { return o.Peers.Key }},
	{"peer-trusted-ca-file", "2.3", "", always, func(o *Options, _ *states.StartEtcd) string { return o.Peers.CA }},
	{"peer-client-cert-auth", "2.3", "", always, func(o *Options, _ *states.StartEtcd) string { return valueIf(o.Peers.Cert != "", "true") }},
	// 3.4 writes text by default; before, there is only text.
	{"logger", "3.4", "", always, func(*Options, *states.StartEtcd) string { return "zap" }},
	{"log-format", "3.6", "", always, func(*Options, *states.StartEtcd) string { return "json" }},
}

// in reports whether a release gets the flag.
func (f *flag) in(version states.Version) bool {
	since, _ := states.ParseVersion(f.since)
	until, _ := states.ParseVersion(f.until)
	return !version.Less(since) && (f.until == "" || version.Less(until))
}

// dependOnPatch reports whether the releases of a minor have different flags.
func dependOnPatch(minor states.MinorVersion) bool {
	return slices.ContainsFunc(flags, func(f flag) bool {
		since, _ := states.ParseVersion(f.since)
		return since.MinorOf() == minor && since.Patch > 0
	})
}

// arguments returns the command line of a start, without the program.
func arguments(o *Options, start states.StartEtcd) []string {
	kind := fresh
	if start.State == states.ClusterRestart {
		kind = restart
	}
	if !start.Encryption.HasCertificates() {
		plain := *o
		plain.Clients, plain.Peers, plain.ClientCertAuth = tlsfiles.Files{}, tlsfiles.Files{}, false
		o = &plain
	}
	version := o.version
	if version.MinorOf() != start.Minor { // unknown: the first release of the minor has the fewest flags
		version = states.Version{Major: start.Minor.Major, Minor: start.Minor.Minor}
	}
	start.SeparatesPorts = start.SeparatesPorts && !version.Less(firstSeparable)
	var args []string
	for _, f := range flags {
		if !f.in(version) || f.when != always && f.when != kind {
			continue
		}
		if value := f.value(o, &start); value != "" {
			args = append(args, "--"+f.name+"="+value)
		}
	}
	for _, setting := range o.operator() {
		if isArgument(setting) {
			args = append(args, audible(setting))
		}
	}
	return args
}

// featureGates turns the hash check on, unless the operator has decided on that. etcd adds up the
// gates of repeated flags, so the operator's can follow. But a flag replaces the variable.
func featureGates(o *Options, s *states.StartEtcd) string {
	const hashCheck = "CompactHashCheck"
	isChosen := slices.ContainsFunc(o.operator(), func(setting string) bool { return strings.Contains(setting, hashCheck) })
	var gates []string
	if !s.Migrating && !isChosen && !o.given("experimental-compact-hash-check-enabled") {
		gates = append(gates, hashCheck+"=true")
	}
	for _, setting := range o.operator() {
		if more, found := strings.CutPrefix(setting, variable("feature-gates")+"="); found && more != "" {
			gates = append(gates, more)
		}
	}
	return strings.Join(gates, ",")
}

func catchUp(o *Options) string { return strconv.Itoa(catchUpEntries(o.DataDir, o.memory)) }

func snapshotCount(o *Options) string {
	return strconv.Itoa(fittingEntries(o.SnapshotCount, entrySize(o.DataDir), o.memory))
}

func valueIf(when bool, value string) string {
	if when {
		return value
	}
	return ""
}

// listenAddress returns the address at which a server listens. No interface of an instance has its public address, which the network translates
// (https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/using-instance-addressing.html).
func listenAddress(o *Options, s *states.StartEtcd) string {
	if o.Anywhere {
		return "0.0.0.0"
	}
	return s.Address
}

// clientAddress returns the address at which a server listens for clients. On loopback, no application
// can reach unapproved data, whether or not a daemon runs.
func clientAddress(o *Options, s *states.StartEtcd) string {
	if s.Unapproved {
		return states.Loopback(s.Address)
	}
	return listenAddress(o, s)
}

func peerURL(o *Options, s *states.StartEtcd, address string) string {
	return url(o.Peers.Cert != "" && !s.Encryption.PlainPeers(), address, o.PeerPort)
}

// clientURLs returns two URLs with the same port while clients can use HTTP and HTTPS. The other members see from them that this one has certificates.
func clientURLs(o *Options, s *states.StartEtcd, address string) string {
	switch plain, tls := url(false, address, o.ClientPort), url(true, address, o.ClientPort); {
	case o.Clients.Cert == "" || !s.Encryption.HasCertificates():
		return plain
	case s.Encryption.PlainClients():
		return plain + "," + tls
	default:
		return tls
	}
}

// firstSeparable is the first release that gets --listen-client-http-urls.
var firstSeparable = states.Version{Major: 3, Minor: 5, Patch: 10}

// httpURL returns where a server listens for HTTP clients; empty while clients can connect without
// TLS. The URL is not advertised, because gRPC clients would take it from the member list.
func httpURL(o *Options, s *states.StartEtcd) string {
	hasPort := o.HTTPPort != 0 && o.Clients.Cert != "" && !s.Encryption.PlainClients()
	return valueIf(hasPort, url(true, clientAddress(o, s), o.HTTPPort))
}

// listenClientURLs includes the HTTP port until the ports are separate, so that clients can move to it.
func listenClientURLs(o *Options, s *states.StartEtcd) string {
	urls := clientURLs(o, s, clientAddress(o, s))
	if http := httpURL(o, s); http != "" && !s.SeparatesPorts {
		return urls + "," + http
	}
	return urls
}

func url(tls bool, address string, port int) string {
	scheme := "http://"
	if tls {
		scheme = "https://"
	}
	return scheme + net.JoinHostPort(address, strconv.Itoa(port))
}

// initialCluster lists the members by name. A member that has never started has no name yet, but etcd needs it in the list, under any unused name
// (membership/cluster.go ValidateClusterAndAssignIDs compares URLs and their number).
func initialCluster(o *Options, s *states.StartEtcd) string {
	parts := make([]string, len(s.Cluster))
	for i, m := range s.Cluster {
		name := m.ID
		if name == "" {
			name = "unstarted-" + m.Address
		}
		parts[i] = name + "=" + url(o.Peers.Cert != "" && !slices.Contains(s.Plain, m.Address), m.Address, o.PeerPort)
	}
	return strings.Join(parts, ",")
}
