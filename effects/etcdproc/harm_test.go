package etcdproc

import (
	"strings"
	"testing"
)

func TestHarm_NamesLimitsThatStopWrites(t *testing.T) {
	for args, want := range map[string]string{
		"--quota-backend-bytes=8":                               "NOSPACE",
		"--quota-backend-bytes=8000":                            "NOSPACE",
		"--max-request-bytes=10":                                "refuse ordinary writes",
		"--max-request-bytes=0":                                 "refuse ordinary writes",
		"--max-concurrent-streams=1":                            "block the requests",
		"--max-concurrent-streams=0":                            "",
		"--max-txn-ops=1":                                       "refuse ordinary transactions",
		"--quota-backend-bytes=0":                               "",
		"--quota-backend-bytes=-1":                              "",
		"--quota-backend-bytes=lots":                            "", // etcd refuses it itself
		"--quota-backend-bytes=8 --quota-backend-bytes=8000000": "",
	} {
		if got := Harm(strings.Fields(args)); (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", args, got, want)
		}
	}
}

func TestHarm_NamesSettingsThatRejectCertificatesOfTheKey(t *testing.T) {
	const rsa = "--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"
	for args, want := range map[string]string{
		rsa: "TLS 1.2",
		rsa + ",TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA":    "TLS 1.2",
		rsa + ",TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384": "",
		rsa + ",TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305":  "",
		"--client-cert-allowed-hostname=app":             "every client",
		"--peer-cert-allowed-hostname=etcd":              "every peer",
		"--peer-cert-allowed-cn=etcd":                    "every peer",
		"--tls-max-version=TLS1.2":                       "",
	} {
		o := Options{ExtraArgs: strings.Fields(args)}
		if got := o.Harm(); got != "" {
			t.Errorf("%s with an operator's own certificates: %q", args, got)
		}
		o.HasAuthority = true
		if got := o.Harm(); (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", args, got, want)
		}
	}
}

func TestRestrictions_NameExcludedClients(t *testing.T) {
	for args, want := range map[string]int{
		"--tls-min-version=TLS1.3 --enable-grpc-gateway=false --host-whitelist=a --listen-client-http-urls=http://127.0.0.1:1": 4,
		"--tls-min-version=TLS1.2 --enable-grpc-gateway --host-whitelist=*":                                                    0,
	} {
		if got := Restrictions(strings.Fields(args)); len(got) != want {
			t.Errorf("%s: %q", args, got)
		}
	}
}
