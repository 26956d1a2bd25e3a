package states

// reportWarning reports the announcement of AWS. It is no reason to abandon a launch, because AWS may announce the same
// for the next instance.
func (t *turn) reportWarning(v *verdict) {
	if t.Ending.Warned != "" {
		v.advise(InstanceWarned, "AWS has announced maintenance or interruption of this instance: "+t.Ending.Warned, Remedy{Replace, t.Self.ID})
	}
}
