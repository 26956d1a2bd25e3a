package states

import "slices"

// Served reports whether any member serves clients. It is Unknown if the members that this instance
// cannot reach may serve: a partition and their failure look the same from here.
func (o *Observation) Served() Fact {
	s := &o.Service
	switch {
	case s.Here, s.Elsewhere(), s.Unserved.IsZero() && o.Local().Serves():
		return Yes
	case s.Unserved.IsZero():
		return Unknown
	}
	listed := o.Cluster.Listed()
	claimed := make([]Member, len(o.Claim.Record.Members)) // the member list can be outdated
	for i, m := range o.Claim.Record.Members {
		claimed[i] = Member{Name: m.ID, Address: m.Address}
	}
	if len(listed)+len(claimed) == 0 || o.mayServe(listed) || o.mayServe(claimed) {
		return Unknown
	}
	return No
}

// QuorumSeenBy returns an instance whose daemon reaches a quorum while this one does not, if there is one.
func (o *Observation) QuorumSeenBy() string {
	if o.Service.Unserved.IsZero() || o.Holders.At.Before(o.Service.Unserved.Add(slow)) || !o.hasDiskReports() {
		return "" // the others may notice a lost quorum a moment later
	}
	return o.Holders.SeesQuorum
}

// mayServe reports whether the voters that are not known to be out of service are a quorum. While
// the claim cannot be read, one is enough: it may have recovered the cluster, which only the claim shows.
func (o *Observation) mayServe(members []Member) bool {
	mayRun := func(v Voter) bool {
		m := &members[slices.IndexFunc(members, func(m Member) bool { return m.Key() == v.Instance })]
		return m.Address != o.Self.Address && !o.Group.IsDown(m) && !slices.Contains(o.Service.Others, Probe{m.Address, No})
	}
	claimIsHidden := o.zoneKeepsFailing() || o.Group.Detached && o.Claim.Known != Yes // the group names the cluster
	voters := votersIn(members)
	return voters.IsQuorum(mayRun) || claimIsHidden && slices.ContainsFunc(voters, mayRun)
}

// zoneKeepsFailing reports whether the hosted zone and the claim have not been readable for some time.
func (o *Observation) zoneKeepsFailing() bool {
	return slices.ContainsFunc(o.Failures, func(f Failure) bool { return f.Code == ZoneFailing && f.At.Sub(f.Since) >= slow })
}

// HasFormed reports whether a cluster of this name is known to have served, so that clients may wait for it.
func (o *Observation) HasFormed() bool {
	if r := &o.Claim.Record; o.Disk.Joined || r.State == ClaimFormed || len(r.Replaced) > 0 || r.restores() {
		return true
	}
	return anyStarted(o.Cluster.Listed()) || slices.ContainsFunc(o.Peers, func(p Peer) bool { return p.Served })
}

// Restorer returns the instance that restores the cluster, until this one is a voter of the
// restored cluster and no approval is pending. It is empty if there is none.
func (o *Observation) Restorer() string {
	r := &o.Claim.Record
	hasJoined := o.Disk.Joined && !r.replaces(o.Disk.Cluster)
	isUnderWay := r.Restore.Review || r.restores() && !hasJoined
	if !isUnderWay || len(r.Members) == 0 || o.Group.Terminated(r.Members[0].ID) == Yes {
		return ""
	}
	return r.Members[0].ID
}

// ActiveRestorer is [Observation.Restorer], unless that host has fallen silent. A wait for it may never end.
func (o *Observation) ActiveRestorer() string {
	if on := o.Restorer(); o.silentFor(on) < reportAfter {
		return on
	}
	return ""
}
