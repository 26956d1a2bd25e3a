// Package awsclient creates the real AWS clients of the daemon. The settings of the SDK (AWS_ENDPOINT_URL, AWS_EC2_METADATA_SERVICE_ENDPOINT) can point
// them to another service.
package awsclient

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/ec2rolecreds"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"
	"github.com/aws/smithy-go/logging"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
)

// maxAttempts is small: the daemon asks again by itself, and a client that retries for long only delays newer answers.
const maxAttempts = 2

// Clients are the AWS clients of one daemon. They are created at the first call, and at the next one if that fails: a daemon must restart its etcd even
// while the metadata service does not report the region yet.
type Clients struct {
	// Called, if not nil, is called after every attempt of every call, on the goroutine that made it.
	Called func(service, action string, outcome Outcome)
	// Region is the region to ask; empty: the one in the environment, or that of the instance.
	Region string

	operations
	mu     sync.Mutex
	loaded bool

	bucketRegion atomic.Value // of the claim's bucket, once S3 has named another than Region
}

var (
	_ effects.EC2         = (*Clients)(nil)
	_ effects.AutoScaling = (*Clients)(nil)
	_ effects.Route53     = (*Clients)(nil)
	_ effects.S3          = (*Clients)(nil)
	_ archive.S3          = (*Clients)(nil)
	_ authority.KMS       = (*Clients)(nil)
	_ effects.IMDS        = (*imds.Client)(nil)
)

// ErrNoRegion means that AWS_REGION is missing.
var ErrNoRegion = errors.New("no AWS region is set")

// rootOf returns the innermost error.
func rootOf(err error) error {
	for cause := err; cause != nil; cause = errors.Unwrap(cause) {
		err = cause
	}
	return err
}

// Settings returns the configuration of the SDK, for the daemon, or for a command after [ForCommand]. The environment of an instance has no region, so the metadata
// service is asked for it if none is set.
func Settings(ctx context.Context) (aws.Config, error) {
	if c, isCommand := ctx.Value(commandKey{}).(*command); isCommand {
		return c.load(ctx)
	}
	return load(ctx, config.WithDefaultsMode(aws.DefaultsModeInRegion), config.WithRetryMaxAttempts(maxAttempts))
}

// chosenProfile is the profile of [UseProfile].
var chosenProfile atomic.Value

// UseProfile makes AWS_PROFILE override keys in the environment while it has this value. The keys stay,
// because a profile can assume its role with them (credential_source).
func UseProfile(name string) { chosenProfile.Store(name) }

func load(ctx context.Context, options ...func(*config.LoadOptions) error) (aws.Config, error) {
	if name, _ := chosenProfile.Load().(string); name != "" && name == os.Getenv("AWS_PROFILE") {
		options = append(options, config.WithSharedConfigProfile(name))
	}
	metadata := NewIMDS()
	settings, err := config.LoadDefaultConfig(ctx, append(options,
		config.WithEC2IMDSRegion(func(o *config.UseEC2IMDSRegion) { o.Client = metadata }),
		config.WithEC2RoleCredentialOptions(func(o *ec2rolecreds.Options) { o.Client = metadata }),
		config.WithAppID("etcd-appliance"),
		config.WithLogger(logging.Nop{}), // it would write plain text between the lines of the log; errors are returned as well
	)...)
	switch asked := (*smithy.OperationError)(nil); {
	case errors.As(err, &asked) && asked.Service() == imds.ServiceID:
		return settings, fmt.Errorf("%w, and the metadata service does not respond: %w", ErrNoRegion, rootOf(err))
	case err != nil:
		return settings, fmt.Errorf("load the AWS configuration: %w", err)
	case settings.Region == "":
		return settings, fmt.Errorf("%w, and the metadata service does not report one", ErrNoRegion)
	}
	settings.Credentials = &rotating{CredentialsProvider: settings.Credentials}
	return settings, nil
}

// load creates the clients, unless an earlier call has done that.
func (c *Clients) load(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.loaded {
		return nil
	}
	settings, err := Settings(ctx)
	if err != nil {
		return err
	}
	if c.Region != "" {
		settings.Region = c.Region
	}
	if c.Called != nil {
		settings.APIOptions = append(settings.APIOptions, counted(c.Called))
	}
	c.operations, c.loaded = newOperations(settings), true
	return nil
}

func newS3(settings aws.Config) *s3.Client {
	return s3.NewFromConfig(settings, func(o *s3.Options) { // the SDK has set BaseEndpoint before, from wherever it is configured
		o.UsePathStyle = o.BaseEndpoint != nil // a custom endpoint has no host names for buckets
		// The archive is read with 128 requests at once. The SDK keeps 10 connections, and would open the others again and again.
		if client, ok := o.HTTPClient.(*awshttp.BuildableClient); ok {
			o.HTTPClient = client.WithTransportOptions(func(t *http.Transport) { t.MaxIdleConns, t.MaxIdleConnsPerHost = 256, 256 })
		}
	})
}

// ForBucket returns clients for the region of a bucket.
func ForBucket(ctx context.Context, bucket string) (*Clients, error) {
	c := &Clients{}
	region, err := c.regionOf(ctx, bucket)
	if err != nil || region == "" || region == c.sts.Region {
		return c, err
	}
	return &Clients{Region: region}, nil
}

// regionOf returns the region of a bucket. S3 names it in every response, even if it rejects the request; other servers may not.
func (c *Clients) regionOf(ctx context.Context, bucket string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	out, err := c.HeadBucket(ctx, &s3.HeadBucketInput{Bucket: &bucket})
	if err == nil {
		return aws.ToString(out.BucketRegion), nil
	}
	if status, region := rejection(err); status > 0 {
		return region, nil
	}
	return "", fmt.Errorf("find the region of the bucket %s: %w", bucket, err)
}

// rejection returns the status of a response of S3, and the region of the bucket that it names. The status is 0 if there was none.
func rejection(err error) (status int, region string) {
	if rejected := (*smithyhttp.ResponseError)(nil); errors.As(err, &rejected) && rejected.HTTPStatusCode() > 0 {
		return rejected.HTTPStatusCode(), rejected.Response.Header.Get("X-Amz-Bucket-Region")
	}
	return 0, ""
}

// redirected reports whether S3 has rejected a request because the bucket is in another region. The next request goes there: the SDK does not follow.
func (c *Clients) redirected(err error) bool {
	status, region := rejection(err)
	if region == "" || region == c.bucketRegion.Load() || status != http.StatusMovedPermanently && status != http.StatusBadRequest {
		return false
	}
	c.bucketRegion.Store(region)
	return true
}

func (c *Clients) inBucketRegion(o *s3.Options) {
	if region, ok := c.bucketRegion.Load().(string); ok {
		o.Region = region
	}
}

// NewIMDS returns a client of the instance metadata service that never falls back to version 1, which answers without a session token. Its timeout is
// short, since the service is on the instance itself. It uses no proxy: a proxy on another EC2 instance would return the identity and the credentials
// of that instance.
func NewIMDS() *imds.Client {
	return imds.New(imds.Options{
		EnableFallback: aws.FalseTernary,
		Endpoint:       os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"),
		HTTPClient:     &http.Client{Timeout: 2 * time.Second, Transport: &http.Transport{Proxy: nil, DialContext: dialIMDS}},
		Retryer: retry.NewStandard(func(o *retry.StandardOptions) {
			o.Retryables = append([]retry.IsErrorRetryable{noDial}, o.Retryables...)
		}),
	})
}

// noDial does not repeat a connection that failed: outside of EC2 nothing ever answers, and a daemon asks again by itself.
var noDial = retry.IsErrorRetryableFunc(func(err error) aws.Ternary {
	if dial := (*net.OpError)(nil); errors.As(err, &dial) && dial.Op == "dial" {
		return aws.FalseTernary
	}
	return aws.UnknownTernary
})

var (
	// AskMetadataOnce is for a command, which can run outside of EC2: once it has found no metadata service, it does not look for it again.
	AskMetadataOnce atomic.Bool
	noMetadata      atomic.Pointer[error]
)

func dialIMDS(ctx context.Context, network, address string) (net.Conn, error) {
	if before := noMetadata.Load(); before != nil && AskMetadataOnce.Load() {
		return nil, *before
	}
	dialer := net.Dialer{Timeout: 900 * time.Millisecond} // after a second, the kernel would ask again
	connection, err := dialer.DialContext(ctx, network, address)
	if err != nil {
		noMetadata.Store(&err)
	}
	return connection, err
}
