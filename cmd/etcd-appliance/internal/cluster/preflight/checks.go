// Package preflight checks a running cluster before an upgrade, and reports what blocks the upgrade. It only reads, and it sends no
// request that leaves a trace: on 3.3 and 3.4, GET /health is a quorum read through the v2 store, and 3.6 crashes on the entry that this
// writes to the raft log. Only a cluster on 2.3 or 3.0 is read through quorum over v2. Its daemons do that all the time, and before the
// step to 3.6 every member takes a snapshot.
package preflight

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdproc"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// upgrade is a view of a cluster, the wanted version, and what this machine has installed for it.
type upgrade struct {
	*clusterview.View
	to states.MinorVersion

	accessFix    string  // what to do if the members reject this machine; empty: they do not
	hasAuthority bool    // so the daemon is a user
	surroundings []Check // see [checkSurroundings]

	etcdDir   string
	minors    []states.MinorVersion // that are installed
	versions  []states.Version
	serverErr error // why the installed servers are unknown

	args      []string // etcd arguments in the daemon's configuration
	configErr error

	v2Dir  string      // data directory on this machine
	v2Data states.Fact // whether its newest snapshot has keys of the v2 store
	v2Err  error
}

// CheckUpgrade checks whether a cluster can be upgraded. Settings that cannot be read only leave some
// checks out.
func CheckUpgrade(ctx context.Context, c *cluster.Cluster, to states.MinorVersion) ([]Check, error) {
	settings, configErr := c.MemberConfig()
	identity, err := cluster.ClientTLS(ctx, &settings)
	if err != nil {
		return nil, cli.UsageError(err)
	}
	members, err := c.Members()
	if err != nil {
		return nil, err
	}
	u := upgrade{
		View: c.Dial(identity).Inspect(ctx, members), to: to, hasAuthority: settings.HasAuthority(),
		etcdDir: settings.EtcdDir, serverErr: configErr, args: settings.EtcdArgs, configErr: configErr,
		v2Dir: datadir.Peek(settings.DataDir).EtcdDir(),
	}
	u.accessFix = cluster.AccessHint(ctx, errors.Join(u.ListErr, u.LockErr), "", members...)
	if u.ListErr != nil {
		return u.checks(), nil //nolint:nilerr // a failed check shows the error
	}
	if configErr == nil {
		u.minors, u.serverErr = settings.Servers()
		u.versions, _ = new(etcdproc.Releases).Of(settings.EtcdDir, u.minors) // a check names a server without a version
	}
	u.v2Data, u.v2Err = datadir.V2Data(u.v2Dir)
	u.surroundings = checkSurroundings(ctx, c, &settings, u.Members(), identity != nil)
	return u.checks(), nil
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

// checks evaluates all checks. Without a member list there is nothing else to check.
func (u *upgrade) checks() []Check {
	if u.ListErr != nil && strings.Contains(u.ListErr.Error(), "user name is empty") { // since 3.5.29 the member list needs a user
		u.Auth = states.Yes
		return []Check{u.auth()}
	}
	if u.ListErr != nil {
		return []Check{fail("cluster", cmp.Or(u.accessFix, "name healthy members with --endpoints; without a quorum no member can be upgraded"), "cannot read the member list: %v", u.ListErr)}
	}
	list := []Check{pass("cluster", "%d members, listed by a quorum read", len(u.Servers)), u.health(), u.alarms(), u.size()}
	list = append(list, u.surroundings...)
	path, check := u.path()
	list = append(list, check, u.clusterVersion(), u.downgrade())
	for i := range path {
		list = append(list, u.patches(&path[i]), u.flags(&path[i]))
	}
	list = append(list, u.servers(path)...)
	if len(path) > 0 {
		list = append(list, u.auth())
	}
	for i := range path {
		list = append(list, u.oldData(&path[i])...)
	}
	return append(list, u.locks()...)
}

func (u *upgrade) health() Check {
	fix := "repair or replace that member first: " + docs.Pages + "reports.md#member_unhealthy"
	for i := range u.Servers {
		switch m := &u.Servers[i]; {
		case !m.Started():
			return fail("health", fix, "member %s has never started", m.Key())
		case m.Learner:
			return fail("health", "wait until it is a voter", "member %s is a learner", m.Key())
		case m.Err != nil:
			return fail("health", fix, "member %s is unhealthy: %v", m.Key(), m.Err)
		case m.Status.Leader != u.Servers[0].Status.Leader:
			return fail("health", "run this command again: an election may be in progress", "members report different leaders: %x and %x", u.Servers[0].Status.Leader, m.Status.Leader)
		}
	}
	return pass("health", "every member is a healthy voter and reports the leader %x", u.Servers[0].Status.Leader)
}

func (u *upgrade) alarms() Check {
	for i := range u.Servers {
		if m := &u.Servers[i]; m.Alarm != "" {
			return fail("alarms", "remove the cause, then run etcdctl alarm disarm: "+docs.Pages+"recovery.md#the-database-is-full", "member %s has raised an alarm: %s", m.Key(), m.Alarm)
		}
	}
	return pass("alarms", "none")
}

func (u *upgrade) size() Check {
	switch n := len(u.Servers); {
	case n < 3:
		return fail("size", "resize the group to 3", "a cluster of %d cannot be upgraded without downtime", n)
	case n%2 == 0:
		return warn("size", "use an odd number: it tolerates as many failures with one member fewer", "%d members", n)
	default:
		return pass("size", "%d members", n)
	}
}

// span returns the lowest and the highest minor that members run.
func (u *upgrade) span() (low, high states.MinorVersion) {
	for i := range u.Servers {
		m := u.Servers[i].Version.MinorOf()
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
func (u *upgrade) path() ([]states.UpgradeStep, Check) {
	const what = "upgrade path"
	low, high := u.span()
	path := states.UpgradeSteps(low, u.to)
	switch {
	case !low.Known():
		return path, fail(what, "name healthy members with --endpoints", "no member reports its version")
	case u.to.Less(low):
		return path, fail(what, "see "+docs.Pages+"upgrading.md#going-back", "every member runs etcd %s or later: a changed configuration does not downgrade them to %s", low, u.to)
	case low == u.to:
		return path, pass(what, "every member runs etcd %s", low)
	case len(path) == 0:
		return path, fail(what, "choose a minor version that exists", "this version of etcd-appliance knows no upgrade path from etcd %s to %s", low, u.to)
	}
	minors := make([]string, 0, len(path)+1)
	for _, step := range path {
		minors = append(minors, step.From.String())
	}
	text := strings.Join(append(minors, u.to.String()), " > ")
	if low != high {
		return path, warn(what, "nothing to do if this upgrade is in progress", "%s; some members already run %s", text, high)
	}
	return path, pass(what, "%s, one minor version at a time", text)
}

// clusterVersion checks that the cluster version is the minor that the members run, because each step starts there. etcd raises it
// when every member has reported its version.
func (u *upgrade) clusterVersion() Check {
	const fix = "wait; etcd asks all members every 4 s, so if this persists, look for one that does not respond"
	low, _ := u.span()
	for i := range u.Servers {
		switch m := &u.Servers[i]; {
		case !m.ClusterVersion.Known() || !low.Known():
			return warn("version", fix, "NOT CHECKED: member %s does not report the cluster version", m.Key())
		case m.ClusterVersion != low:
			return fail("version", fix, "the cluster version is %s, but the oldest member runs %s", m.ClusterVersion, low)
		case m.Status.Storage.Known() && m.Status.Storage != m.ClusterVersion:
			return fail("version", fix, "the data of member %s has version %s, but the cluster version is %s", m.Key(), m.Status.Storage, m.ClusterVersion)
		}
	}
	return pass("version", "the cluster version is %s", low)
}

func (u *upgrade) downgrade() Check {
	for i := range u.Servers {
		if m := &u.Servers[i]; m.Status.Downgrade.Known() {
			return fail("downgrade", "finish it, or run etcdctl downgrade cancel", "a downgrade to %s is in progress", m.Status.Downgrade)
		}
	}
	return pass("downgrade", "none in progress")
}

func (u *upgrade) patches(step *states.UpgradeStep) Check {
	what := fmt.Sprintf("patches before %s", step.To)
	if !step.Least.Known() {
		return pass(what, "any patch of %s is sufficient", step.From)
	}
	for i := range u.Servers {
		if m := &u.Servers[i]; m.Version.Known() && !step.Takes(m.Version) {
			return fail(what, fmt.Sprintf("install the latest %s in --etcd-dir on every instance: the daemons then restart the members with it", step.From),
				"member %s runs %s, but every member must run %s or later: %s", m.Key(), m.Version, step.Least, step.Why)
		}
	}
	if installed := u.installed(step.From); installed.Known() && !step.Takes(installed) {
		return fail(what, fmt.Sprintf("install the latest %s", step.From), "%s is installed here, but %s or later is required: %s", installed, step.Least, step.Why)
	}
	return pass(what, "no member runs a version before %s", step.Least)
}

// installed returns the installed version of a minor, if known.
func (u *upgrade) installed(m states.MinorVersion) states.Version {
	if i := slices.IndexFunc(u.versions, func(v states.Version) bool { return v.MinorOf() == m }); i >= 0 {
		return u.versions[i]
	}
	return states.Version{}
}

func (u *upgrade) flags(step *states.UpgradeStep) Check {
	what := fmt.Sprintf("flags of %s", step.To)
	if u.configErr != nil {
		return warn(what, "run this on an instance, with the configuration of its daemon", "NOT CHECKED: cannot read the configuration: %v", u.configErr)
	}
	for _, arg := range u.args {
		name, _, _ := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		if step.Drops(name) {
			return fail(what, "remove it from etcd-arg before that step", "etcd %s does not support --%s any more, and exits if it is set", step.To, name)
		}
	}
	return pass(what, "etcd-arg has no flag that was removed")
}

func (u *upgrade) servers(path []states.UpgradeStep) (list []Check) {
	for i := range path {
		step := &path[i]
		what := fmt.Sprintf("server %s", step.To)
		switch patch := u.installed(step.To); {
		case u.serverErr != nil:
			list = append(list, warn(what, "run this on an instance, or set --etcd-dir", "NOT CHECKED: %v", u.serverErr))
		case !slices.Contains(u.minors, step.To):
			list = append(list, fail(what, fmt.Sprintf("install %s/%s/etcd on every instance", u.etcdDir, step.To), "not installed here"))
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
func (u *upgrade) auth() Check {
	low, _ := u.span()
	switch u.Auth {
	case states.Yes:
		if u.hasAuthority && !low.Less(states.MinorVersion{Major: 3, Minor: 5}) {
			return pass("authentication", "enabled, and the daemon is the user root")
		}
		return fail("authentication", "run etcdctl auth disable, and enable it again after the upgrade", "enabled, but the daemon has no user, and 3.4 cannot be upgraded to 3.5 with it")
	case states.No:
		return pass("authentication", "disabled")
	default:
		return warn("authentication", "run etcdctl auth status", "NOT CHECKED: %v", u.AuthErr)
	}
}

// oldData checks for data of older servers that the next one cannot read.
func (u *upgrade) oldData(step *states.UpgradeStep) (list []Check) {
	if step.NoV2 {
		list = append(list, u.v2())
	}
	if step.Keyed {
		list = append(list, u.v3(step))
	}
	if step.NewLog {
		list = append(list, pass(fmt.Sprintf("log before %s", step.To), "each member takes a snapshot first, which removes the entries of older servers"))
	}
	return list
}

// v3 checks that a v3 key has been written. In a cluster that is older than the step, the daemons write their locks before it.
func (u *upgrade) v3(step *states.UpgradeStep) Check {
	low, _ := u.span()
	if low.Less(step.From) || slices.ContainsFunc(u.Servers, func(m clusterview.Server) bool { return m.Status.Revision > 1 }) {
		return pass("v3 keys", "written before the step to %s", step.To)
	}
	return fail("v3 keys", "write any key with etcdctl put", "none was ever written, and etcd %s does not start then", step.To)
}

func (u *upgrade) v2() Check {
	fix := "find and delete them with the tools of etcd 3.5: " + docs.Pages + "old-versions.md#remove-v2-data"
	for i := range u.Servers {
		if m := &u.Servers[i]; m.V2Keys == states.Yes {
			return fail("v2 data", fix, "member %s has keys in the v2 store, and etcd 3.6 does not start with them", m.Key())
		}
	}
	switch {
	case u.v2Data == states.Yes:
		return fail("v2 data", fix, "the newest snapshot in %s has keys of the v2 store, and etcd 3.6 does not start with them", u.v2Dir)
	case u.v2Data == states.No:
		return pass("v2 data", "the newest snapshot in %s has no keys of the v2 store", u.v2Dir)
	case !slices.ContainsFunc(u.Servers, func(m clusterview.Server) bool { return m.V2Keys != states.No }):
		return pass("v2 data", "the v2 API of every member lists no keys")
	}
	return warn("v2 data", "check with the tools of etcd 3.5: "+docs.Pages+"old-versions.md#remove-v2-data", "NOT CHECKED: the v2 API is off, and %v", cmp.Or(u.v2Err, datadir.ErrNoSnapshot))
}

func (u *upgrade) locks() []Check {
	if u.LockErr != nil {
		return []Check{fail("upgrade lock", cmp.Or(u.accessFix, "name healthy members with --endpoints"), "cannot read the lock: %v", u.LockErr)}
	}
	lock, halt := pass("upgrade lock", "free"), pass("halt", "none")
	if l := &u.Lock; l.Owner != "" {
		lock = fail("upgrade lock", "wait until it is released; see etcd-appliance unlock", "held by %s, which %s", l.Owner, l.Work())
	}
	if l := &u.Halt; l.Owner != "" {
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
