package connect

import (
	"context"
	"errors"
	"io/fs"

	"github.com/aws/smithy-go"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
)

// ExplainKey adds a hint to an error about certificates of the authority key, if there is one for its cause.
func ExplainKey(err error) error {
	operation, ofAWS := errors.AsType[*smithy.OperationError](err)
	answer, answered := errors.AsType[smithy.APIError](err)
	switch {
	case ofAWS && operation.Service() == "KMS" && answered && answer.ErrorCode() != "ThrottlingException":
		return cli.WithHint(err, "the key must exist in this region with the key spec RSA_3072, and its policy must allow kms:GetPublicKey and kms:Sign: "+docs.Pages+"security.md#the-ca-key")
	case errors.Is(err, authority.ErrOther):
		return cli.WithHint(err, "a cluster keeps its key: name the one that it was created with, or delete tls/ in the data directory of an instance that has no other data")
	case errors.Is(err, fs.ErrPermission):
		return cli.WithHint(err, "the file must belong to the user of the daemon, and a command needs the rights of that user or of root")
	}
	return err
}

// Key returns the authority key with a name in KMS. The name is empty if no key is configured.
func Key(ctx context.Context, name string) (*authority.Key, error) {
	if name == "" {
		return nil, cli.UsageError(cli.WithHint(errors.New("the key that signs the cluster's certificates is not given"),
			"name it with --authority-key, or run this on an instance of the cluster"))
	}
	key, err := authority.Open(ctx, &awsclient.Clients{}, name)
	if err != nil {
		return nil, ExplainKey(err)
	}
	return key, nil
}
