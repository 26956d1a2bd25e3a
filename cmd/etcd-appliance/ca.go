package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
)

// newCACommand prints the CA certificate that clients need.
func newCACommand() *cobra.Command {
	cmd := builder.New(&cobra.Command{
		Use:   "ca",
		Short: "print the cluster's CA certificate",
		Long: `Print the CA certificate with which clients verify the cluster. admit and cert
write the same certificate as ca.pem, so you need this command mainly for
clients in another account or region.

The command fetches the certificate from a member, and verifies it against the
CA key in KMS. It needs network access to the members, and the permission
kms:GetPublicKey.`,
		Example: "  etcd-appliance ca prod > ca.pem\n" +
			"  etcd-appliance ca --authority-key alias/etcd-prod --endpoints https://prod.etcd-prod.internal:2379 > ca.pem",
	}, command.Spec{Prints: command.Data, Lists: true}, func(ctx context.Context, call *command.Call) error {
		c, err := call.MemberConfig()
		if err != nil {
			return err
		}
		key, err := connect.Key(ctx, c.TLS.SigningKey())
		if err != nil {
			return err
		}
		members, err := call.Members()
		if err != nil {
			return err
		}
		var failed []error
		for _, member := range members {
			ui.WaitsFor(ctx, member)
			ca, err := fetchCA(ctx, key, member)
			if err == nil && call.JSON {
				return call.PrintJSON(caCertificate{PEM: string(authority.PEM(ca)), Key: key.ID()})
			}
			if err == nil {
				_, err = call.Out.Write(authority.PEM(ca))
				return err
			}
			failed = append(failed, err)
		}
		return cli.WithHint(errors.Join(failed...), "set --endpoints to running members that use --authority-key")
	})
	cluster.AddMembers(cmd.Flags())
	return cmd
}

// caCertificate is what ca --json prints.
type caCertificate struct {
	// The CA certificate, as PEM.
	PEM string `json:"pem"`
	// The ID of the CA key in KMS.
	Key string `json:"key"`
}

// fetchCA returns the CA certificate that a member shows. It aborts the handshake then: the member
// would reject a client without a certificate.
func fetchCA(ctx context.Context, key *authority.Key, member string) (*x509.Certificate, error) {
	at, err := url.Parse(member)
	if err != nil || at.Scheme != "https" || at.Port() == "" {
		return nil, fmt.Errorf("%q is not a URL such as https://10.0.0.11:2379", member)
	}
	var ca *x509.Certificate
	var wrong error // why what it shows is not enough
	dialer := tls.Dialer{Config: &tls.Config{
		MinVersion: tls.VersionTLS12, InsecureSkipVerify: true, //nolint:gosec // the key in KMS proves what the member shows, and nothing is sent
		VerifyConnection: func(s tls.ConnectionState) error {
			ca, wrong = authority.Proven(s.PeerCertificates, "", func(shown *x509.Certificate) error { return key.Signed(shown, authority.ForClients) })
			return errors.New("the certificates are all that was needed")
		},
	}}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	connection, err := dialer.DialContext(ctx, "tcp", at.Host)
	if err == nil {
		_ = connection.Close()
	}
	if ca == nil {
		return nil, fmt.Errorf("%s: %w", member, cmp.Or(wrong, err))
	}
	return ca, nil
}
