// Package wait has the loop in which a command waits for AWS or the cluster.
package wait

import (
	"context"
	"fmt"
	"time"
)

// Loop repeats a look at something.
type Loop struct {
	Pause   time.Duration // between two looks
	Timeout time.Duration // the longest time without progress; 0 for no limit
}

// Progress is the result of a look.
type Progress struct {
	Done    bool
	Mark    string // differs whenever the work has come further
	Waiting error  // why it is not done; may be nil
}

// Until returns when a look is done or fails, when the time is up, or with the cause of ctx's end.
// It always looks once.
func (l Loop) Until(ctx context.Context, look func(context.Context) (Progress, error)) error {
	for since, mark := time.Now(), ""; ; {
		p, err := look(ctx)
		switch {
		case p.Done && err == nil:
			return nil
		case ctx.Err() != nil: // the look may have failed because of that
			return context.Cause(ctx)
		case err != nil:
			return err
		case p.Mark != mark:
			since, mark = time.Now(), p.Mark
		case l.Timeout == 0 || time.Since(since) <= l.Timeout:
		case p.Waiting != nil:
			return fmt.Errorf("no progress for %s: %w", l.Timeout, p.Waiting)
		default:
			return fmt.Errorf("no progress for %s", l.Timeout)
		}
		if err := Sleep(ctx, l.Pause); err != nil {
			return err
		}
	}
}

// For waits until nothing is missing. When ctx ends, it returns what was missing last.
func For(ctx context.Context, pause time.Duration, missing func() error) error {
	var last error
	err := Loop{Pause: pause}.Until(ctx, func(context.Context) (Progress, error) {
		last = missing()
		return Progress{Done: last == nil}, nil
	})
	if err != nil {
		return fmt.Errorf("%w (%w)", last, err)
	}
	return nil
}

// Sleep waits, unless the context ends.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}

// UnlessInterrupted returns the result of a call, or the error of a context that ends first. It then
// leaves the call running: one that waits for a terminal or a pipe cannot be canceled.
func UnlessInterrupted[T any](ctx context.Context, call func() (T, error)) (none T, err error) {
	var value T
	done := make(chan error, 1)
	go func() {
		var err error
		value, err = call()
		done <- err
	}()
	select {
	case err := <-done:
		return value, err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}
