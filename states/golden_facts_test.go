package states

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

func (d *goldenCase) group(rest string) error {
	head, list := elements(rest)
	if rest == "unknown" {
		d.o.Group = Group{}
		return nil
	}
	desired, err := strconv.Atoi(head[1])
	if err != nil {
		return err
	}
	g := Group{Known: Yes, At: d.o.Now, Desired: desired}
	for _, words := range list {
		in := Instance{InGroup: true, State: InstanceRunning, Launched: d.o.Now}
		in.ID, in.Address, _ = parseInstance(words[0])
		in.DNSName = dnsNameOf(in.Address)
		for _, w := range words[1:] {
			switch w {
			case "running":
			case "pending":
				in.State = InstancePending
			case "stopped":
				in.State = InstanceStopped
			case "terminated":
				in.State, in.InGroup, in.Address, in.DNSName = InstanceTerminated, false, "", ""
			case "outside":
				in.InGroup = false
			case "leaving":
				in.InGroup, in.Leaving = false, true
			case "unhealthy":
				in.Unhealthy = true
			case "launching":
				in.Launching, in.Pending = true, true
			case "shutting-down":
				in.State, in.MayRun = InstanceTerminated, true
			case "elsewhere":
				in.OtherRegion = true
			case "older":
				in.Launched = d.o.Now.Add(-time.Minute)
			case "much-older":
				in.Launched = d.o.Now.Add(-time.Hour)
			case "stranger":
				in.InGroup, in.Stranger, in.OtherGroup = false, true, true
			case "detached":
				in.InGroup, in.Stranger = false, true
			case "no-address":
				in.Address, in.DNSName, in.State = "", "", InstanceUnknown
			case "no-name":
				in.DNSName = ""
			default:
				ago, given := strings.CutPrefix(w, "given-up-")
				since, err := time.ParseDuration(ago)
				if !given || err != nil {
					return fmt.Errorf("instance %q", w)
				}
				in.InGroup, in.Left = false, d.o.Now.Add(-since)
			}
		}
		g.Instances = append(g.Instances, in)
	}
	d.o.Group = g
	return nil
}

func (d *goldenCase) absent(rest string) error {
	words := strings.Fields(rest)
	reads, err := strconv.Atoi(words[1])
	if err != nil {
		return err
	}
	since, err := time.ParseDuration(words[3])
	d.o.Group.At = d.o.Now
	d.o.Group.Absent = append(slices.Clone(d.o.Group.Absent), Absence{Key: words[0], Reads: reads, Since: d.o.Now.Add(-since)})
	return err
}

func (d *goldenCase) peer(rest string) error {
	head, list := elements(rest)
	p, serves := Peer{InstanceID: head[0], Address: addressOf(head[0])}, false
	switch head[1] {
	case "silent":
		if len(head) > 2 { // silent 5m
			since, _ := time.ParseDuration(head[2])
			p.Silent = d.o.Now.Add(-since)
		}
	case "refuses":
		p.Answers, p.Served = No, slices.Contains(head, "served")
	case "answers":
		p.Answers = Yes
		p.ClusterID, _ = strconv.ParseUint(head[2], 16, 64)
		if len(head) > 4 {
			p.ClusterVersion = minorOf(head[4])
		}
		var err error
		if p.Members, err = d.readMembers(list); err != nil {
			return err
		}
		if serves = anyStarted(p.Members); serves {
			d.o.ServerSeenAt = d.o.Now
		} else {
			p.Empty = d.o.Now
		}
	default:
		return fmt.Errorf("peer %q", head[1])
	}
	d.o.Polled = d.o.Now
	if was := slices.IndexFunc(d.o.Peers, func(q Peer) bool { return q.InstanceID == p.InstanceID }); serves {
		p.LastAt, p.LastCluster, p.LastMembers = d.o.Now, p.ClusterID, p.Members
	} else if was >= 0 && p.Served {
		q := &d.o.Peers[was]
		p.LastAt, p.LastCluster, p.LastMembers = q.LastAt, q.LastCluster, q.LastMembers
	}
	d.o.Peers = slices.DeleteFunc(slices.Clone(d.o.Peers), func(q Peer) bool { return q.InstanceID == p.InstanceID })
	d.o.Peers = append(d.o.Peers, p)
	slices.SortFunc(d.o.Peers, func(a, b Peer) int { return strings.Compare(a.InstanceID, b.InstanceID) })
	return nil
}

func (d *goldenCase) holders(instances string) error {
	instances, seesQuorum, _ := strings.Cut(instances, " quorum ")
	withData, empty, _ := strings.Cut(instances, "empty")
	d.o.Holders = Holders{At: d.o.Now, Instances: strings.Fields(withData), Empty: strings.Fields(empty), SeesQuorum: seesQuorum}
	return nil
}

func (d *goldenCase) rebooted(instances string) error {
	d.o.Rebooted = map[string]time.Time{}
	for id := range strings.FieldsSeq(instances) {
		d.o.Rebooted[id] = d.o.Now
	}
	return nil
}

func (d *goldenCase) polled(string) error {
	d.o.Polled = d.o.Now
	return nil
}

func (d *goldenCase) readMembers(list [][]string) ([]Member, error) {
	var members []Member
	for _, words := range list {
		m := Member{Health: Yes}
		m.Name, m.Address, m.ID = parseInstance(words[0])
		m.ClientURL = "http://" + m.Address + ":2379"
		for i := 1; i < len(words); i++ {
			switch w := words[i]; {
			case w == "learner":
				m.Learner = true
			case encryptionOf(w) != AsConfigured:
				m.Encryption = encryptionOf(w)
				if m.Encryption == Encrypted {
					m.ClientURL = "https://" + m.Address + ":2379"
				}
			case trustOf(w) != "":
				m.Trust = trustOf(w)
			case w == "unstarted":
				m.Name, m.ClientURL, m.Health, m.Unhealthy = "", "", No, d.o.Now
			case w == "unasked":
				m.Health, m.Unhealthy = Unknown, time.Time{}
			case w == "unhealthy" && i+1 < len(words):
				i++
				since, err := time.ParseDuration(words[i])
				if err != nil {
					return nil, err
				}
				m.Health, m.Unhealthy = No, d.o.Now.Add(-since)
			case w == "alarm" && i+1 < len(words):
				i++
				m.Alarm = words[i]
			case w == "uses" && i+1 < len(words):
				i++
				m.Database = databaseOf(words[i])
			case w == "applied" && i+1 < len(words):
				i++
				m.Applied, _ = strconv.ParseUint(words[i], 10, 64)
			case w == "advanced" && i+1 < len(words):
				i++
				ago, err := time.ParseDuration(words[i])
				if err != nil {
					return nil, err
				}
				m.Advanced = d.o.Now.Add(-ago)
			case strings.Contains(w, "."):
				m.Version, _ = ParseVersion(w)
			case w == "named" && i+1 < len(words):
				i++
				m.Name = words[i]
			default:
				return nil, fmt.Errorf("member %q", w)
			}
		}
		members = append(members, m)
	}
	slices.SortFunc(members, func(a, b Member) int { return int(a.ID) - int(b.ID) })
	return members, nil
}

// databaseOf parses 40/95: 40 % of the quota are in use, and the file has 95 % of it. The quota is 6.25 GiB.
func databaseOf(word string) Database {
	inUse, size, found := strings.Cut(word, "/")
	if !found {
		size = inUse
	}
	const unit = 64 << 20
	d := Database{Quota: 100 * unit}
	d.InUse, _ = strconv.ParseInt(inUse, 10, 64)
	d.Size, _ = strconv.ParseInt(size, 10, 64)
	d.InUse, d.Size = d.InUse*unit, d.Size*unit
	return d
}

// recordVoters lets the record of a voter have the present voters, unless a case names others.
func (d *goldenCase) recordVoters() {
	if disk := &d.o.Disk; disk.Joined && disk.Member == 0 && d.o.Cluster.Known == Yes && slices.ContainsFunc(d.o.Cluster.Members, func(m Member) bool { return m.Name == d.o.Self.ID }) {
		disk.Voters, disk.KnownVoters = VotersOf(d.o.Cluster.Members), votersToRecord(d.o.Cluster.Members).String()
	}
}

func (d *goldenCase) members(rest string) error {
	defer d.recordVoters()
	c := &d.o.Cluster
	head, list := elements(rest)
	switch head[0] {
	case "unknown":
		*c = Cluster{Local: c.Local}
		return nil
	case "no-quorum": // the previous facts remain, with their age
		c.Known, c.At = No, d.o.Now
		if c.Lost.IsZero() {
			c.Lost = d.o.Now
		}
		return nil
	}
	members, err := d.readMembers(list)
	if err != nil {
		return err
	}
	c.Known, c.At, c.Asked, c.Lost, c.Members = Yes, d.o.Now, d.o.Now, time.Time{}, members
	c.Upgrade.Known, c.Remaining, c.By = Yes, nil, 0
	if head[0] == "claimed" {
		c.ID = d.o.Claim.Record.clusterID(d.config.PeerTLS, d.config.PeerPort)
	} else {
		c.ID, err = strconv.ParseUint(head[0], 16, 64)
	}
	for i := 1; i+1 < len(head); i += 2 {
		switch head[i] {
		case "at":
			c.Version = minorOf(head[i+1])
		case "leader":
			_, _, leader := parseInstance(head[i+1])
			for k := range members {
				members[k].Leads = members[k].ID == leader
			}
		case "by":
			_, _, c.By = parseInstance(head[i+1])
		case "checked": // never
			c.Asked = time.Time{}
		}
	}
	return err
}

func (d *goldenCase) remaining(rest string) (err error) {
	_, list := elements(rest)
	d.o.Cluster.Remaining, err = d.readMembers(list)
	return err
}

func (d *goldenCase) local(rest string) error {
	words := strings.Fields(rest)
	l := Local{}
	switch words[0] {
	case "unknown":
	case "silent":
		l.Answers = No
	case "restored": // its peer port reports the cluster version, but it does not serve
		l.Answers, l.Restored = No, d.o.Now
	default:
		l.Answers, l.ClusterID = Yes, d.o.Cluster.ID
		_, _, l.MemberID = parseInstance(words[0])
		if words[1] == "leader" {
			_, _, l.Leader = parseInstance(words[2])
		}
		l.Learner = words[len(words)-1] == "learner"
		for i := 1; i+1 < len(words); i++ {
			switch words[i] {
			case "for":
				lasts, err := time.ParseDuration(words[i+1])
				if err != nil {
					return err
				}
				l.Since = d.o.Now.Add(-lasts)
			case "storage":
				l.Storage = minorOf(words[i+1])
			case "downgrade":
				l.Downgrade = minorOf(words[i+1])
			case "revision":
				l.Revision, _ = strconv.ParseInt(words[i+1], 10, 64)
			case "uses":
				l.Database = databaseOf(words[i+1])
			}
		}
		if m, ok := d.o.Cluster.Member(l.MemberID); ok {
			l.Version, l.Applied, l.Alarm = m.Version, m.Applied, m.Alarm
			if l.Database.Size == 0 {
				l.Database = m.Database
			}
		}
	}
	d.o.Cluster.Local = l
	return nil
}

// lock sets the record of the upgrade lock as read now. A changed record has been seen since now.
func (d *goldenCase) lock(rest string) error {
	u := &d.o.Cluster.Upgrade
	if rest == "unknown" {
		u.Known = No
		return nil
	}
	l, err := d.upgradeLock(rest)
	if rest == "foreign" { // as effects.ParseUpgrade reads any other text
		l, err = UpgradeLock{Owner: "an unreadable record", Why: "hello", Revision: 9}, nil
	}
	if l != u.Lock || u.Since.IsZero() {
		u.Since = d.o.Now
	}
	u.Known, u.Lock = Yes, l
	return err
}

func (d *goldenCase) history(rest string) (err error) {
	d.o.Cluster.History = History{}
	if rest != "none" {
		d.o.Cluster.History.Clusters, err = clusterIDs(rest)
		d.o.Cluster.History.Revision = 9
	}
	return err
}

func clusterIDs(text string) (list []uint64, err error) {
	for w := range strings.SplitSeq(text, ",") {
		cluster, err := strconv.ParseUint(strings.TrimSpace(w), 16, 64)
		if err != nil {
			return nil, err
		}
		list = append(list, cluster)
	}
	return list, nil
}

func (d *goldenCase) halted(rest string) (err error) {
	d.o.Cluster.Upgrade.Halted, err = d.upgradeLock(rest)
	return err
}

func (d *goldenCase) upgradeLock(rest string) (l UpgradeLock, err error) {
	head, why, _ := strings.Cut(rest, ":")
	words := strings.Fields(head)
	if words[0] == "free" || words[0] == "none" {
		return l, nil
	}
	if len(words) < 4 || words[2] != "to" {
		return l, fmt.Errorf("lock %q", rest)
	}
	if len(words) == 6 && words[4] == "index" {
		l.Index, _ = strconv.ParseUint(words[5], 10, 64)
	}
	l.Owner, l.From, l.To, l.Why, l.Revision = words[0], minorOf(words[1]), minorOf(words[3]), strings.TrimSpace(why), 9
	if l.From == l.To {
		last := words[len(words)-1]
		l.Patch, l.Encryption, l.Trust = exactVersion(words[3]), encryptionOf(last), trustOf(last)
	}
	_, _, l.Member = parseInstance(words[0])
	return l, nil
}

func (d *goldenCase) claim(rest string) error {
	head, list := elements(rest)
	c := Claim{Known: Yes, Exists: No, At: d.o.Now}
	d.isClaimCurrent = head[0] == "current"
	switch head[0] {
	case "current":
	case "unread":
		c.Known, c.Exists, c.At = Unknown, Unknown, time.Time{}
	case "absent":
	case "foreign", "damaged":
		c.Exists, c.Foreign, c.Damaged = Yes, strings.Join(head[1:], " "), head[0] == "damaged"
	case "pending", "formed":
		if n := len(head) - 2; n > 0 && head[n] == "at" {
			head, c.Record.Minor = head[:n], minorOf(head[n+1])
		}
		c.Exists, c.Record.Token = Yes, head[len(head)-1]
		if head[0] == "formed" {
			c.Record.State = ClaimFormed
			c.Record.ClusterID, _ = strconv.ParseUint(head[1], 16, 64)
		}
		for _, words := range list {
			id, address, _ := parseInstance(words[0])
			m := Member{Name: id, Address: address}
			c.Record.Members = append(c.Record.Members, ClaimMember{ID: m.Key(), Address: address})
		}
	default:
		return fmt.Errorf("claim %q", head[0])
	}
	d.o.Claim = c
	return nil
}

// followMembers keeps the claim as a leader would have written it, for cases that are about other rules.
func (d *goldenCase) followMembers() {
	voters := (&turn{Observation: &d.o}).voterList()
	record := ClaimRecord{State: ClaimFormed, Token: d.o.Name, ClusterID: d.o.Cluster.ID, Members: voters}
	d.o.Claim = Claim{Known: Yes, Exists: Yes, At: d.o.Now, Record: record}
}

func (d *goldenCase) restores(rest string) (err error) {
	r := Restore{}
	words := strings.Fields(rest)
	for i, w := range words {
		switch {
		case i == 0 && w != "none":
			r.Cluster, err = strconv.ParseUint(w, 16, 64)
		case w == "review":
			r.Review = true
		case w == "kept":
			r.Kept = true
		case w == "lost" && i+1 < len(words):
			r.Lost, err = strconv.Atoi(words[i+1])
		case w == "revision" && i+1 < len(words):
			r.Revision, err = strconv.ParseInt(words[i+1], 10, 64)
		}
	}
	d.o.Claim.Record.Restore = r
	return err
}

func (d *goldenCase) replaced(rest string) (err error) {
	d.o.Claim.Record.Replaced, err = clusterIDs(rest)
	return err
}

func (d *goldenCase) replaces(rest string) (err error) {
	d.config.ReplaceUnhealthyAfter, err = time.ParseDuration(strings.TrimPrefix(rest, "after "))
	d.machine.config = d.config
	return err
}

func (d *goldenCase) soak(rest string) (err error) {
	d.config.UpgradeSoak, err = time.ParseDuration(rest)
	d.machine.config = d.config
	return err
}

func (d *goldenCase) hook(rest string) (err error) {
	h := &d.o.Group.Hook
	holds, timeout, _ := strings.Cut(rest, " ")
	switch holds {
	case "none":
		*h, d.o.Ending.Hooked = Hook{}, No
	case "unread":
		*h, d.o.Ending.Hooked = Hook{}, Unknown
	case "ahead":
		*h, d.o.Ending.Hooked = Hook{}, Yes
	case "beat":
		h.Beat = d.o.Now
	case "unwanted":
		h.Unwanted = d.o.Now
	case "launching", "terminating":
		*h = Hook{Holds: map[string]HookPhase{"launching": Launching, "terminating": Terminating}[holds], Since: d.o.Now}
		h.Timeout, err = time.ParseDuration(timeout)
	default:
		return fmt.Errorf("hook %q", rest)
	}
	return err
}

func (d *goldenCase) join(rest string) error {
	words := strings.Fields(rest)
	j := &d.o.Join
	switch {
	case rest == "none":
		*j = Join{}
	case rest == "held":
		j.Owner, j.Held = d.o.Self.ID, d.o.Now
	case len(words) == 3 && words[1] == "by":
		*j = Join{Owner: words[2]}
	case len(words) == 2 && words[0] == "added":
		_, _, j.Added = parseInstance(words[1])
		j.AddedAt = d.o.Now
	default:
		return fmt.Errorf("join %q", rest)
	}
	return nil
}
