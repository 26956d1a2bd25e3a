package states

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// goldenCase is one daemon and its facts.
type goldenCase struct {
	config  Config
	machine *Machine
	o       Observation

	isClaimCurrent bool
}

func newGoldenCase() *goldenCase {
	d := &goldenCase{config: testConfig}
	d.o.Now = epoch
	d.machine = inState(d.config, Discovering, time.Time{})
	return d
}

// verbs set facts. Instances are named by a letter, which determines their address and member ID: i-b is at 10.0.0.2,
// and its member is b2. Others are written as i-b@10.0.0.9 and i-b#c7. Lists are separated by commas. Words after an
// element add facts about it.
var verbs = map[string]func(*goldenCase, string) error{
	"daemon":         (*goldenCase).daemon,         // daemon i-a of releaseetcd wants 3.7 has 3.6 3.7
	"self":           (*goldenCase).self,           // self unknown
	"state":          (*goldenCase).state,          // state Joining: a machine that entered this state now
	"restart":        (*goldenCase).restart,        // restart: the daemon restarts, and knows only its disk and its process
	"total-loss":     (*goldenCase).totalLoss,      // total-loss new | halt | restore
	"restore-from":   (*goldenCase).restoreFrom,    // restore-from s3://bucket/folder | restore-from none
	"earlier":        (*goldenCase).earlier,        // earlier 7 0 (the newest cluster in the own archive, and in the source) | earlier 0 0 remains | earlier 0 0: ERROR
	"existing":       (*goldenCase).existing,       // existing h-h (--join; a host, and no instance)
	"unpublish":      (*goldenCase).unpublish,      // unpublish A
	"tls":            (*goldenCase).tls,            // tls of clients | tls of clients and peers | tls key (authority key) | tls none
	"ports":          (*goldenCase).ports,          // ports auto | on | off (the setting, with an HTTP port) | ports published: i-a, i-b (the record for gRPC with TLS)
	"authentication": (*goldenCase).authentication, // authentication on (the setting) | authentication enabled (by this daemon)
	"certificates":   (*goldenCase).certificates,   // certificates valid | certificates none (from the authority key)
	"tagged":         (*goldenCase).tagged,         // tagged alias/etcd (the key in the tag of the group) | tagged http allowed | tagged http closed
	"tick":           (*goldenCase).tick,           // tick 5s
	"fresh":          (*goldenCase).fresh,          // fresh: every source has answered again, with the same facts
	"group":          (*goldenCase).group,          // group unknown | group desired 3: i-a running, i-b pending, i-c no-address, i-d terminated, i-e outside running, i-f leaving, i-g given-up-59s
	"replaces":       (*goldenCase).replaces,       // replaces after 15m (the instance of an unhealthy member)
	"soak":           (*goldenCase).soak,           // soak 30s (of an upgraded member)
	"hook":           (*goldenCase).hook,           // hook none | unread | ahead (the terminating one will hold the instance) | launching 60s | terminating 60s (it holds the instance since now) | beat (heartbeat sent now)
	"absent":         (*goldenCase).absent,         // absent i-c 3 reads 60s (missing in the last 3 reads, since 60s)
	"peer":           (*goldenCase).peer,           // peer i-b refuses | peer i-b silent | peer i-b answers 7 at 3.7: i-a, i-b unstarted
	"polled":         (*goldenCase).polled,         // polled: the peers were queried now, and answered the same
	"holders":        (*goldenCase).holders,        // holders i-b empty i-c (the daemons were queried now: i-b has data, and i-c none) | holders (all are silent) | holders empty i-d quorum i-d (that daemon reaches one)
	"rebooted":       (*goldenCase).rebooted,       // rebooted i-b i-c: a daemon has just asked EC2 for that
	"claim":          (*goldenCase).claim,          // claim current (it follows the members) | unread | absent | foreign WHY | damaged WHY | pending TOKEN at 3.7: i-a, i-b | formed 7 TOKEN: i-a, i-b
	"recovers":       (*goldenCase).recovers,       // recovers after 5m (a cluster of which too many members are terminated)
	"restores":       (*goldenCase).restores,       // restores 7 revision 9 lost 1 review | 7 kept | restores none
	"replaced":       (*goldenCase).replaced,       // replaced 5, 7 (the clusters in the claim)
	"disk":           (*goldenCase).disk,           // disk unknown WHY | disk empty aside | disk member 3.7 joined cluster=7 free=20 | disk member 3.7 restored cluster=9 | disk member 3.7 certified | disk broken joined: WHY
	"process":        (*goldenCase).process,        // process unknown | stopped | stopping 3.7 | running 3.7 [again] | ended crash 3 times 5s ago: LAST WORDS
	"members":        (*goldenCase).members,        // members unknown | claimed: i-a (the cluster of the claim) | no-quorum | 7 at 3.7 leader i-a: i-a 3.7.3, i-b unhealthy 20s, i-c learner applied 9, i-d unstarted unasked, i-e alarm NOSPACE uses 40/95, i-f peers-encrypted (percent of the quota in use, and size)
	"remaining":      (*goldenCase).remaining,      // remaining members: i-a applied 9, i-b (it does not answer), i-c learner (while there is no quorum)
	"local":          (*goldenCase).local,          // local unknown | silent | restored | i-a leader i-b for 20s uses 80 revision 9 storage 3.7 downgrade 3.6 learner | i-a leaderless
	"probes":         (*goldenCase).probes,         // probes serves | leaderless: i-b serves, i-c fails | stuck: i-b (it is silent) | alone: i-b
	"shedding":       (*goldenCase).shedding,       // shedding yes | no
	"users":          (*goldenCase).users,          // users on 5 handled on 3 harmless 3 5 receipts i-a i-b repair shared unarchived (read now) | users off handled none
	"application":    (*goldenCase).application,    // application shop size 30 limit 20 written 5 stopped (in MiB)
	"propagation":    (*goldenCase).propagation,    // propagation 60s (of a change in Route53)
	"lock":           (*goldenCase).lock,           // lock unknown | free | i-b 3.6 to 3.7 (the upgrade lock) | i-b 3.6 to 3.6.17 | i-b 3.7 to 3.7 certified | foreign (a value of somebody else)
	"migration":      (*goldenCase).migration,      // migration joined h-h | migration none | migration compacts (--compact-after=5s)
	"history":        (*goldenCase).history,        // history 5, 7 (the clusters that it lists) | history none
	"halted":         (*goldenCase).halted,         // halted none | i-b 3.6 to 3.7: WHY
	"wants":          (*goldenCase).wants,          // wants 3.7 | wants 3.7.3 within 5m: configured now, and on all instances within that time
	"installed":      (*goldenCase).installed,      // installed 3.6 3.7.3: the servers in --etcd-dir, changed now; the patch of 3.6 is unknown
	"join":           (*goldenCase).join,           // join none | join held by i-b | join held | join added i-d
	"zone":           (*goldenCase).zone,           // zone none (not configured) | zone unread | zone nothing | zone published: i-a, i-b
	"record":         (*goldenCase).record,         // record releaseetcd A 60: 10.0.0.1, 10.0.0.2 (the set exists) | record releaseetcd A (it does not) | record releaseetcd A alias
	"verified":       (*goldenCase).verified,       // verified never | 7h ago running | 7h ago damaged: DAMAGE | 7h ago failed 5m since 35m: ERROR | unread failed 5m: ERROR
	"losses":         (*goldenCase).losses,         // losses checking: ERROR | checked | checked 10m: the length of a window that ends now
	"final":          (*goldenCase).final,          // final running | done: the record of the final state
	"archive":        (*goldenCase).archive,        // archive none | stopped | finished | running for 2m complete 90s at 5000 old 4000 compacted 3000: ERROR | restoring: 42% | unrestored: ERROR | staged: TOKEN | unstaged: ERROR
	"mark":           (*goldenCase).mark,           // mark 6m ago (of cluster 7) | 6m ago of cluster 9 | none (each was read now) | fails ERROR (the last result stays) | unread
	"refused":        (*goldenCase).refused,        // refused WHY (the settings of the operator, by etcd)
	"listens":        (*goldenCase).listens,        // listens http://127.0.0.1:12379 (the running server, for clients)
	"flags":          (*goldenCase).flags,          // flags debug enable-v2 (those that an operator has set for etcd)
	"threshold":      (*goldenCase).threshold,      // threshold 10 (percent of the quota that must be free for a defragmentation at a start, as an operator has set it)
	"defragmented":   (*goldenCase).defragmented,   // defragmented: etcd was asked for it now | defragmented again (without a smaller file since)
	"speeds":         (*goldenCase).speeds,         // speeds i-a 45ms, i-b 2ms (of writes to the disk, for some time)
	"disarmed":       (*goldenCase).disarmed,       // disarmed: an alarm was disarmed now
	"moved":          (*goldenCase).moved,          // moved: this member has tried to move its leadership now
	"compared":       (*goldenCase).compared,       // compared now: i-a 1, i-b 2 compacted 5 (the hash of their data) | compared now (a member did not answer)
	"ending":         (*goldenCase).endingSeen,     // ending announced | terminating: REASON | interrupted (spot notice) | shutdown: REASON | asked (the metadata announces nothing) | warned: WHAT | yielded (leadership moved for that)
}

func (d *goldenCase) daemon(rest string) error {
	words := strings.Fields(rest)
	if len(words) < 7 || words[1] != "of" || words[3] != "wants" || words[5] != "has" {
		return fmt.Errorf("want: daemon i-a of NAME wants 3.7 has 3.6 3.7")
	}
	d.o.Self = Self{ID: words[0], Address: addressOf(words[0])}
	d.o.Name, d.o.Wanted, d.o.Exact = words[2], minorOf(words[4]), exactVersion(words[4])
	if err := d.installed(strings.Join(words[6:], " ")); err != nil {
		return err
	}
	d.o.DNS = DNS{Configured: true}
	return nil
}

func (d *goldenCase) wants(rest string) error {
	version, within, spread := strings.Cut(rest, " within ")
	d.o.Wanted, d.o.Exact, d.o.WantedSince, d.o.WantedWithin = minorOf(version), exactVersion(version), d.o.Now, 0
	if !spread {
		return nil
	}
	var err error
	d.o.WantedWithin, err = time.ParseDuration(within)
	return err
}

// installed sets the installed servers: a minor, or an exact version if it is known.
func (d *goldenCase) installed(rest string) error {
	d.o.Servers, d.o.Patches = nil, nil
	for w := range strings.FieldsSeq(rest) {
		d.o.Servers = append(d.o.Servers, minorOf(w))
		if v := exactVersion(w); v.Known() {
			d.o.Patches = append(d.o.Patches, v)
		}
	}
	d.o.WantedSince = d.o.Now
	return nil
}

// exactVersion parses a version with a patch. Any other is unknown.
func exactVersion(text string) Version {
	v, err := ParseVersion(text)
	if err != nil || strings.Count(text, ".") < 2 {
		return Version{}
	}
	return v
}

func (d *goldenCase) self(string) error {
	d.o.Self = Self{}
	return nil
}

func (d *goldenCase) state(rest string) error {
	if !slices.Contains(States(), State(rest)) {
		return fmt.Errorf("no such state")
	}
	d.machine = inState(d.config, State(rest), d.o.Now)
	return nil
}

func (d *goldenCase) restart(string) error {
	d.machine = inState(d.config, Discovering, time.Time{})
	old := d.o
	d.o = Observation{Now: old.Now, Wanted: old.Wanted, Exact: old.Exact, Servers: old.Servers, Patches: old.Patches, Disk: old.Disk, Process: old.Process}
	d.o.DNS.Configured = old.DNS.Configured
	return nil
}

func (d *goldenCase) totalLoss(rest string) error {
	d.config.OnTotalLoss = TotalLoss(rest)
	d.machine.config = d.config
	return d.config.Validate()
}

func (d *goldenCase) recovers(rest string) (err error) {
	d.config.RecoverAfter, err = time.ParseDuration(strings.TrimPrefix(rest, "after "))
	d.machine.config = d.config
	return err
}

func (d *goldenCase) existing(rest string) error {
	d.config.Existing, d.config.Quota = strings.Fields(rest), databaseOf("0").Quota
	d.machine.config = d.config
	return nil
}

func (d *goldenCase) migration(rest string) error {
	switch words := strings.Fields(rest); rest {
	case "compacts":
		d.config.ExistingRetention = 5 * time.Second
		d.machine.config = d.config
	case "none":
		d.o.Cluster.Migration = Migration{}
	default:
		d.o.Cluster.Migration = Migration{Phase: MigrationPhase(words[0]), Hosts: words[1:], Revision: 8}
	}
	return nil
}

func (d *goldenCase) refused(rest string) error {
	d.o.Process.Refused = rest
	return nil
}

func (d *goldenCase) listens(rest string) error {
	d.o.Process.Clients = rest
	return nil
}

func (d *goldenCase) flags(rest string) error {
	d.config.EtcdFlags = strings.Fields(rest)
	d.machine.config = d.config
	return nil
}

func (d *goldenCase) threshold(rest string) error {
	d.config.DefragmentFrom = databaseOf(rest).Size
	d.machine.config = d.config
	return nil
}

func (d *goldenCase) ports(rest string) error {
	head, list := elements(rest)
	if head[0] != "published" {
		d.config.HTTPPort, d.config.SeparatePorts = 2383, map[string]Fact{"on": Yes, "off": No}[rest]
		d.machine.config = d.config
		return nil
	}
	err := d.zone(rest)
	for service, port := range map[string]string{"_etcd-client": "2379", "_etcd-server": "2380"} {
		var values []string
		for _, words := range list {
			_, address, _ := parseInstance(words[0])
			values = append(values, "1 1 "+port+" "+dnsNameOf(address)+".")
		}
		d.setRecord(service+"._tcp.releaseetcd", "SRV", 60, nil)
		d.setRecord(service+"-ssl._tcp.releaseetcd", "SRV", 60, values)
	}
	return err
}

func (d *goldenCase) tls(rest string) error {
	d.config.Authority = rest == "key"
	d.config.ClientTLS, d.config.PeerTLS = strings.Contains(rest, "clients") || d.config.Authority, strings.Contains(rest, "peers") || d.config.Authority
	d.machine.config = d.config
	if !d.config.ClientTLS && !d.config.PeerTLS && rest != "none" {
		return fmt.Errorf("tls %q", rest)
	}
	return nil
}

func (d *goldenCase) authentication(rest string) error {
	d.config.Enforces, d.o.AuthEnabledFor = true, 0
	d.machine.config = d.config
	if rest == "enabled" {
		d.o.AuthEnabledFor = d.o.Cluster.ID
	}
	return nil
}

func (d *goldenCase) certificates(rest string) error {
	d.o.HasCertificates = rest == "valid"
	return nil
}

func (d *goldenCase) tagged(rest string) error {
	if http, found := strings.CutPrefix(rest, "http "); found {
		d.o.PlainHTTP = Is(http == "allowed")
		return nil
	}
	if trust := trustOf(rest); trust != "" {
		d.o.Trust = trust
		return nil
	}
	d.o.NewKey = rest
	return nil
}

func (d *goldenCase) tick(rest string) error {
	by, err := time.ParseDuration(rest)
	d.o.Now = d.o.Now.Add(by)
	return err
}

func (d *goldenCase) fresh(string) error {
	o := &d.o
	o.Cluster.Upgrade.Known = Is(o.Cluster.Known == Yes)
	o.Group.At, o.Polled, o.Cluster.At, o.Cluster.Asked, o.DNS.At, o.Claim.At = o.Now, o.Now, o.Now, o.Now, o.Now, o.Now
	if !o.Mark.ReadAt.IsZero() && o.Mark.Error == "" {
		o.Mark.ReadAt = o.Now
	}
	return nil
}

// parseInstance parses i-b, i-b@10.0.0.9 and i-b#c7.
func parseInstance(word string) (id, address string, member uint64) {
	id, address, moved := strings.Cut(word, "@")
	id, number16, other := strings.Cut(id, "#")
	if !moved {
		address = addressOf(id)
	}
	member = uint64(0xa1 + 0x11*(number(id)-1))
	if other {
		member, _ = strconv.ParseUint(number16, 16, 64)
	}
	return id, address, member
}

// elements splits the list after the colon.
func elements(rest string) (head []string, list [][]string) {
	before, after, _ := strings.Cut(rest, ":")
	for item := range strings.SplitSeq(after, ",") {
		if words := strings.Fields(item); len(words) > 0 {
			list = append(list, words)
		}
	}
	return strings.Fields(before), list
}

func minorOf(s string) MinorVersion {
	v, err := ParseVersion(s)
	if err != nil {
		panic(err)
	}
	return v.MinorOf()
}

func (d *goldenCase) archive(rest string) error {
	state, text, _ := strings.Cut(rest, ": ")
	words := strings.Fields(state)
	a := Archive{Configured: words[0] != "none", Running: words[0] == "running", Finished: words[0] == "finished", Error: text}
	switch words[0] {
	case "restoring":
		a.Restoring, a.Error = text, ""
	case "staged":
		a.Staging, a.Error = Staging{Token: text}, ""
	case "unstaged":
		a.Staging, a.Error = Staging{Error: text}, ""
	case "unrestored":
		a.RestoreError, a.Error = text, ""
	}
	d.o.Upkeep = Upkeep{}
	revisions := map[string]*int64{"at": &a.Revision, "old": &a.Old, "compacted": &d.o.Upkeep.Compacted}
	for i := 1; i+1 < len(words); i += 2 {
		if revision := revisions[words[i]]; revision != nil {
			*revision, _ = strconv.ParseInt(words[i+1], 10, 64)
			if words[i] == "compacted" {
				d.o.Upkeep.CompactedAt = d.o.Now
			}
			continue
		}
		since, err := time.ParseDuration(words[i+1])
		if err != nil {
			return err
		}
		switch words[i] {
		case "for":
			a.Started = d.o.Now.Add(-since)
		case "complete":
			a.Complete = d.o.Now.Add(-since)
		}
	}
	d.o.Archive = a
	return nil
}

func (d *goldenCase) losses(rest string) (err error) {
	state, problem, _ := strings.Cut(rest, ": ")
	state, length, hasLoss := strings.Cut(state, " ")
	a := &d.o.Aside
	a.LossCheck = LossCheck{Cluster: d.o.Claim.Record.ClusterID, Replaced: d.o.Claim.Record.Replaced, Started: d.o.Now, Done: state == "checked", Error: problem}
	a.Losses = nil
	if hasLoss {
		var window time.Duration
		window, err = time.ParseDuration(length)
		a.Losses = []Loss{{Name: "lost-5", From: d.o.Now.Add(-window), Until: d.o.Now}}
	}
	return err
}

func (d *goldenCase) final(rest string) error {
	d.o.Archive.Final = FinalState{Started: d.o.Now, Running: rest == "running"}
	return nil
}

func (d *goldenCase) defragmented(rest string) error {
	if d.o.Upkeep.DefragmentedAt = d.o.Now; rest != "again" {
		d.o.Upkeep.FutileSince = d.o.Now
	}
	return nil
}

func (d *goldenCase) disarmed(string) error {
	d.o.Upkeep.DisarmedAt, d.o.Upkeep.Compared = d.o.Now, Comparison{}
	return nil
}

func (d *goldenCase) speeds(rest string) error {
	_, list := elements(":" + rest)
	d.o.Speeds = nil
	for _, words := range list {
		_, _, id := parseInstance(words[0])
		write, err := time.ParseDuration(words[1])
		if err != nil {
			return err
		}
		d.o.Speeds = append(d.o.Speeds, Speed{Member: id, Over: reportAfter, Write: write, Fastest: write, Slowest: write})
	}
	return nil
}

func (d *goldenCase) moved(string) error {
	d.o.Upkeep.YieldedAt = d.o.Now
	return nil
}

func (d *goldenCase) compared(rest string) error {
	_, list := elements(rest)
	d.o.Upkeep.Compared = Comparison{At: d.o.Now}
	for _, words := range list {
		_, _, id := parseInstance(words[0])
		hash, err := strconv.ParseUint(words[1], 10, 32)
		if err != nil {
			return err
		}
		data := MemberData{ID: id, Hash: uint32(hash)}
		if len(words) == 4 && words[2] == "compacted" {
			data.Compacted, _ = strconv.ParseInt(words[3], 10, 64)
		}
		d.o.Upkeep.Compared.Members = append(d.o.Upkeep.Compared.Members, data)
	}
	return nil
}

func (d *goldenCase) mark(rest string) error {
	switch first, text, _ := strings.Cut(rest, " "); first {
	case "unread":
		d.o.Mark = Mark{}
	case "none":
		d.o.Mark = Mark{ReadAt: d.o.Now}
	case "fails":
		d.o.Mark.Error = text
	default:
		if text == "ago" {
			text = "ago of cluster 7"
		}
		age, errAge := time.ParseDuration(first)
		cluster, errCluster := strconv.ParseUint(strings.TrimPrefix(text, "ago of cluster "), 16, 64)
		if errAge != nil || errCluster != nil {
			return fmt.Errorf("want: mark 6m ago of cluster 7")
		}
		d.o.Mark = Mark{ReadAt: d.o.Now, Cluster: cluster, Time: d.o.Now.Add(-age)}
	}
	return nil
}

func (d *goldenCase) verified(rest string) error {
	state, text, _ := strings.Cut(rest, ": ")
	words := strings.Fields(state)
	last := Verification{Known: words[0] != "unread"}
	for i := 0; i+1 < len(words); i++ {
		since, err := time.ParseDuration(words[i])
		if err == nil && words[i+1] == "ago" {
			last.Time = d.o.Now.Add(-since)
		}
		if since, err = time.ParseDuration(words[i+1]); err == nil && words[i] == "failed" {
			last.Failed, last.Error = d.o.Now.Add(-since), text
			last.FailingSince = last.Failed
		}
		if err == nil && words[i] == "since" {
			last.FailingSince = d.o.Now.Add(-since)
		}
	}
	switch words[len(words)-1] {
	case "running":
		last.Running = true
	case "damaged":
		last.Damage = text
	}
	d.o.Verification = last
	return nil
}
