package relay

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// exitBrokenPipe is what a shell reports for a program whose reader has gone, as after head.
const exitBrokenPipe = 128 + int(syscall.SIGPIPE)

var errInterrupted = errors.New("interrupted: the output is incomplete")

// job is a command that runs on an instance.
type job struct {
	*Command
	channel
	name     string // of its directory
	announce bool   // the message that it resumes is still to be printed

	out, err  int64  // bytes that were received
	line      []byte // the end of the output, which is not a whole line
	complaint []byte // the errors since one that an older release can explain
	isCut     bool   // output was skipped after an interruption

	hasExchanged atomic.Bool // since [job.keepLease] has last looked
}

// follow shows the output and passes on answers until the command ends. The first interruption
// reaches the command, which then says how far it has come.
func (j *job) follow(ctx context.Context, calls string) (int, error) {
	var interrupted time.Time
	for exchanging := ctx; ; {
		if ctx.Err() != nil && interrupted.IsZero() {
			calls, interrupted, exchanging = calls+call("interrupt"), time.Now(), context.WithoutCancel(ctx)
		}
		r, err := j.exchange(exchanging, calls)
		switch {
		case err != nil && exchanging.Err() != nil:
			continue
		case err != nil:
			return 0, j.unknown(fmt.Errorf("lost contact with %s: %w", j.instance, err))
		case !j.Resumes && max(r.out, r.err) > OutputLimit:
			return 0, j.leave(ctx, ErrTooMuchOutput)
		case !interrupted.IsZero():
			j.skipBacklog(r)
		}
		calls = ""
		if err := j.show(r); err != nil {
			return j.cannotShow(ctx, err)
		}
		question, isAsked := ui.QuestionIn(j.line)
		switch {
		case j.out < r.out || j.err < r.err:
		case r.state != "running":
			return j.end(ctx, r.state)
		case !j.Resumes && !interrupted.IsZero() && time.Since(interrupted) > j.lease/4:
			return 0, j.leave(ctx, errInterrupted)
		case isAsked && !r.isAnswered:
			answer := "n"
			if ctx.Err() == nil && j.Ask(ctx, question) {
				answer = "y"
			}
			calls, j.line = call("answer", strconv.FormatInt(j.out, 10), answer), nil
		}
	}
}

// exchange repeats a script until it has a result. Every function can be called twice.
func (j *job) exchange(ctx context.Context, calls string) (*report, error) {
	calls += fmt.Sprintf("report %d %d\n", j.out, j.err)
	for deadline := time.Now().Add(j.outage); ; time.Sleep(j.outage / 60) {
		text, err := j.run(ctx, j.prelude(j.name), calls)
		if err == nil {
			j.hasExchanged.Store(true)
			return parseReport(text)
		}
		if time.Now().After(deadline) || ctx.Err() != nil {
			return nil, err
		}
	}
}

// tell runs calls that print nothing. They need no encryption, and so no running container.
func (j *job) tell(ctx context.Context, calls string) error {
	_, err := j.Shell(ctx, j.instance, j.prelude(j.name)+calls)
	return err
}

// keepLease tells the instance that the caller is there while it exchanges nothing: at a prompt, or
// while a pager does not read.
func (j *job) keepLease(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(j.lease / 5):
			}
			if !j.hasExchanged.Swap(false) {
				_ = j.tell(ctx, call("hear")) // the next exchange shows what a failure has cost
			}
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// skipBacklog ends a transfer that needs more than this report.
func (j *job) skipBacklog(r *report) {
	if j.isCut || j.out+int64(len(r.newOut)) < r.out {
		j.out, r.newOut, j.line, j.isCut = r.out, nil, nil, true
	}
	if j.err+int64(len(r.newErr)) < r.err {
		j.err, r.newErr, j.isCut = r.err, nil, true
	}
}

func (j *job) show(r *report) error {
	if j.announce && r.started > 0 {
		j.announce = false
		fmt.Fprintf(j.Err, "resuming the same command, which was started on %s at %s UTC\n", j.instance, ui.UTC(time.Unix(r.started, 0)))
	}
	j.out, j.err, j.line = j.out+int64(len(r.newOut)), j.err+int64(len(r.newErr)), append(j.line, r.newOut...)
	if j.complaint != nil || j.out == 0 && lacking.Match(r.newErr) {
		j.complaint = append(j.complaint, r.newErr...)
	} else {
		fmt.Fprintf(j.Err, "%s", r.newErr)
	}
	return j.print(bytes.LastIndexByte(j.line, '\n') + 1)
}

// print writes the first bytes of what is not yet shown.
func (j *job) print(n int) (err error) {
	if n > 0 {
		_, err = j.Out.Write(j.line[:n])
		j.line = j.line[n:]
	}
	return err
}

func (j *job) cannotShow(ctx context.Context, err error) (int, error) {
	switch {
	case j.Resumes:
		return 0, j.unknown(err)
	case errors.Is(err, syscall.EPIPE):
		return exitBrokenPipe, j.leave(ctx, nil)
	}
	return 0, j.leave(ctx, err)
}

func (j *job) end(ctx context.Context, state string) (int, error) {
	if err := j.print(len(j.line)); err != nil {
		return j.cannotShow(ctx, err)
	}
	code, lost := strconv.Atoi(state)
	if lost != nil {
		return 0, j.lost(ctx)
	}
	_ = j.leave(ctx, nil) // it returns its argument
	if code != cli.ExitOK {
		if err := olderRelease(ctx, j.Shell, j.instance, string(j.complaint)); err != nil {
			return 0, err
		}
	}
	fmt.Fprintf(j.Err, "%s", j.complaint)
	if j.isCut && code == cli.ExitOK {
		return 0, errInterrupted
	}
	return code, nil
}

// leave ends the command if it runs, drops its output, and returns the reason.
func (j *job) leave(ctx context.Context, reason error) error {
	err := j.tell(context.WithoutCancel(ctx), call("interrupt")+call("forget"))
	if err != nil && j.Resumes { // any other is removed at the end of its lease
		fmt.Fprintf(j.Err, "warning: for 15 minutes, the same command may show this result again instead of running: %v\n", err)
	}
	return reason
}

// unknown adds what becomes of a command that its caller cannot follow.
func (j *job) unknown(err error) error {
	if j.Resumes {
		return cli.WithHint(err, "the command may still be running; run the same command again within 15 minutes of its end to resume or to see its result")
	}
	return cli.WithHint(err, "the command ends on the instance within a minute; "+j.beforeRepeating())
}

func (j *job) beforeRepeating() string {
	if j.OnlyReads {
		return "it changes nothing, so run it again"
	}
	return "a change may have been made, so check before you repeat it"
}

// lost returns the error for a command without an exit code.
func (j *job) lost(ctx context.Context) error {
	if j.Resumes {
		return cli.WithHint(fmt.Errorf("the result is unknown: the command was killed, %s has rebooted, or another terminal has taken the result", j.instance),
			"check etcd-appliance events, and run the same command again")
	}
	return j.leave(ctx, cli.WithHint(fmt.Errorf("the result is unknown: the command was killed, or %s has rebooted or has not heard from this machine for a minute", j.instance),
		j.beforeRepeating()))
}
