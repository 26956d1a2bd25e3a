package states

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// inTheWay returns the record set because of which Route53 refuses one of the cluster's, nil if
// there is none. A CNAME permits no other record of its name. A set without values is an alias or
// has a routing policy, and is not the daemon's.
func (t *turn) inTheWay(name, kind string) *Record {
	if cname := t.record(name, "CNAME"); cname != nil {
		return cname
	}
	if r := t.record(name, kind); r != nil && len(r.Values) == 0 {
		return r
	}
	return nil
}

// shouldWithdraw reports whether a published voter is to be removed from DNS: its instance is terminated, or it has
// been unhealthy for long. Members that are only slow stay: fewer addresses would send their clients to the others.
// So nothing is withdrawn while fewer than a quorum are healthy.
func (t *turn) shouldWithdraw(m *Member) bool {
	if m.Ours() && t.Group.Terminated(m.Key()) == Yes {
		return true
	}
	if m.RefusesClients {
		return votersIn(t.Cluster.Members).IsQuorum(func(v Voter) bool {
			other, _ := t.Cluster.Member(v.ID)
			return other.takesClients()
		})
	}
	return m.Health == No && t.Now.Sub(m.Unhealthy) >= drainGrace && t.Cluster.hasQuorum() && !t.followsSlowly(m)
}

func (t *turn) published(address string) bool {
	a := t.record(t.recordName(), "A")
	return a != nil && slices.Contains(a.Values, address)
}

// dnsLifetime returns how long clients can get an address after its withdrawal. A daemon with
// another setting may have published it.
func (t *turn) dnsLifetime() time.Duration {
	if a := t.record(t.recordName(), "A"); a != nil {
		return t.Propagation + max(t.TTL, min(time.Duration(a.TTL)*time.Second, time.Minute))
	}
	return t.Propagation + t.TTL
}

// recordName returns the name that clients resolve. Names below it need not belong to the cluster.
func (t *turn) recordName() string { return t.Name + "." + t.DNS.Zone }

// clientService and peerService return the names that etcd and its clients look up (client/pkg/srv/srv.go): they use
// https URLs for the name with -ssl, and http URLs for the other.
func clientService(tls bool) string { return "_etcd-client" + ssl(tls) }
func peerService(tls bool) string   { return "_etcd-server" + ssl(tls) }

// httpService is what Patroni looks up with the srv_suffix http.
const httpService = "_etcd-client-ssl-http"

func ssl(tls bool) string {
	if tls {
		return "-ssl"
	}
	return ""
}

// services returns the names under which the ports for clients and for members are published. While clients can use HTTP, only
// that is: those that look up both names would try both schemes with the settings for one (client/pkg/srv/srv.go GetClient).
func (t *turn) services() (client, peer string) {
	if !t.Authority {
		return clientService(t.ClientTLS), peerService(t.PeerTLS)
	}
	most := Unencrypted
	for i := range t.Cluster.Members {
		if m := &t.Cluster.Members[i]; m.Started() {
			most = max(most, m.Encryption)
		}
	}
	return clientService(most == Encrypted), peerService(most >= PeersEncrypted)
}

// outdatedSRV returns the SRV records that exist under the name for TLS although the port has none, or the reverse.
// They were published before TLS was enabled or disabled.
func (t *turn) outdatedSRV() (records []Record) {
	client, peer := t.services()
	for _, service := range []string{clientService(false), clientService(true), peerService(false), peerService(true)} {
		if service == client || service == peer {
			continue
		}
		if r := t.record(t.serviceName(service), "SRV"); r != nil && len(r.Values) > 0 {
			records = append(records, *r)
		}
	}
	return records
}

func (t *turn) serviceName(service string) string {
	return service + "._tcp." + t.Name + "." + t.DNS.Zone
}

// wantedRecords returns the record sets of the cluster. The users of the predecessor look up "_etcd", with TLS and
// without.
func (t *turn) wantedRecords(voters []Instance) []Record {
	name := t.recordName()
	a := Record{Name: name, Type: "A", TTL: int64(t.TTL.Seconds())}
	peer, client := "1 1 "+strconv.Itoa(t.PeerPort)+" ", "1 1 "+strconv.Itoa(t.ClientPort)+" " // priority, weight, port
	peers, clients := make([]string, 0, len(voters)), make([]string, 0, len(voters))
	for _, in := range voters {
		a.Values = append(a.Values, in.Address)
		if in.DNSName == "" {
			continue // an SRV target must be a name, and this VPC assigns none
		}
		peers = append(peers, peer+in.DNSName+".")
		clients = append(clients, client+in.DNSName+".")
	}
	slices.Sort(a.Values)
	slices.Sort(peers)
	slices.Sort(clients)
	records := append(make([]Record, 0, 4), a)
	clientName, peerName := t.services()
	for _, srv := range []struct {
		service string
		values  []string
	}{{"_etcd", clients}, {clientName, clients}, {peerName, peers}} {
		if len(srv.values) > 0 {
			records = append(records, Record{Name: t.serviceName(srv.service), Type: "SRV", TTL: int64(t.TTL.Seconds()), Values: srv.values})
		}
	}
	return records
}

// recordChanges returns the record sets that differ and can be published, with their current
// content (if they exist) and their wanted content.
func (t *turn) recordChanges(want []Record) (old, changed []Record) {
	for _, w := range want {
		have := t.record(w.Name, w.Type)
		if have != nil && have.Equal(&w) || t.inTheWay(w.Name, w.Type) != nil {
			continue
		}
		if have != nil {
			old = append(old, *have)
		}
		changed = append(changed, w)
	}
	return old, changed
}

func (t *turn) record(name, kind string) *Record {
	for i := range t.DNS.Records {
		if r := &t.DNS.Records[i]; r.Name == name && r.Type == kind {
			return r
		}
	}
	return nil
}

// publishedName returns the name of an A record that an earlier cluster of this name has published.
func (t *turn) publishedName() string {
	for i := range t.DNS.Records {
		if r := &t.DNS.Records[i]; r.Type == "A" {
			return r.Name
		}
	}
	return ""
}

// failsFor returns for how long a request or command has failed; 0 if it does not fail.
func (t *turn) failsFor(what string) time.Duration {
	for i := range t.Failures {
		if f := &t.Failures[i]; f.What == what {
			return f.At.Sub(f.Since)
		}
	}
	return 0
}

// publishesExternal reports whether DNS may list an external member. During a migration clients use
// the name to get away from those, whose certificates lack it anyway. An A record holds only IPv4 addresses.
func (t *turn) publishesExternal(m *Member) bool {
	return !t.joinsExisting() && strings.Trim(m.Address, "0123456789.") == ""
}
