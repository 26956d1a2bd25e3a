package status

import (
	"strconv"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/etcdutl"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Status converts a snapshot into the response of GET /status.
func (b *Board) Status(s *Snapshot) Status {
	f := &s.Facts
	self, _ := f.Group.Instance(f.Self.ID)
	status := Status{
		API: API, Daemon: b.Version, At: s.Ended.UTC(), Started: s.Started.UTC(),
		Cluster: f.Name, Instance: f.Self.ID, Address: f.Self.Address, Zone: self.AvailabilityZone,
		State: s.Decision.To, Since: s.Entered.UTC(), Why: s.Decision.Why, Busy: []string{},
		Member: s.own(), Disk: s.disk(), Database: s.database(), Archived: f.Archive.Configured, Archive: s.archive(), Verification: s.verification(), Etcd: s.etcd(), Members: s.members(), Upgrade: s.upgrade(), Group: s.group(), DNS: b.dns(s),
		Clients: s.clients(), Certificates: b.Certificates(), Decisions: some(s.Decisions), Events: s.Events, Migration: b.migration(s),
		ClientCertificates: b.firstIssued(s.Ended, f.Disk.Trust), CAKeys: strings.Fields(string(f.Disk.Trust)),
		Authentication: s.authentication(), Denied: s.denied(), SeparatePorts: s.separatePorts(),
	}
	status.Reports, status.Remedies = splitRemedies(s.Decision.Reports)
	status.Restored, status.Rejected = f.Archive.Restored, s.rejected()
	status.Terminating, status.RecoversAt = f.Ending.Terminating == states.Yes, known(s.Decision.RecoversAt)
	status.Rebooted, status.Forgotten = f.Rebooted, f.Group.Forgotten()
	status.QuorumSeenBy = f.QuorumSeenBy()
	status.Etcd.Flags, status.Group.Regions = b.Rules.EtcdFlags, b.Regions
	if f.Self.Address != "" {
		status.PeerURL = etcdutl.Databases{PeerPort: b.Rules.PeerPort, PeerTLS: b.Rules.PeerTLS}.PeerURL(f.Self.Address)
	}
	status.Ready, status.NotReady = s.Ready(b.Now())
	for _, c := range s.Busy {
		status.Busy = append(status.Busy, c.String())
	}
	return status
}

func (s *Snapshot) own() Own {
	f, p, local := &s.Facts, &s.Facts.Process, &s.Facts.Cluster.Local
	own := Own{
		Answers: Fact{local.Answers}, Applied: local.Applied, Alarm: local.Alarm,
		PID: p.PID, Exits: p.Exits, Exited: known(p.Exited), Detail: p.Detail, Data: Data{f.Disk.State},
	}
	if f.Now.Sub(p.Starved.At) < states.StarvationLasts {
		own.OutOfMemory = known(p.Starved.At)
	}
	if local.Answers == states.Yes {
		own.ID, own.Role = hex(local.MemberID), roleOf(local.Learner, true, local.MemberID, local.Leader)
	}
	return own
}

func (s *Snapshot) etcd() Etcd {
	f := &s.Facts
	e := Etcd{Changing: f.Changing(), Installed: []string{}, Running: s.running(), Wanted: s.wanted()}
	if f.Cluster.Version.Known() {
		e.Cluster = f.Cluster.Version.String()
	}
	for _, minor := range f.Servers {
		e.Installed = append(e.Installed, versionOf(minor, f.Patches))
	}
	return e
}

// running returns the version that etcd reports, or else the minor that was started.
func (s *Snapshot) running() string {
	f := &s.Facts
	switch {
	case f.Cluster.Local.Version.Known():
		return f.Cluster.Local.Version.String()
	case f.Process.Running == states.Yes && f.Process.Minor.Known():
		return f.Process.Minor.String()
	}
	return ""
}

func (s *Snapshot) wanted() string {
	switch {
	case s.Facts.Exact.Known():
		return s.Facts.Exact.String()
	case s.Facts.Wanted.Known():
		return s.Facts.Wanted.String()
	}
	return ""
}

// versionOf returns the exact version of an installed server if it is known, else its minor.
func versionOf(minor states.MinorVersion, patches []states.Version) string {
	for _, v := range patches {
		if v.MinorOf() == minor {
			return v.String()
		}
	}
	return minor.String()
}

func (s *Snapshot) members() Members {
	f, c := &s.Facts, &s.Facts.Cluster
	m := Members{Known: Fact{c.Known}, At: known(c.At), Lost: known(c.Lost), Asked: known(c.Asked), List: []Member{}}
	if c.ID != 0 {
		m.ID = hex(c.ID)
	}
	leader := c.Local.Leader // the member list does not contain the leader
	most := uint64(0)        // all members were checked at the same time
	for i := range c.Members {
		most = max(most, c.Members[i].Applied)
	}
	for i := range c.Members {
		one := memberOf(f, &c.Members[i], leader)
		if applied := c.Members[i].Applied; applied != 0 && c.Known == states.Yes {
			lag := most - applied
			one.Lag = &lag
		}
		if one.Role == Leader {
			m.Leader = one.Instance
		}
		m.List = append(m.List, one)
	}
	return m
}

func memberOf(f *states.Observation, m *states.Member, leader uint64) Member {
	in, _ := f.Group.Instance(m.Key())
	one := Member{
		ID: hex(m.ID), Instance: m.Name, Address: m.Address, ClientURL: m.ClientURL, Zone: in.AvailabilityZone,
		Role: roleOf(m.Learner, m.Started(), m.ID, leader), Unhealthy: known(m.Unhealthy), Applied: m.Applied, Alarm: m.Alarm, Speed: speedOf(f.SpeedOf(m.ID)),
	}
	if one.Instance == "" {
		one.Instance = in.ID
	}
	one.Health, one.Ended, one.External = Fact{healthNow(f, m)}, isTerminated(f, m), !m.Ours()
	version := m.Version
	if local := &f.Cluster.Local; local.Answers == states.Yes && local.MemberID == m.ID {
		version, one.Applied = local.Version, local.Applied // newer than the last check of all members
	}
	if version.Known() {
		one.Version = version.String()
	}
	return one
}

// isTerminated is false for a member of another supervisor, which need not run on EC2.
func isTerminated(f *states.Observation, m *states.Member) bool {
	in, _ := f.Group.Instance(m.Key())
	return m.Ours() && f.Group.Terminated(m.Key()) == states.Yes && !in.MayRun
}

// healthNow returns the current health of a member. Without a quorum the result of the last check is out of date, so it is unknown.
func healthNow(f *states.Observation, m *states.Member) states.Fact {
	local := &f.Cluster.Local
	switch {
	case isTerminated(f, m):
		return states.No
	case f.Cluster.Known == states.Yes:
		return m.Health
	case local.Answers == states.Yes && local.MemberID == m.ID:
		return states.Is(local.Serves())
	default:
		return states.Unknown
	}
}

func roleOf(learner, started bool, id, leader uint64) Role {
	switch {
	case !started:
		return Unstarted
	case learner:
		return Learner
	case leader == 0:
		return Voter
	case id == leader:
		return Leader
	default:
		return Follower
	}
}

func (s *Snapshot) upgrade() Upgrade {
	u := &s.Facts.Cluster.Upgrade
	out := Upgrade{Known: Fact{u.Known}, Lock: recordOf(&u.Lock), Halted: recordOf(&u.Halted)}
	if out.Lock != nil {
		out.Lock.Since = known(u.Since)
	}
	return out
}

func recordOf(l *states.UpgradeLock) *Record {
	if l.Owner == "" {
		return nil
	}
	r := &Record{Owner: l.Owner, Why: l.Why}
	if l.To.Known() { // else the record is unreadable
		r.From, r.To, r.Work = l.From.String(), l.Goal(), l.Work()
	}
	return r
}

func (s *Snapshot) group() Group {
	g := &s.Facts.Group
	out := Group{Known: Fact{g.Known}, At: known(g.At), Desired: g.Desired, Silent: g.Silent, Instances: []Instance{}}
	for i := range g.Instances {
		in := &g.Instances[i]
		out.Instances = append(out.Instances, Instance{
			ID: in.ID, Address: in.Address, Zone: in.AvailabilityZone, State: EC2State{in.State}, InGroup: in.InGroup,
			Phase: phaseOf(in), Launched: known(in.Launched),
		})
	}
	return out
}

func phaseOf(in *states.Instance) Phase {
	switch {
	case in.Leaving:
		return Terminating
	case in.Pending:
		return Launching
	}
	return ""
}

func (b *Board) dns(s *Snapshot) DNS {
	f, d := &s.Facts, &s.Facts.DNS
	drift, wrong := b.drift(s)
	out := DNS{Configured: d.Configured, Known: Fact{d.Known}, At: known(d.At), Drift: Fact{drift}}
	out.Zone, out.Name = b.names(f)
	for i := range wrong {
		out.Wrong = append(out.Wrong, wrong[i].Type+" "+wrong[i].Name)
	}
	for i := range d.Records {
		if r := &d.Records[i]; r.Type == "A" && r.Name == out.Name {
			out.Addresses = r.Values
		}
	}
	return out
}

// names returns the hosted zone, and the DNS name of the cluster in it, if they are known.
func (b *Board) names(f *states.Observation) (zone, cluster string) {
	zone = f.DNS.Zone
	if zone == "" && strings.Contains(b.Zone, ".") { // an ID has no dot
		zone = strings.TrimSuffix(b.Zone, ".") + "."
	}
	if zone != "" && f.Name != "" {
		cluster = f.Name + "." + zone
	}
	return zone, cluster
}

// drift compares the hosted zone with what it should contain. Only the leader's daemon has current records: the others read the zone only while their
// instance joins, before the leader publishes it.
func (b *Board) drift(s *Snapshot) (states.Fact, []states.Record) {
	if !s.leads() || s.Facts.DNS.At.Before(s.Entered) {
		return states.Unknown, nil
	}
	return s.Facts.Drift(&b.Rules)
}

// leads reports whether the member of this instance is the leader.
func (s *Snapshot) leads() bool {
	local := &s.Facts.Cluster.Local
	return local.Serves() && local.Leader == local.MemberID
}

func hex(id uint64) string { return strconv.FormatUint(id, 16) }

// known returns nil for the zero time, so that JSON leaves it out.
func known(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	t = t.UTC()
	return &t
}

// some replaces a nil list by an empty one, which is not null in JSON.
func some[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}
