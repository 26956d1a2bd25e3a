package states

import (
	"fmt"
	"slices"
	"strings"
)

// Encryption is how far a server uses TLS. With an authority key, a cluster that was formed without TLS goes from each
// value to the next while it serves: one member at a time, under the upgrade lock. No member is ever two values behind
// another, because a server without certificates cannot connect to one whose peer URL is https. etcd serves either HTTP
// or HTTPS on its peer port, but both on its client port (server/embed/serve.go).
type Encryption uint8

// AsConfigured is the value of every member of a cluster that was formed with its present configuration.
const (
	AsConfigured   Encryption = iota
	Unencrypted               // it has no certificates
	Certified                 // it has certificates, so it can connect to https URLs; its own peer URL is http, and clients can use both
	PeersEncrypted            // its peer URL is https; clients can still use both
	Encrypted                 // clients can use https only
)

var encryptions = []string{"", "unencrypted", "certified", "peers encrypted", "encrypted"}

func (e Encryption) String() string { return encryptions[e] }

// ParseEncryption parses the output of [Encryption.String].
func ParseEncryption(text string) (Encryption, error) {
	i := slices.Index(encryptions, text)
	if i < 0 {
		return AsConfigured, fmt.Errorf("%q is not one of %q", text, encryptions[1:])
	}
	return Encryption(i), nil //nolint:gosec // there are five
}

// EncryptionOf derives the value of a member from the URLs in the member list, which its server publishes at each start.
func EncryptionOf(peerURLs, clientURLs []string) Encryption {
	tls := func(url string) bool { return strings.HasPrefix(url, "https://") }
	plain := slices.ContainsFunc(clientURLs, func(url string) bool { return !tls(url) })
	switch peers := slices.ContainsFunc(peerURLs, tls); {
	case peers && plain:
		return PeersEncrypted
	case peers:
		return Encrypted
	case slices.ContainsFunc(clientURLs, tls):
		return Certified
	default:
		return Unencrypted
	}
}

// purpose says what a server is restarted for.
func (e Encryption) purpose() string {
	return [...]string{"", "without certificates", "with certificates", "with TLS between members", "without plain HTTP"}[e]
}

// HasCertificates reports whether a server is started with the certificates of its configuration.
func (e Encryption) HasCertificates() bool { return e != Unencrypted }

// PlainPeers reports whether the peer URL of a server is http, whatever is configured.
func (e Encryption) PlainPeers() bool { return e == Unencrypted || e == Certified }

// PlainClients reports whether a server serves clients over http, whatever is configured.
func (e Encryption) PlainClients() bool { return e.PlainPeers() || e == PeersEncrypted }

// FirstEncryptable is the first minor whose running clusters move to TLS. While clients can use both HTTP and HTTPS, 3.4
// often answers plain gRPC with a TLS handshake (seen with 3.4.16).
var FirstEncryptable = MinorVersion{3, 5}
