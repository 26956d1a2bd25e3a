package states

import (
	"slices"
	"strings"
	"time"
)

// refused returns why a command must not be given for an observation; empty if it may. It is a second implementation of
// the rules: it uses only the facts, and checks each in its own, simple way.
func refused(o *Observation, s State, entered time.Time, c Command) string {
	switch c := c.(type) {
	case StartEtcd:
		return refusedStart(o, c)
	case StopEtcd:
		if c.IsThrashing {
			return unless(o.Process.Running == Yes && !o.Process.Thrashing.IsZero(), "no server thrashes")
		}
		return refusedStop(o, s)
	case SetAsideData:
		if !c.Keep && (replacedData(o) && !strings.HasSuffix(o.Claim.Record.Token, "-auto") || o.Disk.Swapped) {
			return "the data does not continue that of the cluster, and must be kept"
		}
		return unless(o.Process.Running != Yes && (o.Disk.State == DiskMember || o.Disk.State == DiskBroken), "no data, or a server is running")
	case BuildEarly:
		return unless(s == Discovering && o.Disk.State == DiskEmpty && o.Archive.Configured, "there is data, or no archive")
	case RestoreData:
		if c.Stage {
			return unless(o.Cluster.Known == No && c.Clusters[0] == o.Disk.Cluster, "there is a quorum, or other data")
		}
		r := &o.Claim.Record
		wanted := r.State == ClaimPending && r.Restore.Cluster != 0 && len(r.Members) == 1 && r.Members[0] == ClaimMember{o.Self.ID, o.Self.Address}
		return unless(wanted && s == Bootstrapping && o.Disk.State == DiskEmpty && o.Process.Running != Yes && o.Archive.Configured, "the claim does not say so, or there is data")
	case ReviewData:
		if c.CopyOnly {
			return unless(o.Ending.Terminating == Yes && o.Archive.Configured, "the instance stays, or there is no archive")
		}
		return unless(o.Cluster.Local.Serves() && o.Cluster.Known == Yes && o.Cluster.ID == o.Disk.Cluster, "not a voter: the old data may still be needed")
	case NoteEarlierData:
		return unless(s == LeadingHousekeeping && o.Archive.Running && c.Cluster == o.Cluster.ID, "it does not archive that cluster")
	case RecordVolumes:
		return unless(o.Archive.Configured && c.Cluster == o.Disk.Cluster && c.Instance == o.Self.ID, "no archive, or not this instance's data")
	case EndWatches, ConfirmEpoch, AnchorLocks, RecordCertificates, RepairAccess, LimitApplication, ArchiveRemovals:
		return refusedAccess(o, s, c)
	case RecordJoined:
		return unless(isVoter(o) || s == Leaving && o.Disk.Joined && o.Cluster.Known == Yes, "not a voter")
	case StartArchive:
		leads := s == LeadingHousekeeping || s == Leaving && o.Process.Running == Yes && o.Cluster.Local.Leader == o.Cluster.Local.MemberID
		return unless(o.Archive.Configured && !o.Archive.Running && leads, "not the leader, or it is running")
	case ShedClients:
		if o.Process.Stopping && slices.Contains(o.Claim.Record.Replaced, o.Disk.Cluster) {
			return unless(o.Process.Running == Yes, "no server runs")
		}
		return unless(o.Process.Running == Yes && !o.Service.Here && (o.Service.Leaderless || o.Service.Alone || o.Service.Elsewhere()), "it may only be under load")
	case AdmitClients:
		return unless(o.Shedding, "no clients are shed")
	case StopArchive:
		return unless(o.Archive.Running && s != LeadingHousekeeping, "the leader archives")
	case Compact:
		full := o.Cluster.Local.Alarm == "NOSPACE"
		isShort := func(d Database) bool {
			used := d.InUse
			if used == 0 {
				used = d.Size
			}
			return d.Quota > 0 && (used*10 >= d.Quota*9 || used*10 >= d.Quota*7 && (full || !o.Archive.Configured))
		}
		short := isShort(o.Cluster.Local.Database) || slices.ContainsFunc(o.Cluster.Members, func(m Member) bool { return isShort(m.Database) })
		return unless(s == LeadingHousekeeping && (c.Revision < o.Archive.Revision || short), "not the leader, or not archived")
	case CompareData:
		return unless(alarmedCorrupt(o) && !slices.ContainsFunc(o.Cluster.Members, func(m Member) bool { return !m.Learner && m.Health != Yes }), "no alarm, or a member is unhealthy")
	case CompareCopy:
		with, listed := o.Cluster.Member(c.With)
		return unless(s == Joining && listed && !with.Learner && with.ID != o.Cluster.Local.Leader, "not joining, or not compared with a follower")
	case CacheDatabase:
		return unless(s == Running && slices.ContainsFunc(o.Cluster.Members, func(m Member) bool { return m.Learner }), "not a follower, or no learner")
	case RaiseCorrupt:
		_, others := countData(o)
		return unless(others > 0 && o.Cluster.Local.Alarm != "CORRUPT", "no voter has other data, or the alarm is raised")
	case ConsultArchive:
		most, others := countData(o)
		return unless(alarmedCorrupt(o) && o.Archive.Configured && most <= others, "no alarm, no archive, or a majority agrees")
	case Defragment, Disarm:
		disarm, disarms := c.(Disarm)
		if other, _ := c.(Defragment); other.Member != 0 {
			m, listed := o.Cluster.Member(other.Member)
			isFull := listed && m.Health == Yes && !m.Learner && m.Database.Size*10 >= m.Database.Quota*9
			return unless(s == LeadingHousekeeping && o.Cluster.Local.Alarm == "NOSPACE" && isFull, "there is no alarm, or the member has room")
		}
		if disarm.Alarm == "CORRUPT" {
			right, wrong := countData(o)
			return unless(alarmedCorrupt(o) && (wrong == 0 || o.Cluster.Upgrade.Lock.Owner != "" && right > wrong), "members have different data")
		}
		full := func(m Member) bool {
			return m.Health == Yes && !m.Learner && m.ClientURL != "" && m.ID != o.Cluster.Local.MemberID && m.Database.Quota > 0 && m.Database.Size*10 >= m.Database.Quota*9
		}
		l, u := &o.Cluster.Local, &o.Upkeep
		counts := disarms && !u.CompactedAt.IsZero() && o.Now.Sub(u.DisarmedAt) >= u.DisarmedAt.Sub(u.CompactedAt) // repeated, ever more rarely
		return unless(l.Alarm == "NOSPACE" && l.Serves() && (s == LeadingHousekeeping && (counts || !slices.ContainsFunc(o.Cluster.Members, full)) || s == Running && !disarms),
			"there is no alarm, or the followers come first")
	case VerifyArchive:
		recent := !o.Verification.Time.IsZero() && o.Now.Sub(o.Verification.Time) < 6*time.Hour
		return unless(o.Verification.Known && !o.Verification.Running && !recent && o.Cluster.Local.Serves() && (s == Running || s == LeadingHousekeeping), "not a voter, or not due")
	case FinishArchive:
		isReplaced := slices.Contains(o.Claim.Record.Replaced, o.Disk.Cluster)
		ends := o.Ending.Terminating == Yes || o.Ending.Shutdown == Yes
		isIdle := o.Archive.Configured && !o.Archive.Running && o.Process.Running == No
		return unless(isIdle && (ends || (isReplaced && c.EventsOnly)), "the member goes on, or a writer runs")
	case RecordFinalState:
		self, _ := o.Group.Instance(o.Self.ID)
		isReplaced := slices.Contains(o.Claim.Record.Replaced, o.Disk.Cluster)
		ends := self.State == InstanceTerminated || (o.Ending.Terminating == Yes && o.Ending.Shutdown != Yes)
		hasFlushed := o.Process.Running == No && o.Process.Reason == ExitStopped && !o.Process.Killed
		return unless(hasFlushed && (ends || isReplaced), "its server may run again, or its database lacks writes")
	case CheckLosses:
		r := &o.Claim.Record
		return unless(o.Archive.Configured && len(r.Replaced) > 0 && len(c.Replaced) > 0, "no cluster is replaced")
	case CreateClaim, UpdateClaim:
		if c, update := c.(UpdateClaim); update && c.New.Restore.Kept {
			return refusedRecovery(o, s, c)
		}
		return refusedClaim(o, s, c)
	case HoldJoinLock:
		return unless(s == Joining, "not joining")
	case ReleaseJoinLock:
		return unless(s == Joining || s == Running || s == LeadingHousekeeping, "not allowed in this state") // deletes only a lock that this instance owns
	case UseKey:
		return unless(o.NewKey == c.Key && c.Key != "" && s != Leaving, "no new key")
	case UpdateMember:
		return unless(o.Cluster.Known == Yes && o.Process.Running == Yes && c.ID == o.Cluster.Local.MemberID && c.Address == o.Self.Address && c.Address != "",
			"not the URL at which the server of this instance listens")
	case AddMember:
		return refusedAdd(o, s, c)
	case PromoteMember:
		i := slices.IndexFunc(o.Cluster.Members, func(m Member) bool { return m.ID == c.ID })
		return unless(o.Cluster.Known == Yes && i >= 0 && o.Cluster.Members[i].Learner && o.Cluster.Local.MemberID == c.ID, "not the learner of this instance")
	case RemoveMember:
		return refusedRemoval(o, s, c)
	case MoveLeader:
		i := slices.IndexFunc(o.Cluster.Members, func(m Member) bool { return m.ID == c.To })
		d := &o.Cluster.Local.Database
		defragments := s == LeadingHousekeeping && o.Cluster.Local.Alarm == "NOSPACE" && d.Quota > 0 && d.Size*10 >= d.Quota*9
		mayGo := defragments || provenWrong(o, o.Cluster.Local.MemberID) || s == Leaving && o.Ending.Terminating == Yes || s == Upgrading && o.Cluster.Upgrade.Lock.Owner == o.Self.ID || refusedMove(o, s, c) == ""
		return unless(mayGo && c.To != o.Cluster.Local.MemberID && i >= 0 &&
			!o.Cluster.Members[i].Learner && o.Cluster.Members[i].Health == Yes, "target is not another healthy voter, or there is no reason")
	case PublishDNS:
		return refusedPublication(o, s, c)
	case EnableAuth:
		r := &o.Claim.Record
		return unless(s == LeadingHousekeeping && r.State == ClaimPending && r.Restore.Cluster == 0 && len(o.Cluster.History.Clusters) == 0, "not the leader of a new cluster")
	case RecordHistory:
		r := &o.Claim.Record
		ours := (r.State == ClaimFormed && r.ClusterID == o.Cluster.ID) || (r.State == ClaimPending && len(r.Members) > 0)
		return unless(s == LeadingHousekeeping && ours && endsWith(c.History, o.Cluster.ID) && !endsWith(o.Cluster.History, o.Cluster.ID) && c.History.Revision == o.Cluster.History.Revision, "not the leader, or the claim is that of another cluster")
	case RecordMigration:
		hasOld := slices.ContainsFunc(o.Cluster.Members, func(m Member) bool { return !m.Ours() })
		isTrue := c.Migration.Phase == MigrationJoined && hasOld || c.Migration.Phase == MigrationFinished && !hasOld && o.Cluster.Migration.Phase != ""
		return unless(s == LeadingHousekeeping && isTrue && c.Migration.Revision == o.Cluster.Migration.Revision, "not the leader, or the members say otherwise")
	case HoldUpgradeLock, ReleaseUpgradeLock, HaltUpgrade, StopForUpgrade, AdvanceLog:
		return refusedUpgrade(o, s, c)
	case HookHeartbeat:
		return unless(o.Group.Hook.Holds == c.Hook, "no such hook holds the instance")
	case CompleteHook:
		return refusedCompletion(o, s, c)
	case AbandonLaunch:
		in, _ := o.Group.Instance(c.ID)
		fails := s == LeadingHousekeeping && slices.ContainsFunc(o.Cluster.Members, func(m Member) bool { return m.Name == c.ID && m.Health == No })
		isStranger := !slices.ContainsFunc(o.Cluster.Members, func(m Member) bool { return m.Address == in.Address })
		fails = fails || (isStranger && refusedReplacement(o, s, ReplaceInstance(c)) == "")
		return unless(in.Launching && (in.State == InstanceTerminated || fails) && !in.OtherRegion, "the instance may serve, or no hook of this group holds it")
	case RebootInstances:
		for _, id := range c.IDs {
			if why := refusedReboot(o, id); why != "" {
				return why
			}
		}
		return unless(len(c.IDs) > 0, "no instance")
	case ReplaceInstance:
		return refusedReplacement(o, s, c)
	case AuthorizePeers:
		for _, address := range c.Addresses {
			of := func(in Instance) bool {
				return in.Address == address && in.OtherRegion && in.InGroup && in.State != InstanceStopped
			}
			if !o.Ingress.Configured || !slices.ContainsFunc(o.Group.Instances, of) {
				return "no instance that may join has that address"
			}
		}
		return ""
	case RevokePeers:
		return refusedRevocation(o, c)
	}
	return "this test does not know the command"
}

func alarmedCorrupt(o *Observation) bool {
	return o.Cluster.Local.Alarm == "CORRUPT" && o.Cluster.Local.Leader == o.Cluster.Local.MemberID
}

// countData returns how many voters have the most frequent data, and how many have other data or are not known.
func countData(o *Observation) (most, rest int) {
	for _, like := range o.Upkeep.Compared.Members {
		same, others := 0, 0
		for _, m := range o.Cluster.Members {
			if m.Learner {
				continue
			}
			others++
			for _, d := range o.Upkeep.Compared.Members {
				if d.ID == m.ID && d.Hash == like.Hash && d.Compacted == like.Compacted {
					same, others = same+1, others-1
				}
			}
		}
		if same > most {
			most, rest = same, others
		}
	}
	if most == 0 {
		rest = len(o.Cluster.Members)
	}
	return most, rest
}

// provenWrong requires a cluster in which all voters are healthy, and most have the same data as each other, and not as this member.
func provenWrong(o *Observation, id uint64) bool {
	right, wrong := countData(o)
	hashes := map[uint32]int{}
	own := uint32(0)
	for _, d := range o.Upkeep.Compared.Members {
		if slices.ContainsFunc(o.Cluster.Members, func(m Member) bool { return m.ID == d.ID && !m.Learner }) {
			hashes[d.Hash]++
		}
		if d.ID == id {
			own = d.Hash
		}
	}
	unhealthy := slices.ContainsFunc(o.Cluster.Members, func(m Member) bool { return !m.Learner && m.Health != Yes })
	return alarmedCorrupt(o) && !unhealthy && right > wrong && hashes[own] <= wrong && o.Cluster.Upgrade.Known == Yes && o.Cluster.Upgrade.Lock.Owner == ""
}

func unless(ok bool, why string) string {
	if ok {
		return ""
	}
	return why
}

func isVoter(o *Observation) bool {
	for _, m := range o.Cluster.Members {
		if m.ID == o.Cluster.Local.MemberID && !m.Learner && m.ClientURL != "" {
			return o.Cluster.Known == Yes && o.Cluster.Local.Answers == Yes
		}
	}
	return false
}

// refusedStop permits to stop a member at its end, and a learner also if it does not get to serve, because no quorum
// depends on it.
func refusedStop(o *Observation, s State) string {
	if o.Process.Running != Yes || o.Process.Stopping {
		return "nothing to stop"
	}
	if s == Leaving || replacedData(o) || missedCluster(o) || s == Discovering && o.Disk.Swapped { // the machine is in this state only if an end was announced
		return ""
	}
	learner := slices.ContainsFunc(o.Cluster.Members, func(m Member) bool { return m.Learner && (m.Name == o.Self.ID || m.Address == o.Self.Address) })
	_, listed := o.Cluster.Member(o.Disk.Member)
	if o.Cluster.Known == Yes && o.Disk.Member != 0 && !listed && !o.Cluster.Local.Serves() {
		return ""
	}
	if own := o.Upkeep.Compared.of(o.Disk.Member); s == Joining && learner && own != nil {
		return unless(slices.ContainsFunc(o.Upkeep.Compared.Members, func(d MemberData) bool { return d.Hash != own.Hash }), "no member has other data")
	}
	return unless(s == Joining && learner && o.Cluster.Local.Answers != Yes && !o.Cluster.Local.Restored.IsZero(), "it may be a voter, or may serve")
}

// replacedData reports whether the data on the disk must not serve any more.
func replacedData(o *Observation) bool {
	return o.Disk.State == DiskMember && slices.Contains(o.Claim.Record.Replaced, o.Disk.Cluster)
}

// missedCluster reports whether the member never voted and has no leader, while the claim names
// another cluster, which has a quorum.
func missedCluster(o *Observation) bool {
	c := &o.Cluster
	return !o.Disk.Joined && c.Local.Leader == 0 && c.Known == Yes && c.ID != o.Disk.Cluster && c.ID == o.Claim.Record.ClusterID
}

func refusedStart(o *Observation, c StartEtcd) string {
	switch {
	case o.Process.Running != No:
		return "a server may be running"
	case c.State == ClusterRestart:
		return unless(o.Disk.State == DiskMember && !replacedData(o) && !o.Disk.Swapped, "no data, or not that of the cluster")
	case o.Disk.State != DiskEmpty:
		return "the disk is not known to be empty"
	case c.Name == "" || c.Address == "" || c.State == ClusterNew && c.Token == "" || !slices.Contains(o.Servers, c.Minor):
		return "incomplete, or server not installed"
	case !slices.ContainsFunc(c.Cluster, func(m ClaimMember) bool { return m.ID == c.Name && m.Address == c.Address }):
		return "not in its own member list"
	}
	names := map[string]bool{}
	for _, m := range c.Cluster {
		if names[m.ID] {
			return "two members have the same name"
		}
		names[m.ID] = true
	}
	return ""
}

// refusedRecovery permits to replace a cluster that has no quorum only if that cannot return, and no other instance can have later changes.
func refusedRecovery(o *Observation, s State, c UpdateClaim) string {
	voters, left, known := 0, 0, map[string]bool{}
	var mine, most uint64
	isWrittenOff := func(id string) bool {
		return slices.Contains(o.Holders.Empty, id)
	}
	for _, m := range o.Cluster.Remaining {
		terminated := o.Group.Terminated(m.Name) == Yes
		if known[m.Name] = true; !m.Learner {
			voters++
		}
		switch {
		case terminated:
		case m.Name == o.Self.ID:
			mine = m.Applied
		case m.Learner && !o.Claim.Record.Has(m.Name):
		case m.Applied == 0 && isWrittenOff(m.Name):
		case m.Applied == 0:
			return "a member may have later changes"
		default:
			most = max(most, m.Applied)
		}
		if !terminated && !m.Learner {
			left++
		}
	}
	for _, m := range o.Claim.Record.Members {
		if !known[m.ID] && o.Group.Terminated(m.ID) != Yes && !isWrittenOff(m.ID) {
			return "a member that only the claim lists may have later changes"
		}
	}
	for _, in := range o.Group.Instances {
		answers := slices.ContainsFunc(o.Peers, func(p Peer) bool { return p.InstanceID == in.ID && p.Answers != Unknown })
		isLearner := slices.ContainsFunc(o.Cluster.Remaining, func(m Member) bool { return m.Name == in.ID && m.Learner })
		if in.ID != o.Self.ID && in.InGroup && in.State == InstanceRunning && !answers && !isLearner && !in.Unhealthy && !in.Pending {
			return "an instance may have a member"
		}
	}
	switch {
	case s != Running && s != Upgrading && s != Leaving || o.Cluster.Known != No || 2*left > voters:
		return "the quorum may return"
	case o.Archive.Staging.Token != c.New.Token:
		return "the data is not staged"
	case mine < most:
		return "another member has later changes"
	case o.Claim.Record.ClusterID != o.Disk.Cluster || !c.Old.Equal(&o.Claim.Record) || !slices.Contains(c.New.Replaced, o.Disk.Cluster):
		return "the claim is not that of this cluster, or does not replace it"
	}
	return unless(len(c.New.Members) == 1 && c.New.Has(o.Self.ID), "only one instance starts the new cluster")
}

// refusedClaim permits a new cluster only with an empty disk, no running cluster except the one that is forming, and
// all instances of the group known.
func refusedClaim(o *Observation, s State, c Command) string {
	record := ClaimRecord{}
	switch c := c.(type) {
	case CreateClaim:
		record = c.Record
		if o.Claim.Exists != No {
			return "a claim may exist"
		}
	case UpdateClaim:
		record = c.New
		if o.Claim.Exists != Yes || !o.Claim.Record.Equal(&c.Old) {
			return "Old is not the existing claim"
		}
	}
	switch {
	case o.Claim.Known != Yes || o.Claim.Foreign != "" && !o.Claim.Damaged || record.Token == "" || len(record.Members) == 0:
		return "claim not read, not ours, or empty"
	case o.Claim.Damaged && !endsWith(o.Cluster.History, o.Cluster.ID):
		return "the damaged claim may be that of another cluster"
	case record.State == ClaimFormed && (o.Cluster.Upgrade.Known != Yes || o.Cluster.Upgrade.Lock.Owner != ""):
		return "upgrade lock may be held"
	case record.State == ClaimFormed && o.Claim.Record.State == ClaimFormed && o.Claim.Record.ClusterID != o.Cluster.ID && !slices.Contains(o.Cluster.History.Clusters, o.Claim.Record.ClusterID):
		return "the claim is that of another cluster"
	case record.State == ClaimFormed:
		leads := s == LeadingHousekeeping || s == Leaving && o.Cluster.Local.Leader == o.Cluster.Local.MemberID
		return unless(leads && record.ClusterID == o.Cluster.ID && o.Cluster.Known == Yes, "cluster has not formed")
	case s != Bootstrapping || o.Disk.State != DiskEmpty || o.Process.Running == Yes:
		return "instance has data or a server"
	case o.Group.Known != Yes || o.Now.Sub(o.Group.At) > staleGroup || o.Now.Sub(o.Polled) > stalePeers:
		return "group unknown or stale"
	}
	for _, p := range o.Peers {
		if p.Answers == Yes && !slices.Contains(o.Claim.Record.Replaced, p.ClusterID) && slices.ContainsFunc(p.Members, func(m Member) bool { return m.ClientURL != "" }) {
			return "a cluster is running"
		}
	}
	if record.Restore.Cluster != 0 {
		lost := o.Claim.Record.ClusterID
		return unless(len(record.Members) == 1 && record.Has(o.Self.ID) && (lost == 0 || slices.Contains(record.Replaced, lost)), "one instance restores, and the lost cluster must not come back")
	}
	live := 0
	for _, in := range o.Group.Instances {
		if !in.InGroup || in.Address == "" || in.State == InstanceTerminated || in.State == InstanceStopped || in.State == InstanceUnknown {
			continue
		}
		live++
	}
	return unless(live >= o.Group.Desired && len(record.Members) == o.Group.Desired && record.Has(o.Self.ID), "group is not complete")
}

func endsWith(h History, cluster uint64) bool {
	n := len(h.Clusters)
	return n > 0 && h.Clusters[n-1] == cluster
}

// refusedAdd permits one join at a time, under the lock, with a member list that was read under it, and only while all
// members are healthy.
func refusedAdd(o *Observation, s State, c AddMember) string {
	switch {
	case s != Joining || o.Disk.State != DiskEmpty || o.Process.Running == Yes || c.Address != o.Self.Address:
		return "instance has data or a server"
	case c.Learner && slices.ContainsFunc(o.Cluster.Members, func(m Member) bool { return m.Alarm == "NOSPACE" }): // no instance can acquire the lock
	case o.Cluster.Known != Yes || o.Join.Owner != o.Self.ID || o.Cluster.At.Before(o.Join.Held):
		return "join lock not held, or member list older than the lock"
	}
	for _, m := range o.Cluster.Members {
		if m.Learner || m.Health != Yes || m.ClientURL == "" || m.Address == c.Address {
			return "member " + m.Key() + " blocks it"
		}
	}
	return ""
}

// refusedMove permits a leader to move the leadership once for an announcement, or away from a slow disk, to a member
// that stays, and only while no member is upgrading.
func refusedMove(o *Observation, s State, c MoveLeader) string {
	i := slices.IndexFunc(o.Cluster.Members, func(m Member) bool { return m.ID == c.To })
	own, other := o.SpeedOf(o.Cluster.Local.MemberID), o.SpeedOf(c.To)
	slow := own.Fastest >= 10*time.Millisecond && other.Slowest > 0 && own.Fastest >= 5*other.Slowest && o.Now.Sub(o.Upkeep.YieldedAt) >= 10*time.Minute
	switch {
	case c.At == "" && slow:
	case s != LeadingHousekeeping || c.At == "" || c.At != o.Ending.Warned || c.At == o.Ending.Yielded:
		return "no announcement, or already done"
	case o.Cluster.Upgrade.Known != Yes || o.Cluster.Upgrade.Lock.Owner != "":
		return "upgrade lock may be held"
	}
	for _, in := range o.Group.Instances {
		if i >= 0 && in.InGroup && (in.ID == o.Cluster.Members[i].Name || in.Address == o.Cluster.Members[i].Address) {
			return ""
		}
	}
	return "target may not stay in the group"
}

func refusedRemoval(o *Observation, s State, c RemoveMember) string {
	i := slices.IndexFunc(o.Cluster.Members, func(m Member) bool { return m.ID == c.ID && m.Name == c.Name && m.Address == c.Address })
	if o.Cluster.Known != Yes || i < 0 {
		return "not in the member list"
	}
	m := o.Cluster.Members[i]
	if !m.Learner && !survivesByCounting(o.Cluster.Members, c.ID) {
		return "others have no quorum"
	}
	switch s {
	case LeadingHousekeeping:
		if o.Cluster.Upgrade.Known != Yes || o.Cluster.Upgrade.Lock.Owner != "" && o.Cluster.Upgrade.Lock.Member != m.ID {
			return "upgrade lock may be held for another member"
		}
	default:
	}
	switch s {
	case Leaving:
		if m.ID != o.Cluster.Local.MemberID { // it is the leader, and continues with what only a leader does
			return unless(o.Cluster.Local.Leader == o.Cluster.Local.MemberID && o.Cluster.Upgrade.Known == Yes && o.Cluster.Upgrade.Lock.Owner == "" &&
				m.Health == No && (gone(&o.Group, m.Key()) || isCondemned(o, m.Key())), "member of another instance that may be healthy or not terminated")
		}
		return unless(o.Ending.Terminating == Yes, "termination not proven")
	case Joining:
		return unless(m.Address == o.Self.Address || m.Name == o.Self.ID, "member of another instance")
	case LeadingHousekeeping:
		byHand := m.ClientURL == "" && slices.ContainsFunc(o.Cluster.Members, func(other Member) bool {
			return other.Address == m.Address && other.ClientURL != "" && other.Health == Yes
		})
		return unless(m.ID != o.Cluster.Local.MemberID && (m.Health == No && (byHand || gone(&o.Group, m.Key()) || isCondemned(o, m.Key()) || isStoppedOutside(o, &m)) || provenWrong(o, m.ID)), "member may be healthy, or its instance not terminated")
	default:
		return "not allowed in this state"
	}
}

func isStoppedOutside(o *Observation, m *Member) bool {
	in, _ := o.Group.Instance(m.Key())
	return in.State == InstanceStopped && !in.InGroup && o.Now.Sub(m.Unhealthy) >= 5*time.Minute
}

func isCondemned(o *Observation, key string) bool {
	return o.Now.Sub(o.Group.At) <= time.Minute && slices.ContainsFunc(o.Group.Instances, func(in Instance) bool {
		return (in.ID == key || in.Address == key) && (in.Unhealthy || in.Leaving)
	})
}

// gone also accepts that the group has not had an instance for a minute that EC2 cannot describe.
func gone(g *Group, key string) bool {
	return provenGone(g, key) || slices.ContainsFunc(g.Instances, func(in Instance) bool {
		return (in.ID == key || in.Address == key) && !in.InGroup && !in.Left.IsZero() && !g.At.Before(in.Left.Add(time.Minute))
	})
}

// provenGone requires the state from EC2, or three reads over a minute.
func provenGone(g *Group, key string) bool {
	for _, in := range g.Instances {
		if in.ID == key || in.Address == key {
			return g.Known == Yes && in.State == InstanceTerminated
		}
	}
	for _, a := range g.Absent {
		if a.Key == key && a.Reads >= 3 && !g.At.Before(a.Since.Add(absenceProof)) {
			return g.Known == Yes
		}
	}
	return false
}

func refusedPublication(o *Observation, s State, c PublishDNS) string {
	if o.Cluster.Upgrade.Known != Yes {
		return "no read through quorum has succeeded"
	}
	if s != LeadingHousekeeping || !o.DNS.Configured || o.DNS.Known != Yes || o.Group.Known != Yes || o.Cluster.Known != Yes || len(c.New) == 0 {
		return "unknown facts, or no records"
	}
	for _, old := range c.Old {
		if !slices.ContainsFunc(o.DNS.Records, func(r Record) bool { return r.Equal(&old) }) {
			return "replaces what is not there"
		}
	}
	for _, r := range c.New {
		if len(r.Values) == 0 || !slices.IsSorted(r.Values) || !strings.HasSuffix(r.Name, "."+o.Name+"."+o.DNS.Zone) && r.Name != o.Name+"."+o.DNS.Zone {
			return "no values, or a name of another cluster: " + r.Name
		}
		if r.Type != "A" {
			continue
		}
		for _, address := range r.Values {
			i := slices.IndexFunc(o.Cluster.Members, func(m Member) bool { return m.Address == address })
			if i < 0 || o.Cluster.Members[i].Learner || o.Cluster.Members[i].ClientURL == "" {
				return address + " is not the address of a started voter"
			}
		}
	}
	return ""
}

// refusedUpgrade permits to acquire only a free lock. The lock is released by its owner, or if the owner is terminated.
// Only the owner stops its server, and only while all other members are healthy.
func refusedUpgrade(o *Observation, s State, c Command) string {
	u := &o.Cluster.Upgrade
	mine := u.Lock.Owner == o.Self.ID
	switch c := c.(type) {
	case HoldUpgradeLock:
		return unless((s == Running || s == LeadingHousekeeping) && u.Known == Yes && u.Lock.Owner == "" && u.Halted.Owner == "" &&
			c.Lock.Owner == o.Self.ID && c.Lock.Member == o.Cluster.Local.MemberID && c.Lock.From == o.Process.Minor &&
			slices.Contains(o.Servers, c.Lock.To) && safeToStop(o, c.Lock.Member), "lock not free, or not safe to stop")
	case ReleaseUpgradeLock:
		lock := u.Lock
		if c.Halted {
			lock = u.Halted
		}
		serves := slices.ContainsFunc(o.Cluster.Members, func(m Member) bool { return m.Name == lock.Owner && m.Health != No })
		ends := provenGone(&o.Group, lock.Owner) || gone(&o.Group, lock.Owner) && !serves && !c.Halted
		member := slices.ContainsFunc(o.Cluster.Members, func(m Member) bool { return m.Name == lock.Owner })
		ends = ends || isCondemned(o, lock.Owner) && !member && !c.Halted
		owner, _ := o.Group.Instance(lock.Owner)
		ends = ends || (owner.OtherGroup && !member)
		leads := s == LeadingHousekeeping || s == Leaving && o.Cluster.Local.Leader == o.Cluster.Local.MemberID
		return unless(c.Lock == lock && (lock.Owner == o.Self.ID || leads && ends), "another's")
	case AdvanceLog:
		return unless(s == Upgrading && mine && o.Disk.Snapshot <= u.Lock.Index, "snapshot is new enough")
	case HaltUpgrade:
		return unless(s == Upgrading && mine && o.Process.Minor == u.Lock.To && (o.Process.Running == No || u.Lock.Patch.Known() && o.Cluster.Local.Version != u.Lock.Patch), "the new server has not failed")
	case StopForUpgrade:
		return unless(s == Upgrading && mine && c.Lock == u.Lock && o.Process.Running == Yes && o.Process.Minor == u.Lock.From && u.Known == Yes &&
			o.Cluster.Local.Leader != o.Cluster.Local.MemberID && c.Desired == o.Group.Desired && safeToStop(o, o.Cluster.Local.MemberID) && trusted(o, c.Lock) && (u.Lock.From == u.Lock.To || o.Disk.Snapshot > u.Lock.Index), "not safe to stop")
	}
	return "not an upgrade command"
}

// safeToStop repeats the checks of UpgradeBlocked.
func safeToStop(o *Observation, id uint64) bool {
	voters, others := 0, 0
	for _, m := range o.Cluster.Members {
		if m.Learner || m.ClientURL == "" || m.Alarm != "" || m.ID == id && m.Health != Yes {
			return false
		}
		voters++
		if m.ID != id && m.Health == Yes {
			others++
		}
	}
	return o.Cluster.Known == Yes && o.Group.Known == Yes && voters == o.Group.Desired && 2*others > voters
}

// trusted requires that all other members and the restarted one accept each other's certificates.
func trusted(o *Observation, lock UpgradeLock) bool {
	accepts := func(a, b Trust) bool {
		signs, _, _ := strings.Cut(string(b), " ")
		return strings.Contains(" "+string(a)+" ", " "+signs+" ")
	}
	for _, m := range o.Cluster.Members {
		if lock.Trust != "" && m.ID != lock.Member && (m.Trust == "" || !accepts(m.Trust, lock.Trust) || !accepts(lock.Trust, m.Trust)) {
			return false
		}
	}
	return true
}

// refusedCompletion requires a healthy voter at the end of a launch, and a member that has left at the end of a
// termination.
func refusedCompletion(o *Observation, s State, c CompleteHook) string {
	healthy := false
	for _, m := range o.Cluster.Members {
		healthy = healthy || m.ID == o.Cluster.Local.MemberID && m.Health == Yes
	}
	switch {
	case o.Group.Hook.Holds != c.Hook:
		return "no such hook holds the instance"
	case c.Hook == Launching && c.Abandon:
		return unless(!isVoter(o) || !healthy, "healthy voter")
	case c.Hook == Launching && o.Group.Hook.Unwanted.After(o.Now.Add(-2*time.Minute)):
		return ""
	case c.Hook == Launching && s == Joining && !isVoter(o):
		old := slices.DeleteFunc(slices.Clone(o.Cluster.Members), func(m Member) bool { return m.Ours() })
		return unless(len(old) > 0 && 2*len(old) <= len(o.Cluster.Members)+1 && o.Cluster.Migration.Phase != MigrationCommitted, "it could be a voter")
	case c.Hook == Launching:
		return unless(isVoter(o) && healthy && o.Cluster.Local.Leader != 0 && o.Cluster.Upgrade.Lock.Owner != o.Self.ID, "not a healthy voter, or upgrading")
	}
	return unless(s == Leaving && o.Ending.Terminating == Yes && (o.Process.Running == No || o.Group.Desired == 0), "still in the cluster")
}

func refusedReboot(o *Observation, id string) string {
	in, _ := o.Group.Instance(id)
	hasFailed := in.Unhealthy && in.State == InstanceRunning && !in.OtherRegion && id != o.Self.ID
	isServed := o.Service.Unserved.IsZero() || o.Holders.SeesQuorum != ""
	isRepeated := o.Now.Sub(o.Rebooted[id]) < time.Hour
	return unless(hasFailed && !isServed && !isRepeated, "it has not failed, a daemon reaches a quorum, or it was just rebooted")
}

func refusedReplacement(o *Observation, s State, c ReplaceInstance) string {
	healthy, voters, leaving := 0, 0, 0
	for _, m := range o.Cluster.Members {
		if m.Health != No && m.Name == c.ID {
			return "its member may be healthy"
		}
		if m.Learner {
			continue
		}
		if voters++; m.Health == Yes && m.ClientURL != "" {
			healthy++
		}
		if in, _ := o.Group.Instance(m.Key()); in.Leaving {
			leaving++
		}
	}
	owner := o.Cluster.Upgrade.Lock.Owner
	leads := (s == LeadingHousekeeping || s == Leaving) && o.Cluster.Local.Leader == o.Cluster.Local.MemberID
	if s == Joining { // for the old members of a migration, which run no daemon
		leads = slices.ContainsFunc(o.Cluster.Members, func(m Member) bool { return m.Leads && m.Name != "" && !IsInstanceID(m.Name) })
	}
	return unless(leads && voters-leaving <= o.Group.Desired && healthy >= voters/2+1 && (owner == "" || owner == c.ID),
		"the others are no quorum, or another member is being upgraded")
}

// refusedRevocation protects members, which would become unreachable, and new instances, which could not join.
func refusedRevocation(o *Observation, c RevokePeers) string {
	for _, address := range c.Addresses {
		has := func(in Instance) bool { return in.Address == address && in.State != InstanceTerminated }
		switch {
		case !slices.ContainsFunc(o.Ingress.Open, func(r Opening) bool { return r.Own && r.From.String() == address+"/32" }):
			return "rule of another tool"
		case slices.ContainsFunc(o.Group.Instances, has):
			return "an instance has that address"
		case o.Cluster.Known != Yes || slices.ContainsFunc(o.Cluster.Members, func(m Member) bool { return m.Address == address }):
			return "a member may have that address"
		}
	}
	return ""
}
