package awsclient

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
)

// ErrCredentials means that a command has no credentials, as after its SSO session has expired.
var ErrCredentials = errors.New("no valid AWS credentials")

// command is the configuration that all clients of one command share, so that it prompts for an MFA
// code once, and reuses its connections.
type command struct {
	askCode  func(device string) (string, error)
	hasAsked atomic.Bool

	mu       sync.Mutex
	settings *aws.Config
}

type commandKey struct{}

// ForCommand returns a context for the requests of an operator's command. Unlike the daemon, it may be
// far from the region, and has no next turn in which to try again. askCode prompts for an MFA code.
func ForCommand(ctx context.Context, askCode func(device string) (string, error)) context.Context {
	if ctx.Value(commandKey{}) != nil { // a step of another command shares its credentials
		return ctx
	}
	return context.WithValue(ctx, commandKey{}, &command{askCode: askCode})
}

// WithSettings is [ForCommand] with a given configuration, and so without the environment, which
// parallel tests cannot change.
func WithSettings(ctx context.Context, settings aws.Config) context.Context {
	return context.WithValue(ctx, commandKey{}, &command{settings: &settings})
}

func (c *command) load(ctx context.Context) (aws.Config, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.settings != nil {
		return *c.settings, nil
	}
	settings, err := load(ctx,
		config.WithHTTPClient(awshttp.NewBuildableClient().WithDialerOptions(func(d *net.Dialer) { d.Timeout = 10 * time.Second })),
		config.WithAssumeRoleCredentialOptions(func(o *stscreds.AssumeRoleOptions) {
			if o.Duration == 0 { // the SDK's 15 minutes would prompt again during create, and every role allows an hour
				o.Duration = time.Hour
			}
			o.TokenProvider = func() (string, error) {
				c.hasAsked.Store(true)
				return c.askCode(aws.ToString(o.SerialNumber))
			}
		}),
	)
	if err == nil {
		settings.Credentials = &commandCredentials{provider: settings.Credentials, command: c}
		c.settings = &settings
	}
	return settings, err
}

// commandCredentials marks the errors of a provider. After a wrong MFA code it keeps failing, or every
// retry of every request would prompt again.
type commandCredentials struct {
	provider aws.CredentialsProvider
	command  *command
	refused  atomic.Pointer[error]
}

// Retrieve implements [aws.CredentialsProvider].
func (c *commandCredentials) Retrieve(ctx context.Context) (aws.Credentials, error) {
	if err := c.refused.Load(); err != nil {
		return aws.Credentials{}, *err
	}
	keys, err := c.provider.Retrieve(ctx)
	if err == nil || ctx.Err() != nil {
		return keys, err
	}
	if c.command.hasAsked.Load() {
		err = fmt.Errorf("%w: %w: %w", ErrCredentials, ErrMFA, rootOf(err))
		c.refused.Store(&err)
		return keys, err
	}
	return keys, fmt.Errorf("%w: %w", ErrCredentials, err)
}

// ErrMFA means that a role could not be assumed with the MFA code that was given.
var ErrMFA = errors.New("cannot assume the role with an MFA code")

// SignIn prompts for the MFA code now if the profile needs one, because typing it can take longer than
// a request may. The first request reports a failure.
func SignIn(ctx context.Context) {
	env, _ := config.NewEnvConfig() // the first request reports that too
	name := env.SharedConfigProfile
	if env.Credentials.HasKeys() {
		return
	} else if name == "" {
		name = config.DefaultSharedConfigProfile
	}
	profile, _ := config.LoadSharedConfigProfile(ctx, name, func(o *config.LoadSharedConfigOptions) {
		if env.SharedConfigFile != "" {
			o.ConfigFiles = []string{env.SharedConfigFile}
		}
		if env.SharedCredentialsFile != "" {
			o.CredentialsFiles = []string{env.SharedCredentialsFile}
		}
	})
	for p := &profile; p != nil; p = p.Source {
		if p.MFASerial == "" {
			continue
		}
		if settings, err := Settings(ctx); err == nil {
			_, _ = settings.Credentials.Retrieve(ctx)
		}
		return
	}
}
