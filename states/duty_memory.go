package states

// remember advances the memory that several rules read, from the facts and the complete verdict.
func (t *turn) remember(v *verdict) {
	t.server.advance(t.Observation, v.commands, v.isExpelled)
	t.restore.advance(t.Observation, v.commands)
	t.departure.advance(t.Now, t.Ending.Terminating == Yes && !t.quorumTerminated(), v.commands)
	t.release.advance(t.State, v.commands)
}
