package status

import (
	"slices"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// Remedy is what to do about a report.
type Remedy struct {
	Report   states.Code   `json:"report"`
	Action   states.Action `json:"action"`
	Instance string        `json:"instance,omitempty"` // that it concerns
	Text     string        `json:"text"`
}

// splitRemedies separates reports from their remedies. In JSON a report is only a text, so a local
// report with its remedy would not equal the same report from another daemon.
func splitRemedies(all []states.Report) (reports []states.Report, remedies []Remedy) {
	reports = []states.Report{}
	for _, r := range all {
		reports = append(reports, states.Report{Code: r.Code, Text: r.Text})
		remedy := r.Remedy()
		if one := (Remedy{r.Code, remedy.Action, remedy.Instance, remedy.String()}); one.Action != "" && !slices.Contains(remedies, one) {
			remedies = append(remedies, one)
		}
	}
	return reports, remedies
}

// remedyOf returns the remedy that the daemon with a report names; nil if none does.
func (v *Survey) remedyOf(report states.Report) *Remedy {
	for _, s := range v.statuses() {
		i := slices.IndexFunc(s.Remedies, func(r Remedy) bool { return r.Report == report.Code })
		if i >= 0 && slices.Contains(s.Reports, report) {
			return &s.Remedies[i]
		}
	}
	if report.Code == states.DaemonSilent { // the survey has found it
		_, remedies := splitRemedies([]states.Report{report})
		return &remedies[0]
	}
	return nil
}
