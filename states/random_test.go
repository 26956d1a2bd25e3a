package states

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// generator creates observations from bytes, so that a fuzzer can control and shrink them. When the bytes are used up,
// each choice is the first one, which is always the unknown.
type generator struct {
	data    []byte
	healthy bool // most facts are known and good, because some rules apply only then
}

// usually returns true most of the time if the generator is healthy, and never if it is not.
func (r *generator) usually() bool { return r.healthy && r.n(8) > 0 }

func (r *generator) n(of int) int {
	if len(r.data) == 0 {
		return 0
	}
	b := r.data[0]
	r.data = r.data[1:]
	return int(b) % of
}

func (r *generator) yes() bool { return r.n(2) == 1 }

func (r *generator) fact() Fact {
	if r.usually() {
		return Yes
	}
	return Fact(r.n(3))
}

func pick[T any](r *generator, choices ...T) T { return choices[r.n(len(choices))] }

// ago returns a time before now, near the limits that the rules use.
func (r *generator) ago(now time.Time) time.Time {
	if r.usually() {
		return now
	}
	return now.Add(-pick(r, 0, time.Millisecond, 2*time.Second, 4*time.Second, 29*time.Second, 31*time.Second, 61*time.Second, time.Hour))
}

var letters = []string{"i-a", "i-b", "i-c", "i-d", "i-e"}

// observation returns an observation of i-a. It creates only what effects can observe (see each part), in any
// combination.
func (r *generator) observation(now time.Time) Observation {
	r.healthy = r.n(4) > 0
	o := Observation{Now: now, Wanted: pick(r, MinorVersion{}, minor36, minor37), WantedSince: r.ago(now)}
	o.Servers = pick(r, nil, []MinorVersion{minor37}, []MinorVersion{minor36, minor37})
	o.Patches = pick(r, nil, []Version{{3, 6, 16}, {3, 7, 3}}, []Version{{3, 7, 4}})
	o.Process, o.Disk = r.process(now), r.disk()
	if o.Disk.SetAside {
		o.Aside.Directories = []AsideData{{Name: "old", Kept: r.yes(), Review: Review{Done: r.yes(), Missing: pick(r, "", "has writes")}}}
	}
	if r.n(8) == 7 {
		o.Ending = Ending{Shutdown: r.fact(), Terminating: r.fact(), Announced: r.fact(), Reason: pick(r, "", "SIGTERM")}
		o.Ending.Requested, o.Ending.Asked = r.ago(now), r.ago(now)
		if o.Ending.Hooked = r.fact(); r.n(4) == 3 {
			o.Ending.Interrupted = r.ago(now)
		}
	}
	if r.n(8) == 7 {
		o.Ending.Warned, o.Ending.Yielded = "rebalance", pick(r, "", "rebalance", "reboot")
	}
	if !r.usually() && !r.yes() {
		return o // effects query nothing before the own ID is known
	}
	o.Self = Self{ID: "i-a", Address: addressOf("i-a")}
	o.Group, o.Claim, o.DNS = r.group(now), r.claim(now), r.dns(now)
	if o.Name = "releaseetcd"; o.Group.Known != Yes { // it comes with the first answer about the group, unless it is configured
		o.Name = pick(r, "", o.Name)
	}
	if o.Name == "" { // the zone cannot be read without the name
		o.Claim, o.DNS = Claim{}, DNS{Configured: o.DNS.Configured}
	}
	o.Peers, o.Polled, o.Cluster, o.Join = r.peers(), r.ago(now), r.cluster(now), r.join(now)
	o.Holders.At = o.Polled
	if o.Process.Running == Yes {
		o.Cluster.Local = r.local(now)
	}
	if r.n(4) == 3 {
		r.prepareUpgrade(&o)
	}
	if o.Group.Known == Yes && r.n(4) == 3 {
		r.addRegions(&o)
	}
	if r.n(4) == 3 {
		o.Archive = Archive{Configured: true, Running: r.yes(), Started: r.ago(now), Complete: r.ago(now), RestoreError: pick(r, "", "access denied")}
		a := &o.Archive
		a.Revision, a.Old = int64(r.n(9)), int64(r.n(9))
		o.Verification = Verification{Known: r.usually(), Running: !r.usually(), Time: pick(r, time.Time{}, r.ago(now), now.Add(-7*time.Hour)), Damage: pick(r, "", "", "damaged")}
	}
	if r.n(8) == 7 {
		r.prepareJoin(&o)
	}
	if r.n(4) == 3 {
		r.addDatabases(&o)
	}
	if r.n(8) == 7 {
		r.corrupt(&o)
	}
	if o.Cluster.Known == Yes && r.n(8) == 7 {
		o.Cluster.Migration.Phase = pick(r, MigrationJoined, MigrationCommitted, MigrationFinished)
	}
	if r.n(4) == 3 {
		r.encrypt(&o)
	} else if r.n(4) == 3 {
		r.rekey(&o)
	}
	if o.Process.Running == Yes && r.yes() {
		o.Service = Service{At: now, Stuck: r.ago(now), Leaderless: r.yes(), Others: []Probe{{addressOf("i-b"), r.fact()}}}
		o.Shedding = r.n(4) == 3
	}
	if o.Archive.Configured {
		later := generator{data: r.data[len(r.data)/2:], healthy: r.healthy} // leaves the bytes to the rare cases
		o.Mark = later.mark(now)
		later.end(&o)
	}
	if last := (generator{data: r.data[len(r.data)*3/4:], healthy: r.healthy}); last.n(4) == 3 {
		o.Access = last.access(now)
	}
	return o
}

// access has users that were read, in any relation to the disk, the archive and the limits.
func (r *generator) access(now time.Time) Access {
	epoch := func() Epoch {
		return pick(r, Epoch{}, Epoch{IsEnforced: No}, Epoch{Yes, 1}, Epoch{Yes, 2}, Epoch{Yes, 3})
	}
	a := Access{Cluster: pick[uint64](r, 7, 7, 7, 8), Revision: 9, At: r.ago(now).Add(time.Nanosecond), Since: now.Add(-pick(r, time.Minute, time.Second))}
	if a.Epoch = epoch(); a.Epoch.IsEnforced == Unknown {
		a.Epoch = Epoch{Yes, 3}
	}
	a.Handled, a.HarmlessFrom, a.HarmlessUntil = pick(r, a.Epoch, epoch()), int64(r.n(4)), int64(r.n(4))
	a.Receipts = []Receipt{{Member: 10, Epoch: pick(r, a.Epoch, epoch()), InRole: r.n(4) == 3}}
	a.NeedsRepair, a.SharesUsers, a.AnchorsLocks = r.yes(), r.yes(), r.yes()
	a.Unarchived, a.Unrecorded, a.Outdated = r.n(2), r.n(2), r.n(2)
	a.Applications = []Application{{Name: "shop", MaxSize: pick[int64](r, 0, 100), IsStopped: r.yes(), Size: pick[int64](r, 0, 95, 101), SizeAt: pick(r, time.Time{}, now)}}
	return a
}

// end makes a stopped server an old one that has exited in order, and a claim a restore's claim.
func (r *generator) end(o *Observation) {
	if p := &o.Process; p.Running == No && r.yes() {
		p.Reason, p.Started, p.Killed = ExitStopped, o.Now.Add(-time.Hour), !r.usually()
		o.Archive.Finished, o.Archive.Started = r.usually(), o.Now
		if r.yes() {
			o.Ending.Terminating, p.Exited = Yes, o.Now
		}
	}
	if claim := &o.Claim.Record; claim.State == ClaimFormed && len(claim.Replaced) == 0 && r.yes() {
		claim.Restore, claim.Replaced = Restore{Cluster: 5}, []uint64{5}
	}
}

// mark can be ahead of its read, because the writer has another clock.
func (r *generator) mark(now time.Time) (m Mark) {
	if r.usually() {
		m.ReadAt, m.Cluster = r.ago(now), pick[uint64](r, 7, 7, 8, 0)
	}
	if m.Cluster != 0 {
		m.Time = m.ReadAt.Add(-pick(r, -time.Second, 30*time.Second, 2*time.Minute, 6*time.Minute, 20*time.Minute, 23*time.Hour))
	}
	m.Error = pick(r, "", "", "", "access denied")
	return m
}

// encrypt has members with different uses of TLS.
func (r *generator) encrypt(o *Observation) {
	o.HasCertificates, o.PlainHTTP, o.NewKey = r.usually(), r.fact(), pick(r, "", "", "", "alias/etcd")
	least := pick(r, Unencrypted, Certified, PeersEncrypted)
	o.Disk.Encryption = least
	for i := range o.Cluster.Members {
		o.Cluster.Members[i].Encryption = least + pick[Encryption](r, 0, 1)
	}
}

// rekey has members that trust different authority keys.
func (r *generator) rekey(o *Observation) {
	trust := func() Trust { return pick[Trust](r, "", "old", "old new", "new old", "new") }
	o.Trust, o.Disk.Trust = trust(), trust()
	for i := range o.Cluster.Members {
		o.Cluster.Members[i].Trust = trust()
	}
	if lock := &o.Cluster.Upgrade.Lock; lock.Owner == o.Self.ID && lock.Owner != "" {
		lock.To, lock.Patch, lock.Trust = lock.From, Version{}, o.Trust
	}
}

// prepareJoin sets most conditions of a join.
func (r *generator) prepareJoin(o *Observation) {
	o.Disk, o.Process = Disk{State: DiskEmpty}, Process{Running: No}
	o.Servers = []MinorVersion{minor36, minor37}
	c := &o.Cluster
	c.Known, c.ID, c.At, c.Asked, c.Version, c.Local = Yes, 7, o.Now, o.Now, minor37, Local{}
	if r.usually() {
		c.Upgrade.Lock = UpgradeLock{}
	}
	c.Members = slices.DeleteFunc(c.Members, func(m Member) bool { return m.Address == o.Self.Address || r.usually() && m.Health != Yes })
	o.Peers = []Peer{{InstanceID: "i-b", Address: addressOf("i-b"), Answers: Yes, ClusterID: 7, ClusterVersion: minor37, Members: c.Members}}
	o.Join = Join{Owner: pick(r, "i-a", "i-a", "i-b"), Held: r.ago(o.Now)}
	o.Group.Instances = slices.DeleteFunc(o.Group.Instances, func(in Instance) bool { return in.ID == o.Self.ID })
	o.Group.Instances = append([]Instance{{ID: o.Self.ID, Address: o.Self.Address, State: InstanceRunning, InGroup: r.usually()}}, o.Group.Instances...)
}

// addDatabases sets the sizes of the databases. With an alarm, every server reports it.
func (r *generator) addDatabases(o *Observation) {
	o.Upkeep = Upkeep{Compacted: int64(r.n(9)), CompactedAt: r.ago(o.Now), DefragmentedAt: pick(r, time.Time{}, r.ago(o.Now)), DisarmedAt: pick(r, time.Time{}, r.ago(o.Now)), YieldedAt: pick(r, time.Time{}, r.ago(o.Now))}
	for i := range o.Cluster.Members {
		write := pick(r, 0, time.Millisecond, 50*time.Millisecond)
		o.Speeds = append(o.Speeds, Speed{Member: o.Cluster.Members[i].ID, Over: time.Minute, Write: write, Fastest: write, Slowest: write})
	}
	full := r.yes()
	size := func() Database {
		const gib = 1 << 30
		return Database{Size: pick[int64](r, 0, 1, 50, 95) * gib, InUse: pick[int64](r, 0, 1, 40, 85) * gib, Quota: pick[int64](r, 100, 100, 100, 0, -1) * gib}
	}
	for i := range o.Cluster.Members {
		m := &o.Cluster.Members[i]
		if m.Database = size(); full {
			m.Alarm = noSpace
		}
	}
	if l := &o.Cluster.Local; l.Answers == Yes {
		if l.Database, l.Revision = size(), int64(r.n(9)); full {
			l.Alarm = noSpace
		}
	}
	if r.yes() {
		o.Wanted, o.Patches, o.Process.Started, o.Disk.Free = o.Process.Minor, nil, o.Now.Add(-48*time.Hour), 200<<30
	}
}

// corrupt usually raises the alarm CORRUPT, with or without a comparison of the data.
func (r *generator) corrupt(o *Observation) {
	if o.Cluster.Local.Answers != Yes {
		return
	}
	alarm := pick(r, "CORRUPT", "CORRUPT", "") // a learner compares the data without one
	o.Cluster.Local.Alarm, o.Archive.Configured = alarm, o.Archive.Configured || r.yes()
	compared := &o.Upkeep.Compared
	compared.At = r.ago(o.Now)
	for i := range o.Cluster.Members {
		m := &o.Cluster.Members[i]
		if m.Alarm = alarm; r.n(8) > 0 {
			m.Health = Yes
		}
		if r.n(16) > 0 {
			compared.Members = append(compared.Members, MemberData{ID: m.ID, Compacted: int64(min(1, r.n(16))), Hash: pick[uint32](r, 1, 1, 2, 1, 3)})
		}
	}
}

// addRegions distributes the cluster over regions, of which one may not answer.
func (r *generator) addRegions(o *Observation) {
	for i := range o.Group.Instances {
		o.Group.Instances[i].OtherRegion = i > 0 && r.yes()
	}
	if r.n(3) == 2 {
		o.Group.Silent = []string{"eu-west-1"}
	}
	o.Ingress = Ingress{Configured: true, Known: pick(r, Yes, Yes, Yes, Unknown), At: r.ago(o.Now)}
	for _, id := range letters {
		if r.yes() {
			o.Ingress.Open = append(o.Ingress.Open, Opening{From: netip.MustParsePrefix(addressOf(id) + "/32"), Own: r.usually(), Half: !r.usually()})
			o.Group.Absent = append(o.Group.Absent, Absence{Key: addressOf(id), Reads: r.n(5), Since: r.ago(o.Group.At)})
		}
	}
}

// loseQuorum terminates some members of a cluster, and lets others not answer.
func (r *generator) loseQuorum(o *Observation, hostsDie bool) {
	o.Process, o.Disk.State, o.Disk.Cluster = Process{Running: Yes, Minor: minor37, Started: r.ago(o.Now)}, DiskMember, 7
	o.Cluster = Cluster{Known: No, At: o.Now, Lost: r.ago(o.Now), Local: Local{Answers: r.fact(), MemberID: 10, ClusterID: 7}}
	o.Claim.Known, o.Claim.Exists, o.Claim.Foreign = Yes, pick(r, Yes, Yes, No), ""
	o.Claim.Record = ClaimRecord{State: ClaimFormed, Token: "t", ClusterID: uint64(pick(r, 7, 7, 7, 8))}
	o.Group, o.Peers, o.Polled = Group{Known: Yes, At: pick(r, o.Now, o.Now, r.ago(o.Now)), Desired: 3}, nil, o.Now
	o.Self, o.Name, o.Ending = Self{ID: "i-a", Address: addressOf("i-a")}, "releaseetcd", Ending{}
	for i, id := range letters {
		m := Member{ID: uint64(10 + i), Name: id, Address: addressOf(id), Applied: uint64(pick(r, 1, 2, 3, 3, 0)), Learner: r.n(8) == 7}
		in := Instance{ID: id, Address: m.Address, State: InstanceRunning, InGroup: true}
		if i > 0 && r.n(3) > 0 {
			m.Applied, in = 0, Instance{ID: id, State: pick(r, InstanceTerminated, InstanceTerminated, InstanceTerminated, InstanceStopped)}
		}
		peer := Peer{InstanceID: id, Address: m.Address, Answers: pick(r, Yes, No, Yes, Yes, Yes, Yes, Yes, Unknown)}
		if in.State == InstanceTerminated && hostsDie {
			in = Instance{ID: id, Address: m.Address, State: InstanceRunning, Unhealthy: r.n(4) > 0, InGroup: true}
			peer.Answers, peer.Silent = Unknown, epoch
			o.Service, o.Holders = Service{At: o.Now, Unserved: epoch}, Holders{At: o.Now, SeesQuorum: pick(r, "", "", "i-e")}
			o.Rebooted = map[string]time.Time{id: pick(r, time.Time{}, epoch)}
		}
		o.Group.Instances, o.Peers = append(o.Group.Instances, in), append(o.Peers, peer)
		if r.n(8) > 0 {
			o.Cluster.Remaining = append(o.Cluster.Remaining, m)
		}
		if r.n(5) > 0 {
			o.Claim.Record.Members = append(o.Claim.Record.Members, ClaimMember{id, m.Address})
		}
	}
}

// prepareUpgrade sets most conditions of an upgrade, because random facts hardly ever meet them.
func (r *generator) loseAll(o *Observation) {
	if o.Claim.Exists != Yes || o.Group.Known != Yes {
		return
	}
	o.Claim.Record.Members = []ClaimMember{{"i-z", "10.0.0.26"}}
	o.Group.Instances = append(o.Group.Instances, Instance{ID: "i-z", State: InstanceTerminated})
	o.Process = Process{Running: No}
	o.Shedding = false
	o.Ending = Ending{}
	o.Disk = Disk{State: DiskEmpty}
	o.Polled = o.Now
	o.Peers = nil
	for _, in := range o.Group.Instances {
		o.Peers = append(o.Peers, Peer{InstanceID: in.ID, Address: in.Address, Answers: No})
	}
}

func (r *generator) prepareUpgrade(o *Observation) {
	o.Wanted, o.Servers = minor37, []MinorVersion{minor36, minor37}
	o.Process = Process{Running: Yes, Minor: minor36, Started: r.ago(o.Now)}
	c := &o.Cluster
	if r.n(3) == 2 { // upgrade of the patch
		o.Patches, o.Process.Minor = []Version{{3, 7, 4}}, minor37
		defer func() { c.Local.Version = Version{3, 7, 3} }()
	}
	c.Known, c.Version, c.Upgrade.Known = Yes, minor36, pick(r, Yes, Yes, No)
	c.Local = Local{Answers: Yes, MemberID: 10, ClusterID: c.ID, Leader: uint64(pick(r, 10, 11, 11)), Version: Version{3, 6, 16}}
	o.Group.Known, o.Group.At, o.Group.Desired = Yes, o.Now, len(c.Members)-r.n(2)
	for i := range c.Members {
		if r.n(6) > 0 {
			c.Members[i].Health, c.Members[i].Alarm = Yes, ""
		}
	}
	if r.n(4) == 3 && len(c.Members) > 2 { // one member has been unhealthy for long, on a running instance
		m := &c.Members[1+r.n(len(c.Members)-1)]
		m.Health, m.Unhealthy = No, o.Now.Add(-pick(r, time.Hour, time.Second))
		c.Local.Leader, c.Asked = c.Local.MemberID, o.Now
		o.Group.Absent = slices.DeleteFunc(o.Group.Absent, func(a Absence) bool { return a.Key == m.Name })
		o.Group.Instances = slices.DeleteFunc(o.Group.Instances, func(in Instance) bool { return in.ID == m.Name })
		o.Group.Instances = append(o.Group.Instances, Instance{ID: m.Name, Address: m.Address, State: InstanceRunning, InGroup: r.n(4) > 0})
		slices.SortFunc(o.Group.Instances, func(a, b Instance) int { return strings.Compare(a.ID, b.ID) })
	}
}

func (r *generator) process(now time.Time) Process {
	p := Process{Running: Fact(r.n(3)), Minor: pick(r, MinorVersion{}, minor36, minor37)}
	if p.Minor.Known() {
		p.Started = r.ago(now)
	}
	p.Refused = pick(r, "", "", "unknown flag")
	if p.Running == Yes {
		p.Stopping = r.n(4) == 3
		return p
	}
	if p.Reason = ExitReason(r.n(int(ExitNewer) + 1)); p.Reason != ExitNone {
		p.Exits, p.Exited, p.Detail = 1+r.n(12), r.ago(now), "exit message"
	}
	return p
}

func (r *generator) disk() Disk {
	d := Disk{State: pick(r, DiskUnknown, DiskEmpty, DiskEmpty, DiskMember, DiskMember, DiskBroken), SetAside: r.n(4) == 3, Error: pick(r, "", "input/output error")}
	if r.yes() {
		d.Snapshot = pick[uint64](r, 0, 100, 101)
		d.Cluster = uint64(5 + r.n(3))
		d.Minor, d.Name, d.Address, d.Joined = pick(r, minor37, minor36), "i-a", addressOf("i-a"), r.yes()
		d.Member, d.Voters, d.Swapped = pick[uint64](r, 0, 0xa1, 0xee), pick(r, "", "i-a i-b", "i-a i-b i-c"), r.n(8) == 7
		d.KnownVoters = pick(r, d.Voters, "i-a=a1 i-b=b2 i-c=c3")
	}
	return d
}

func (r *generator) group(now time.Time) Group {
	if !r.usually() && !r.yes() {
		return Group{}
	}
	g := Group{Known: Yes, At: r.ago(now), Desired: r.n(6)}
	if r.n(4) == 3 {
		g.Hook = Hook{Holds: pick(r, Launching, Terminating), Since: r.ago(g.At), Beat: r.ago(g.At), Timeout: time.Minute}
		if g.Desired == 0 && g.Hook.Holds == Launching {
			g.Hook.Unwanted = g.At
		}
	}
	whole := r.usually()
	for _, id := range letters {
		switch state := InstanceState(r.n(5)); r.n(4) {
		case 1:
			g.Absent = append(g.Absent, Absence{Key: id, Reads: r.n(5), Since: r.ago(g.At)})
		case 2, 3:
			if id == letters[0] && (state == InstanceUnknown || state == InstanceStopped) {
				state = InstanceRunning // its address is known: see TestClaim_NotCreatedWithoutOwnAddress
			}
			in := Instance{ID: id, State: state, InGroup: state != InstanceTerminated && r.n(4) != 3, Volumes: "vol-1"}
			if state != InstanceTerminated && state != InstanceUnknown {
				in.Address, in.DNSName = addressOf(id), dnsNameOf(addressOf(id))
			}
			in.Unhealthy = in.InGroup && r.n(6) == 5
			in.Launching = len(g.Instances)%2 == 0
			if !in.InGroup && state != InstanceTerminated && r.yes() {
				in.Left = r.ago(g.At)
			}
			g.Instances = append(g.Instances, in)
		}
	}
	if whole {
		g.Desired = 0
		for _, in := range g.Instances {
			if in.InGroup && in.Address != "" && in.State != InstanceStopped {
				g.Desired++
			}
		}
	}
	return g
}

// members returns a list without duplicates, and with at least one voter. A member that has not started has neither a
// name nor a client URL.
func (r *generator) members(now time.Time) []Member {
	var list []Member
	for i, id := range letters {
		kind := r.n(6)
		if calm := r.usually(); calm {
			kind %= 3 // missing, or a voter
		}
		if kind == 0 {
			continue
		}
		m := Member{ID: uint64(10 + i), Name: id, Address: addressOf(id), ClientURL: "http://" + addressOf(id) + ":2379", Learner: kind == 5}
		if kind == 4 {
			m.Name, m.ClientURL = "", ""
			m.Learner = r.yes()
		}
		if m.Health = r.fact(); m.Health == No {
			m.Unhealthy = r.ago(now)
		}
		if r.n(20) == 19 {
			m.Alarm = "NOSPACE"
		}
		m.Applied, m.Version = uint64(r.n(3)), pick(r, Version{}, Version{3, 6, 16}, Version{3, 7, 0})
		list = append(list, m)
	}
	if !slices.ContainsFunc(list, func(m Member) bool { return !m.Learner }) {
		list = append(list, Member{ID: 99, Name: "i-z", Address: "10.0.0.26", ClientURL: "http://10.0.0.26:2379"})
	}
	return list
}

func (r *generator) cluster(now time.Time) Cluster {
	c := Cluster{Known: r.fact()}
	if c.Known != Unknown {
		c.At, c.Asked, c.ID, c.Members = r.ago(now), r.ago(now), uint64(7+r.n(2)), r.members(now)
		c.Version = pick(r, MinorVersion{}, minor36, minor37)
		c.Upgrade = r.upgrade(now)
		c.History = pick(r, History{}, History{[]uint64{5, 7}, 9, ""}, History{[]uint64{7, 8}, 9, ""}, History{[]uint64{8}, 9, ""})
	}
	return c
}

func (r *generator) upgrade(now time.Time) Upgrade {
	u := Upgrade{Known: r.fact(), Since: r.ago(now)}
	if r.n(3) == 2 {
		u.Lock = UpgradeLock{Owner: pick(r, "i-a", "i-a", "i-b"), Member: 10, From: minor36, To: minor37, Index: 100, Revision: 5}
	}
	if r.n(6) == 5 {
		u.Lock = UpgradeLock{Owner: pick(r, "i-a", "i-a", "i-b"), Member: 10, From: minor37, To: minor37, Patch: Version{3, 7, 4}, Index: 100, Revision: 5}
	}
	if r.n(6) == 5 { // for a defragmentation
		u.Lock = UpgradeLock{Owner: pick(r, "i-a", "i-a", "i-b"), Member: 10, From: minor37, To: minor37, Index: 100, Revision: 5}
	}
	if r.n(6) == 5 {
		u.Halted = UpgradeLock{Owner: pick(r, "i-a", "i-b"), Member: 10, From: minor36, To: minor37, Why: "panic", Revision: 4}
	}
	return u
}

// local returns the answer of i-a's own server. It was queried a moment before the list was read, and may contradict
// it.
func (r *generator) local(now time.Time) Local {
	l := Local{Answers: r.fact(), MemberID: 10, ClusterID: 7, Leader: uint64(pick(r, 0, 10, 10, 11)), Learner: r.n(4) == 3, Version: pick(r, Version{}, Version{3, 6, 16}, Version{3, 7, 3})}
	if l.Answers == Yes {
		return l
	}
	l = Local{Answers: l.Answers}
	if r.n(3) == 2 {
		l.Restored = r.ago(now)
	}
	return l
}

func (r *generator) peers() []Peer {
	var list []Peer
	for _, id := range letters[1:] {
		p := Peer{InstanceID: id, Address: addressOf(id)}
		switch r.n(5) {
		case 0:
			continue
		case 1:
			p.Answers = No
		case 2:
			p.Answers = Fact(r.n(2))
		default:
			p.Answers, p.ClusterID, p.Members = Yes, pick[uint64](r, 7, 7, 7, 7, 7, 7, 7, 8), r.members(epoch)
			p.ClusterVersion = pick(r, MinorVersion{}, MinorVersion{3, 0}, minor36, minor37, MinorVersion{3, 3})
		}
		list = append(list, p)
	}
	return list
}

// claim returns a claim as a store may contain it: once read it exists or not, and a valid record lists at least one
// member.
func (r *generator) claim(now time.Time) Claim {
	var c Claim
	if !r.usually() && !r.yes() {
		return c
	}
	c.Known, c.Exists, c.At = Yes, pick(r, No, Yes), r.ago(now)
	if c.Exists == No {
		return c
	}
	if r.n(8) == 7 { // the ID stands for the hash of list and token
		c.Record = ClaimRecord{State: ClaimPending, Token: "releaseetcd-1", ClusterID: 7, Members: []ClaimMember{{"i-a", addressOf("i-a")}}}
		return c
	}
	if r.n(6) == 5 {
		c.Foreign, c.Damaged = "it says hello", r.yes()
		return c
	}
	c.Record = ClaimRecord{State: ClaimState(r.n(2)), Token: pick(r, "releaseetcd-1", "releaseetcd-2"+automatic)}
	if c.Record.State == ClaimFormed {
		c.Record.ClusterID = uint64(7 + r.n(2))
	}
	if r.n(4) == 3 {
		c.Record.Replaced = []uint64{5}
	}
	if c.Record.State == ClaimPending && r.n(4) == 3 {
		c.Record.Restore = Restore{Cluster: 5, Revision: pick[int64](r, 0, 100), Review: r.yes()}
		c.Record.Members = []ClaimMember{{"i-a", addressOf("i-a")}}
		return c
	}
	for _, id := range letters {
		if r.yes() {
			c.Record.Members = append(c.Record.Members, ClaimMember{id, addressOf(id)})
		}
	}
	if len(c.Record.Members) == 0 {
		c.Record.Members = []ClaimMember{{"i-z", "10.0.0.26"}}
	}
	return c
}

func (r *generator) dns(now time.Time) DNS {
	d := DNS{Configured: r.yes()}
	if !d.Configured || !r.usually() && !r.yes() {
		return d
	}
	d.Known, d.At, d.Zone = Yes, r.ago(now), testZone
	for _, name := range []string{"", "_etcd._tcp.", "_etcd-server._tcp."} {
		rec := Record{Name: name + "releaseetcd." + testZone, Type: "SRV", TTL: pick[int64](r, 60, 300)}
		if name == "" {
			rec.Type = "A"
		}
		for _, id := range letters {
			if !r.yes() {
				continue
			}
			value := addressOf(id)
			if name != "" {
				value = fmt.Sprintf("1 1 2379 %s.", dnsNameOf(value))
			}
			rec.Values = append(rec.Values, value)
		}
		if len(rec.Values) > 0 {
			d.Records = append(d.Records, rec)
		}
	}
	slices.SortFunc(d.Records, func(a, b Record) int { return strings.Compare(a.Name, b.Name) })
	return d
}

func (r *generator) join(now time.Time) Join {
	switch r.n(4) {
	case 1:
		return Join{Owner: "i-b"}
	case 2:
		return Join{Owner: "i-a", Held: r.ago(now)}
	case 3:
		return Join{Owner: "i-a", Held: r.ago(now), Added: uint64(pick(r, 10, 11)), AddedAt: r.ago(now)}
	}
	return Join{}
}
