package clusterview

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// services are the services that a cluster publishes. Users of the predecessor look up "_etcd"; etcd and its clients look up the other two, with the
// suffix ssl if the URLs are https.
var services = []struct {
	Name  string
	Peers bool // its records have the peer ports
}{{"_etcd-server", true}, {"_etcd-client", false}, {"_etcd", false}}

const ssl = "-ssl"

// httpService is the SRV service for HTTP clients. A cluster without an HTTP port has no such record.
const httpService = "_etcd-client-ssl-http"

// DNS has the published records of a cluster.
type DNS struct {
	A   []string            // addresses, sorted
	SRV map[string][]string // service -> addresses and ports that its targets resolve to, sorted
}

// DNSRight returns an error unless the A and the SRV records list exactly the members. It returns nil if the cluster is not published.
func (v *View) DNSRight() error {
	if v.Unpublished {
		return nil
	}
	var addresses []string
	for _, i := range v.InService() {
		addresses = append(addresses, i.Address)
	}
	if got := v.DNS.A; !sameSet(got, addresses) {
		return fmt.Errorf("the A records are %v, the members are %v", got, addresses)
	}
	lists := func(service string, port int) error {
		var want []string
		for _, address := range addresses {
			want = append(want, net.JoinHostPort(address, strconv.Itoa(port)))
		}
		if got := v.DNS.SRV[service]; !sameSet(got, want) {
			return fmt.Errorf("the SRV records of %s resolve to %v, the members are %v", service, got, want)
		}
		return nil
	}
	for _, s := range services {
		port := v.ClientPort
		if s.Peers {
			port = v.PeerPort
		}
		used, unused := s.Name, s.Name+ssl
		if s.Name != "_etcd" && v.overTLS(port) {
			used, unused = unused, used
		}
		if err := lists(used, port); err != nil {
			return err
		}
		if got := v.DNS.SRV[unused]; len(got) > 0 {
			return fmt.Errorf("unexpected SRV records of %s: %v", unused, got)
		}
	}
	if len(v.DNS.SRV[httpService]) == 0 {
		return nil
	}
	return lists(httpService, states.HTTPPortOf(v.ClientPort))
}

// overTLS reports whether a member has only an https URL with this port. While a cluster moves to TLS, clients can use both.
func (v *View) overTLS(port int) bool {
	with := func(scheme string, m *Member) bool {
		has := func(link string) bool {
			return strings.HasPrefix(link, scheme) && strings.HasSuffix(link, ":"+strconv.Itoa(port))
		}
		return slices.ContainsFunc(m.PeerURLs, has) || slices.ContainsFunc(m.ClientURLs, has)
	}
	for _, i := range v.Instances {
		for n := range i.Etcd.Members {
			if m := &i.Etcd.Members[n]; with("https://", m) && !with("http://", m) {
				return true
			}
		}
	}
	return false
}

func sameSet(sorted, other []string) bool {
	return slices.Equal(sorted, slices.Sorted(slices.Values(other)))
}

// resolver asks one name server, whichever one the machine is configured to ask.
type resolver struct{ net.Resolver }

func newResolver(server string) *resolver {
	return &resolver{net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, server)
	}}}
}

// addresses returns the A records of a name, sorted; none if the name does not exist.
func (r *resolver) addresses(ctx context.Context, name string) (list []string, err error) {
	found, err := r.LookupIP(ctx, "ip4", name)
	for _, ip := range found {
		list = append(list, ip.String())
	}
	slices.Sort(list)
	return list, ignoreNoName(err)
}

// endpoints returns the addresses and ports that the SRV records of a name resolve to, sorted.
func (r *resolver) endpoints(ctx context.Context, name string) (list []string, err error) {
	_, records, err := r.LookupSRV(ctx, "", "", name)
	for _, srv := range records {
		addresses, err := r.addresses(ctx, srv.Target)
		if err != nil {
			return nil, err
		}
		for _, a := range addresses {
			list = append(list, net.JoinHostPort(a, strconv.Itoa(int(srv.Port))))
		}
	}
	slices.Sort(list)
	return list, ignoreNoName(err)
}

// text returns the values of the TXT records of a name; none if the name does not exist.
func (r *resolver) text(ctx context.Context, name string) ([]string, error) {
	values, err := r.LookupTXT(ctx, name)
	return values, ignoreNoName(err)
}

func ignoreNoName(err error) error {
	if e, ok := errors.AsType[*net.DNSError](err); ok && e.IsNotFound {
		return nil
	}
	return err
}
