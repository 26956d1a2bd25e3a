package issuer

import (
	"bytes"
	"context"
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
)

// Client gets certificates from the members of a cluster.
type Client struct {
	Host, Port  string                        // Host resolves to all members
	Credentials aws.CredentialsProvider       // of the IAM role
	Trusts      func(*x509.Certificate) error // returns an error unless a certificate is the CA certificate of the cluster
}

// ErrRefused means that the members give this application no such certificate.
var ErrRefused = errors.New("the cluster refuses to issue a certificate")

const (
	rounds = 3               // how often every member is asked
	pause  = 2 * time.Second // between two rounds
)

// Get returns a certificate for a user of etcd and the CA certificate of the cluster. It asks one member after the other.
func (c *Client) Get(ctx context.Context, private crypto.Signer, user string) (certificate, ca *x509.Certificate, err error) {
	for round := range rounds {
		if round > 0 {
			select {
			case <-ctx.Done():
				return nil, nil, errors.Join(err, ctx.Err())
			case <-time.After(pause):
			}
		}
		addresses, unknown := net.DefaultResolver.LookupHost(ctx, c.Host)
		if unknown != nil {
			err = unknown
			continue
		}
		for _, address := range addresses {
			if certificate, ca, err = c.ask(ctx, net.JoinHostPort(address, c.Port), private, user); err == nil || errors.Is(err, ErrRefused) {
				return certificate, ca, err
			}
		}
	}
	return nil, nil, err
}

// ask gets a certificate from one member.
func (c *Client) ask(ctx context.Context, address string, private crypto.Signer, user string) (certificate, ca *x509.Certificate, err error) {
	ctx, cancel := context.WithTimeout(ctx, deadline+5*time.Second)
	defer cancel()
	transport := &http.Transport{
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return (&net.Dialer{Timeout: 3 * time.Second}).DialContext(ctx, network, address)
		},
		TLSClientConfig: &tls.Config{
			MinVersion: tls.VersionTLS12, ServerName: c.Host, InsecureSkipVerify: true, //nolint:gosec // Proven verifies it: the CA comes with the handshake
			VerifyConnection: func(s tls.ConnectionState) (err error) {
				ca, err = authority.Proven(s.PeerCertificates, c.Host, c.Trusts)
				return err
			},
		},
	}
	defer transport.CloseIdleConnections()
	exchange := func(method string, body []byte) ([]byte, error) { return c.exchange(ctx, transport, method, body) }

	text, err := exchange(http.MethodGet, nil)
	if err != nil {
		return nil, nil, err
	}
	var sts STS
	if err := json.Unmarshal(text, &sts); err != nil {
		return nil, nil, fmt.Errorf("%s: %w", address, err)
	}
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{Subject: pkix.Name{CommonName: user}}, private)
	if err != nil {
		return nil, nil, err
	}
	proof, err := prove(ctx, c.Credentials, sts, ca, csr)
	if err != nil {
		return nil, nil, err
	}
	if text, err = json.Marshal(proof); err != nil {
		return nil, nil, err
	}
	if text, err = exchange(http.MethodPost, text); err != nil {
		return nil, nil, err
	}
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, nil, fmt.Errorf("%s has returned no certificate", address)
	}
	certificate, err = x509.ParseCertificate(block.Bytes)
	return certificate, ca, err
}

// exchange sends one request. Any answer but a certain refusal lets the client ask another member.
func (c *Client) exchange(ctx context.Context, to http.RoundTripper, method string, body []byte) ([]byte, error) {
	r, err := http.NewRequestWithContext(ctx, method, "https://"+net.JoinHostPort(c.Host, c.Port)+"/", bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	response, err := to.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	text, err := effects.ReadAtMost(response.Body, maxAnswer)
	switch {
	case err != nil:
		return nil, err
	case response.StatusCode == http.StatusOK:
		return text, nil
	case response.StatusCode < http.StatusInternalServerError:
		return nil, fmt.Errorf("%w: %s", ErrRefused, strings.TrimSpace(string(text)))
	default:
		return nil, errors.New(strings.TrimSpace(string(text)))
	}
}
