package states

// resumesAt is the share of its limit, in percent, at which a stopped application may write again.
const resumesAt = 90

// limitApplications stops the writes of an application that is larger than an operator permits.
func (t *turn) limitApplications(v *verdict) {
	if !t.knowsAccess() {
		return
	}
	for _, app := range t.Access.Applications {
		isMeasured := !app.SizeAt.IsZero()
		stops := !app.IsStopped && app.MaxSize > 0 && isMeasured && app.Size > app.MaxSize
		resumes := app.IsStopped && (app.MaxSize == 0 || (isMeasured && percent(app.Size, app.MaxSize) < resumesAt))
		if (stops || resumes) && t.mayChangeAccess() && !hasCommand[LimitApplication](v.commands) {
			v.commands = append(v.commands, LimitApplication{Revision: t.Access.Revision, Name: app.Name, Stops: stops})
		}
		if app.IsStopped && !resumes {
			v.report(ApplicationStopped, "the application "+app.Name+" has exceeded its size limit, and cannot write: delete some of its keys, or raise the limit with admit --max-size")
		}
	}
}

// reportGrowth reports a database that will be full within minutes.
func (t *turn) reportGrowth(v *verdict) {
	t.growth.advance(t.Now, &t.Local().Database, compactPause)
	if t.Now.Sub(t.growth.fastAt) >= fillingLasts || t.Local().Alarm == noSpace {
		return
	}
	atMost(&v.needs.Writes, growthStep)
	text := "the database is filling so fast that it can be full within minutes"
	if name := t.largest(func(a Application) int64 { return a.Written }); name != "" {
		text += "; " + name + " writes the most"
	}
	v.report(DatabaseFilling, text)
}
