package states

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

func (d *goldenCase) disk(rest string) error {
	words, why, _ := strings.Cut(rest, ":")
	disk := Disk{Error: strings.TrimSpace(why)}
	d.o.Aside = Aside{}
	for i, w := range strings.Fields(words) {
		switch {
		case i == 0:
			states := map[string]DiskState{"unknown": DiskUnknown, "empty": DiskEmpty, "member": DiskMember, "broken": DiskBroken}
			disk.State = states[w]
			if disk.State == DiskUnknown && w != "unknown" {
				return fmt.Errorf("disk %q", w)
			}
		case w == "joined":
			disk.Joined = true
		case w == "restored":
			disk.Restored = true
		case strings.HasPrefix(w, "token="):
			disk.Token = strings.TrimPrefix(w, "token=")
		case w == "ended":
			disk.Ended = true
		case w == "separate-ports":
			disk.SeparatesPorts = true
		case w == "unapproved":
			disk.Unapproved = true
		case w == "aside":
			disk.SetAside = true
			d.o.Aside.Directories, d.o.Aside.Added = append(d.o.Aside.Directories, AsideData{Name: "old"}), d.o.Now
		case w == "had-claimed": // its data of the claim's cluster was just set aside as replaced
			had := AsideData{Name: "replaced", Kept: true, Replaced: true, Cluster: d.o.Claim.Record.Cluster(d.config.PeerTLS, d.config.PeerPort)}
			d.o.Aside.Directories, d.o.Aside.Added = append(d.o.Aside.Directories, had), d.o.Now
		case w == "comparing", w == "copying":
			d.o.Aside.Reviewing, d.o.Aside.Comparing = true, w == "comparing"
		case strings.HasPrefix(w, "kept="):
			review := Review{Done: true, Missing: "has changes of 20 keys that the cluster lacks"}
			d.o.Aside.Directories = append(d.o.Aside.Directories, AsideData{Name: strings.TrimPrefix(w, "kept="), Kept: true, Review: review})
		case strings.HasPrefix(w, "marked="):
			disk.MarkedBy = strings.TrimPrefix(w, "marked=")
		case w == "forced":
			disk.Forced = true
		case w == "log-damaged":
			disk.LogDamaged = true
		case w == "swapped":
			disk.Swapped = true
		case strings.HasPrefix(w, "voters="): // voters=i-a,i-b
			var voters VoterSet
			for word := range strings.SplitSeq(strings.TrimPrefix(w, "voters="), ",") {
				name, _, id := parseInstance(word)
				voters = append(voters, Voter{id, name})
			}
			disk.Voters, disk.KnownVoters = voters.Instances(), voters.String()
		case strings.HasPrefix(w, "member="): // member=a1
			if _, err := fmt.Sscanf(w, "member=%x", &disk.Member); err != nil {
				return err
			}
		case strings.HasPrefix(w, "version="):
			disk.Version = minorOf(strings.TrimPrefix(w, "version="))
		case strings.HasPrefix(w, "cluster="):
			if _, err := fmt.Sscanf(w, "cluster=%x", &disk.Cluster); err != nil {
				return err
			}
		case strings.HasPrefix(w, "snapshot="):
			if _, err := fmt.Sscanf(w, "snapshot=%d", &disk.Snapshot); err != nil {
				return err
			}
		case strings.HasPrefix(w, "free="): // GiB
			if _, err := fmt.Sscanf(w, "free=%d", &disk.Free); err != nil {
				return err
			}
			disk.Free <<= 30
		case encryptionOf(w) != AsConfigured:
			disk.Encryption = encryptionOf(w)
		case trustOf(w) != "":
			disk.Trust = trustOf(w)
		case strings.HasPrefix(w, "i-"):
			disk.Name, disk.Address, _ = parseInstance(w)
		default:
			disk.Minor = minorOf(w)
		}
	}
	d.o.Disk = disk
	d.recordVoters()
	return nil
}

// encryptionOf parses peers-encrypted. Other words are AsConfigured.
func encryptionOf(word string) Encryption {
	e, err := ParseEncryption(strings.ReplaceAll(word, "-", " "))
	if err != nil {
		return AsConfigured
	}
	return e
}

// trustOf parses trusts=old+new. Other words are empty.
func trustOf(word string) Trust {
	keys, _ := strings.CutPrefix(word, "trusts=")
	if keys == word {
		return ""
	}
	return Trust(strings.ReplaceAll(keys, "+", " "))
}

var exitReasons = map[string]ExitReason{
	"crash": ExitCrash, "stopped": ExitStopped, "removed": ExitRemoved, "corrupt": ExitCorrupt, "stale": ExitStale,
	"unstarted": ExitUnstarted, "refused": ExitRefused, "newer": ExitNewer, "bootstrapped": ExitBootstrapped,
}

func (d *goldenCase) process(rest string) error {
	head, detail, _ := strings.Cut(rest, ":")
	words := strings.Fields(head)
	p := Process{Running: No, Detail: strings.TrimSpace(detail)}
	switch words[0] {
	case "unknown":
		p.Running = Unknown
	case "stopped":
	case "running", "stopping":
		p.Running, p.Stopping, p.Minor, p.Started, p.PID = Yes, words[0] == "stopping", minorOf(words[1]), d.o.Now, 7
		if slices.Contains(words, "again") {
			p.Exits = d.o.Process.Exits
		}
	case "ended": // ended crash 3 times 5s ago [same] [killed]: LAST WORDS
		ago, err := time.ParseDuration(words[4])
		if err != nil || exitReasons[words[1]] == ExitNone {
			return fmt.Errorf("process %q", rest)
		}
		p.Reason, p.Started, p.Exited, p.Minor = exitReasons[words[1]], d.o.Now.Add(-ago), d.o.Now.Add(-ago), d.o.Disk.Minor
		if slices.Contains(words, "same") { // as the one that ran
			p.Started = d.o.Process.Started
		}
		p.Killed = slices.Contains(words, "killed")
		p.Exits, err = strconv.Atoi(words[2])
		if err != nil {
			return err
		}
	default:
		return fmt.Errorf("process %q", words[0])
	}
	if p.Running != Yes {
		d.o.Cluster.Local = Local{} // as in effects: a server that is not running does not answer
	}
	d.o.Process = p
	return nil
}

const testZone = "elephant.example.org."

func (d *goldenCase) zone(rest string) error {
	head, list := elements(rest)
	d.o.DNS = DNS{Configured: head[0] != "none"}
	if head[0] == "unread" || head[0] == "none" {
		return nil
	}
	d.o.DNS.Known, d.o.DNS.At, d.o.DNS.Zone = Yes, d.o.Now, testZone
	var a, clients, servers []string
	for _, words := range list {
		_, address, _ := parseInstance(words[0])
		a = append(a, address)
		clients = append(clients, "1 1 2379 "+dnsNameOf(address)+".")
		servers = append(servers, "1 1 2380 "+dnsNameOf(address)+".")
	}
	if len(list) > 0 {
		d.setRecord("releaseetcd", "A", 60, a)
		d.setRecord("_etcd._tcp.releaseetcd", "SRV", 60, clients)
		d.setRecord("_etcd-client._tcp.releaseetcd", "SRV", 60, clients)
		d.setRecord("_etcd-server._tcp.releaseetcd", "SRV", 60, servers)
	}
	return nil
}

func (d *goldenCase) setRecord(name, kind string, ttl int64, values []string) {
	name += "." + testZone
	records := slices.DeleteFunc(slices.Clone(d.o.DNS.Records), func(r Record) bool { return r.Name == name && r.Type == kind })
	if len(values) > 0 {
		values = slices.Sorted(slices.Values(values))
		records = append(records, Record{Name: name, Type: kind, TTL: ttl, Values: values})
	}
	slices.SortFunc(records, func(a, b Record) int { return strings.Compare(a.Name+" "+a.Type, b.Name+" "+b.Type) })
	d.o.DNS.Records, d.o.DNS.At = records, d.o.Now
}

func (d *goldenCase) record(rest string) error {
	head, tail, _ := strings.Cut(rest, ":")
	words := strings.Fields(head)
	ttl := int64(0)
	if len(words) > 2 {
		ttl, _ = strconv.ParseInt(words[2], 10, 64)
	}
	var values []string
	for v := range strings.SplitSeq(tail, ",") {
		if v = strings.TrimSpace(v); v != "" {
			values = append(values, v)
		}
	}
	d.setRecord(words[0], words[1], ttl, values)
	if len(words) > 2 && words[2] == "alias" {
		d.o.DNS.Records = append(d.o.DNS.Records, Record{Name: words[0] + "." + testZone, Type: words[1]})
	}
	return nil
}

func (d *goldenCase) endingSeen(rest string) error {
	what, reason, _ := strings.Cut(rest, ":")
	e := &d.o.Ending
	if reason != "" {
		e.Reason = strings.TrimSpace(reason)
	}
	switch what {
	case "announced":
		e.Announced, e.Asked = Yes, d.o.Now
	case "shutdown":
		e.Shutdown, e.Requested = Yes, d.o.Now
	case "terminating":
		e.Terminating, e.Announced, e.Asked = Yes, Yes, d.o.Now
	case "interrupted":
		e.Terminating, e.Interrupted, e.Asked = Yes, d.o.Now, d.o.Now
	case "warned":
		e.Reason, e.Warned = "", strings.TrimSpace(reason)
	case "yielded":
		e.Yielded = e.Warned
	case "asked":
		e.Announced, e.Asked = No, d.o.Now
	default:
		return fmt.Errorf("ending %q", what)
	}
	return nil
}

func (d *goldenCase) restoreFrom(rest string) error {
	d.config.RestoreFrom = rest
	d.machine.config = d.config
	return nil
}

func (d *goldenCase) earlier(rest string) error {
	ids, problem, failed := strings.Cut(rest, ": ")
	d.o.Earlier = Earlier{Known: !failed, Error: problem, HasRemains: strings.HasSuffix(ids, " remains")}
	_, err := fmt.Sscanf(ids, "%x %x", &d.o.Earlier.Own, &d.o.Earlier.Source)
	return err
}

func (d *goldenCase) unpublish(kind string) error {
	d.o.DNS.Records = slices.DeleteFunc(d.o.DNS.Records, func(r Record) bool { return r.Type == kind })
	return nil
}

func (d *goldenCase) probes(rest string) error {
	head, list := elements(rest)
	s := Service{At: d.o.Now, Here: head[0] == "serves", Leaderless: head[0] == "leaderless", Alone: head[0] == "alone"}
	for _, words := range list {
		_, address, _ := parseInstance(words[0])
		s.Others = append(s.Others, Probe{address, map[string]Fact{"serves": Yes, "fails": No}[words[len(words)-1]]})
	}
	if !s.Here {
		s.Stuck = cmp.Or(d.o.Service.Stuck, s.At)
	}
	if !s.Here && !s.Elsewhere() {
		s.Unserved = cmp.Or(d.o.Service.Unserved, s.At)
	}
	d.o.Service = s
	return nil
}

func (d *goldenCase) shedding(rest string) error {
	d.o.Shedding = rest == "yes"
	return nil
}

func (d *goldenCase) propagation(rest string) (err error) {
	d.config.Propagation, err = time.ParseDuration(rest)
	d.machine.config = d.config
	return err
}
