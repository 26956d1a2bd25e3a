package check

import "time"

// part is an object of a folder: a snapshot of one revision, or the events of some.
type part struct {
	name        string
	first, last int64
	isSnapshot  bool
	at          time.Duration // when it was stored
}

// intact returns the newest revision that could be restored at a moment, from objects that no fault
// has damaged since.
func (c *Checker) intact(f *folder, moment time.Duration) int64 {
	whole, base := f.at(moment), int64(0)
	if !c.isDamaged(f) {
		return whole
	}
	for _, p := range f.parts {
		if _, damaged := c.world.History.Damaged[p.name]; p.isSnapshot && !damaged && p.at <= moment {
			base = max(base, p.last)
		}
	}
	if base == 0 || base+1 < f.since { // only later snapshots bridge a gap
		return min(whole, base)
	}
	reached := base // a damaged snapshot can be the only object with the last revisions
	for _, p := range f.parts {
		if !p.isSnapshot && p.at <= moment {
			reached = max(reached, p.last)
		}
		if _, damaged := c.world.History.Damaged[p.name]; damaged && !p.isSnapshot && p.last > base {
			whole = min(whole, max(base, p.first-1))
		}
	}
	return min(whole, reached)
}

// isDamaged reports whether a fault has damaged an object of a folder, which may be nil.
func (c *Checker) isDamaged(f *folder) bool {
	for i := 0; f != nil && len(c.world.History.Damaged) > 0 && i < len(f.parts); i++ {
		if _, damaged := c.world.History.Damaged[f.parts[i].name]; damaged {
			return true
		}
	}
	return false
}
