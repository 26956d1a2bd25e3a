package states

import "time"

const (
	// reportFailureAfter is how long something must keep failing before it is reported, because single AWS calls fail
	// now and then.
	reportFailureAfter = 5 * time.Second
	// staleFailure is the maximum age of a reported failure. A request that is no longer needed is not repeated, and
	// its last error means nothing. It is longer than the pause between two attempts.
	staleFailure = 2 * time.Minute
)

// reportFailures reports why requests and commands fail: a missing hosted zone, a missing permission, a rejected
// certificate.
func (t *turn) reportFailures(v *verdict) {
	for i := range t.Failures {
		if t.Failures[i].Code == TagInvalid { // a follower reads the tags only every few minutes
			atMost(&v.needs.Group, recheck)
		}
		f := &t.Failures[i]
		if !f.IsTransient && f.At.Sub(f.Since) >= reportFailureAfter && t.Now.Sub(f.At) < staleFailure {
			v.report(f.Code, f.What+": "+f.Error)
		}
	}
}
