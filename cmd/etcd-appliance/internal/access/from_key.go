package access

import (
	"context"
	"errors"
	"strings"

	"github.com/aws/smithy-go"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
)

// keyFlags returns the flags with which cert --from finds the CA key from any region.
func keyFlags(ctx context.Context, c *config.Config) string {
	flags := "--authority-key " + cli.Quote(lastingName(ctx, c))
	if settings, err := awsclient.Settings(ctx); err == nil { // without a region, the host's own applies
		flags += " --region " + settings.Region
	}
	return flags
}

// lastingName returns the alias of the templates if it leads to the signing key. After a rotation,
// an instance knows that key by its ID, with which a timer would fail after the next one.
func lastingName(ctx context.Context, c *config.Config) string {
	name, alias := c.TLS.SigningKey(), "alias/etcd-"+c.ClusterName
	if strings.Contains(name, "alias/") {
		return name
	}
	signing, signingErr := connect.Key(ctx, name)
	aliased, aliasErr := connect.Key(ctx, alias)
	if signingErr != nil || aliasErr != nil || signing.ID() != aliased.ID() {
		return name
	}
	return alias
}

// explainUnreadableKey replaces the hint for signers. An application only verifies the cluster with
// the key, and must not be allowed to sign.
func explainUnreadableKey(ctx context.Context, err error) error {
	operation, isAWS := errors.AsType[*smithy.OperationError](err)
	response, hasResponded := errors.AsType[smithy.APIError](err)
	settings, noSettings := awsclient.Settings(ctx)
	if !isAWS || !hasResponded || noSettings != nil || operation.Service() != "KMS" || cli.HintOf(err) == "" {
		return err
	}
	elsewhere := "if the cluster is not in " + settings.Region + ", name its region with --region; from another account, use --trusted-ca-file: " +
		docs.Pages + "clients.md#install-the-certificate"
	switch response.ErrorCode() {
	case "NotFoundException":
		return cli.WithHint(err, "check --authority-key; "+elsewhere)
	case "AccessDeniedException": // KMS can also say that of a key that does not exist
		return cli.WithHint(err, "this machine's role needs kms:GetPublicKey on the key; "+elsewhere)
	}
	return cli.WithHint(err, "have the cluster's operator check the CA key: "+docs.Pages+"security.md#the-ca-key")
}
