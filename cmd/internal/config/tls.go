package config

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// TLS contains the certificates of etcd and the daemon. The flags have the same names as those of etcd, if etcd has them. Peers always
// authenticate each other with certificates: a client that can connect to a peer port can write to the raft log.
type TLS struct {
	// AuthorityKey is the key in KMS that signs all certificates: its alias, ARN or ID. While a cluster changes its key there are several, with spaces between
	// them, and the first signs. The other fields then name the files in which the daemon keeps the certificates. Empty: they come from files of the operator, or
	// there is no TLS.
	AuthorityKey string
	// RenewEvery is the time between two renewals of the certificates from AuthorityKey. Default 24 h.
	RenewEvery time.Duration
	// Authentication lets a new cluster with an AuthorityKey enforce its users. Default true.
	Authentication bool
	// CertificatePort is the TCP port on which the daemon gives certificates from AuthorityKey to applications, by their IAM role. 0: none.
	CertificatePort int
	// Clients contains the certificate that etcd shows to clients, and the CA of the certificates of clients and members. Empty: no
	// TLS for clients.
	Clients tlsfiles.Files
	// ClientCertAuth makes etcd reject clients without a certificate. Default true with a CA, as in etcd.
	ClientCertAuth bool
	// Peers contains the certificate that etcd shows to its peers, as a server and as a client. Empty: no TLS between members.
	Peers tlsfiles.Files
	// AgentCert and AgentKey are the certificate and key of the daemon as a client of etcd. Default: those of Clients.
	AgentCert, AgentKey string
	// ServerName is a name in the certificates of all members. Default: each certificate has the address of its member.
	ServerName string
}

// keptByDaemon are the flags whose files the daemon keeps itself if there is an authority key.
var keptByDaemon = []string{"cert-file", "key-file", "trusted-ca-file", "client-cert-auth", "peer-cert-file", "peer-key-file", "peer-trusted-ca-file", "agent-cert-file", "agent-key-file", "tls-server-name"}

// useAuthority names the files of the certificates from the authority key, unless others are given.
func (c *Config) useAuthority() {
	if len(c.givenCertificates()) > 0 {
		return
	}
	if stored := storedKeys(c.DataDir); stored != "" && !strings.HasPrefix(c.Sources["authority-key"], "flag ") {
		c.TLS.AuthorityKey = stored
	}
	if c.TLS.AuthorityKey == "" {
		return
	}
	file := func(name string) string { return filepath.Join(c.DataDir, "tls", name) }
	t := &c.TLS
	t.Clients = tlsfiles.Files{Cert: file("server.pem"), Key: file("instance.key"), CA: file("ca.pem")}
	t.Peers = tlsfiles.Files{Cert: file("peer.pem"), Key: file("instance.key"), CA: file("peers-ca.pem")}
	t.AgentCert, t.AgentKey, t.ClientCertAuth = file("root.pem"), file("instance.key"), true
}

// requireClientCertificates sets the default of client-cert-auth. etcd requires a certificate as soon as
// it has a CA for clients.
func (c *Config) requireClientCertificates() {
	if _, isGiven := c.Sources["client-cert-auth"]; !isGiven && c.TLS.Clients.Cert != "" {
		c.TLS.ClientCertAuth = true
	}
}

// UseStoredKeys prefers the keys that the tag of the group has named to the one of the command line. That is for the daemon; for a command of an operator, the
// command line decides.
func (c *Config) UseStoredKeys() {
	if c.HasAuthority() {
		c.TLS.AuthorityKey = cmp.Or(storedKeys(c.DataDir), c.TLS.AuthorityKey)
	}
}

// SigningKey returns the key that signs.
func (t *TLS) SigningKey() string {
	key, _, _ := strings.Cut(t.AuthorityKey, " ")
	return key
}

// storedKeys returns the keys that the tag of the group has named, as the daemon of this instance has stored them; empty if there are none.
func storedKeys(dataDir string) string {
	text, err := datadir.ReadFile(filepath.Join(dataDir, datadir.KeyFile))
	if err != nil {
		return ""
	}
	keys, err := ParseKeys(strings.TrimSpace(string(text)))
	if err != nil {
		return ""
	}
	return keys
}

// givenCertificates returns the sources of the settings that name certificates.
func (c *Config) givenCertificates() (sources []string) {
	for _, flag := range keptByDaemon {
		if where, ok := c.Sources[flag]; ok {
			sources = append(sources, where)
		}
	}
	return sources
}

// HasAuthority reports whether the certificates come from the authority key.
func (c *Config) HasAuthority() bool {
	return c.TLS.AuthorityKey != "" && len(c.givenCertificates()) == 0
}

// Agent returns the files that the daemon uses as a client of etcd.
func (t *TLS) Agent() tlsfiles.Files {
	files := t.Clients
	if t.AgentCert != "" {
		files.Cert, files.Key = t.AgentCert, t.AgentKey
	}
	return files
}

// Client returns the configuration for connections to client ports; nil without TLS.
func (t *TLS) Client() (*tls.Config, error) {
	if t.Clients.CA == "" {
		return nil, nil
	}
	identity, err := tlsfiles.Open(t.Agent())
	if err != nil {
		return nil, err
	}
	return identity.Client(t.ServerName), nil
}

// LateClient is like Client, but for the daemon, which can start before its files exist.
func (t *TLS) LateClient() tlsfiles.Source {
	if t.Clients.CA == "" {
		return nil
	}
	return tlsfiles.Late(t.Agent(), t.ServerName)
}

// LatePeer returns the configuration for connections to peer ports; nil without TLS. ServerName does not apply there, because members know
// each other only by their addresses.
func (t *TLS) LatePeer() tlsfiles.Source {
	if t.Peers.CA == "" {
		return nil
	}
	return tlsfiles.Late(t.Peers, "")
}

// validateTLS checks that no flag is missing. It does not read the files; checkCertificates does.
func (c *Config) validateTLS() error {
	if given := c.givenCertificates(); c.TLS.AuthorityKey != "" && len(given) > 0 {
		return cli.WithHint(fmt.Errorf("%s: the certificates come from the key of %s", strings.Join(given, ", "), c.Source("authority-key")), "set either the key or the files")
	}
	if port := c.TLS.CertificatePort; port != 0 {
		status, _ := portOf(c.StatusAddress)
		switch {
		case len(c.givenCertificates()) > 0:
			return cli.WithHint(fmt.Errorf("%s: no key signs certificates", c.Source("certificate-port")), "use --authority-key instead of certificate files")
		case port == c.ClientPort || port == c.PeerPort || port == status:
			return cli.WithHint(fmt.Errorf("%s: %d is already in use", c.Source("certificate-port"), port), "use another port, such as 2382")
		}
	}
	for _, together := range []struct {
		what  string
		flags []string
		given []string
	}{
		{"TLS for clients", []string{"cert-file", "key-file", "trusted-ca-file"}, []string{c.TLS.Clients.Cert, c.TLS.Clients.Key, c.TLS.Clients.CA}},
		{"TLS between members", []string{"peer-cert-file", "peer-key-file", "peer-trusted-ca-file"}, []string{c.TLS.Peers.Cert, c.TLS.Peers.Key, c.TLS.Peers.CA}},
		{"a certificate of the daemon's own", []string{"agent-cert-file", "agent-key-file"}, []string{c.TLS.AgentCert, c.TLS.AgentKey}},
	} {
		if err := c.allOrNothing(together.what, together.flags, together.given); err != nil {
			return err
		}
	}
	if c.TLS.Clients.Cert == "" {
		for _, without := range []struct {
			flag string
			set  bool
		}{{"client-cert-auth", c.TLS.ClientCertAuth}, {"agent-cert-file", c.TLS.AgentCert != ""}, {"tls-server-name", c.TLS.ServerName != ""}} {
			if without.set {
				return cli.WithHint(fmt.Errorf("%s: clients are served without TLS", c.Source(without.flag)), "also set --cert-file, --key-file and --trusted-ca-file")
			}
		}
	}
	return nil
}

// TLSSince is the first minor that reads renewed certificates without a restart (CHANGELOG-3.2). Also, etcd 3.0 built with a current Go
// does not offer HTTP/2 over TLS, which clients of the v3 API need.
var TLSSince = states.MinorVersion{Major: 3, Minor: 2}

// tlsFits accepts any version if the key comes from the tag of the group. That tag must not stop the daemons of a running cluster: it has no TLS before it
// runs a later version, and another tag can name that version.
func (c *Config) tlsFits(server states.MinorVersion) error {
	if c.HasAuthority() && c.Sources["authority-key"] == "" {
		return nil
	}
	if (c.TLS.Clients.Cert != "" || c.TLS.Peers.Cert != "") && server.Less(TLSSince) {
		return cli.WithHint(fmt.Errorf("%s: etcd %s with TLS is not supported", c.Source("etcd-version"), server), "run etcd "+TLSSince.String()+" or later, or leave the certificates out")
	}
	return nil
}

func (c *Config) allOrNothing(what string, flags, values []string) error {
	var given, missing []string
	for i, flag := range flags {
		if values[i] != "" {
			given = append(given, c.Source(flag))
		} else {
			missing = append(missing, "--"+flag)
		}
	}
	if len(given) == 0 || len(missing) == 0 {
		return nil
	}
	return cli.WithHint(fmt.Errorf("%s: %s needs %s too", strings.Join(given, ", "), what, strings.Join(missing, " and ")), "set all of them, or none")
}

// checkCertificates returns an error for a file that cannot be read, or that the other members would reject.
func (c *Config) checkCertificates() error {
	if c.HasAuthority() { // the daemon creates them
		return nil
	}
	server, client := x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth
	if c.TLS.Clients.Cert != "" {
		if err := c.checkCertificate("cert-file", c.TLS.Clients, "it must be for servers", server); err != nil {
			return err
		}
		if err := c.checkNamesNoRoot(); err != nil {
			return err
		}
	}
	if c.TLS.ClientCertAuth || c.TLS.AgentCert != "" {
		flag, hint := "agent-cert-file", "it must be for clients"
		if c.TLS.AgentCert == "" {
			flag, hint = "cert-file", "clients need a certificate, so it must be for clients too; or give the daemon another one with --agent-cert-file and --agent-key-file"
		}
		if err := c.checkCertificate(flag, c.TLS.Agent(), hint, client); err != nil {
			return err
		}
	}
	if c.TLS.Peers.Cert != "" {
		return c.checkCertificate("peer-cert-file", c.TLS.Peers, "a member is a server and a client of its peers, and its certificate must be for both", server, client)
	}
	return nil
}

func (c *Config) checkCertificate(flag string, files tlsfiles.Files, hint string, uses ...x509.ExtKeyUsage) error {
	identity, err := tlsfiles.Open(files)
	if err != nil {
		return cli.WithHint(fmt.Errorf("%s: %w", c.Source(unreadable(flag, files, err)), err), docs.Pages+"own-ca.md explains what each file contains")
	}
	if err := identity.Check(uses...); err != nil {
		return cli.WithHint(fmt.Errorf("%s: %w", c.Source(flag), err), hint)
	}
	return nil
}

// unreadable returns the flag of the file that caused the error: the certificate, its key or its CA.
func unreadable(flag string, files tlsfiles.Files, err error) string {
	if _, ca := tlsfiles.Open(tlsfiles.Files{CA: files.CA}); ca != nil {
		if strings.HasPrefix(flag, "peer-") {
			return "peer-trusted-ca-file"
		}
		return "trusted-ca-file"
	}
	if file, ok := errors.AsType[*fs.PathError](err); ok && file.Path == files.Key {
		return strings.Replace(flag, "cert-file", "key-file", 1)
	}
	return flag
}

// keyPattern matches the names that KMS accepts for a key: an alias, an ARN or an ID (API_GetPublicKey).
const keyPattern = `^(alias/[A-Za-z0-9/_-]{1,250}|arn:[a-z-]+:kms:[a-z0-9-]+:[0-9]{12}:(key|alias)/[A-Za-z0-9/_-]{1,250}|(mrk-)?[0-9a-f-]{32,36})$`

// ParseKey parses the name of a key in KMS.
func ParseKey(text string) (string, error) {
	if !matches(keyPattern, text) {
		return "", Refuse("is not a key in KMS", "use its alias, ARN or ID, such as alias/etcd-prod")
	}
	return text, nil
}

// ParseKeys parses the tag of a group: one key, or several with a space between them while a cluster changes its key.
func ParseKeys(text string) (string, error) {
	for _, name := range strings.Split(text, " ") {
		if _, err := ParseKey(name); err != nil {
			return "", err
		}
	}
	return text, nil
}

// parseRenewal parses the time between two renewals. A certificate is valid for a week, and several renewals may fail before it ends.
func parseRenewal(text string) (time.Duration, error) {
	if d, err := ParseDuration(text); err == nil && d >= time.Second && d <= 48*time.Hour {
		return d, nil
	}
	return 0, Refuse("is not a duration from 1s to 48h", "use a duration such as 24h")
}

// tlsWarnings returns the warnings about certificates; see [Config.Warnings].
func (c *Config) tlsWarnings() (warnings []string) {
	if c.TLS.CertificatePort != 0 && c.TLS.AuthorityKey == "" { // a new instance learns the key from the tag of its group later
		warnings = append(warnings, c.Source("certificate-port")+": no key signs certificates yet: the port opens once --authority-key or the tag of the group names one")
	}
	if c.TLS.Clients.Cert != "" && !c.TLS.ClientCertAuth {
		warnings = append(warnings, "--client-cert-auth is false: every host that can reach the client port can read and write all data")
	}
	for _, key := range []string{c.TLS.Clients.Key, c.TLS.Peers.Key, c.TLS.AgentKey} {
		if info, err := os.Stat(key); key != "" && err == nil && info.Mode().Perm()&0o007 != 0 {
			warnings = append(warnings, fmt.Sprintf("%s is a private key, and all users of this machine can access it (mode %s)", key, info.Mode().Perm()))
		}
	}
	return warnings
}

// checkNamesNoRoot protects against etcd's JSON gateway, which connects with the server's certificate. A
// request without a login would have the rights of the user in that certificate.
func (c *Config) checkNamesNoRoot() error {
	pair, err := c.TLS.Clients.Pair()
	if err != nil || !c.TLS.ClientCertAuth || pair.Leaf.Subject.CommonName != "root" {
		return err
	}
	return cli.WithHint(fmt.Errorf("%s: the server's certificate has the common name root, so any client could act as root through etcd's JSON gateway", c.Source("cert-file")),
		"issue it with another common name, and give the certificate for root to --agent-cert-file")
}
