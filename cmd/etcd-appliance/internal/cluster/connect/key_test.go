package connect

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"strings"
	"testing"

	"github.com/aws/smithy-go"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
)

// Whoever follows a hint for another cause changes a key policy that was right.
func TestExplainKey_HintFitsCause(t *testing.T) {
	from := func(service string, err error) error {
		return fmt.Errorf("renew: %w", &smithy.OperationError{ServiceID: service, OperationName: "X", Err: err})
	}
	api := func(code string) error { return &smithy.GenericAPIError{Code: code} }
	for want, errs := range map[string][]error{
		"kms:Sign":     {from("KMS", api("NotFoundException")), from("KMS", api("AccessDeniedException")), from("KMS", api("InvalidKeyUsageException"))},
		"keeps its":    {fmt.Errorf("%w: it is x", authority.ErrOther)},
		"user of the ": {&fs.PathError{Op: "open", Path: "/d/tls/instance.key", Err: fs.ErrPermission}},
		"": {
			errors.New("instance i-1 is in no auto-scaling group: name the cluster with --cluster-name"), from("EC2", api("UnauthorizedOperation")),
			from("KMS", &net.OpError{Op: "dial", Err: errors.New("no route to host")}), from("KMS", api("ThrottlingException")), from("KMS", context.DeadlineExceeded),
		},
	} {
		for _, err := range errs {
			explained := ExplainKey(err)
			if got := cli.HintOf(explained); !strings.Contains(got, want) || (got == "") != (want == "") || !errors.Is(explained, err) {
				t.Errorf("%v: hint %q, want %q", err, got, want)
			}
		}
	}
	if ExplainKey(nil) != nil {
		t.Error("no error is explained")
	}
}
