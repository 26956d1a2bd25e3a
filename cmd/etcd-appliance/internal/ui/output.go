package ui

import (
	"io"
	"sync/atomic"
)

// Output is a standard output that remembers its first error.
type Output struct {
	To io.Writer
	// Continues hides errors from the writers, so that a change does not stop halfway.
	Continues bool

	failure atomic.Pointer[error]
}

// Write implements [io.Writer].
func (o *Output) Write(text []byte) (int, error) {
	n, err := o.To.Write(text)
	if err != nil {
		o.failure.CompareAndSwap(nil, &err)
	}
	if o.Continues {
		return len(text), nil
	}
	return n, err
}

// Err returns the first error of a write.
func (o *Output) Err() error {
	if err := o.failure.Load(); err != nil {
		return *err
	}
	return nil
}
