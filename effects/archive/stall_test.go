package archive_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

// slowLink takes 64 KiB of an upload in a second, until it has taken some bytes.
type slowLink struct {
	archive.S3
	left int64
}

func (l *slowLink) take(ctx context.Context, body io.Reader) error {
	for ctx.Err() == nil {
		time.Sleep(time.Second)
		if l.left > 0 {
			n, err := io.CopyN(io.Discard, body, 64<<10)
			if l.left -= n; errors.Is(err, io.EOF) {
				break
			}
		}
	}
	return ctx.Err()
}

func (l *slowLink) PutObject(ctx context.Context, in *s3.PutObjectInput, _ ...func(*s3.Options)) (*s3.PutObjectOutput, error) {
	return &s3.PutObjectOutput{}, l.take(ctx, in.Body)
}

func (l *slowLink) UploadPart(ctx context.Context, in *s3.UploadPartInput, _ ...func(*s3.Options)) (*s3.UploadPartOutput, error) {
	return &s3.UploadPartOutput{}, l.take(ctx, in.Body)
}

func (*slowLink) CreateMultipartUpload(context.Context, *s3.CreateMultipartUploadInput, ...func(*s3.Options)) (*s3.CreateMultipartUploadOutput, error) {
	return &s3.CreateMultipartUploadOutput{}, nil
}

func (*slowLink) CompleteMultipartUpload(context.Context, *s3.CompleteMultipartUploadInput, ...func(*s3.Options)) (*s3.CompleteMultipartUploadOutput, error) {
	return &s3.CompleteMultipartUploadOutput{}, nil
}

func (*slowLink) AbortMultipartUpload(context.Context, *s3.AbortMultipartUploadInput, ...func(*s3.Options)) (*s3.AbortMultipartUploadOutput, error) {
	return &s3.AbortMultipartUploadOutput{}, nil
}

func TestBucket_UploadOfOperatorFailsOnlyWithoutProgress(t *testing.T) {
	const size, all = 20 << 20, 1 << 30
	for _, c := range []struct {
		what       string
		stall      time.Duration
		part, left int64
		want       error
		within     time.Duration
	}{
		{"slow", archive.OperatorStall, 0, all, nil, time.Hour},
		{"slow, in parts", archive.OperatorStall, 10 << 20, all, nil, time.Hour},
		{"stalled", archive.OperatorStall, 0, 1 << 20, archive.ErrStalled, 140 * time.Second},
		{"stalled in a later part", archive.OperatorStall, 5 << 20, 6 << 20, archive.ErrStalled, 220 * time.Second},
		{"a daemon", 0, 0, 0, context.DeadlineExceeded, 41 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) { // with a fake clock
			b, begun := archive.Bucket{S3: &slowLink{left: c.left}, Stall: c.stall, Part: c.part}, time.Now()
			if err := b.Create(t.Context(), "a", bytes.NewReader(make([]byte, size))); !errors.Is(err, c.want) || time.Since(begun) > c.within {
				t.Errorf("%s: got %v after %s, want %v", c.what, err, time.Since(begun), c.want)
			}
		})
	}
}
