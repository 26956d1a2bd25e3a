// Package demo shows the daemon at work with real etcd processes: a cluster forms, loses processes and instances, grows and shrinks, and a client
// writes during all of it.
package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"syscall"
	"time"

	"golang.org/x/term"

	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
)

// Options configures a demo.
type Options struct {
	Rig   rig.Options
	Size  int    // of the cluster, 3 or more
	To    string // minor of the final upgrade; empty for none
	Plain bool   // print lines, also on a terminal
	Film  string // file for a moving picture of the demo; empty for none
	Out   io.Writer
	// Install installs what the last acts need, while the others are performed. It can be nil.
	Install func(context.Context) error
	// After is called after all checks have passed, while the cluster still runs. It can be nil.
	After func(context.Context, *rig.Rig)
}

// Delays of the cloud: shorter than those of EC2, but long enough to be visible.
const (
	launchDelay   = time.Second
	shutdownDelay = 2 * time.Second
	readingTime   = 1500 * time.Millisecond // after each act, on a terminal
)

var errFailed = errors.New("some checks failed")

// Run runs the demo. It fails if a check fails. It stops all processes, and keeps the logs after a failure.
func Run(ctx context.Context, o Options) (err error) {
	o.Rig.Cloud.LaunchDelay, o.Rig.Cloud.ShutdownDelay = launchDelay, shutdownDelay
	o.Rig.Archive = true
	r, err := rig.Start(ctx, o.Rig)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil && ctx.Err() == nil && !errors.Is(err, syscall.EPIPE) {
			r.KeepDir()
			fmt.Fprintf(o.Out, "\nThe logs of the daemons are %s/i-*.log.\n", r.Dir())
		}
		err = errors.Join(err, r.Close())
	}()
	p := &play{rig: r, begun: time.Now(), writer: r.Write("demo/"), installed: make(chan struct{})}
	defer p.writer.Stop()
	defer p.install(ctx, o.Install)()
	checks, err := p.show(ctx, &o)
	if ctx.Err() != nil {
		return fmt.Errorf("%w: stopping all processes", context.Cause(ctx))
	}
	p.summarize(o.Out, checks, err)
	if err != nil {
		return err
	}
	for _, c := range checks {
		if c.err != nil {
			return errFailed
		}
	}
	if o.Film != "" {
		if err := os.WriteFile(o.Film, []byte(p.film.String()), 0o644); err != nil {
			return err
		}
	}
	if o.After != nil {
		o.After(ctx, r)
	}
	return nil
}

// show runs the acts and shows them on the terminal or as lines. It ends early if the output is closed.
func (p *play) show(ctx context.Context, o *Options) ([]check, error) {
	audience, pause := newTranscript(o.Out).run, time.Duration(0)
	if file := terminal(o); file != nil {
		audience, pause = newScreen(file).run, readingTime
	}
	if o.Film != "" {
		audience, pause = p.film.run, readingTime
	}
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	watch, leave := context.WithCancel(context.Background())
	var watching sync.WaitGroup
	watching.Go(func() {
		if err := audience(watch, p); err != nil {
			end(err)
		}
	})
	defer watching.Wait()
	defer leave()
	if err := p.perform(ctx, p.program(o.Size, o.Rig.EtcdVersion, o.To, o.Install != nil), pause); err != nil {
		return nil, err
	}
	return p.checks(ctx, o.Size), nil
}

// terminal returns the terminal to draw on. It is nil if the output is not a terminal.
func terminal(o *Options) *os.File {
	file, ok := o.Out.(*os.File)
	if !ok || o.Plain || !term.IsTerminal(int(file.Fd())) || os.Getenv("TERM") == "dumb" || os.Getenv("TERM") == "" {
		return nil
	}
	return file
}
