package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

func TestCheck_NamesWhatIsMissing(t *testing.T) {
	denied := &smithy.GenericAPIError{Code: "AccessDenied", Message: "Access Denied"}
	for _, c := range []struct {
		what       string
		store      Store
		fault, fix string
	}{
		{"nothing", &memory{objects: map[string][]byte{}}, "", ""},
		{"the bucket", failing{memory: &memory{}, list: &smithy.GenericAPIError{Code: "NoSuchBucket"}}, "list the objects", "create the bucket"},
		{"the right to list", failing{memory: &memory{}, list: denied}, "list the objects", "allow s3:ListBucket"},
		{"the right to write", &memory{fault: func(string) (before, after error) { return denied, nil }}, "create an object", "allow s3:PutObject"},
		{"an encryption header", &memory{fault: func(string) (before, after error) { return denied, nil }}, "create an object", "--archive-kms-key"},
		{"the right to read", failing{memory: &memory{objects: map[string][]byte{}}, get: denied}, "read an object", "allow s3:GetObject"},
		{"the route", &memory{fault: func(string) (before, after error) { return context.DeadlineExceeded, nil }}, "create an object", "gateway endpoint"},
		{"conditional writes", overwriting{&memory{objects: map[string][]byte{}}}, "create an object", "If-None-Match"},
	} {
		for range 2 { // the object exists the second time
			fix, err := Check(t.Context(), c.store)
			if (err == nil) != (c.fault == "") || err != nil && !strings.HasPrefix(err.Error(), c.fault+": ") || !strings.Contains(fix, c.fix) {
				t.Errorf("without %s: %v; fix: %s", c.what, err, fix)
			}
		}
	}
}

// failing is a store in which some requests fail.
type failing struct {
	*memory
	list, get error
}

func (f failing) Folders(ctx context.Context) ([]string, error) {
	if f.list != nil {
		return nil, f.list
	}
	return f.memory.Folders(ctx)
}

func (f failing) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if f.get != nil {
		return nil, f.get
	}
	return f.memory.Get(ctx, name)
}

// overwriting ignores If-None-Match.
type overwriting struct{ *memory }

func (o overwriting) Create(context.Context, string, Content) error { return nil }

// A writer that starts while S3 is away must wait for it, and one whose settings are wrong must say
// so at once.
func TestIsOutage(t *testing.T) {
	status := func(code int) error {
		return &smithyhttp.ResponseError{Response: &smithyhttp.Response{Response: &http.Response{StatusCode: code}}, Err: &smithy.GenericAPIError{Code: "x"}}
	}
	unreachable := &smithyhttp.RequestSendError{Err: errors.New("connection refused")}
	s3 := func(err error) error {
		return fmt.Errorf("list the objects: %w", &smithy.OperationError{ServiceID: "S3", OperationName: "ListObjectsV2", Err: err})
	}
	for _, c := range []struct {
		what string
		err  error
		want bool
	}{
		{"no route", s3(unreachable), true},
		{"no answer", s3(context.DeadlineExceeded), true},
		{"503 SlowDown", mapError(s3(status(503))), true},
		{"403 AccessDenied", mapError(s3(status(403))), false},
		{"404 NoSuchBucket", s3(status(404)), false},
		{"no credentials", s3(&smithy.OperationError{ServiceID: "ec2imds", OperationName: "GetMetadata", Err: unreachable}), false},
		{"a server that overwrites", errOverwrites, false},
	} {
		if got := IsOutage(c.err); got != c.want {
			t.Errorf("%s: %t", c.what, got)
		}
	}
}
