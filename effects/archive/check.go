package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// checkName is the object that [Check] creates, once for each archive.
const checkName = "check"

// Unreachable says what to do if S3 does not respond.
const Unreachable = "check the credentials, and that a request can reach S3: a private subnet needs a gateway endpoint"

var errOverwrites = errors.New("the server overwrites an object although the request forbids it")

// Check makes the requests that a writer and a restore need, and returns the error of the first that fails, and how to fix it. It leaves a small object in the
// store, because it may not delete anything.
func Check(ctx context.Context, store Store) (fix string, err error) {
	for _, step := range []struct {
		what, action string
		run          func(context.Context, Store) error
	}{
		{"list the objects", "s3:ListBucket", func(ctx context.Context, store Store) error {
			_, err := store.Folders(ctx)
			return err
		}},
		{"create an object", "s3:PutObject", createOnce},
		{"read an object", "s3:GetObject", func(ctx context.Context, store Store) error {
			r, err := store.Get(ctx, checkName)
			if err != nil {
				return err
			}
			_, err = io.Copy(io.Discard, r)
			return errors.Join(err, r.Close())
		}},
	} {
		if err := step.run(ctx, store); err != nil {
			return remedy(err, step.action), fmt.Errorf("%s: %w", step.what, err)
		}
	}
	return "", nil
}

// createOnce returns an error unless the store keeps an object that exists.
func createOnce(ctx context.Context, store Store) error {
	create := func() error {
		return store.Create(ctx, checkName, strings.NewReader("etcd-appliance can write here.\n"))
	}
	err := create()
	if err == nil {
		if err = create(); err == nil {
			return errOverwrites
		}
	}
	if errors.Is(err, ErrExists) {
		return nil
	}
	return err
}

// remedy says how to fix an error of S3 in a request that needs the right to an action.
func remedy(err error, action string) string {
	var known smithy.APIError
	switch {
	case errors.Is(err, errOverwrites):
		return "use a server with conditional writes (If-None-Match), or two simultaneous backups damage the archive"
	case !errors.As(err, &known):
		return Unreachable
	}
	return remedyFor(known, action)
}

// IsOutage reports whether S3 did not respond, or could not. Then the settings may be right.
func IsOutage(err error) bool {
	if response := (*smithyhttp.ResponseError)(nil); errors.As(err, &response) && response.HTTPStatusCode() > 0 {
		return response.HTTPStatusCode() >= http.StatusInternalServerError
	}
	operation := (*smithy.OperationError)(nil)
	for cause := err; errors.As(cause, &operation); cause = operation.Err {
		if operation.Service() != s3.ServiceID { // there are no credentials
			return false
		}
	}
	send := (*smithyhttp.RequestSendError)(nil)
	return errors.As(err, &send) || errors.Is(err, context.DeadlineExceeded)
}

// Remedy says how to fix an error of S3, or of a target, while the archive is read. It is empty for other errors.
func Remedy(err error) string {
	if inexact := (*InexactError)(nil); errors.As(err, &inexact) {
		return inexact.remedy()
	}
	if earlier, is := errors.AsType[earlierError](err); is {
		return earlier.remedy()
	}
	if known := smithy.APIError(nil); errors.As(err, &known) {
		return remedyFor(known, "s3:ListBucket and s3:GetObject")
	}
	if good := LastGood(err); good != nil {
		return fmt.Sprintf("put the object back, or restore with --cluster-id %s --revision %d", fullName(good.Folder), good.Revision)
	}
	return ""
}

func remedyFor(known smithy.APIError, action string) string {
	switch known.ErrorCode() {
	case "NoSuchBucket":
		return "create the bucket, or correct its name"
	case "InvalidObjectState":
		return "retrieve the object with aws s3api restore-object, and use no storage class colder than GLACIER_IR"
	case "AccessDenied":
		allow := "allow " + action + ", as etcd-appliance template iam-policy --archive prints it; if the bucket uses a KMS key, allow that too"
		if !strings.Contains(action, "PutObject") {
			return allow
		}
		const header = "if the bucket's policy demands an encryption header, name its KMS key with --archive-kms-key"
		if strings.Contains(known.ErrorMessage(), "explicit deny in a resource-based policy") { // no permission overrides that
			return header
		}
		return allow + "; " + header
	}
	return "check the name of the bucket, the region and the credentials"
}
