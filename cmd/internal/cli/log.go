package cli

import (
	"io"
	"os"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/term"
)

// logTime is RFC 3339 with milliseconds. The number of digits is constant, so that lines sort as
// text.
const logTime = "2006-01-02T15:04:05.000Z07:00"

// NewLogger returns a logger that writes JSON, or readable lines with the format console. The
// format auto is console on a terminal. Times are in UTC, because operators compare the logs of
// several instances. The copies always get JSON.
func NewLogger(format, level string, out io.Writer, copies ...io.Writer) zerolog.Logger {
	file, isFile := out.(*os.File)
	terminal := isFile && term.IsTerminal(int(file.Fd()))
	if format == "console" || format == "auto" && terminal {
		out = zerolog.ConsoleWriter{Out: out, NoColor: !terminal, TimeFormat: logTime, TimeLocation: time.UTC}
	}
	atLeast, err := zerolog.ParseLevel(level)
	if err != nil || level == "" {
		atLeast = zerolog.InfoLevel
	}
	// A hook, because the format of zerolog's own timestamp is a global of the process.
	return zerolog.New(zerolog.MultiLevelWriter(append(copies, out)...)).Level(atLeast).Hook(zerolog.HookFunc(func(e *zerolog.Event, _ zerolog.Level, _ string) {
		e.Str(zerolog.TimestampFieldName, time.Now().UTC().Format(logTime))
	}))
}
