package lifecycle

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// CloudFormation accepts 51,200 bytes of a template in a request, and 1 MB from S3. The stack keeps
// a copy of the template, so the object is needed only during the request.

// uploadedTemplate is what a command has put into S3 for CloudFormation.
type uploadedTemplate struct {
	url         string
	bucket, key string
	version     *string // if an operator has enabled versioning
	isNewBucket bool
}

// uploadTemplate stores a template in the bucket of the releases. The caller passes the result to
// [Session.removeTemplate], also after an error.
func (s *Session) uploadTemplate(ctx context.Context, t *template, p parameters) (u uploadedTemplate, err error) {
	u.bucket = s.releases(p)
	u.isNewBucket, err = s.makeBucket(ctx, u.bucket)
	if hasCode(err, "BucketAlreadyExists") {
		u.bucket = unpredictable(u.bucket)
		u.isNewBucket, err = s.makeBucket(ctx, u.bucket)
	}
	if err != nil {
		return u, cli.WithHint(err, "run the command again")
	}
	u.key = fmt.Sprintf("%s/%x.yaml", p[paramStackVersion], sha256.Sum256([]byte(t.text)))
	out, err := s3.NewFromConfig(s.aws, forS3).PutObject(ctx, &s3.PutObjectInput{
		Bucket: &u.bucket, Key: &u.key, Body: strings.NewReader(t.text), ExpectedBucketOwner: &s.caller.AccountID,
	})
	if err != nil {
		return u, refuse("run the command again, with the permissions of etcd-appliance template operator-policy",
			"upload the template to %s: %w", u.bucket, err)
	}
	u.version = out.VersionId
	// CloudFormation knows only the public names of S3, whichever endpoint this program uses.
	endpoint, err := s3.NewDefaultEndpointResolverV2().ResolveEndpoint(ctx, s3.EndpointParameters{Bucket: &u.bucket, Region: &s.aws.Region})
	u.url = endpoint.URI.JoinPath(u.key).String()
	return u, err
}

// removeTemplate deletes the object, and a bucket that was created only for the template. S3 refuses
// to delete a bucket that has received a release since. Leftovers are harmless until delete --purge.
func (s *Session) removeTemplate(ctx context.Context, u uploadedTemplate) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	owner := &s.caller.AccountID
	if u.key != "" {
		_, _ = s3.NewFromConfig(s.aws, forS3).DeleteObject(ctx, &s3.DeleteObjectInput{
			Bucket: &u.bucket, Key: &u.key, VersionId: u.version, ExpectedBucketOwner: owner,
		})
	}
	if u.isNewBucket {
		_, _ = s3.NewFromConfig(s.aws, forS3).DeleteBucket(ctx, &s3.DeleteBucketInput{Bucket: &u.bucket, ExpectedBucketOwner: owner})
	}
}
