package ui

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
)

// UTC formats a time as --at accepts it.
func UTC(t time.Time) string { return t.UTC().Format(time.DateTime) }

// Ago formats the age of data.
func Ago(t time.Time) string { return max(0, time.Since(t)).Round(time.Second).String() + " ago" }

// PastTime is the value of a flag that takes a time in the past.
type PastTime struct {
	time.Time
	text string
}

// Add adds the flag. byDefault is a relative time, or empty.
func (m *PastTime) Add(flags *pflag.FlagSet, name, byDefault string) {
	if byDefault != "" {
		_ = m.Set(byDefault) // a test runs every command
	}
	flags.Var(m, name, "time in UTC, such as '2026-12-17 10:32', or how long ago, such as 90m")
}

// IsRelative reports whether the text means another time on another day.
func (m *PastTime) IsRelative() bool {
	later, err := config.ParsePastTime(m.text, time.Now().AddDate(0, 0, 2))
	return m.text != "" && err == nil && !later.Equal(m.Time)
}

// IsNow reports whether the text means the present, as "now" and "0s" do.
func (m *PastTime) IsNow() bool {
	now := time.Now()
	t, err := config.ParsePastTime(m.text, now)
	return m.text != "" && err == nil && t.Equal(now)
}

// String implements [pflag.Value]. It returns the time as it was typed.
func (m *PastTime) String() string { return m.text }

// Type implements [pflag.Value].
func (m *PastTime) Type() string { return "TIME" }

// Set implements [pflag.Value].
func (m *PastTime) Set(text string) (err error) {
	m.text = text
	if m.Time, err = config.ParsePastTime(text, time.Now()); err != nil {
		return fmt.Errorf("it %w", err)
	}
	return nil
}

// CheckUntil refuses an end before the start, which has this flag. Both include their whole second.
func CheckUntil(flag string, start, until time.Time) error {
	if until.IsZero() || until.Unix() >= start.Unix() {
		return nil
	}
	return cli.WithHint(fmt.Errorf("--until (%s UTC) is before --%s (%s UTC)", UTC(until), flag, UTC(start)),
		"--"+flag+" is the time of the first change, and --until that of the last")
}

// Repeated is the value of a flag that can be repeated. A key can contain commas.
type Repeated []string

// String implements [pflag.Value].
func (s *Repeated) String() string { return strings.Join(*s, " ") }

// GetSlice returns each value, as [pflag.SliceValue] does.
func (s *Repeated) GetSlice() []string { return *s }

// Type implements [pflag.Value].
func (s *Repeated) Type() string { return "string" }

// Set implements [pflag.Value].
func (s *Repeated) Set(text string) error {
	*s = append(*s, text)
	return nil
}
