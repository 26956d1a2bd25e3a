package status

import (
	"fmt"
	"slices"

	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// zoneNotice names an availability zone whose failure would take the quorum. That is no problem of
// the survey: scripts wait for a healthy cluster and update needs one, while a zone can lack capacity
// for hours.
func (v *Survey) zoneNotice() string {
	runbook := docs.Pages + "reports.md#" + string(states.VotersShareZone)
	for _, s := range v.Statuses() {
		if i := slices.IndexFunc(s.Reports, func(r states.Report) bool { return r.Code == states.VotersShareZone }); i >= 0 {
			text := s.Reports[i].String() + "."
			if remedy := v.remedyOf(s.Reports[i]); remedy != nil {
				text += " Replace " + remedy.Instance + ":"
			}
			return text + " " + runbook
		}
	}
	var zones []string
	for i := range v.Members {
		if m := &v.Members[i]; m.Role != Learner {
			zones = append(zones, m.Zone)
		}
	}
	if zone, n := states.CrowdedZone(zones); n > 0 && len(v.found) == 0 && len(zones) == v.Here.Group.Desired {
		return fmt.Sprintf("%d of %d voters are in %s, so the failure of that availability zone would cause a loss of quorum: %s", n, len(zones), zone, runbook)
	}
	return ""
}
