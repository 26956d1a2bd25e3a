package relay

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ssm"
	"github.com/aws/aws-sdk-go-v2/service/ssm/types"
)

// Fits reports whether a quoted command line and its encoded input have at most 32 KiB. Encrypted,
// with the functions, and in base64, they then stay below the 64 KB of a Systems Manager document.
func Fits(args []string, input []byte) bool {
	return len(call(args...))+base64.StdEncoding.EncodedLen(len(input)) <= 32<<10
}

// SystemsManager returns a shell that uses Run Command. Its history keeps the comment, the
// scripts and their output for 30 days.
func SystemsManager(settings aws.Config, comment string) Shell {
	return func(ctx context.Context, instance, script string) (string, error) {
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		sent, err := ssm.NewFromConfig(settings).SendCommand(ctx, &ssm.SendCommandInput{
			DocumentName: aws.String("AWS-RunShellScript"), InstanceIds: []string{instance}, Comment: aws.String(fmt.Sprintf("%.100s", comment)),
			Parameters:     map[string][]string{"commands": {commandLine(script)}, "executionTimeout": {"30"}},
			TimeoutSeconds: aws.Int32(30), // the minimum; a script that is not delivered by then never runs
		})
		if err != nil {
			return "", err
		}
		return result(ctx, settings, &ssm.GetCommandInvocationInput{CommandId: sent.Command.CommandId, InstanceId: &instance})
	}
}

// commandLine returns the line that runs a script. It is in base64, because Systems Manager
// replaces {{ssm:NAME}} in a script, even between quotes. gzip makes up for the base64 of the
// encrypted words inside.
func commandLine(script string) string {
	return `sh -c "$(echo ` + base64.StdEncoding.EncodeToString(compress([]byte(script))) + ` | base64 -d | gzip -d)"`
}

// ErrSilent means that an instance has not responded to Systems Manager, so a login would fail too.
var ErrSilent = errors.New("its SSM Agent does not respond")

// silence is the end of a wait for an instance. Its text leaves out how the context has ended.
type silence struct{ cause error }

func (silence) Error() string     { return ErrSilent.Error() }
func (s silence) Unwrap() []error { return []error{ErrSilent, s.cause} }

func result(ctx context.Context, settings aws.Config, in *ssm.GetCommandInvocationInput) (string, error) {
	for {
		select {
		case <-ctx.Done():
			return "", silence{ctx.Err()}
		case <-time.After(500 * time.Millisecond):
		}
		out, err := ssm.NewFromConfig(settings).GetCommandInvocation(ctx, in)
		if err != nil && ctx.Err() != nil {
			return "", silence{ctx.Err()}
		}
		if _, isEarly := errors.AsType[*types.InvocationDoesNotExist](err); isEarly { // the API is eventually consistent
			continue
		} else if err != nil {
			return "", err
		}
		switch out.Status {
		case types.CommandInvocationStatusSuccess:
			return aws.ToString(out.StandardOutputContent), nil
		case types.CommandInvocationStatusFailed, types.CommandInvocationStatusTimedOut, types.CommandInvocationStatusCancelled: //nolint:misspell // the SDK's name
			return "", fmt.Errorf("%s: %s", aws.ToString(out.StatusDetails), strings.TrimSpace(aws.ToString(out.StandardErrorContent)))
		}
	}
}
