package grants

// Repair adds all that a leader does without an operator. Each step completes what an operator has
// begun, or what the archive proves.
func (p *Plan) Repair(archived Records) {
	p.Import()
	p.Repeat(archived)
	p.FinishDismissals()
	for _, app := range p.After.Applications() {
		if app.IsStopped { // the records of a stop precede its changes
			p.Stop(app.Name)
		}
		p.followUser(app.Name)
	}
}
