package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/arn"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/sts"
)

var accountID = regexp.MustCompile(`^[0-9]{12}$`)

func checkArguments(account string, others []string) error {
	switch {
	case len(others) > 0:
		return fmt.Errorf("unexpected argument %q: see --help", others[0])
	case account == "":
		return errors.New("the ID of the account is missing: run make aws-test ACCOUNT=123456789012")
	case !accountID.MatchString(account):
		return fmt.Errorf("%q is not the ID of an account, which has 12 digits", account)
	}
	return nil
}

// checkVariables refuses a variable that would send some requests to another place than the one
// whose account is checked.
func checkVariables(env []string, endpoint string) error {
	for _, variable := range env {
		key, value, _ := strings.Cut(variable, "=")
		isStray := strings.HasPrefix(key, "AWS_ENDPOINT_URL") || key == "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"
		if isStray && value != "" && variable != "AWS_ENDPOINT_URL="+endpoint {
			return fmt.Errorf("%s is set, and would change where requests go: unset it", key)
		}
	}
	return nil
}

// checkProfile does the same for the profile.
func checkProfile(c *aws.Config, endpoint string) error {
	for _, source := range c.ConfigSources {
		if profile, is := source.(config.SharedConfig); is && profile.ServicesSectionName != "" {
			return errors.New("the AWS profile has endpoints for services: use another profile")
		}
	}
	if aws.ToString(c.BaseEndpoint) != endpoint {
		return errors.New("the AWS profile changes the endpoint: use another profile")
	}
	return nil
}

// signIn checks the account, and gives the program the same endpoint, region and credentials.
func (w *walk) signIn(ctx context.Context) (err error) {
	if err := checkVariables(os.Environ(), w.endpoint); err != nil {
		return err
	}
	if w.endpoint != "" {
		if err := os.Setenv("AWS_ENDPOINT_URL", w.endpoint); err != nil {
			return err
		}
	}
	if w.aws, err = config.LoadDefaultConfig(ctx, config.WithAppID("etcd-appliance-walk"), config.WithRetryMaxAttempts(8)); err != nil {
		return fmt.Errorf("load the AWS configuration: %w", err)
	}
	if w.aws.Region == "" {
		return errors.New("no region is configured: set AWS_REGION")
	}
	if err := checkProfile(&w.aws, w.endpoint); err != nil {
		return err
	}
	caller, err := sts.NewFromConfig(w.aws).GetCallerIdentity(ctx, &sts.GetCallerIdentityInput{})
	if err != nil {
		return fmt.Errorf("check the credentials: %w", err)
	}
	if actual := aws.ToString(caller.Account); actual != w.account {
		return fmt.Errorf("the credentials belong to the account %s, and not to %s: nothing was changed", actual, w.account)
	}
	identity, err := arn.Parse(aws.ToString(caller.Arn))
	w.partition = identity.Partition
	// The program's own variables can name another cluster.
	w.env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "ETCD") })
	w.env = append(w.env, "AWS_REGION="+w.aws.Region)
	return err
}
