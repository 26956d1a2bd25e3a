package states

// reportKept reports such data until an operator has deleted it.
func (t *turn) reportKept(v *verdict) {
	if t.Disk.Kept != "" {
		v.report(DataKept, "kept/"+t.Disk.Kept+" may have writes that the cluster lacks: compare them, and delete it")
	}
}
