package states

// recordVolumes has the archive note which volumes may have this member's data. EC2 shows that only
// while the instance runs, and the volumes may be the last copy of writes after its termination.
func (t *turn) recordVolumes(v *verdict) {
	self, _ := t.Group.Instance(t.Self.ID)
	if !t.Archive.Configured || t.Disk.State != DiskMember || t.Disk.Cluster == 0 || self.Volumes == "" {
		return
	}
	c := RecordVolumes{Cluster: t.Disk.Cluster, Instance: self.ID, AvailabilityZone: self.AvailabilityZone, Volumes: self.Volumes}
	if c != t.RecordedVolumes {
		v.commands = append(v.commands, c)
	}
}
