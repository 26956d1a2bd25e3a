package cluster

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
)

// endpoints is the value of --endpoints, which takes what etcdctl takes: lists with commas, also
// without http:// or https://.
type endpoints []string

func (e *endpoints) add(flags *pflag.FlagSet) {
	flags.Var(e, "endpoints", "client `URLs` of members (default: the local member; elsewhere ETCDCTL_ENDPOINTS)")
	for _, mark := range []cli.Mark{cli.Manual, cli.NamesCluster, cli.NeedsNoAWS} {
		mark.Set(flags, "endpoints")
	}
}

// Set implements [pflag.Value].
func (e *endpoints) Set(text string) error {
	list, err := parseEndpoints(text)
	*e = append(*e, list...)
	return err
}

func (e *endpoints) String() string { return strings.Join(*e, ",") }

// Type implements [pflag.Value]. The help shows it.
func (e *endpoints) Type() string { return "strings" }

// TakesSeveral tells package cli that the flag can be repeated.
func (e *endpoints) TakesSeveral() bool { return true }

// urls returns the endpoints as URLs. Where the scheme is missing, the certificates decide.
func (e endpoints) urls(tls bool) (urls []string) {
	for _, endpoint := range e {
		if !strings.Contains(endpoint, "://") && !isSocket(endpoint) {
			endpoint = scheme(tls) + endpoint
		}
		urls = append(urls, endpoint)
	}
	return urls
}

func scheme(tls bool) string {
	if tls {
		return "https://"
	}
	return "http://"
}

func parseEndpoints(text string) (list []string, err error) {
	for _, part := range strings.Split(text, ",") {
		part = strings.TrimSpace(part)
		if part == "" {
			continue
		}
		endpoint, why := parseEndpoint(part)
		if why != "" {
			return nil, config.Refuse(fmt.Sprintf("contains %q, which %s", part, why), "specify comma-separated client URLs, such as http://10.0.0.11:2379")
		}
		list = append(list, endpoint)
	}
	return list, nil
}

func isSocket(endpoint string) bool {
	return strings.HasPrefix(endpoint, "unix:") || strings.HasPrefix(endpoint, "unixs:")
}

func parseEndpoint(text string) (endpoint, why string) {
	if isSocket(text) {
		return text, ""
	}
	given, rest, found := strings.Cut(text, "://")
	if !found {
		given, rest = "", text
	}
	if end := strings.IndexAny(rest, "/?#"); end >= 0 && !strings.ContainsAny(rest, " ;@") {
		rest = rest[:end] // etcd's client ignores a path
	}
	u, err := url.Parse("http://" + rest)
	switch {
	case err != nil || u.Hostname() == "" || u.Host != rest:
		return "", "is not an address"
	case !found && u.Port() == "":
		return "", "has no port"
	case !found:
		return rest, ""
	case !strings.EqualFold(given, "http") && !strings.EqualFold(given, "https"):
		return "", "must start with http:// or https://"
	}
	return strings.ToLower(given) + "://" + rest, ""
}

// endpoints returns the value of --endpoints.
func (c *Cluster) endpoints() endpoints {
	list, _ := parseEndpoints(c.given("endpoints")) // the flag has checked them
	return list
}

// NamedEndpoints returns the endpoints that select the cluster of a command without --stack; none if
// that is the cluster of this instance, or of a group.
func (c *Cluster) NamedEndpoints() []string {
	if c.NamesMembers() || c.config.Group != "" || c.flags.Lookup("endpoints") == nil {
		return c.endpoints()
	}
	others, _ := etcdctlEndpoints() // the connection returns the error
	return others
}

// etcdctlEndpoints returns those of ETCDCTL_ENDPOINTS.
func etcdctlEndpoints() (endpoints, error) {
	text, isSet := os.LookupEnv("ETCDCTL_ENDPOINTS")
	list, err := parseEndpoints(text)
	if err == nil && isSet && len(list) == 0 { // the default, a server on this host, may be another cluster
		return nil, cli.UsageError(cli.WithHint(errors.New("environment variable ETCDCTL_ENDPOINTS is empty"),
			"unset it, or specify the cluster with --stack, or members with --endpoints"))
	}
	if err != nil {
		return nil, cli.UsageError(cli.WithHint(fmt.Errorf("environment variable ETCDCTL_ENDPOINTS: %q %w", text, err), cli.HintOf(err)))
	}
	return list, nil
}
