package etcdproc

import (
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// rejections are the errors of Go's crypto/tls and crypto/x509 that an operator can fix, and what
// they mean. Port scans and health checks end with others.
var rejections = []struct{ cause, why string }{
	{"certificate has expired or is not yet valid", "its certificate has expired or is not yet valid; renew it"},
	{"certificate signed by unknown authority", "its certificate is from another CA; issue a new one"},
	{"failed to verify certificate", "its certificate is not valid for a client"},
	{"remote error: tls: bad certificate", distrusts},
	{"remote error: tls: unknown certificate", distrusts},
}

const distrusts = "it does not accept the server's certificate; give it the current ca.pem, and restart it"

// rejectionIn returns the client that a line of etcd's log rejects, and why; empty for other lines
// (server/embed/config_logging.go). Releases without this message do not tell clients from peers.
func rejectionIn(msg string, fields map[string]any) (from, why string) {
	if msg != "rejected connection on client endpoint" {
		return "", ""
	}
	address, _ := fields["remote-addr"].(string)
	text, _ := fields["error"].(string)
	from, _, _ = net.SplitHostPort(address)
	for _, r := range rejections {
		if strings.Contains(text, r.cause) && net.ParseIP(from) != nil {
			return from, r.why
		}
	}
	return "", ""
}

var requestUser = regexp.MustCompile(`^header:<ID:\d+ +username:"([\w.@+-]{1,80})"`)

// denialIn returns the user whose write a line of etcd's log shows as denied; empty for other lines
// (server/etcdserver/txn/util.go WarnOfFailedRequest). etcd logs no denied read.
func denialIn(msg string, fields map[string]any) (user string) {
	request, _ := fields["request"].(string)
	found := requestUser.FindStringSubmatch(request)
	if msg != "failed to apply request" || fields["error"] != "auth: permission denied" || found == nil {
		return ""
	}
	return found[1]
}

// denialLasts is for how long a denial is remembered.
const denialLasts = 5 * time.Minute

// withDenial returns a new list, because the facts share the old one.
func withDenial(old *[]states.Denial, user string, now time.Time) *[]states.Denial {
	list := []states.Denial{{User: user, At: now}}
	if old != nil {
		list = append(list, slices.DeleteFunc(slices.Clone(*old), func(d states.Denial) bool { return d.User == user || now.Sub(d.At) > denialLasts })...)
	}
	slices.SortFunc(list, func(a, b states.Denial) int { return strings.Compare(a.User, b.User) })
	return &list
}
