// Package relay runs a command of this program on an instance, through Systems Manager. The command
// outlives the connection. Each exchange is one short script, because Run Command has no input, and
// returns its output only at the end.
package relay

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/rand"
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/operator"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

//go:embed job.sh
var functions string

// ErrUnavailable means that nothing was started, because no instance accepts commands.
var ErrUnavailable = errors.New("cannot run it there through Systems Manager")

// Shell runs a script as root on an instance, and returns its output.
type Shell func(ctx context.Context, instance, script string) (string, error)

// Command is a command line for an instance.
type Command struct {
	Args          []string
	By            string   // who runs it, for its event
	Instances     []string // the candidates, the oldest first
	StatusAddress string   // of their daemons
	Needs         Needs

	Shell    Shell
	In       io.Reader
	Out, Err io.Writer

	dir    string        // for all jobs; the default is on a tmpfs
	outage time.Duration // for how long exchanges may fail
}

const resume = "the command may still be running; run the same command again within 15 minutes of its end to resume or to see its result"

// Run runs the command, or resumes a run of the same command line. It returns the exit code.
func (c *Command) Run(ctx context.Context) (int, error) {
	if c.dir == "" {
		c.dir, c.outage = "/run/etcd-appliance-commands", 2*time.Minute
	}
	operator.WaitsFor(ctx, "an instance to respond through Systems Manager")
	chosen, err := c.choose(ctx)
	if err != nil {
		return 0, err
	}
	j := &job{Command: c, instance: chosen.instance, announce: chosen.isResumable, answers: bufio.NewScanner(c.In)}
	if !chosen.isResumable {
		fmt.Fprintf(c.Err, "running on %s through Systems Manager\n", j.instance)
	}
	operator.WaitsFor(ctx, "the command on "+j.instance)
	return j.follow(ctx, call(append([]string{"start", rand.Text(), c.By}, c.Args...)...))
}

// call returns a line of a script.
func call(words ...string) (line string) {
	for _, word := range words {
		line += cli.Quote(word) + " "
	}
	return line + "\n"
}

func (c *Command) script(calls string) string {
	id := sha256.Sum256([]byte(call(c.Args...)))
	return fmt.Sprintf("job=%s/%x\n%s%s", cli.Quote(c.dir), id[:16], functions, calls)
}

// job is a command that runs on an instance.
type job struct {
	*Command
	instance string
	announce bool // the message that it resumes is still to be printed
	answers  *bufio.Scanner

	out, err int64  // bytes that were received
	line     []byte // the end of the output, which is not a whole line
}

// report is the output of the function report.
type report struct {
	state      string // running, lost or an exit code
	out, err   int64  // bytes that were written
	isAnswered bool
	started    int64
	newOut     []byte
	newErr     []byte
}

// follow shows the output and passes on answers until the command ends. The first interruption
// reaches the command, which then says how far it has come.
func (j *job) follow(ctx context.Context, calls string) (int, error) {
	for {
		if ctx.Err() != nil {
			calls += call("interrupt")
		}
		r, err := j.exchange(context.WithoutCancel(ctx), calls)
		if err != nil {
			return 0, cli.WithHint(fmt.Errorf("lost contact with %s: %w", j.instance, err), resume)
		}
		calls = ""
		j.show(r)
		question, isAsked := bytes.CutSuffix(j.line, []byte(operator.PromptEnd))
		switch {
		case j.out < r.out || j.err < r.err:
		case r.state != "running":
			return j.end(ctx, r.state)
		case isAsked && !r.isAnswered:
			answer := "n"
			if ctx.Err() == nil && operator.ConfirmUntil(ctx, j.answers, j.Out, string(question)) {
				answer = "y"
			}
			calls, j.line = call("answer", strconv.FormatInt(j.out, 10), answer), nil
		}
	}
}

// exchange repeats a script until it has a result. Every function can be called twice.
func (j *job) exchange(ctx context.Context, calls string) (*report, error) {
	script := j.script(calls + fmt.Sprintf("report %d %d\n", j.out, j.err))
	for deadline := time.Now().Add(j.outage); ; time.Sleep(j.outage / 60) {
		text, err := j.Shell(ctx, j.instance, script)
		if err == nil {
			return parseReport(text)
		}
		if time.Now().After(deadline) {
			return nil, err
		}
	}
}

func parseReport(text string) (r *report, err error) {
	r, lines := &report{state: "lost"}, strings.Fields(text)
	if len(lines) == 1 && lines[0] == r.state {
		return r, nil
	}
	var out, errOut string
	if _, err := fmt.Sscan(text, &r.state, &r.out, &r.err, &r.isAnswered, &r.started, &out, &errOut); err != nil {
		return nil, fmt.Errorf("unexpected response %.100q", text)
	}
	if r.newOut, err = unpack(out); err == nil {
		r.newErr, err = unpack(errOut)
	}
	return r, err
}

func unpack(text string) ([]byte, error) {
	unpacked, err := gzip.NewReader(base64.NewDecoder(base64.StdEncoding, strings.NewReader(text)))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(unpacked, 4<<20))
}

func (j *job) show(r *report) {
	if j.announce && r.started > 0 {
		j.announce = false
		fmt.Fprintf(j.Err, "resuming the same command, which was started on %s at %s UTC\n", j.instance, operator.UTC(time.Unix(r.started, 0)))
	}
	j.out, j.err, j.line = j.out+int64(len(r.newOut)), j.err+int64(len(r.newErr)), append(j.line, r.newOut...)
	whole := bytes.LastIndexByte(j.line, '\n') + 1
	fmt.Fprintf(j.Err, "%s", r.newErr)
	fmt.Fprintf(j.Out, "%s", j.line[:whole])
	j.line = j.line[whole:]
}

func (j *job) end(ctx context.Context, state string) (int, error) {
	fmt.Fprintf(j.Out, "%s", j.line)
	code, err := strconv.Atoi(state)
	if err != nil {
		return 0, cli.WithHint(fmt.Errorf("the result is unknown: the command was killed, %s has rebooted, or another terminal has taken the result", j.instance),
			"check etcd-appliance events, and run the same command again")
	}
	if _, err := j.Shell(context.WithoutCancel(ctx), j.instance, j.script(call("forget"))); err != nil {
		fmt.Fprintf(j.Err, "warning: for 15 minutes, the same command may show this result again instead of running: %v\n", err)
	}
	return code, nil
}
