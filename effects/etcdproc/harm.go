package etcdproc

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
)

// floors are the limits that etcd accepts at any value, although a small one stops ordinary writes.
// Such a value is usually a size without its unit.
var floors = []struct {
	flag           string
	from, least    int64 // etcd reads a value below from as its default, or as no limit
	effect, advice string
}{
	{"quota-backend-bytes", 1, 1 << 20, "raise the alarm NOSPACE, which stops the writes of all members", "use a size with its unit, such as 8G"},
	{"max-request-bytes", 0, 4 << 10, "refuse ordinary writes", "use a size with its unit, such as 4M"},
	{"max-txn-ops", 0, 8, "refuse ordinary transactions", "use at least 8"},
	{"max-concurrent-streams", 1, 8, "block the requests of a client that also watches and renews leases", "use at least 8"},
}

// Harm returns how a server with these arguments would harm its clients; empty if no harm is known.
func Harm(args []string) string {
	for _, f := range floors {
		if n, err := strconv.ParseInt(valueOf(f.flag, args), 0, 64); err == nil && f.from <= n && n < f.least {
			return fmt.Sprintf("with --%s=%d etcd would %s: %s", f.flag, n, f.effect, f.advice)
		}
	}
	return ""
}

// HarmWithKey is [Harm] for a server whose certificates come from the CA key.
func HarmWithKey(args []string) string { return cmp.Or(Harm(args), lockout(args)) }

// lockout returns whom a server would reject, given that the CA key certifies ECDSA keys, and gives
// clients and peers no host name, and peers no common name.
func lockout(args []string) string {
	// A list does not apply to TLS 1.3, which the daemon uses, so no health check would notice.
	if suites := valueOf("cipher-suites", args); suites != "" && !slices.ContainsFunc(strings.Split(suites, ","), servesECDSA) {
		return "with these --cipher-suites etcd would reject clients that use TLS 1.2, because its key is ECDSA: " +
			"add TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"
	}
	for _, flag := range []string{"client-cert-allowed-hostname", "peer-cert-allowed-hostname", "peer-cert-allowed-cn"} {
		if who, _, _ := strings.Cut(flag, "-"); valueOf(flag, args) != "" {
			return fmt.Sprintf("with --%s etcd would reject every %s, because the CA key gives it no such name: remove it with --etcd-arg=--%[1]s=", flag, who)
		}
	}
	return ""
}

// servesECDSA reports whether gRPC can use a cipher suite with an ECDSA key. HTTP/2 forbids CBC
// and RC4 (RFC 9113, appendix A).
func servesECDSA(suite string) bool {
	return strings.Contains(suite, "_ECDSA_") && (strings.Contains(suite, "_GCM_") || strings.Contains(suite, "_CHACHA20_"))
}

// Restrictions returns which clients a server with these arguments excludes, as an operator may intend.
func Restrictions(args []string) (list []string) {
	const gateway = "clients of the JSON gateway, such as Patroni and APISIX,"
	if valueOf("tls-min-version", args) == "TLS1.3" {
		list = append(list, "with --tls-min-version=TLS1.3, clients that have only TLS 1.2 cannot connect")
	}
	if isOn, err := strconv.ParseBool(valueOf("enable-grpc-gateway", args)); err == nil && !isOn {
		list = append(list, "with --enable-grpc-gateway=false, "+gateway+" cannot connect")
	}
	if valueOf("listen-client-http-urls", args) != "" {
		list = append(list, "with --listen-client-http-urls, "+gateway+" cannot use the client port")
	}
	if hosts := valueOf("host-whitelist", args); hosts != "" && hosts != "*" {
		list = append(list, "with --host-whitelist and without TLS, "+gateway+" must use a listed name")
	}
	return list
}

// Harm returns how a server with these options would harm its clients; empty if no harm is known.
func (o *Options) Harm() string {
	if o.HasAuthority {
		return HarmWithKey(Settings(o.ExtraArgs, o.PassEnv))
	}
	return Harm(Settings(o.ExtraArgs, o.PassEnv))
}

// missingList returns which revocation list cannot be read. etcd starts without it, and then rejects
// every connection (client/pkg/transport/listener_tls.go checkCRL).
func (o *Options) missingList() string {
	for _, flag := range []string{"client-crl-file", "peer-crl-file"} {
		if path := valueOf(flag, Settings(o.ExtraArgs, o.PassEnv)); path != "" {
			if _, err := os.ReadFile(path); err != nil {
				return fmt.Sprintf("with --%s etcd would reject every connection: %v", flag, err)
			}
		}
	}
	return ""
}

// QuotaOn returns the quota of a server with these arguments, on a volume of this size.
func QuotaOn(volume uint64, args []string) int64 {
	if size := quotaOf(append([]string{fmt.Sprint("--quota-backend-bytes=", quotaFor(volume))}, args...)); size > 0 {
		return size
	}
	return math.MaxInt64 // a negative value turns it off
}
