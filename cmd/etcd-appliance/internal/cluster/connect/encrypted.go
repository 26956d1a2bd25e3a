package connect

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

// encrypted is for a bucket whose policy refuses writes without the headers of SSE-KMS. Its default
// encryption does not satisfy such a policy.
type encrypted struct {
	archive.S3
	key string
}

func withKey(client archive.S3, key string) archive.S3 {
	if key != "" {
		return encrypted{client, key}
	}
	return client
}

func (e encrypted) PutObject(ctx context.Context, in *s3.PutObjectInput, opts ...func(*s3.Options)) (*s3.PutObjectOutput, error) {
	in.ServerSideEncryption, in.SSEKMSKeyId = types.ServerSideEncryptionAwsKms, &e.key
	return e.S3.PutObject(ctx, in, opts...)
}

func (e encrypted) CreateMultipartUpload(
	ctx context.Context, in *s3.CreateMultipartUploadInput, opts ...func(*s3.Options),
) (*s3.CreateMultipartUploadOutput, error) {
	in.ServerSideEncryption, in.SSEKMSKeyId = types.ServerSideEncryptionAwsKms, &e.key
	return e.S3.CreateMultipartUpload(ctx, in, opts...)
}
