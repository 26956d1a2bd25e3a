// Package preflight checks a running cluster before an upgrade, and reports what blocks the upgrade. It only reads, and it sends no
// request that leaves a trace: on 3.3 and 3.4, GET /health is a quorum read through the v2 store, and 3.6 crashes on the entry that this
// writes to the raft log. Only a cluster on 2.3 or 3.0 is read through quorum over v2. Its daemons do that all the time, and before the
// step to 3.6 every member takes a snapshot.
package preflight

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Seen is the input of the checks: the cluster, its group, and this machine.
type Seen struct {
	To      states.MinorVersion
	ListErr error // why the member list could not be read through quorum
	Members []Member
	Auth    states.Fact
	AuthErr error
	Lock    states.UpgradeLock
	Halted  states.UpgradeLock
	LockErr error // why Lock and Halted could not be read

	Name         string   // of the cluster in DNS; empty: it is in no zone, or not known
	Published    []string // client URLs that its SRV records resolve to
	PublishedErr error

	AccessFix string // what to do if the members reject this machine; empty: they do not

	Group    string
	Desired  int
	GroupErr error // why the desired capacity is unknown
	TagErr   error // why the tags of the group cannot be set, as roll does

	Archive    string // its location; empty: there is none
	ArchiveErr error  // why it cannot be used
	ArchiveFix string

	Authority    string // key in KMS from which the certificates come; empty: there is none
	AuthorityErr error  // why it cannot sign
	AuthorityFix string

	Write, WriteMost time.Duration // see [WriteTimes]; 0: this is no instance of the cluster
	WriteErr         error

	EtcdDir   string
	Servers   []states.MinorVersion
	Patches   []states.Version
	ServerErr error // why the installed servers are unknown

	Args      []string // etcd arguments in the daemon's configuration
	ConfigErr error

	V2Dir  string      // data directory on this machine
	V2Data states.Fact // whether its newest snapshot has keys of the v2 store
	V2Err  error
}

// Member is a member of the cluster with its own answers.
type Member struct {
	states.Member
	Leader    uint64 // the leader that it reports
	Err       error  // why it is unhealthy
	Cluster   states.MinorVersion
	Storage   states.MinorVersion
	Downgrade states.MinorVersion
	V2Keys    states.Fact // whether its v2 API lists keys; unknown if that API is off
	Revision  int64       // of the v3 keys: 1 if none was ever written, and 0 if that is not known
}

// Status is the result of a check.
type Status string

// Fail blocks the upgrade, or would make it do harm. Warn could not be checked, or needs attention.
const (
	Pass Status = "pass"
	Warn Status = "warn"
	Fail Status = "FAIL"
)

// Check is one line of the output: what was checked, what was found, and how to fix it.
type Check struct {
	// `pass`, `warn` (it needs attention, or could not be checked) or `FAIL`.
	Status Status `json:"status"`
	// What was checked.
	What string `json:"what"`
	// What the check found.
	Saw string `json:"saw"`
	// How to fix it.
	Fix string `json:"fix,omitempty"`
}

func pass(what, saw string, args ...any) Check {
	return Check{Status: Pass, What: what, Saw: fmt.Sprintf(saw, args...)}
}
func warn(what, fix, saw string, args ...any) Check {
	return Check{Warn, what, fmt.Sprintf(saw, args...), fix}
}
func fail(what, fix, saw string, args ...any) Check {
	return Check{Fail, what, fmt.Sprintf(saw, args...), fix}
}

// Checks evaluates all checks. Without a member list there is nothing else to check.
func Checks(s *Seen) []Check {
	if s.ListErr != nil && strings.Contains(s.ListErr.Error(), "user name is empty") { // since 3.5.29 the member list needs a user
		s.Auth = states.Yes
		return []Check{s.auth()}
	}
	if s.ListErr != nil {
		return []Check{fail("cluster", cmp.Or(s.AccessFix, "name healthy members with --endpoints; without a quorum no member can be upgraded"), "cannot read the member list: %v", s.ListErr)}
	}
	list := []Check{pass("cluster", "%d members, listed by a quorum read", len(s.Members)), s.health(), s.alarms(), s.size(), s.group()}
	if s.GroupErr == nil {
		list = append(list, s.roll())
	}
	if s.Name != "" {
		list = append(list, s.names())
	}
	if s.Write != 0 || s.WriteErr != nil {
		list = append(list, s.disk())
	}
	if s.Archive != "" {
		list = append(list, s.archive())
	}
	if s.Authority != "" {
		list = append(list, s.authority())
	}
	path, check := s.path()
	list = append(list, check, s.clusterVersion(), s.downgrade())
	for i := range path {
		list = append(list, s.patches(&path[i]), s.flags(&path[i]))
	}
	list = append(list, s.servers(path)...)
	if len(path) > 0 {
		list = append(list, s.auth())
	}
	for i := range path {
		list = append(list, s.oldData(&path[i])...)
	}
	return append(list, s.locks()...)
}

func (s *Seen) health() Check {
	const fix = "repair or replace that member first: " + docs.Pages + "reports.md#member_unhealthy"
	for i := range s.Members {
		switch m := &s.Members[i]; {
		case !m.Started():
			return fail("health", fix, "member %s has never started", m.Key())
		case m.Learner:
			return fail("health", "wait until it is a voter", "member %s is a learner", m.Key())
		case m.Err != nil:
			return fail("health", fix, "member %s is unhealthy: %v", m.Key(), m.Err)
		case m.Leader != s.Members[0].Leader:
			return fail("health", "run this command again: an election may be in progress", "members report different leaders: %x and %x", s.Members[0].Leader, m.Leader)
		}
	}
	return pass("health", "every member is a healthy voter and reports the leader %x", s.Members[0].Leader)
}

func (s *Seen) alarms() Check {
	for i := range s.Members {
		if m := &s.Members[i]; m.Alarm != "" {
			return fail("alarms", "remove the cause, then run etcdctl alarm disarm: "+docs.Pages+"database.md#alarms-of-etcd", "member %s has raised an alarm: %s", m.Key(), m.Alarm)
		}
	}
	return pass("alarms", "none")
}

func (s *Seen) size() Check {
	switch n := len(s.Members); {
	case n < 3:
		return fail("size", "resize the group to 3", "a cluster of %d cannot be upgraded without downtime", n)
	case n%2 == 0:
		return warn("size", "use an odd number: it tolerates as many failures with one member fewer", "%d members", n)
	default:
		return pass("size", "%d members", n)
	}
}

func (s *Seen) group() Check {
	switch {
	case s.GroupErr != nil:
		return warn("group", "run this on an instance, or with access to AWS (AWS_REGION, --group)", "NOT CHECKED: %v", s.GroupErr)
	case s.Desired != len(s.Members):
		return fail("group", "wait until all instances have joined, or change the desired capacity", "the desired capacity of %s is %d, but the cluster has %d members", s.Group, s.Desired, len(s.Members))
	default:
		return pass("group", "the desired capacity of %s is %d", s.Group, s.Desired)
	}
}

// roll checks the only permission of etcd-appliance roll that the others do not need.
func (s *Seen) roll() Check {
	if s.TagErr != nil {
		return warn("roll", "for etcd-appliance roll, use credentials that may call autoscaling:CreateOrUpdateTags, or update the policy of the role: "+docs.Pages+"group.md#iam-policy",
			"cannot set a tag of %s: %v", s.Group, s.TagErr)
	}
	return pass("roll", "can set the tags of %s", s.Group)
}

// names checks that clients find the members, and so does roll. It shows the attributes of the VPC,
// which the role of the instances may not read.
func (s *Seen) names() Check {
	const fix = "if this host is in the VPC of the cluster, turn on enableDnsSupport and enableDnsHostnames there: " + docs.Pages + "install.md#what-you-need"
	switch {
	case s.PublishedErr != nil:
		return warn("names", fix, "%s does not resolve: %v", s.Name, s.PublishedErr)
	case len(s.Published) == 0:
		return warn("names", fix, "%s resolves to no member", s.Name)
	}
	return pass("names", "%s resolves to %s", s.Name, strings.Join(s.Published, " "))
}

func (s *Seen) archive() Check {
	if s.ArchiveErr != nil {
		return fail("archive", s.ArchiveFix, "%s: %v", s.Archive, s.ArchiveErr)
	}
	return pass("archive", "%s can be listed, written and read", s.Archive)
}

// authority checks the key without which no new instance can join.
func (s *Seen) authority() Check {
	if s.AuthorityErr != nil {
		return fail("authority key", s.AuthorityFix, "%s: %v", s.Authority, s.AuthorityErr)
	}
	return pass("authority key", "%s signs certificates", s.Authority)
}

// minors returns the lowest and the highest minor that members run.
func (s *Seen) minors() (low, high states.MinorVersion) {
	for i := range s.Members {
		m := s.Members[i].Version.MinorOf()
		if !m.Known() {
			continue
		}
		if !low.Known() || m.Less(low) {
			low = m
		}
		if high.Less(m) {
			high = m
		}
	}
	return low, high
}

// path returns the upgrade steps to the wanted minor.
func (s *Seen) path() ([]states.UpgradeStep, Check) {
	const what = "upgrade path"
	low, high := s.minors()
	path := states.UpgradeSteps(low, s.To)
	switch {
	case !low.Known():
		return path, fail(what, "name healthy members with --endpoints", "no member reports its version")
	case s.To.Less(low):
		return path, fail(what, "see "+docs.Pages+"versions.md#going-back", "every member runs etcd %s or later: a changed configuration does not downgrade them to %s", low, s.To)
	case low == s.To:
		return path, pass(what, "every member runs etcd %s", low)
	case len(path) == 0:
		return path, fail(what, "choose a minor version that exists", "this version of etcd-appliance knows no upgrade path from etcd %s to %s", low, s.To)
	}
	minors := make([]string, 0, len(path)+1)
	for _, step := range path {
		minors = append(minors, step.From.String())
	}
	text := strings.Join(append(minors, s.To.String()), " > ")
	if low != high {
		return path, warn(what, "nothing to do if this upgrade is in progress", "%s; some members already run %s", text, high)
	}
	return path, pass(what, "%s, one minor version at a time", text)
}

// clusterVersion checks that the cluster version is the minor that the members run, because each step starts there. etcd raises it
// when every member has reported its version.
func (s *Seen) clusterVersion() Check {
	const fix = "wait; etcd asks all members every 4 s, so if this persists, look for one that does not respond"
	low, _ := s.minors()
	for i := range s.Members {
		switch m := &s.Members[i]; {
		case !m.Cluster.Known() || !low.Known():
			return warn("version", fix, "NOT CHECKED: member %s does not report the cluster version", m.Key())
		case m.Cluster != low:
			return fail("version", fix, "the cluster version is %s, but the oldest member runs %s", m.Cluster, low)
		case m.Storage.Known() && m.Storage != m.Cluster:
			return fail("version", fix, "the data of member %s has version %s, but the cluster version is %s", m.Key(), m.Storage, m.Cluster)
		}
	}
	return pass("version", "the cluster version is %s", low)
}

func (s *Seen) downgrade() Check {
	for i := range s.Members {
		if m := &s.Members[i]; m.Downgrade.Known() {
			return fail("downgrade", "finish it, or run etcdctl downgrade cancel", "a downgrade to %s is in progress", m.Downgrade)
		}
	}
	return pass("downgrade", "none in progress")
}

func (s *Seen) patches(step *states.UpgradeStep) Check {
	what := fmt.Sprintf("patches before %s", step.To)
	if !step.Least.Known() {
		return pass(what, "any patch of %s is sufficient", step.From)
	}
	for i := range s.Members {
		if m := &s.Members[i]; m.Version.Known() && !step.Takes(m.Version) {
			return fail(what, fmt.Sprintf("install the latest %s in --etcd-dir on every instance: the daemons then restart the members with it", step.From),
				"member %s runs %s, but every member must run %s or later: %s", m.Key(), m.Version, step.Least, step.Why)
		}
	}
	if installed := s.installed(step.From); installed.Known() && !step.Takes(installed) {
		return fail(what, fmt.Sprintf("install the latest %s", step.From), "%s is installed here, but %s or later is required: %s", installed, step.Least, step.Why)
	}
	return pass(what, "no member runs a version before %s", step.Least)
}

// installed returns the installed version of a minor, if known.
func (s *Seen) installed(m states.MinorVersion) states.Version {
	if i := slices.IndexFunc(s.Patches, func(v states.Version) bool { return v.MinorOf() == m }); i >= 0 {
		return s.Patches[i]
	}
	return states.Version{}
}

func (s *Seen) flags(step *states.UpgradeStep) Check {
	what := fmt.Sprintf("flags of %s", step.To)
	if s.ConfigErr != nil {
		return warn(what, "run this on an instance, with the configuration of its daemon", "NOT CHECKED: cannot read the configuration: %v", s.ConfigErr)
	}
	for _, arg := range s.Args {
		name, _, _ := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		if step.Drops(name) {
			return fail(what, "remove it from etcd-arg before that step", "etcd %s does not support --%s any more, and exits if it is set", step.To, name)
		}
	}
	return pass(what, "etcd-arg has no flag that was removed")
}

func (s *Seen) servers(path []states.UpgradeStep) (list []Check) {
	for i := range path {
		step := &path[i]
		what := fmt.Sprintf("server %s", step.To)
		switch patch := s.installed(step.To); {
		case s.ServerErr != nil:
			list = append(list, warn(what, "run this on an instance, or set --etcd-dir", "NOT CHECKED: %v", s.ServerErr))
		case !slices.Contains(s.Servers, step.To):
			list = append(list, fail(what, fmt.Sprintf("install %s/%s/etcd on every instance", s.EtcdDir, step.To), "not installed here"))
		case !patch.Known():
			list = append(list, warn(what, "check that the file is an etcd server", "installed here, but does not print its version"))
		case patch.Less(step.Fit):
			list = append(list, fail(what, "install a later version", "%s is installed here, and versions before %s are not safe to use", patch, step.Fit))
		default:
			list = append(list, pass(what, "%s is installed here", patch))
		}
	}
	return list
}

// auth checks that authentication is off, or that the daemon is a user. Without one it could not acquire the upgrade lock.
func (s *Seen) auth() Check {
	low, _ := s.minors()
	switch s.Auth {
	case states.Yes:
		if s.Authority != "" && !low.Less(states.MinorVersion{Major: 3, Minor: 5}) {
			return pass("authentication", "enabled, and the daemon is the user root")
		}
		return fail("authentication", "run etcdctl auth disable, and enable it again after the upgrade", "enabled, but the daemon has no user, and 3.4 cannot be upgraded to 3.5 with it")
	case states.No:
		return pass("authentication", "disabled")
	default:
		return warn("authentication", "run etcdctl auth status", "NOT CHECKED: %v", s.AuthErr)
	}
}

// oldData checks for data of older servers that the next one cannot read.
func (s *Seen) oldData(step *states.UpgradeStep) (list []Check) {
	if step.NoV2 {
		list = append(list, s.v2())
	}
	if step.Keyed {
		list = append(list, s.v3(step))
	}
	if step.NewLog {
		list = append(list, pass(fmt.Sprintf("log before %s", step.To), "each member takes a snapshot first, which removes the entries of older servers"))
	}
	return list
}

// v3 checks that a v3 key has been written. In a cluster that is older than the step, the daemons write their locks before it.
func (s *Seen) v3(step *states.UpgradeStep) Check {
	low, _ := s.minors()
	if low.Less(step.From) || slices.ContainsFunc(s.Members, func(m Member) bool { return m.Revision > 1 }) {
		return pass("v3 keys", "written before the step to %s", step.To)
	}
	return fail("v3 keys", "write any key with etcdctl put", "none was ever written, and etcd %s does not start then", step.To)
}

func (s *Seen) v2() Check {
	const fix = "find and delete them with the tools of etcd 3.5: " + docs.Pages + "versions.md#data-of-the-v2-store"
	for i := range s.Members {
		if m := &s.Members[i]; m.V2Keys == states.Yes {
			return fail("v2 data", fix, "member %s has keys in the v2 store, and etcd 3.6 does not start with them", m.Key())
		}
	}
	switch {
	case s.V2Data == states.Yes:
		return fail("v2 data", fix, "the newest snapshot in %s has keys of the v2 store, and etcd 3.6 does not start with them", s.V2Dir)
	case s.V2Data == states.No:
		return pass("v2 data", "the newest snapshot in %s has no keys of the v2 store", s.V2Dir)
	case !slices.ContainsFunc(s.Members, func(m Member) bool { return m.V2Keys != states.No }):
		return pass("v2 data", "the v2 API of every member lists no keys")
	}
	return warn("v2 data", "check with the tools of etcd 3.5: "+docs.Pages+"versions.md#data-of-the-v2-store", "NOT CHECKED: the v2 API is off, and %v", cmp.Or(s.V2Err, datadir.ErrNoSnapshot))
}

func (s *Seen) locks() []Check {
	if s.LockErr != nil {
		return []Check{fail("upgrade lock", cmp.Or(s.AccessFix, "name healthy members with --endpoints"), "cannot read the lock: %v", s.LockErr)}
	}
	lock, halt := pass("upgrade lock", "free"), pass("halt", "none")
	if l := &s.Lock; l.Owner != "" {
		lock = fail("upgrade lock", "wait until it is released; see etcd-appliance unlock", "held by %s, which %s", l.Owner, l.Work())
	}
	if l := &s.Halted; l.Owner != "" {
		halt = fail("halt", "remove the cause, then run etcd-appliance unlock", "the upgrade to etcd %s failed on %s: %s", l.Goal(), l.Owner, l.Why)
	}
	return []Check{lock, halt}
}

// String formats the check as a line of text.
func (c Check) String() string {
	line := fmt.Sprintf("%-5s%-20s %s", c.Status, c.What, c.Saw)
	if c.Fix != "" {
		line += "; fix: " + c.Fix
	}
	return line
}
