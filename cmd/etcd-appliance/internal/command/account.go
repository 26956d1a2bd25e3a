package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
)

// accountFlags choose the AWS account and region of any command.
var accountFlags = []string{"profile", "region"}

// AddAccountFlags gives all commands of a program --profile and --region.
func AddAccountFlags(root *cobra.Command) {
	flags := root.PersistentFlags()
	flags.String("profile", "", "`name` of the AWS profile (default: AWS_PROFILE)")
	flags.String("region", "", "AWS `region` (default: AWS_REGION, or the profile's)")
	cli.Common.Set(flags, accountFlags...)
	cli.StaysHere.Set(flags, accountFlags...)
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		if err := checkAccount(cmd); err != nil {
			return err
		}
		useAccount(cmd)
		return nil
	}
}

var regionName = regexp.MustCompile(`^[a-z]+(-[a-z]+)+-\d+$`)

func checkAccount(cmd *cobra.Command) error {
	flags := cmd.Root().PersistentFlags()
	if region := flags.Lookup("region"); region.Changed && !regionName.MatchString(region.Value.String()) {
		return cli.UsageError(cli.WithHint(fmt.Errorf("flag --region: %q is not a region", region.Value), "use a name such as eu-central-1"))
	}
	if profile := flags.Lookup("profile"); profile.Changed && isBlank(profile.Value.String()) { // a forgotten variable would select the default account
		return cli.UsageError(errors.New("flag --profile is empty"))
	}
	return nil
}

// useAccount passes the flags on as variables, which child processes inherit. As in the AWS CLI, the
// flag --profile overrides keys in the environment.
func useAccount(cmd *cobra.Command) {
	for _, name := range accountFlags {
		if f := cmd.Root().PersistentFlags().Lookup(name); f.Changed {
			_ = os.Setenv("AWS_"+strings.ToUpper(name), f.Value.String()) // an argument has no NUL
		}
	}
	if profile := cmd.Root().PersistentFlags().Lookup("profile"); profile.Changed {
		awsclient.UseProfile(profile.Value.String())
	}
}

// accountOf returns the account flags of the command line, each after a space.
func accountOf(root *cobra.Command) (given string) {
	for _, name := range accountFlags {
		if f := root.PersistentFlags().Lookup(name); f.Changed {
			given += " --" + name + " " + cli.Quote(f.Value.String())
		}
	}
	return given
}

// signIn gives a command what the daemon of this instance has in its environment, and returns a
// context in which its requests share their credentials.
func signIn(cmd *cobra.Command) context.Context {
	awsclient.AskMetadataOnce.Store(true)
	for _, remark := range config.Inherit(cmd.Flags()) {
		cmd.PrintErrln("etcd-appliance: " + remark)
	}
	ctx := awsclient.ForCommand(cmd.Context(), func(device string) (string, error) {
		cmd.PrintErrf("MFA code for %s: ", device)
		return readLine(cmd.InOrStdin())
	})
	if cli.NeedsNoAWS.Given(cmd.Flags()) == "" {
		awsclient.SignIn(ctx)
	}
	return ctx
}

// readLine reads single bytes, because what follows is the answer to the next prompt.
func readLine(in io.Reader) (string, error) {
	var line []byte
	for b := make([]byte, 1); len(line) < 100; line = append(line, b[0]) {
		if n, _ := io.ReadFull(in, b); n == 0 || b[0] == '\n' { // the input may end without a line break
			break
		}
	}
	if len(line) == 0 {
		return "", errors.New("none was typed")
	}
	return strings.TrimSpace(string(line)), nil
}
