// Package lifecycle creates, updates and deletes the stack of a cluster. CloudFormation does the
// work and holds all state, so each command resumes if it is run again.
//
// No type here has a client of the SDK, and no paginator is used, because either would link all
// calls of the service: see package awsclient.
package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/arn"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/smithy-go"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/cloudwatch"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/wait"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
)

// Session is one run of a command.
type Session struct {
	*ui.Terminal
	Version string // of this program
	// Record, if not nil, gets the cluster's log group when a change begins, and an empty string
	// once that group is deleted.
	Record func(ctx context.Context, logGroup string)

	isPart bool // of apply, which says what is next
	aws    aws.Config
	caller arn.ARN
	pause  time.Duration // between two polls
}

// open finds the account and the region.
func (s *Session) open(ctx context.Context) (err error) {
	if s.aws, err = cluster.AWSSettings(ctx); err != nil {
		return err
	}
	me, err := sts.NewFromConfig(s.aws).GetCallerIdentity(ctx, nil)
	if err != nil {
		return cli.WithHint(fmt.Errorf("check the AWS credentials: %w", err), "check the network and --profile, or log in with aws login, aws sso login or aws configure")
	}
	if s.pause == 0 {
		s.pause = 3 * time.Second
	}
	s.caller, err = arn.Parse(aws.ToString(me.Arn))
	return err
}

func (s *Session) say(format string, args ...any) { fmt.Fprintf(s.Out, format+"\n", args...) }

func (s *Session) showAccount() {
	s.Show("Account", "%s in %s, as %s", s.caller.AccountID, s.aws.Region, s.caller.Resource)
}

// approves reports whether the plan that was shown is to be applied to a stack with these parameters.
// The prompt is Confirm or ConfirmDeletion.
func (s *Session) approves(ctx context.Context, p parameters, prompt func(context.Context, string) bool, text string) (bool, error) {
	s.say("")
	switch isConfirmed := prompt(ctx, text); {
	case s.DryRun:
		return false, nil
	case !isConfirmed:
		return false, ui.ErrCanceled
	case p[paramCloudWatch] == "on":
		s.record(ctx, cloudwatch.GroupOf(p[paramStackVersion]))
	}
	return true, nil
}

func (s *Session) record(ctx context.Context, logGroup string) {
	if s.Record != nil {
		s.Record(ctx, logGroup)
	}
}

// outage is how long a wait tolerates errors, as when a laptop changes networks.
const outage = 2 * time.Minute

// renewal is how long a wait tolerates expired credentials. The SDK reads the token of SSO for each attempt.
const renewal = 30 * time.Minute

// beforeChange corrects the error of a wait that precedes any change: after Ctrl-C, nothing continues.
func beforeChange(err error) error {
	if errors.Is(err, ui.ErrAWSContinues) {
		return ui.ErrCanceled
	}
	return err
}

// await calls poll until it reports the end.
func (s *Session) await(ctx context.Context, poll func(context.Context) (done bool, err error)) error {
	const resume = "AWS continues; run the same command again to resume"
	responded, told := time.Now(), time.Time{}
	err := wait.Loop{Pause: s.pause}.Until(ctx, func(ctx context.Context) (wait.Progress, error) {
		bounded, cancel := context.WithTimeout(ctx, time.Minute)
		done, err := poll(bounded)
		cancel()
		switch {
		case done:
			return wait.Progress{Done: true}, err
		case err == nil:
			responded = time.Now()
		case errors.Is(err, awsclient.ErrCredentials) && !errors.Is(err, awsclient.ErrMFA) && time.Since(responded) < renewal:
			if !told.Equal(responded) {
				s.say("The AWS credentials have expired. Renew them in another terminal, as with aws login or aws sso login, and this command continues.")
				told = responded
			}
		case time.Since(responded) > outage || isDenied(err) || errors.Is(err, awsclient.ErrCredentials):
			return wait.Progress{}, cli.WithHint(err, resume)
		}
		return wait.Progress{}, nil
	})
	if err != nil && ctx.Err() != nil {
		return cli.WithHint(ui.ErrAWSContinues, resume)
	}
	return err
}

// hasCode reports whether AWS has responded with one of the error codes.
func hasCode(err error, codes ...string) bool {
	api, ok := errors.AsType[smithy.APIError](err)
	return ok && slices.Contains(codes, api.ErrorCode())
}

func isDenied(err error) bool { return cluster.IsDenied(err) }

func refuse(hint, format string, args ...any) error {
	return cli.WithHint(fmt.Errorf(format, args...), hint)
}

// pages calls read until it returns no token. read gets the previous token from the input.
func pages(token **string, read func() (next *string, err error)) (err error) {
	for {
		if *token, err = read(); err != nil || aws.ToString(*token) == "" {
			return err
		}
	}
}

func list(items []string) string { return strings.Join(items, ", ") }
