package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go"
)

// S3 is the part of the SDK's client that the archive needs. No method deletes an object.
type S3 interface {
	PutObject(ctx context.Context, in *s3.PutObjectInput,
		options ...func(*s3.Options)) (*s3.PutObjectOutput, error)
	GetObject(ctx context.Context, in *s3.GetObjectInput,
		options ...func(*s3.Options)) (*s3.GetObjectOutput, error)
	ListObjectsV2(ctx context.Context, in *s3.ListObjectsV2Input,
		options ...func(*s3.Options)) (*s3.ListObjectsV2Output, error)
	CreateMultipartUpload(ctx context.Context, in *s3.CreateMultipartUploadInput,
		options ...func(*s3.Options)) (*s3.CreateMultipartUploadOutput, error)
	UploadPart(ctx context.Context, in *s3.UploadPartInput,
		options ...func(*s3.Options)) (*s3.UploadPartOutput, error)
	CompleteMultipartUpload(ctx context.Context, in *s3.CompleteMultipartUploadInput,
		options ...func(*s3.Options)) (*s3.CompleteMultipartUploadOutput, error)
	AbortMultipartUpload(ctx context.Context, in *s3.AbortMultipartUploadInput,
		options ...func(*s3.Options)) (*s3.AbortMultipartUploadOutput, error)
}

// Bucket implements [Store] in S3.
type Bucket struct {
	S3     S3
	Name   string
	Prefix string // empty, or ending with a slash
	// Part is the part size for the upload of a large object. The default is 64 MiB. With S3's
	// limit of 10,000 parts, an object can then have 625 GiB.
	Part int64
	// Stall is how long an upload may send nothing. This limit replaces the default deadline, which
	// suits an instance and expects 1 MiB a second. Zero keeps the default deadline.
	Stall time.Duration
	// Sequential is the result of [Store.IsSequential], for a caller with a single goroutine.
	Sequential bool
}

const (
	partSize    = 64 << 20
	slowest     = 1 << 20 // bytes in a second
	requestTime = 20 * time.Second
	// completeTime is the longest time that S3 takes to assemble a large object. Its reference speaks of several minutes.
	completeTime = 10 * time.Minute
)

// SplitURL splits s3://bucket/prefix. The prefix is empty, or has one slash at its end.
func SplitURL(location string) (bucket, prefix string) {
	bucket, prefix, _ = strings.Cut(location[min(len(scheme), len(location)):], "/")
	if prefix = strings.Trim(prefix, "/"); prefix != "" {
		prefix += "/"
	}
	return bucket, prefix
}

const scheme = "s3://"

// bucketName matches the names that S3 permits, and those of old buckets.
var bucketName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)

// longestPrefix leaves space for the names of the objects: a key has at most 1024 bytes.
const longestPrefix = 900

// ParseURL is like [SplitURL], and checks the location. Each character of a prefix stands for itself, as in other tools for S3, because two locations that
// people tell apart must not be one folder. An error continues the sentence "LOCATION ...".
func ParseURL(location string) (bucket, prefix string, err error) {
	if len(location) < len(scheme) || !strings.EqualFold(location[:len(scheme)], scheme) {
		return "", "", errors.New("is not a URL such as s3://bucket/prefix")
	}
	bucket, prefix = SplitURL(location)
	switch {
	case !bucketName.MatchString(bucket) || len(bucket) > 255:
		return "", "", fmt.Errorf("has the bucket %q, and S3 permits no such name", bucket)
	case !utf8.ValidString(prefix):
		return "", "", errors.New("has a prefix that is not UTF-8")
	case strings.ContainsFunc(prefix, unicode.IsControl):
		return "", "", fmt.Errorf("contains %q", prefix[strings.IndexFunc(prefix, unicode.IsControl)])
	case len(prefix) > longestPrefix:
		return "", "", fmt.Errorf("has a prefix of more than %d bytes", longestPrefix)
	}
	return bucket, prefix, nil
}

// errConflict means that another request for the same name was not finished yet.
var errConflict = errors.New("another request creates the object")

// Create implements [Store].
func (b *Bucket) Create(ctx context.Context, name string, content Content) error {
	part := b.Part
	if part == 0 {
		part = partSize
	}
	if content.Size() > part {
		return b.createLarge(ctx, name, content, part)
	}
	err := b.createSmall(ctx, name, content)
	if errors.Is(err, errConflict) {
		err = b.createSmall(ctx, name, content)
	}
	return err
}

func (b *Bucket) createSmall(ctx context.Context, name string, content Content) error {
	size := content.Size()
	return mapError(b.send(ctx, content, size, func(ctx context.Context, content io.ReaderAt) error {
		_, err := b.S3.PutObject(ctx, &s3.PutObjectInput{
			Bucket: &b.Name, Key: aws.String(b.Prefix + name), IfNoneMatch: aws.String("*"),
			Body: io.NewSectionReader(content, 0, size), ContentLength: &size,
		})
		return err
	}))
}

// send makes one request that uploads up to size bytes of some content.
func (b *Bucket) send(ctx context.Context, content io.ReaderAt, size int64, request func(context.Context, io.ReaderAt) error) error {
	if b.Stall > 0 {
		return WhileMoving(ctx, b.Stall, func(ctx context.Context, m Movement) error { return request(ctx, m.ReaderAt(content)) })
	}
	ctx, cancel := deadline(ctx, size)
	defer cancel()
	return request(ctx, content)
}

// deadline gives a transfer time in proportion to its size.
func deadline(ctx context.Context, size int64) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, requestTime+time.Duration(size/slowest)*time.Second)
}

func (b *Bucket) createLarge(ctx context.Context, name string, content Content, part int64) (err error) {
	key := aws.String(b.Prefix + name)
	beginning, cancel := deadline(ctx, 0)
	defer cancel()
	upload, err := b.S3.CreateMultipartUpload(beginning, &s3.CreateMultipartUploadInput{Bucket: &b.Name, Key: key, ChecksumAlgorithm: types.ChecksumAlgorithmCrc32})
	if err != nil {
		return mapError(err)
	}
	defer func() {
		if err != nil { // a lifecycle rule of the bucket deletes what remains if this fails too
			ctx, cancel := deadline(context.WithoutCancel(ctx), 0)
			defer cancel()
			_, _ = b.S3.AbortMultipartUpload(ctx, &s3.AbortMultipartUploadInput{Bucket: &b.Name, Key: key, UploadId: upload.UploadId})
		}
	}()
	var parts []types.CompletedPart
	for at := int64(0); at < content.Size(); at += part {
		number := aws.Int32(int32(len(parts)) + 1) //nolint:gosec // at most 10,000
		var done *s3.UploadPartOutput
		err := b.send(ctx, content, part, func(ctx context.Context, from io.ReaderAt) (err error) {
			done, err = b.S3.UploadPart(ctx, &s3.UploadPartInput{
				Bucket: &b.Name, Key: key, UploadId: upload.UploadId, PartNumber: number,
				Body: io.NewSectionReader(from, at, min(part, content.Size()-at)), ChecksumAlgorithm: types.ChecksumAlgorithmCrc32,
			})
			return err
		})
		if err != nil {
			return mapError(err)
		}
		parts = append(parts, types.CompletedPart{ETag: done.ETag, PartNumber: number, ChecksumCRC32: done.ChecksumCRC32})
	}
	ending, cancel := context.WithTimeout(ctx, completeTime)
	defer cancel()
	_, err = b.S3.CompleteMultipartUpload(ending, &s3.CompleteMultipartUploadInput{
		Bucket: &b.Name, Key: key, UploadId: upload.UploadId, IfNoneMatch: aws.String("*"), MultipartUpload: &types.CompletedMultipartUpload{Parts: parts},
	})
	return mapError(err)
}

// Get implements [Store].
func (b *Bucket) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	d := &download{ctx: ctx, bucket: b, key: b.Prefix + name}
	if err := d.open(); err != nil {
		return nil, err
	}
	return d, nil
}

// download reads an object. If the connection breaks or delivers nothing, the download continues
// with a new request.
type download struct {
	ctx    context.Context //nolint:containedctx // a reader has no other way to receive a context
	cancel context.CancelFunc
	bucket *Bucket
	key    string
	body   io.ReadCloser
	at     int64 // the number of bytes read
	failed int   // the number of retries since the last byte arrived
}

func (d *download) open() error {
	in := &s3.GetObjectInput{Bucket: &d.bucket.Name, Key: &d.key}
	if d.at > 0 {
		in.Range = aws.String(fmt.Sprintf("bytes=%d-", d.at))
	}
	ctx, cancel := context.WithCancel(d.ctx)
	d.cancel = cancel
	defer time.AfterFunc(requestTime, cancel).Stop()
	out, err := d.bucket.S3.GetObject(ctx, in)
	if err != nil {
		cancel()
		return mapError(err)
	}
	d.body = out.Body
	return nil
}

var errInterrupted = errors.New("the download was interrupted")

// Read implements [io.Reader]. It pauses before it continues, because S3 may refuse requests for some seconds.
func (d *download) Read(p []byte) (int, error) {
	watchdog := time.AfterFunc(requestTime, d.cancel)
	n, err := d.body.Read(p)
	watchdog.Stop()
	d.at += int64(n)
	if n > 0 {
		d.failed = 0
	}
	if err == nil || errors.Is(err, io.EOF) {
		return n, err
	}
	d.Close()
	for d.failed < 3 && d.ctx.Err() == nil {
		select {
		case <-d.ctx.Done():
		case <-time.After(time.Second << d.failed):
		}
		d.failed++
		if err = d.open(); err == nil || errors.Is(err, ErrNotFound) {
			return n, err
		}
	}
	return n, fmt.Errorf("%w: %s", errInterrupted, err.Error()) // not wrapped: an unexpected end of the connection is not the end of the object
}

// Close implements [io.Closer].
func (d *download) Close() error {
	d.cancel() // first, or it would read the rest
	return d.body.Close()
}

// List implements [Store].
func (b *Bucket) List(ctx context.Context, prefix, after, before string) ([]Object, error) {
	list, _, err := b.list(ctx, prefix, after, before, true)
	return list, err
}

// Page implements [Store].
func (b *Bucket) Page(ctx context.Context, prefix, after, before string) (page []Object, more bool, err error) {
	return b.list(ctx, prefix, after, before, false)
}

// IsSequential implements [Store].
func (b *Bucket) IsSequential() bool { return b.Sequential }

func (b *Bucket) list(ctx context.Context, prefix, after, before string, all bool) (list []Object, more bool, err error) {
	in := &s3.ListObjectsV2Input{Bucket: &b.Name, Prefix: aws.String(b.Prefix + prefix)}
	if after != "" {
		in.StartAfter = aws.String(b.Prefix + after)
	}
	err = b.pages(ctx, in, func(page *s3.ListObjectsV2Output) bool {
		for _, o := range page.Contents {
			name := strings.TrimPrefix(aws.ToString(o.Key), b.Prefix)
			if before != "" && name >= before {
				return false
			}
			if name != "" && !strings.HasSuffix(name, "/") { // the S3 console stores a folder as an empty object
				list = append(list, Object{Name: name, Size: aws.ToInt64(o.Size)})
			}
		}
		if all || len(list) == 0 {
			return true
		}
		more = aws.ToBool(page.IsTruncated)
		return false
	})
	return list, more, err
}

// Folders implements [Store].
func (b *Bucket) Folders(ctx context.Context) ([]string, error) {
	dirs := []string{keptDir, eventsDir} // the others have no folder of their own
	lists, err := requestEach(b, dirs, func(dir string) (list []string, err error) {
		in := &s3.ListObjectsV2Input{Bucket: &b.Name, Prefix: aws.String(b.Prefix + dir), Delimiter: aws.String("/")}
		err = b.pages(ctx, in, func(page *s3.ListObjectsV2Output) bool {
			for _, p := range page.CommonPrefixes {
				if name := path.Base(aws.ToString(p.Prefix)); isFolder(name) { // else somebody has put another archive there
					list = append(list, name)
				}
			}
			return true
		})
		return list, err
	})
	list := slices.Concat(lists...)
	slices.Sort(list)
	return slices.Compact(list), err
}

func (b *Bucket) pages(ctx context.Context, in *s3.ListObjectsV2Input, each func(*s3.ListObjectsV2Output) bool) error {
	for {
		page, err := b.page(ctx, in)
		if err != nil {
			return mapError(err)
		}
		if !each(page) || !aws.ToBool(page.IsTruncated) {
			return nil
		}
		in.ContinuationToken = page.NextContinuationToken
	}
}

func (b *Bucket) page(ctx context.Context, in *s3.ListObjectsV2Input) (*s3.ListObjectsV2Output, error) {
	ctx, cancel := deadline(ctx, 0)
	defer cancel()
	return b.S3.ListObjectsV2(ctx, in)
}

// mapError maps the errors of S3 to those of a [Store].
func mapError(err error) error {
	var known smithy.APIError
	if !errors.As(err, &known) {
		return err
	}
	err = &s3Error{known, err}
	switch known.ErrorCode() {
	case "PreconditionFailed":
		return fmt.Errorf("%w: %w", ErrExists, err)
	case "ConditionalRequestConflict":
		return fmt.Errorf("%w: %w", errConflict, err)
	case "InvalidObjectState": // it cannot be read for hours, so writers and restores must do without it
		return fmt.Errorf("%w: the object is in cold storage: %w", ErrDamaged, err)
	case "NoSuchKey":
		return fmt.Errorf("%w: %w", ErrNotFound, err)
	}
	return err
}

// s3Error wraps an error of S3, so that the same error always has the same text. The SDK's text
// contains the request ID.
type s3Error struct {
	smithy.APIError
	err error
}

// Error implements error.
func (e *s3Error) Error() string {
	text := e.ErrorCode() + ": " + e.ErrorMessage()
	if operation := (*smithy.OperationError)(nil); errors.As(e.err, &operation) {
		return operation.Operation() + ": " + text
	}
	return text
}

// Unwrap returns the error of the SDK.
func (e *s3Error) Unwrap() error { return e.err }
