package ui

import (
	"context"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"golang.org/x/term"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

// pacer breaks the silence of a command. On a terminal, its line is overwritten.
type pacer struct {
	out        io.Writer
	isTerminal bool

	mu       sync.Mutex
	what     string
	since    time.Time // when it began to wait for that
	lastLine time.Time
	hushes   int
	isShown  bool // the terminal has a line that the next write must clear
	hasBegun bool // the last write has not ended its line
}

type pacerKey struct{}

// Pace makes a command say what it waits for whenever it has printed nothing for a time. It wraps the
// outputs of the terminal, and ends with stop.
func Pace(ctx context.Context, t *Terminal, silence time.Duration) (_ context.Context, stop func()) {
	p := &pacer{out: t.Err, isTerminal: IsTerminal(t.Err), what: "AWS or the cluster", since: time.Now(), lastLine: time.Now()}
	t.Out, t.Err = paced{t.Out, p}, paced{t.Err, p}
	ended, ticks := make(chan struct{}), time.NewTicker(silence/10)
	var running sync.WaitGroup
	running.Go(func() {
		for {
			select {
			case <-ended:
				return
			case <-ticks.C:
				p.tick(silence)
			}
		}
	})
	return context.WithValue(ctx, pacerKey{}, p), func() {
		ticks.Stop()
		close(ended)
		running.Wait()
		p.with(p.clear)
	}
}

func pacerOf(ctx context.Context) *pacer {
	if p, ok := ctx.Value(pacerKey{}).(*pacer); ok {
		return p
	}
	return &pacer{out: io.Discard}
}

func (p *pacer) with(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
}

func (p *pacer) tick(silence time.Duration) {
	p.with(func() {
		if p.hushes > 0 || !p.isShown && time.Since(p.lastLine) < silence {
			return
		}
		if p.hasBegun {
			fmt.Fprintln(p.out)
		}
		p.show(fmt.Sprintf("waiting for %s (%s)", p.what, time.Since(p.since).Round(time.Second)))
	})
}

func (p *pacer) show(line string) {
	p.lastLine, p.hasBegun = time.Now(), false
	if p.isShown = p.isTerminal; p.isShown {
		fmt.Fprintf(p.out, "\r\x1b[K%.79s", cli.Printable(line)) // a line that wraps cannot be overwritten
		return
	}
	fmt.Fprintln(p.out, cli.Printable(line))
}

func (p *pacer) clear() {
	if p.isShown {
		fmt.Fprint(p.out, "\r\x1b[K")
		p.isShown = false
	}
}

// paced is an output of a command.
type paced struct {
	to    io.Writer
	pacer *pacer
}

func (w paced) Write(text []byte) (n int, err error) {
	if len(text) == 0 {
		return 0, nil
	}
	w.pacer.with(func() {
		w.pacer.clear()
		n, err = w.to.Write(text)
		w.pacer.lastLine, w.pacer.hasBegun = time.Now(), text[len(text)-1] != '\n' && w.pacer.isTerminal && IsTerminal(w.to)
	})
	return n, err
}

// IsTerminal reports whether a person sees an output, and can see it redrawn.
func IsTerminal(w io.Writer) bool {
	if p, ok := w.(paced); ok {
		w = p.to
	}
	if o, ok := w.(*Output); ok {
		w = o.To
	}
	file, ok := w.(*os.File)
	return ok && term.IsTerminal(int(file.Fd())) && os.Getenv("TERM") != "dumb"
}

// WaitsFor names what a command waits for from now on, as in "the stack".
func WaitsFor(ctx context.Context, what string) {
	p := pacerOf(ctx)
	p.with(func() {
		if what != p.what {
			p.what, p.since = what, time.Now()
		}
	})
}

// Hush lets a command be silent until resume is called, as at a prompt.
func Hush(ctx context.Context) (resume func()) {
	p := pacerOf(ctx)
	p.with(func() { p.clear(); p.hushes++ })
	return func() {
		p.with(func() { p.hushes, p.lastLine, p.hasBegun = p.hushes-1, time.Now(), false })
	}
}

// Progress returns a function that shows a step on a terminal, and elsewhere only after a silence. A
// total of 0 is unknown.
func Progress(ctx context.Context) archive.Progress {
	p := pacerOf(ctx)
	return func(step string, now, total int64) {
		p.with(func() {
			if p.what = "this step: " + step; total > 0 {
				p.what += fmt.Sprintf(", %d%%", 100*now/total)
			}
			if p.isTerminal && p.hushes == 0 && time.Since(p.lastLine) >= 100*time.Millisecond {
				p.show("waiting for " + p.what)
			}
		})
	}
}
