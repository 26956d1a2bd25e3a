package ui

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/pflag"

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
