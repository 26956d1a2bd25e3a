package status

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/docs"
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
	for _, s := range v.Statuses() {
		i := slices.IndexFunc(s.Remedies, func(r Remedy) bool { return r.Report == report.Code })
		if i >= 0 && slices.Contains(s.Reports, report) {
			remedy := s.Remedies[i]
			if remedy.Action == states.Investigate && remedy.Instance == "" { // the daemon has logged what it reports
				remedy.Text = states.Remedy{Action: remedy.Action, Instance: s.Instance}.String()
			}
			return &remedy
		}
	}
	if report.Code == states.DaemonSilent { // the survey has found it
		_, remedies := splitRemedies([]states.Report{report})
		return &remedies[0]
	}
	return nil
}

// onInstance matches the end of a command in a remedy, and where that is to run.
var onInstance = regexp.MustCompile("` on (?:(i-[0-9a-z]+)|an instance)")

// Elsewhere returns the text for a reader who is on no instance.
func (r *Remedy) Elsewhere() string {
	return onInstance.ReplaceAllStringFunc(r.Text, func(match string) string {
		if id := onInstance.FindStringSubmatch(match)[1]; id != "" && r.Action != states.Recover { // that finds the newest data itself
			return " --instance " + id + "`"
		}
		return "`"
	})
}

// announceRecovery tells an operator that the remedy for a lost quorum is optional.
func (v *Survey) announceRecovery() {
	remedy := v.Verdict.Remedy
	for _, s := range v.Statuses() {
		if left := states.RecoversWithin(s.Why); left != "" && remedy != nil && remedy.Action == states.Recover {
			text := fmt.Sprintf("%s recovers the cluster automatically within %s. To do it now, run `etcd-appliance recover`.", s.Instance, left)
			v.Verdict.Remedy = &Remedy{remedy.Report, remedy.Action, s.Instance, text}
		}
	}
}

// adviceFor returns the runbook's section about a report. The runbook's cluster is named prod.
func (v *Survey) adviceFor(code states.Code) string {
	name := cli.Quote(cmp.Or(v.Here.Cluster, "CLUSTER"))
	return exampleCluster.ReplaceAllStringFunc(docs.Report(string(code)), func(line string) string { return strings.TrimSuffix(line, "prod") + name })
}

var exampleCluster = regexp.MustCompile(`etcd-appliance [a-z -]* prod\b`)
