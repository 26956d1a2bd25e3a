package connect

import (
	"context"
	"os"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

const keyVariable = "ETCD_APPLIANCE_ARCHIVE_KMS_KEY"

// EncryptArchives makes this process and its children name a KMS key in each write to an archive.
func EncryptArchives(key string) {
	if key != "" {
		_ = os.Setenv(keyVariable, key) // the name is valid
	}
}

// encrypted is for a bucket whose policy refuses writes without the headers of SSE-KMS. Its default
// encryption does not satisfy such a policy.
type encrypted struct {
	archive.S3
	key string
}

func withKey(client archive.S3) archive.S3 {
	if key := os.Getenv(keyVariable); key != "" {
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
