package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"
)

// OperatorStall is how long the transfer of an operator's machine may make no progress. An upload
// shows none while the socket's buffer drains, which has up to 4 MiB on Linux (tcp_wmem).
const OperatorStall = 2 * time.Minute

// ErrStalled is wrapped by the error of [WhileMoving].
var ErrStalled = errors.New("the transfer has made no progress")

// Movement reports that a transfer has made progress. See [WhileMoving].
type Movement func()

// WhileMoving runs a transfer for as long as it takes, and cancels it once it reports no progress
// for a time.
func WhileMoving(ctx context.Context, stall time.Duration, transfer func(context.Context, Movement) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watchdog := time.AfterFunc(stall, func() { cancel(fmt.Errorf("%w for %s", ErrStalled, stall)) })
	defer watchdog.Stop()
	err := transfer(ctx, func() { watchdog.Reset(stall) })
	if cause := context.Cause(ctx); err != nil && errors.Is(cause, ErrStalled) {
		return cause
	}
	return err
}

// ReaderAt returns the content of an upload, whose reads are progress.
func (m Movement) ReaderAt(content io.ReaderAt) io.ReaderAt { return progressReader{content, m} }

// Writer returns the destination of a download, whose writes are progress.
func (m Movement) Writer(to io.Writer) io.Writer {
	return io.MultiWriter(to, writeCounter(func(int) { m() }))
}

// progressReader reports each read of an upload's content as progress.
type progressReader struct {
	content io.ReaderAt
	moved   Movement
}

func (m progressReader) ReadAt(p []byte, at int64) (int, error) {
	defer m.moved()
	return m.content.ReadAt(p, at)
}
