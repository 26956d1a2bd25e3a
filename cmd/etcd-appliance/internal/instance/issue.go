package instance

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/rs/zerolog"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
	"github.com/etcd-appliance/etcd-appliance/effects/issued"
	"github.com/etcd-appliance/etcd-appliance/effects/issuer"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
)

// issueCertificates gives certificates to applications until ctx ends. It shares no client with the
// control loop, so it cannot delay a decision.
func issueCertificates(ctx context.Context, c *config.Config, clients *awsclient.Clients, note func(issued.Certificate), log zerolog.Logger) {
	etcd := newClient(c.TLS.LateClient())
	defer etcd.Close()
	handler := &issuer.Issuer{
		Cluster: cmp.Or(c.ClusterName, "CLUSTER"),
		STS:     clients.STS, KMS: clients, Key: c.TLS.SigningKey(), CA: c.TLS.Clients.CA, Etcd: etcd, Log: log,
		Endpoint: func() (string, error) { return ownEndpoint(c) }, Issued: note,
	}
	told := ""
	for {
		err := serveCertificates(ctx, c, handler, log)
		if ctx.Err() != nil {
			return
		}
		if err.Error() != told {
			told = err.Error()
			log.Error().Err(err).Msg("cannot give certificates to applications, retrying")
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(5 * time.Second):
		}
	}
}

// ownEndpoint returns the client URL of this instance's member.
func ownEndpoint(c *config.Config) (string, error) {
	host, err := ownAddress(c)
	return "https://" + net.JoinHostPort(host, strconv.Itoa(c.ClientPort)), err
}

// ownAddress returns the private address of this instance, which is the first one in its
// certificate.
func ownAddress(c *config.Config) (string, error) {
	certificate, err := authority.Read(c.TLS.Clients.Cert)
	if err != nil {
		return "", err
	}
	if len(certificate.IPAddresses) == 0 {
		return "", fmt.Errorf("%s has no address", c.TLS.Clients.Cert)
	}
	return certificate.IPAddresses[0].String(), nil
}

func serveCertificates(ctx context.Context, c *config.Config, handler *issuer.Issuer, log zerolog.Logger) error {
	host, err := ownAddress(c)
	if err != nil {
		return err
	}
	identity, err := tlsfiles.Open(c.TLS.Clients)
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp", net.JoinHostPort(host, strconv.Itoa(c.TLS.CertificatePort)))
	if err != nil {
		return err
	}
	log.Info().Str("address", l.Addr().String()).Msg("giving certificates to allowed IAM roles")
	return issuer.Serve(ctx, l, identity.Server(), handler)
}
