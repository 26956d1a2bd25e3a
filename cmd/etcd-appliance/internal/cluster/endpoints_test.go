package cluster

import (
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// The forms in which people bring endpoints, from etcdctl, Kubernetes and their notes.
func TestEndpoints(t *testing.T) {
	for text, want := range map[string]string{
		"http://10.0.0.1:2379":                       "http://10.0.0.1:2379",
		"http://10.0.0.1:2379/":                      "http://10.0.0.1:2379",
		"HTTPS://a.example.org:2379, http://b:2379,": "https://a.example.org:2379 http://b:2379",
		"10.0.0.1:2379,[::1]:2379":                   "TLS://10.0.0.1:2379 TLS://[::1]:2379",
		"https://etcd.example.org":                   "https://etcd.example.org", // a load balancer at port 443
		" , ":                                        "",
		"10.0.0.1":                                   `error: contains "10.0.0.1", which has no port`,
		"http://a:2379 http://b:2379":                "error: which is not an address",
		"http://a:2379;http://b:2379":                "error: which is not an address",
		"http://a:2379/v3":                           "http://a:2379",
		"unix://localhost:23790,unixs:///run/e.sock": "unix://localhost:23790 unixs:///run/e.sock",
		"unix:e.sock":                                "unix:e.sock",
		"http://a:2379/ http://b:2379/":              "error: which is not an address",
		"https://root:secret@a:2379":                 "error: which is not an address",
		"a:http":                                     "error: which is not an address",
		"grpc://a:2379":                              "error: must start with http:// or https://",
	} {
		for scheme, tls := range map[string]bool{"http": false, "https": true} {
			var list endpoints
			err := list.Set(text)
			if wrong, ok := strings.CutPrefix(want, "error: "); ok {
				if err == nil || !strings.Contains(err.Error(), wrong) || cli.HintOf(err) == "" {
					t.Errorf("%q: %v, want %q", text, err, wrong)
				}
				continue
			}
			if got, want := strings.Join(list.urls(tls), " "), strings.ReplaceAll(want, "TLS", scheme); got != want || err != nil {
				t.Errorf("%q: %s, %v; want %s", text, got, err, want)
			}
		}
	}
}
