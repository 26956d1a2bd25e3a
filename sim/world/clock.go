package world

import (
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Clock is the clock of an instance, which can be wrong.
type Clock struct {
	Offset time.Duration // seen by daemons that start from now on: a running one also has a monotonic clock (time.Time)
	rate   float64       // seconds that it gains in a second
	since  time.Duration // when this rate began
	gained time.Duration // before that

	worstOffset, worstGain time.Duration // the largest so far, in either direction
}

// SetRate makes the clock gain so many seconds in a second from now on.
func (c *Clock) SetRate(rate float64, now time.Duration) {
	c.gained = c.gain(now)
	c.worstGain = max(c.worstGain, c.gained.Abs())
	c.rate = rate
	c.since = now
}

// Drifts reports whether the clock runs too fast or too slow.
func (c *Clock) Drifts() bool { return c.rate != 0 }

// WorstError returns the most by which the clock has ever been wrong for a daemon.
func (c *Clock) WorstError(now time.Duration) time.Duration {
	return c.worstOffset + max(c.worstGain, c.gain(now).Abs())
}

// Elapsed returns the time since the start of the run, as a monotonic clock here has measured it.
func (c *Clock) Elapsed(now time.Duration) time.Duration { return now + c.gain(now) }

func (c *Clock) gain(now time.Duration) time.Duration {
	return c.gained + time.Duration(c.rate*float64(now-c.since))
}

// now returns the time function of a daemon that starts now.
func (c *Clock) now(w *World) func() time.Time {
	offset := c.Offset
	c.worstOffset = max(c.worstOffset, offset.Abs())
	return func() time.Time {
		if c.rate == 0 && offset == 0 && c.gained == 0 {
			return w.Time()
		}
		return w.Time().Add(offset + c.gain(w.Now))
	}
}

// clockedProcess reports the times of a server by the daemon's clock, as the supervisor does.
type clockedProcess struct {
	effects.Process
	now             func() time.Time
	real            func() time.Time
	started, exited stamp
}

// stamp is a moment in both clocks. It is converted once, because later drift does not change the past.
type stamp struct{ real, own time.Time }

func (c *clockedProcess) convert(s *stamp, t time.Time) time.Time {
	if t.IsZero() {
		return t
	}
	if !t.Equal(s.real) {
		*s = stamp{t, t.Add(c.now().Sub(c.real()))}
	}
	return s.own
}

func (c *clockedProcess) Inspect() states.Process {
	p := c.Process.Inspect()
	p.Started, p.Exited = c.convert(&c.started, p.Started), c.convert(&c.exited, p.Exited)
	return p
}

// Start notes the time at once, as the supervisor does: the daemon may be paused before it looks.
func (c *clockedProcess) Start(s states.StartEtcd) error {
	err := c.Process.Start(s)
	c.Inspect()
	return err
}
