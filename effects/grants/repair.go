package grants

// Repair adds all that a leader does without an operator. Each step completes what an operator has
// begun, or what the archive proves.
func (p *Plan) Repair(archived Records) {
	p.Import()
	p.Repeat(archived)
	p.FinishDismissals()
	for _, app := range p.After.Applications() {
		p.followUser(app.Name)
	}
}
