package web

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
)

// onlyOwnHost rejects requests whose Host header does not name this instance. This prevents DNS rebinding: a web site changes its own DNS name
// to the address of this server, and a browser in the VPC then lets the site read the answers. The name of a web site has a dot and is no IP
// address, so other names are accepted.
func (b *Server) onlyOwnHost(next http.Handler) http.Handler {
	self, _ := os.Hostname()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !b.answersTo(r.Host, self) {
			plain(w)
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprintln(w, "the Host header does not name this instance: use its IP address")
			return
		}
		next.ServeHTTP(w, r)
	})
}

// answersTo reports whether a Host header is accepted: an IP address, a name without a dot, the host name, the private DNS name of EC2, or the
// DNS name of the cluster.
func (b *Server) answersTo(host, self string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	host = strings.TrimSuffix(strings.ToLower(host), ".")
	if _, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil || !strings.Contains(host, ".") || host == strings.ToLower(self) {
		return true
	}
	s := b.Latest()
	if s == nil {
		return false
	}
	instance, _ := s.Facts.Group.Instance(s.Facts.Self.ID)
	cluster := b.Status(s).DNS.Name
	return host == strings.ToLower(instance.DNSName) || host == strings.TrimSuffix(strings.ToLower(cluster), ".")
}
