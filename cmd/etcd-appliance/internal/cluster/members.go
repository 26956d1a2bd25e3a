package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// connectionSettings and --endpoints are the flags of every command that connects to members.
var connectionSettings = []config.Usage{
	{"config", "the daemon's configuration file"},
	{"data-dir", "the daemon's data directory"},
	{"client-port", "etcd client port"},
	{"authority-key", "the CA key: the KMS key that signs the cluster's certificates"},
	{"cluster-name", "cluster name (default: the group name)"},
	{"cert-file", "client certificate"},
	{"key-file", "private key for --cert-file"},
	{"trusted-ca-file", "CA bundle for verifying the members"},
	{"tls-server-name", "name to verify in server certificates"},
}

// AddConnection adds the connection flags without --endpoints, and more settings of the daemon. It is
// for a command that finds all members through their group.
func AddConnection(flags *pflag.FlagSet, more ...config.Usage) {
	isOwn := func(s config.Usage) bool { return flags.Lookup(s[0]) != nil }
	config.AddSettings(flags, slices.DeleteFunc(slices.Concat(more, connectionSettings), isOwn)...)
}

// AddMembers adds the connection flags, and more settings of the daemon. On an instance of the cluster
// a command needs none: the configuration and the data of the daemon have the member.
func AddMembers(flags *pflag.FlagSet, more ...config.Usage) {
	new(endpoints).add(flags)
	AddConnection(flags, more...)
}

// MemberConfig is [Cluster.Config], with the certificates of etcdctl where nothing else names any.
func (c *Cluster) MemberConfig() (config.Config, error) {
	settings, err := c.Config()
	if settings.DataDir == "" {
		config.Flags(&settings)
	}
	isGiven := len(c.endpoints()) > 0
	if settings.TLS.Clients.CA == "" {
		if _, noMember := memberHere(&settings); noMember != nil || isGiven {
			settings.TLS.Clients = etcdctlFiles()
		}
	}
	if !isGiven && c.Stack == nil {
		settings.TLS.ServerName = connect.ServerNameHere(&settings)
	}
	return settings, err
}

// Endpoints returns the client URLs of --endpoints.
func (c *Cluster) Endpoints() []string {
	settings, _ := c.MemberConfig() // a command that needs the settings returns the error
	return c.endpoints().urls(settings.TLS.Clients.CA != "")
}

// Members returns the client URLs from --endpoints, or by default that of the member whose data is
// on this instance. Elsewhere they are those of the stack, or of etcdctl.
func (c *Cluster) Members() ([]string, error) {
	if given := c.Endpoints(); len(given) > 0 {
		return given, nil
	}
	settings, _ := c.MemberConfig() // as above
	if c.Stack != nil {
		return c.Stack.members(&settings)
	}
	m, err := memberHere(&settings)
	if err == nil {
		return []string{m.url}, nil
	}
	others, wrong := etcdctlEndpoints()
	if wrong != nil {
		return nil, wrong
	}
	if len(others) > 0 {
		return others.urls(etcdctlFiles() != (tlsfiles.Files{})), nil
	}
	if m, err = orLocal(&settings, err); err != nil {
		return nil, err
	}
	return []string{m.url}, nil
}

// NamesMembers reports whether [Cluster.Members] needs no default of etcdctl.
func (c *Cluster) NamesMembers() bool {
	_, err := memberHere(&c.config)
	return len(c.endpoints()) > 0 || c.Stack != nil || err == nil
}

var errNoMember = errors.New("no cluster specified, and this host has no etcd-appliance member")

// orLocal handles an error of [memberHere]. On a host without a member, it returns the server on
// loopback if one listens: that is the default of etcdctl.
func orLocal(c *config.Config, err error) (member, error) {
	if !errors.Is(err, errNoMember) {
		return member{}, err
	}
	address := net.JoinHostPort("127.0.0.1", strconv.Itoa(c.ClientPort))
	conn, refused := (&net.Dialer{Timeout: time.Second}).DialContext(context.Background(), "tcp", address)
	if refused != nil {
		return member{}, err
	}
	_ = conn.Close()
	fmt.Fprintf(os.Stderr, "no cluster specified: using etcd at %s\n", address)
	return member{url: scheme(c.TLS.Clients.CA != "") + address}, nil
}

// member is the member whose data is on this instance.
type member struct {
	url     string
	cluster uint64
}

// memberHere finds the member by the data and the record of the daemon. Any other server on this
// host can belong to another cluster.
func memberHere(c *config.Config) (m member, err error) {
	if _, err := os.ReadDir(c.DataDir); errors.Is(err, fs.ErrPermission) {
		return m, cli.WithHint(fmt.Errorf("find the member of this instance: %w", err), "run this as root, or specify a member with --endpoints")
	}
	disk := datadir.Peek(c.DataDir).Inspect()
	if disk.State != states.DiskMember || disk.Address == "" {
		return m, cli.WithHint(errNoMember,
			"specify the cluster with --stack, or members with --endpoints, such as http://10.0.0.11:2379")
	}
	tls := c.TLS.Clients.CA != "" && !disk.Encryption.PlainClients()
	address := disk.Address
	if disk.Unapproved {
		address = states.Loopback(address)
	}
	return member{scheme(tls) + net.JoinHostPort(address, strconv.Itoa(c.ClientPort)), disk.Cluster}, nil
}

// ClientURL returns the client URL of any member, by its address.
func ClientURL(c *config.Config, address string) string {
	return scheme(c.TLS.Clients.CA != "" && !asksHTTP(c)) + net.JoinHostPort(address, strconv.Itoa(c.ClientPort))
}

// asksHTTP reports whether a command on this instance connects to all members over HTTP, because
// some may have no certificates yet. Once the member of this instance uses TLS among its peers, all
// others have them.
func asksHTTP(c *config.Config) bool {
	return c.HasAuthority() && datadir.Peek(c.DataDir).Inspect().Encryption.PlainPeers()
}
