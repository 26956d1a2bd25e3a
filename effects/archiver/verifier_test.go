package archiver

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// results is a store that has only the last verification.
type results struct {
	archive.Store
	last time.Time
	err  error
}

func (r *results) List(context.Context, string, string, string) ([]archive.Object, error) {
	return []archive.Object{{Name: "verified/last.json"}}, r.err
}

func (*results) IsSequential() bool { return true }

func (r *results) Get(context.Context, string) (io.ReadCloser, error) {
	return io.NopCloser(strings.NewReader(`{"time": "` + r.last.Format(time.RFC3339) + `"}`)), nil
}

// failingVerifier is a verifier whose verifications fail.
type failingVerifier struct {
	*Verifier
	bench *bench
	store *results
}

func newFailingVerifier() failingVerifier {
	b := &bench{now: time.Unix(1e9, 0)}
	store := &results{last: b.now.Add(-6 * time.Hour)}
	p := b.ports()
	p.Store = store
	p.Verify = func(context.Context, string) error { return errors.New("not enough space") }
	return failingVerifier{NewVerifier(p), b, store}
}

// later returns the facts after the result was read again.
func (f failingVerifier) later() states.Verification {
	f.bench.now = f.bench.now.Add(laterReread)
	f.Verification(7)
	f.bench.run()
	return f.Verification(7)
}

func TestVerifier_KnowsSinceWhenItFailsUntilAnyInstanceSucceeds(t *testing.T) {
	f := newFailingVerifier()
	f.later()
	first := f.bench.now
	for range 3 {
		f.StartVerification(7, "")
		f.bench.run()
		attempt := f.bench.now
		if got := f.later(); !got.FailingSince.Equal(first) || !got.Failed.Equal(attempt) {
			t.Errorf("facts = %+v, want failures from %s to %s", got, first, attempt)
		}
	}
	f.store.last = f.bench.now
	if got := f.later(); !got.FailingSince.IsZero() || got.Error != "" {
		t.Errorf("after the success of another instance, facts = %+v, want no failure", got)
	}
}

// No verification starts until the last result is known.
func TestVerifier_FailsWhileLastResultIsUnreadable(t *testing.T) {
	for name, next := range map[string]error{"it is read": nil, "there is no archive yet": archive.ErrNotFound} {
		t.Run(name, func(t *testing.T) {
			f := newFailingVerifier()
			f.store.err = errors.New("AccessDenied")
			f.later()
			if got := f.later(); got.Failed.Sub(got.FailingSince) != laterReread || !strings.Contains(got.Error, "AccessDenied") {
				t.Errorf("facts = %+v, want two failures", got)
			}
			f.store.err = next
			if got := f.later(); !got.Failed.IsZero() || !got.FailingSince.IsZero() {
				t.Errorf("facts = %+v, want no failure", got)
			}
		})
	}
}
