package etcdproc

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"
)

const (
	tailPause = time.Second
	logMax    = 16 << 20 // bytes; etcd.log is emptied once it is longer and has been read
	lineMax   = 64 << 10 // bytes; longer lines are logged in pieces
	outputMax = 1 << 20  // bytes; a panic with the stacks of all goroutines fits
)

// tail copies the lines of etcd's log file to the log of the daemon.
type tail struct {
	path  string
	max   int64
	log   zerolog.Logger
	least int // lines whose level has a lower rank are not copied

	removed  func()                 // called when etcd says that its member was removed
	rejected func(from, why string) // called when it rejects a client
	denied   func(user string)      // called when it denies a write

	mu      sync.Mutex
	offset  int64 // read up to here
	run     int64 // where the output of this run begins
	partial []byte
	repeats repeats
}

// newTail starts at the end of the file: an earlier daemon has logged what is before it.
func newTail(path string, log zerolog.Logger) *tail {
	t := &tail{path: path, max: logMax, log: log}
	if info, err := os.Stat(path); err == nil {
		t.offset = info.Size()
	}
	return t
}

// follow copies new lines until closed is closed.
func (t *tail) follow(closed <-chan struct{}) {
	tick := time.NewTicker(tailPause)
	defer tick.Stop()
	for {
		select {
		case <-closed:
			return
		case <-tick.C:
			t.drain()
		}
	}
}

// beginRun opens the log file for a new process. In append mode the file can be truncated while etcd runs: the kernel seeks to the end before each
// write (open(2)), so there is no hole.
func (t *tail) beginRun() (*os.File, error) {
	t.drain()
	t.mu.Lock()
	defer t.mu.Unlock()
	f, err := os.OpenFile(t.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	t.run = t.offset
	return f, nil
}

// resumeRun sets where the output of an adopted process begins, unless the file was truncated since.
func (t *tail) resumeRun(offset int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if offset <= t.offset {
		t.run = offset
	}
}

func (t *tail) runStart() int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.run
}

// drain copies all new lines.
func (t *tail) drain() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.repeats.sum(t.log, time.Now())
	info, err := os.Stat(t.path)
	if err != nil || info.Size() == t.offset {
		return // not written yet, or deleted, or nothing is new
	}
	if info.Size() < t.offset { // another program has truncated it
		t.offset, t.run, t.partial = 0, 0, nil
	}
	f, err := os.Open(t.path)
	if err != nil {
		return
	}
	defer f.Close()
	n, _ := io.Copy((*lines)(t), io.NewSectionReader(f, t.offset, 1<<62))
	t.offset += n
	if t.offset > t.max {
		t.truncate()
	}
}

// truncate empties the file. A line that etcd writes between the last read and here is lost, and only missing in the log.
func (t *tail) truncate() {
	if err := os.Truncate(t.path, 0); err != nil {
		t.log.Warn().Err(err).Msg("cannot truncate etcd.log")
		return
	}
	t.offset, t.run = 0, 0
}

// lastOutput reads the output of this run, or the last part of it if it is long.
func (t *tail) lastOutput() output {
	t.mu.Lock()
	defer t.mu.Unlock()
	f, err := os.Open(t.path)
	if err != nil {
		return output{}
	}
	defer f.Close()
	from := max(t.run, t.offset-outputMax)
	text, _ := io.ReadAll(io.NewSectionReader(f, from, outputMax))
	return parseOutput(string(text))
}

// lines makes a tail an io.Writer for what was read from the file.
type lines tail

func (l *lines) Write(p []byte) (int, error) {
	rest := append(l.partial, p...)
	for {
		line, after, found := bytes.Cut(rest, []byte("\n"))
		if !found {
			break
		}
		l.logLine(line)
		rest = after
	}
	if len(rest) > lineMax {
		l.logLine(rest)
		rest = nil
	}
	l.partial = bytes.Clone(rest)
	return len(p), nil
}

// startupNotices are warnings of every start that need no action, and would bury the real ones
// (embed/config.go Validate, auth/store.go NewTokenProvider). etcd prints the first also without TLS,
// where it does not apply. With TLS, status has a note about the ports.
var startupNotices = []string{
	"Running http and grpc server on single port. This is not recommended for production.",
	"simple token is not cryptographically signed",
}

// logLine logs one line of etcd at the level that etcd gave it.
func (l *lines) logLine(line []byte) {
	if len(bytes.TrimSpace(line)) == 0 {
		return
	}
	if l.removed != nil && removed().Match(line) {
		l.removed()
	}
	var fields map[string]any
	if json.Unmarshal(asJSON(line), &fields) != nil {
		if level := levelOfText(line); l.repeats.passes(level, string(line)) {
			l.log.WithLevel(level).Msg(string(line))
		}
		return
	}
	level, _ := fields["level"].(string)
	msg, _ := fields["msg"].(string)
	if from, why := rejectionIn(msg, fields); why != "" && l.rejected != nil {
		l.rejected(from, why)
	}
	if user := denialIn(msg, fields); user != "" && l.denied != nil {
		l.denied(user)
	}
	r := rank(level)
	if slices.Contains(startupNotices, msg) {
		level = "info"
	}
	if 0 <= r && r < l.least || !l.repeats.passes(levelOf(level), msg) {
		return
	}
	for _, known := range []string{"level", "msg", "ts", "stacktrace"} {
		delete(fields, known)
	}
	l.log.WithLevel(levelOf(level)).Fields(fields).Msg(msg)
}

func levelOf(zap string) zerolog.Level {
	switch zap {
	case "debug":
		return zerolog.DebugLevel
	case "warn":
		return zerolog.WarnLevel
	case "error", "dpanic", "panic", "fatal": // the daemon itself does not end with etcd
		return zerolog.ErrorLevel
	default:
		return zerolog.InfoLevel
	}
}

// levelOfText returns the level of "2016-05-09 11:15:23.143 I | etcdserver: ready", the format up to 3.3 (pkg capnslog formatters.go). Lines of
// another format belong to the usage text or a panic.
func levelOfText(line []byte) zerolog.Level {
	head, _, found := bytes.Cut(line, []byte(" | "))
	if !found || len(head) == 0 {
		return zerolog.WarnLevel
	}
	switch head[len(head)-1] {
	case 'D', 'T':
		return zerolog.DebugLevel
	case 'I', 'N':
		return zerolog.InfoLevel
	case 'E', 'C':
		return zerolog.ErrorLevel
	default:
		return zerolog.WarnLevel
	}
}
