package states

// CrowdedZone returns the availability zone in which several voters are so many that the others are
// no quorum, and their number. It gets the zone of each voter, and returns 0 if there is no such zone.
func CrowdedZone(zones []string) (crowded string, voters int) {
	for _, zone := range zones {
		n := 0
		for _, other := range zones {
			if other == zone {
				n++
			}
		}
		if zone != "" && n > max(1, voters) && len(zones)-n < Quorum(len(zones)) {
			crowded, voters = zone, n
		}
	}
	return crowded, voters
}
