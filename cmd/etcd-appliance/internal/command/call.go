package command

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/relay"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
)

// Call is one run of a command.
type Call struct {
	*cluster.Cluster // nil for [Stack] and [Account]
	*ui.Terminal
	Command *cobra.Command
	Args    []string // without the name of the cluster
	// PublicWords are added to the name of the command in its event.
	PublicWords []string
	JSON        bool // the command is to print its listing as JSON

	Name    string // of the cluster; empty if other settings name it
	IsNamed bool   // by the command line, and not by the variable

	// NotHere is why this machine is not the command's place, for the errors of [Spec.Send].
	NotHere error
	// Needs chooses among the instances to which the command can be sent.
	Needs relay.Needs
	// Input is the standard input of a command that is sent; nil if it reads only answers.
	Input []byte
	// Query is what an [Observer] is to print on an instance, instead of doing its work.
	Query string

	spec      Spec
	record    *record // nil until its start is recorded
	out       *ui.Output
	resultOut io.Writer // nil unless the plan or the result is printed as JSON
}

// WantsResult reports whether the command prints its plan or its result as JSON.
func (c *Call) WantsResult() bool { return c.resultOut != nil }

// Version returns the version of this program.
func (c *Call) Version() string { return c.Command.Root().Version }

// Flag returns the value of a flag that is on the command line, or an empty string.
func (c *Call) Flag(name string) string {
	if f := c.Command.Flags().Lookup(name); f != nil && f.Changed {
		return f.Value.String()
	}
	return ""
}

// PrintJSON prints a listing.
func (c *Call) PrintJSON(listing any) error {
	out := json.NewEncoder(c.Out)
	out.SetIndent("", "  ")
	return out.Encode(listing)
}

// path returns the words that name the command.
func (c *Call) path() []string { return strings.Fields(c.Command.CommandPath())[1:] }

// silence is how long a command prints nothing. One that is sent waits longer, because it shows what
// the instance prints after this time.
const silence, silenceIfSent = 10 * time.Second, 13 * time.Second

func (c *Call) start(run Run) error {
	cmd := c.Command
	if isHelp, err := c.parseOwnWords(); isHelp || err != nil {
		return err
	}
	ctx := signIn(cmd)
	c.Terminal = &ui.Terminal{In: cmd.InOrStdin(), Out: c.out, Err: cmd.ErrOrStderr(), Identify: c.identifier()}
	finding, stop := ui.Pace(ctx, &ui.Terminal{Err: c.Err}, silence)
	err := c.find(finding)
	if stop(); err != nil {
		return err
	}
	if c.Cluster != nil {
		defer c.Close()
	}
	if !c.spec.Endless {
		limit := silence
		if c.isSent() {
			limit = silenceIfSent
		}
		ctx, stop = ui.Pace(ctx, c.Terminal, limit)
		defer stop()
	}
	c.openTerminal()
	if c.out.Continues = c.spec.Changes != Nothing && !c.DryRun; c.out.Continues {
		closed := make(chan os.Signal, 1)
		signal.Notify(closed, syscall.SIGPIPE) // a closed pipe would end the program before its last event
		defer signal.Stop(closed)
	}
	err = c.Conclude(c.dispatch(ctx, run))
	c.recordEnd(ctx, err)
	if c.resultOut != nil {
		c.Plan.Target = c.Identify(context.WithoutCancel(ctx))
	}
	return err
}

func (c *Call) parseOwnWords() (isHelp bool, err error) {
	if !c.spec.PassesOn {
		return false, nil
	}
	cmd := c.Command
	cmd.InheritedFlags() // adds them to Flags
	own, others := ownWords(cmd.Flags(), c.Args)
	if err := cmp.Or(cmd.Flags().Parse(own), checkAccount(cmd), checkNames(cmd.Flags(), nil), c.spec.checkSwitches(cmd.Flags(), nil)); err != nil {
		return false, cli.UsageError(err)
	}
	if c.Args = others; len(others) == 0 || slices.Equal(others, []string{"-h"}) {
		return true, cmd.Help()
	}
	useAccount(cmd)
	return false, nil
}

// openTerminal applies the flags and the kind of output.
func (c *Call) openTerminal() {
	if os.Getenv(plan.Variable) != "" {
		c.SendRecords(c.Out)
	}
	c.JSON = c.Flag("json") == "true"
	if c.JSON && (c.spec.Changes != Nothing || !c.spec.Lists) {
		c.JSON = false
		c.resultOut = c.out
		if c.Flag("yes") == "true" && c.Flag("dry-run") != "true" {
			c.Out = c.Err // the progress is for whoever reads the job's log
		} else {
			c.Collect()
			_ = c.Command.Flags().Set("dry-run", "true") // the flag exists
		}
	}
	c.DryRun = c.Flag("dry-run") == "true"
	c.Yes = c.Flag("yes") == "true" && !c.DryRun
	if !c.spec.Endless { // its log is escaped, and has colours on a terminal
		c.Err = cli.PrintableWriter{To: completing{c, c.Err}}
	}
	switch {
	case c.JSON || c.Query != "" || c.spec.Prints == Data:
	case c.spec.Prints == Script:
		c.Out = cli.PrintableWriter{To: c.Out}
	default:
		c.Out = cli.PrintableWriter{To: completing{c, c.Out}}
	}
}

func (c *Call) isSent() bool {
	return c.NotHere != nil && (c.spec.Send != nil || c.spec.Credentials == Instance)
}

// dispatch runs a command where it can run. One that is sent is recorded there.
func (c *Call) dispatch(ctx context.Context, run Run) error {
	switch {
	case c.NotHere == nil:
	case c.spec.Send != nil:
		return c.spec.Send(ctx, c)
	case c.spec.Credentials == Instance:
		return c.Send(ctx, c.Out, c.Line())
	case c.spec.Credentials == Caller:
		return c.refuseToSend("it needs your own AWS permissions")
	default:
		if err := c.checkRelay(ctx); err != nil {
			return err
		}
	}
	if c.Cluster != nil {
		settings, _ := c.Config() // a command that needs the settings returns the error
		c.RecordIn(ctx, settings.LogGroup)
	}
	return run(ctx, c)
}

// explain adds the hint for missing credentials, and completes the command lines in a hint.
func (c *Call) explain(err error) error {
	switch {
	case errors.Is(err, awsclient.ErrMFA):
		return cli.WithHint(err, "run the command again with the next code; AWS accepts each code once")
	case errors.Is(err, awsclient.ErrCredentials):
		return cli.WithHint(err, "log in with aws login, aws sso login or aws configure, or choose another --profile; then run the command again")
	case cli.HintOf(err) != "":
		return cli.WithHint(err, c.Complete(cli.HintOf(err)))
	}
	return err
}
