package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/url"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
)

// AccessHint returns what to do if members reject this command or cannot be verified, and otherwise
// the given hint. The URLs are those that it has asked.
func AccessHint(ctx context.Context, err error, otherwise string, urls ...string) string {
	switch {
	case errors.Is(err, effects.ErrUser):
		return "run this as the etcd root user: specify --authority-key and --cluster-name, " +
			"or root's certificate with --trusted-ca-file, --cert-file and --key-file"
	case errors.Is(err, effects.ErrTLS):
		return "specify --authority-key and --cluster-name, or --trusted-ca-file, --cert-file and --key-file, for this cluster"
	case err != nil && anyNeedsTLS(ctx, urls):
		return "the cluster is encrypted: specify --authority-key and --cluster-name, or --trusted-ca-file, --cert-file and --key-file. URLs begin with https://"
	}
	return otherwise
}

func anyNeedsTLS(ctx context.Context, urls []string) bool {
	needs := make([]bool, len(urls))
	clusterview.Parallel(len(urls), func(i int) { needs[i] = needsTLS(ctx, urls[i]) })
	return slices.Contains(needs, true)
}

// needsTLS reports whether the server at an http:// URL expects TLS. A client without TLS only sees
// that the server closes the connection.
func needsTLS(ctx context.Context, member string) bool {
	at, err := url.Parse(member)
	if err != nil || at.Scheme != "http" {
		return false
	}
	dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: 2 * time.Second}, Config: &tls.Config{InsecureSkipVerify: true}} //nolint:gosec // nothing is sent
	connection, err := dialer.DialContext(ctx, "tcp", at.Host)
	if err != nil {
		return false
	}
	_ = connection.Close()
	return true
}

// ExplainArchive adds a hint to an error about an archive that the user can fix.
func ExplainArchive(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, archive.ErrAmbiguous):
		return cli.WithHint(err, "choose one with --cluster-id; etcd-appliance archive list shows them")
	case errors.Is(err, archive.ErrIncomplete):
		return cli.WithHint(err, "a full snapshot is missing: wait until it has been uploaded or replicated")
	case errors.Is(err, archive.ErrEmpty):
		return cli.WithHint(err, "check the URL and --cluster-id; etcd-appliance archive list shows what is available")
	}
	if fix := archive.Remedy(err); fix != "" {
		return cli.WithHint(err, fix)
	}
	if errors.Is(err, rpctypes.ErrPermissionDenied) || errors.Is(err, rpctypes.ErrUserNotFound) || errors.Is(err, rpctypes.ErrUserEmpty) {
		return cli.WithHint(err, "authentication is enabled: specify root's certificate with --trusted-ca-file, --cert-file and --key-file, or its password with --user")
	}
	return err
}
