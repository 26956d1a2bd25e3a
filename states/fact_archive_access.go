package states

import "time"

// ArchiveAccess is whether this instance can make the requests that archiving needs. It is only
// probed while [Observation.ProbesArchive], and zero otherwise.
type ArchiveAccess struct {
	Works Fact      // the result of the last probe
	At    time.Time // when that ended
	Since time.Time // when the first of the consecutive probes with that result ended
}

// The pace of the probes.
const (
	ProbeTimeout = 5 * time.Second
	ProbePause   = 3 * time.Second
	// ProbeReadEvery is the time between two readings of the leases, while a daemon probes.
	ProbeReadEvery = 2 * time.Second
)

// probeAfter is by how much the archive must be later than its interval before the leader probes it.
const probeAfter = 10 * time.Second

// ProbesArchive reports whether this daemon is to find out if it can archive: its writer is behind,
// or the leader's has shown that it cannot.
func (o *Observation) ProbesArchive() bool {
	a := &o.Archive
	if o.Local().leads() {
		// An election restarts the writer, which takes as long as its last request hangs.
		return (!a.Started.IsZero() && a.behind(o.Now) > a.Interval+probeAfter) || o.ArchiveAccess.Works == No
	}
	return a.Configured && o.leaderIsCutOff()
}

// CannotArchive reports whether this member leads, and has just failed to reach the archive. A writer
// is also behind during a large snapshot, which another leader would only begin again.
func (o *Observation) CannotArchive() bool {
	a := &o.ArchiveAccess
	return o.Local().leads() && a.Works == No && o.Now.Sub(a.At) <= ProbePause
}

func (o *Observation) leaderIsCutOff() bool {
	p := &o.DaemonLeases
	return p.CutOff.Member != 0 && p.CutOff.Member == o.Local().Leader && o.Now.Sub(p.At) <= 2*RenewEvery
}
