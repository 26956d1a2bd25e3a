package command

import (
	"cmp"
	"context"
	"errors"
	"os"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/agent/operation"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/cloudwatch"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/events"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
)

// record is the pair of events of a command that changes its cluster. The command never depends on
// them: it may be the repair during an outage.
type record struct {
	logGroup   string
	command    string
	started    chan error
	outcome    string // the command's effect on the data
	hasChanged bool
}

// RecordIn records the start of a command that changes something, and later its end. Without a log
// group it records nothing more. A command that needs [Stack] calls it once it knows the group.
func (c *Call) RecordIn(ctx context.Context, logGroup string) {
	if c.record != nil { // its start must not arrive after the log group's deletion
		c.warnUnrecorded(<-c.record.started)
		c.record = nil
	}
	if logGroup == "" || c.spec.Changes == Nothing || c.DryRun || c.Query != "" { // a query's sender records it
		return
	}
	r, line := &record{logGroup: logGroup, command: strings.Join(c.path(), " "), started: make(chan error, 1)}, c.publicLine()
	go func() { r.started <- r.add(ctx, events.Started, line) }()
	c.record = r
}

func (c *Call) recordEnd(ctx context.Context, err error) {
	r := c.record
	if r == nil {
		return
	}
	code, line := endOf(ctx, err, c.publicLine()+r.outcome)
	if code == events.Failed && r.hasChanged {
		code = events.Incomplete
	}
	startErr := <-r.started // CloudWatch may have stored the start event despite an error
	c.warnUnrecorded(cmp.Or(startErr, r.add(ctx, code, line)))
}

// RecordChange adds a change that is in force to the event of the command's end.
func (c *Call) RecordChange(text string) {
	if c.record != nil {
		c.record.outcome += " (" + text + ")"
		c.record.hasChanged = true
	}
}

// RecordAlone records what a command has done that changes nothing in its cluster.
func (c *Call) RecordAlone(ctx context.Context, logGroup, text string) {
	if logGroup != "" {
		r := &record{logGroup: logGroup, command: strings.Join(c.path(), " ")}
		c.warnUnrecorded(r.add(ctx, events.Ended, c.publicLine()+" ("+text+")"))
	}
}

// endOf returns how a command line has ended, and its text for the event.
func endOf(ctx context.Context, err error, line string) (events.Code, string) {
	switch {
	case err == nil:
		return events.Ended, line
	case errors.Is(err, ui.ErrCanceled):
		return events.Canceled, line
	case errors.Is(err, ui.ErrAWSContinues):
		return events.Interrupted, line + " (AWS continues)"
	case ctx.Err() != nil: // the change may still succeed
		return events.Interrupted, line
	}
	return events.Failed, line
}

func (c *Call) warnUnrecorded(err error) {
	if err != nil {
		c.Note("warning: cannot record this command in the event log: %v", err)
	}
}

func (r *record) add(ctx context.Context, code events.Code, line string) error {
	ctx = context.WithoutCancel(ctx)
	e := events.Event{Time: time.Now().UTC(), Kind: events.Command, Code: code, Command: r.command, What: string(code) + ": " + line, By: whoAmI(ctx)}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	group, err := cloudwatch.Open(ctx, r.logGroup)
	if err != nil {
		return err
	}
	return group.Record(ctx, e)
}

// End returns an error unless an operation that replaces the cluster has had its effect. Its event
// states the effect on the data.
func (c *Call) End(o operation.Outcome, err error) error {
	if o.Changed {
		c.Stops() // with --yes, an operation asks the terminal nothing
	}
	switch {
	case o.Declined:
		return ui.ErrCanceled
	case c.record == nil:
	case !o.Changed:
		c.record.outcome = " (nothing was changed)"
	case len(o.Missing) > 0:
		c.record.outcome = " (" + strings.Join(o.Missing, "; ") + ")"
	}
	if c.record != nil {
		c.record.hasChanged = o.Changed
	}
	if o.Awaits {
		return errors.New("the restored data is not approved")
	}
	return err
}

// publicLine returns the command line without what can be a key or a password.
func (c *Call) publicLine() string {
	words := c.path()
	if c.spec.HasPublicArgs {
		words = append(words, c.Args...)
	}
	words = append(words, c.PublicWords...)
	c.Command.Flags().Visit(func(f *pflag.Flag) {
		if cli.Public.IsOn(f) {
			for _, value := range valuesOf(f) {
				words = append(words, "--"+f.Name, value)
			}
		} else if f.NoOptDefVal != "" && f.Value.String() == f.NoOptDefVal && !f.Hidden {
			words = append(words, "--"+f.Name)
		}
	})
	return strings.Join(words, " ")
}

// whoAmI returns the login name, and the identity in AWS if STS responds.
func whoAmI(ctx context.Context) string {
	who := cmp.Or(os.Getenv("SUDO_USER"), os.Getenv("USER"), "an operator")
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	if settings, err := awsclient.Settings(ctx); err == nil {
		if me, err := sts.NewFromConfig(settings).GetCallerIdentity(ctx, nil); err == nil {
			who += " as " + aws.ToString(me.Arn)
		}
	}
	return who
}
