package ui

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestPace_BreaksSilenceButNotAPrompt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		terminal := &Terminal{Out: &out, Err: &out}
		ctx, stop := Pace(t.Context(), terminal, 10*time.Second)
		WaitsFor(ctx, "the stack")
		time.Sleep(9500 * time.Millisecond)
		terminal.Say("an event")
		time.Sleep(12 * time.Second)
		resume := Hush(ctx)
		time.Sleep(time.Minute)
		resume()
		stop()
		if got, want := out.String(), "an event\nwaiting for the stack (20s)\n"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
