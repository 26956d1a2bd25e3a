package states

import (
	"cmp"
	"slices"
	"time"
)

// departure is what the daemon of a terminating instance has seen and done.
type departure struct {
	lastViableAt        time.Time // when it last found that the quorum may return
	hasRequestedRemoval bool      // of the local member
}

func (d *departure) advance(now time.Time, isViable bool, commands []Command) {
	if isViable {
		d.lastViableAt = now
	}
	d.hasRequestedRemoval = d.hasRequestedRemoval || slices.ContainsFunc(commands, func(c Command) bool {
		remove, is := c.(RemoveMember)
		return is && remove.IsLeaving
	})
}

// withdrawal is the progress of a leaving member's removal from DNS.
type withdrawal struct {
	began         time.Time // since when only DNS and the claim delay the removal
	absent        streak    // the record is known to lack its address
	wasPublished  bool      // the record was read with its address since the termination began
	lastFailureAt time.Time // of a request that reads or changes the hosted zone
}

func (w *withdrawal) advance(o *Observation, isAbsent bool) {
	w.began = cmp.Or(w.began, o.Now)
	w.absent.advance(o.Now, isAbsent)
	for i := range o.Failures {
		if f := &o.Failures[i]; f.Code == ZoneFailing || f.What == PublishDNSFailure {
			w.lastFailureAt = later(w.lastFailureAt, f.At)
		}
	}
}

// interrupt restarts the patience with Route53, because this turn does not try it.
func (w *withdrawal) interrupt(now time.Time) {
	if !w.began.IsZero() {
		w.began = now
	}
}

// publishTimeout is how long a launch or a termination waits for Route53. It may reject changes for
// hours, and the group must not be blocked for that long.
const publishTimeout = time.Hour

// deadline returns when a member leaves although DNS may name it. Route53 keeps serving its records
// while its API fails, so each failure restarts the wait, for up to [publishTimeout].
func (w *withdrawal) deadline(lifetime time.Duration) time.Time {
	outage := later(w.began, w.lastFailureAt).Sub(w.began)
	return w.began.Add(min(outage, publishTimeout) + lifetime + time.Minute)
}
