package states

import (
	"cmp"
	"fmt"
	"time"
)

// checkLosses has a restored cluster find out whether it may lack acknowledged writes. The instance
// that has restored it begins before its server does, so that the result is known when clients
// arrive. The claim keeps the restore until a leader has the result, so no crash skips the check.
func (t *turn) checkLosses(v *verdict) {
	leads := t.State == LeadingHousekeeping && t.claimIsOurs()
	if (!t.isRestorer() && !leads) || t.hasCheckedLosses() {
		return
	}
	if t.isRestorer() && t.Archive.Restoring != "" { // the proof needs the revision, which is known only at the end
		return
	}
	switch c, check := t.dueLossCheck(), &t.Aside.LossCheck; {
	case !check.Covers(&c):
		v.commands = append(v.commands, c)
	case leads && (check.Error != "" || t.Now.Sub(check.Started) > 2*medium):
		text := "writes from before the restore may be missing, and the archive is not checked yet: "
		v.advise(WritesMissing, text+cmp.Or(check.Error, "the check is still running"), Remedy{Action: Correct})
	}
}

// reportLosses reports each possible loss until an operator has compared or dismissed it.
func (t *turn) reportLosses(v *verdict) {
	if t.State != LeadingHousekeeping && !t.Local().leads() { // a leaving member can lead for hours
		return
	}
	for _, loss := range t.Aside.Losses {
		v.report(WritesMissing, fmt.Sprintf("writes %s may be missing: run etcd-appliance kept diff %s; "+
			"to bring them back, run etcd-appliance kept restore %[2]s", loss.window(), loss.Name))
	}
}

func (l *Loss) window() string {
	from, until := l.From.UTC().Format(time.DateTime), l.Until.UTC().Format(time.DateTime)
	switch {
	case l.Until.IsZero():
		return "from before the last restore"
	case l.From.IsZero():
		return "before " + until + " UTC"
	}
	return "between " + from + " and " + until + " UTC"
}
