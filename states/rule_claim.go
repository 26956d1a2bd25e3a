package states

// readClaim lets the members of a replaced cluster learn that from the claim. Its leader reads the
// claim at all times, and stops first. The others read it while they have no leader, or their server
// keeps ending.
func (t *turn) readClaim(v *verdict) {
	switch {
	case t.Claim.Store == ClaimNowhere || t.Process.Running != Yes && t.Process.Exits < failedStarts:
	case t.State == LeadingHousekeeping && t.Archive.Configured: // only an archived cluster can be replaced while it has a leader
		atMost(&v.needs.Zone, restZone/2)
	case t.Local().Leader == 0:
		atMost(&v.needs.Zone, slow)
	}
}
