package web

import (
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/effects/issued"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// gauges collects the metrics of the last turn. An unknown value is left out, because a missing series is not the same as 0.
type gauges struct{ board *status.Board }

func gauge(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(namespace+"_"+name, help, labels, nil)
}

var (
	buildInfo = gauge("build_info", "The version of the daemon, and the Go version that built it. Always 1.", "version", "goversion")
	inState   = gauge("state", "1 for the daemon's current state, 0 for the others. The state is Discovering, Bootstrapping, Joining, Running, Upgrading, LeadingHousekeeping (its member is the leader) or Leaving.", "state")
	entered   = gauge("state_entered_timestamp_seconds", "When the daemon entered its current state.")
	lastTurn  = gauge("last_turn_timestamp_seconds", "When the last iteration of the daemon's control loop ended.")
	reports   = gauge("reports", "Number of active reports. Every code has a series, and is explained in "+docs.Reports, "code")
	busy      = gauge("commands_in_flight", "Number of actions that the daemon is running.")

	ready     = gauge("ready", "1 if /readyz returns 200: this instance's member is a healthy voter that has caught up.")
	unhealthy = gauge("unhealthy_seconds", "How long this instance's member has not been ready, or the daemon's control loop has been stalled. 0 while it is ready.")
	leads     = gauge("leader", "1 if this instance's member is the leader.")
	exits     = gauge("etcd_exits", "How many times in a row etcd has exited on this instance, each time within a minute.")
	versions  = gauge("etcd_info", "The running and the configured etcd version. Always 1.", "version", "wanted")
	changing  = gauge("etcd_change_wanted", "1 if the configured etcd version differs from the running one.")

	clusterID   = gauge("cluster_info", "The ID of this instance's cluster. Always 1. Different IDs in one group mean separate clusters.", "cluster_id")
	quorum      = gauge("quorum", "1 if a quorum responds to this instance.")
	members     = gauge("members", "Number of members with the role voter (including those that have not started) or learner.", "role")
	healthy     = gauge("members_healthy", "Number of healthy voters. Only on the leader.")
	lag         = gauge("member_lag_entries", "How many Raft entries a member is behind the most up-to-date member. Only on the leader.", "instance_id", "member_id")
	desired     = gauge("group_desired_instances", "Desired capacity of the Auto Scaling group.")
	silentIn    = gauge("group_silent_regions", "Number of the cluster's regions in which the last AWS request failed.")
	inGroup     = gauge("group_instances", "Number of instances in the Auto Scaling group, excluding those that are leaving it.")
	drift       = gauge("dns_drift", "1 if the cluster's DNS records are wrong. Only on the leader.")
	locked      = gauge("upgrade_lock_held", "1 if an instance holds the upgrade lock.")
	lockedHere  = gauge("upgrade_lock_held_here", "1 if this instance holds the upgrade lock.")
	lockedSince = gauge("upgrade_lock_changed_timestamp_seconds", "When this instance last saw the upgrade lock change.")
	halted      = gauge("upgrade_halted", "1 if an upgrade has failed and is halted.")

	writeTime  = gauge("log_write_seconds", "Mean time to sync the write-ahead log to this instance's disk, over up to five minutes. On the leader, it delays every write.")
	commitTime = gauge("database_write_seconds", "Mean time to commit the database to this instance's disk, over up to five minutes.")
	roundTrip  = gauge("leader_round_trip_seconds", "Mean round-trip time to the leader. Only on followers.")
	slowShare  = gauge("slow_changes_ratio", "Share of changes that this instance's member took more than 0.1 s to apply, over up to five minutes.")

	diskFree       = gauge("disk_free_bytes", "Free space of the file system that holds the data.")
	diskSize       = gauge("disk_size_bytes", "Size of the file system that holds the data.")
	databaseSize   = gauge("database_size_bytes", "Size of the database file on this instance.")
	databaseInUse  = gauge("database_in_use_bytes", "Part of the database file that holds data, with etcd 3.4 or later. Defragmentation frees the rest.")
	databaseQuota  = gauge("database_quota_bytes", "Size of the database file at which etcd refuses writes. Omitted if there is no limit.")
	compacted      = gauge("database_compacted_timestamp_seconds", "When this instance's member last compacted its database since etcd started, with etcd 3.5 or later.")
	defragmented   = gauge("database_defragmented_timestamp_seconds", "When the daemon last observed a defragmentation: the database file on this instance became smaller.")
	archived       = gauge("archive_complete_timestamp_seconds", "The latest recovery point: everything that was written before this time can be restored. Only on the leader.")
	verified       = gauge("archive_verified_timestamp_seconds", "When the archive was last verified successfully. Omitted while it is damaged.")
	oldestArchived = gauge("archive_oldest_timestamp_seconds", "The oldest recovery point: any time since then can be restored. Omitted while the archive is damaged.")
	alarm          = gauge("alarm", "1 if etcd has an active alarm of this kind: NOSPACE or CORRUPT.", "kind")

	expiration = gauge("certificate_expiration_timestamp_seconds", "When the certificate in a file expires. For a file with several, the earliest expiry.", "setting", "file")

	clientExpiration = gauge("client_certificate_expiration_timestamp_seconds", "Expiry of the application's certificate that is due for renewal first.", "user")
	clientDue        = gauge("client_certificate_due_timestamp_seconds", "When the first of an application's certificates is due for renewal: 30 days before it expires, or at half of its life if that is later and it is renewed regularly. For an IAM role, that is after 15 days by default. The time is in the past if the cluster does not trust the certificate's CA key.", "user")
)

// Describe implements [prometheus.Collector]. It may name nothing, and then the registry checks what Collect returns.
func (gauges) Describe(chan<- *prometheus.Desc) {}

// Collect implements [prometheus.Collector].
func (g gauges) Collect(to chan<- prometheus.Metric) {
	set := setter(to)
	set.value(buildInfo, 1, g.board.Version, runtime.Version())
	for _, c := range status.FirstOfEach(g.board.Certificates()) {
		set.value(expiration, seconds(c.NotAfter), c.Setting, c.File)
	}
	s := g.board.Latest()
	var trust states.Trust
	if s != nil {
		trust = s.Facts.Disk.Trust
	}
	set.applications(g.board.ClientCertificates(), trust)
	if s == nil {
		return
	}
	now := g.board.Now()
	for _, state := range states.States() {
		set.truth(inState, s.Decision.To == state, string(state))
	}
	set.value(entered, seconds(s.Entered))
	set.value(lastTurn, seconds(s.Ended))
	byCode := map[states.Code]int{}
	for _, r := range s.Decision.Reports {
		byCode[r.Code]++
	}
	for _, code := range states.Codes() { // if a series ended, an alert would not be resolved
		set.value(reports, float64(byCode[code]), string(code))
	}
	set.value(busy, float64(len(s.Busy)))
	shown := g.board.Status(s)
	set.own(s, &shown, now)
	set.cluster(s, &shown)
	set.space(&shown)
	set.speed(s)
	if a := shown.Archive; a != nil && a.Complete != nil {
		set.value(archived, seconds(*a.Complete))
	}
	if v := shown.Verification; v != nil && v.Damage == "" {
		set.value(oldestArchived, max(seconds(v.Oldest), seconds(s.Facts.Archive.Resumed)))
		set.value(verified, seconds(v.Time))
	}
	if known := shown.DNS.Drift.Is; known != states.Unknown {
		set.truth(drift, known == states.Yes)
	}
}

// setter sends metrics to Prometheus.
type setter chan<- prometheus.Metric

func (to setter) value(d *prometheus.Desc, v float64, labels ...string) {
	for i := range labels { // another supervisor can have given a member any name
		labels[i] = strings.ToValidUTF8(labels[i], "?")
	}
	to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
}

func (to setter) truth(d *prometheus.Desc, is bool, labels ...string) {
	v := 0.0
	if is {
		v = 1
	}
	to.value(d, v, labels...)
}

func seconds(t time.Time) float64 { return float64(t.UnixMilli()) / 1000 }

func (to setter) own(s *status.Snapshot, shown *status.Status, now time.Time) {
	local := s.Facts.Local()
	to.truth(ready, shown.Ready)
	to.value(unhealthy, s.Unhealthy(shown.Ready, now).Seconds())
	to.truth(leads, local.Serves() && local.Leader == local.MemberID)
	to.value(exits, float64(shown.Member.Exits))
	to.value(versions, 1, shown.Etcd.Running, shown.Etcd.Wanted)
	to.truth(changing, shown.Etcd.Changing)
}

func (to setter) cluster(s *status.Snapshot, shown *status.Status) {
	f, c := &s.Facts, &s.Facts.Cluster
	if c.Known != states.Unknown {
		to.truth(quorum, c.Known == states.Yes)
	}
	if c.ID != 0 {
		to.value(clusterID, 1, strconv.FormatUint(c.ID, 16))
	}
	if c.Known == states.Yes {
		to.members(shown.Members.List)
	}
	if g := &shown.Group; g.Known.Is == states.Yes {
		to.value(desired, float64(g.Desired))
		to.value(silentIn, float64(len(g.Silent)))
		to.value(inGroup, count(g.Instances, func(in status.Instance) bool { return in.InGroup }))
	}
	if u := &c.Upgrade; u.Known == states.Yes {
		to.truth(locked, u.Lock.Owner != "")
		to.truth(lockedHere, u.Lock.Owner != "" && u.Lock.Owner == f.Self.ID)
		to.value(lockedSince, seconds(u.Since))
		to.truth(halted, u.Halted.Owner != "")
	}
}

func count[T any](list []T, holds func(T) bool) (n float64) {
	for _, one := range list {
		if holds(one) {
			n++
		}
	}
	return n
}

func (to setter) members(list []status.Member) {
	voters := slices.DeleteFunc(slices.Clone(list), func(m status.Member) bool { return m.Role == status.Learner })
	to.value(members, float64(len(voters)), "voter")
	to.value(members, float64(len(list)-len(voters)), "learner")
	if slices.ContainsFunc(voters, func(m status.Member) bool { return m.Health.Is == states.Unknown }) {
		return
	}
	to.value(healthy, count(voters, func(m status.Member) bool { return m.Health.Is == states.Yes }))
	for i := range list {
		if m := &list[i]; m.Lag != nil {
			to.value(lag, float64(*m.Lag), m.Instance, m.ID)
		}
	}
}

func (to setter) space(shown *status.Status) {
	if d := shown.Disk; d != nil {
		to.value(diskFree, float64(d.Free))
		to.value(diskSize, float64(d.Size))
	}
	if d := shown.Database; d != nil {
		to.value(databaseSize, float64(d.Size))
		if d.InUse != 0 {
			to.value(databaseInUse, float64(d.InUse))
		}
		if d.Quota != 0 {
			to.value(databaseQuota, float64(d.Quota))
		}
		if d.Compacted != nil {
			to.value(compacted, seconds(*d.Compacted))
		}
		if d.Defragmented != nil {
			to.value(defragmented, seconds(*d.Defragmented))
		}
	}
	if m := &shown.Member; m.Answers.Is == states.Yes {
		for _, kind := range []string{"NOSPACE", "CORRUPT"} {
			to.truth(alarm, m.Alarm == kind, kind)
		}
	}
}

func (to setter) speed(s *status.Snapshot) {
	own := s.Facts.SpeedOf(s.Facts.Cluster.Local.MemberID)
	if own.Over == 0 {
		return
	}
	for metric, took := range map[*prometheus.Desc]time.Duration{writeTime: own.Write, commitTime: own.Commit, roundTrip: own.RoundTrip} {
		if took != 0 {
			to.value(metric, took.Seconds())
		}
	}
	to.value(slowShare, own.Slow)
}

// applications sets the most urgent certificate of each application.
func (to setter) applications(list []issued.Certificate, trust states.Trust) {
	list = slices.SortedStableFunc(slices.Values(list), func(a, b issued.Certificate) int { return a.DueUnder(trust).Compare(b.DueUnder(trust)) })
	isDone := map[string]bool{grants.Root: true}
	for _, c := range list {
		if !isDone[c.User] {
			isDone[c.User] = true
			to.value(clientExpiration, seconds(c.NotAfter), c.User)
			to.value(clientDue, seconds(c.DueUnder(trust)), c.User)
		}
	}
}
