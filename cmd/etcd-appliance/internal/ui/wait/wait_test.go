package wait

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestUntil_TimesOutOnlyWithoutProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		looks, stuck := 0, errors.New("i-a is stuck")
		err := Loop{Pause: time.Second, Timeout: 3 * time.Second}.Until(t.Context(), func(context.Context) (Progress, error) {
			looks++
			return Progress{Mark: fmt.Sprint(min(looks, 10)), Waiting: stuck}, nil
		})
		if !errors.Is(err, stuck) || looks != 14 {
			t.Errorf("got %v after %d looks, want the cause after 14", err, looks)
		}
	})
}

func TestFor_NamesWhatWasMissingAtTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		missing := errors.New("no leader")
		if err := For(ctx, time.Second, func() error { return missing }); !errors.Is(err, missing) || !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
		if err := For(ctx, time.Second, func() error { return nil }); err != nil {
			t.Errorf("a condition that holds after the end: %v", err)
		}
	})
}
