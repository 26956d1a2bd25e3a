package states

import (
	"cmp"
	"slices"
	"strings"
)

// Report is a condition that an operator should know about. Alerts, runbooks and tests match its code, because the text
// may change.
type Report struct {
	Code Code
	Text string

	remedy Remedy // zero: the usual one of the code
}

// Code identifies a kind of report. The meaning of a code never changes. docs/reports.md explains each.
type Code string

// The codes of reports that the decisions make.
const (
	ApplicationStopped  Code = "application_stopped"
	ArchiveBehind       Code = "archive_behind"
	ArchiveDamaged      Code = "archive_damaged"
	ArchiveGap          Code = "archive_gap"
	ArchiveUnverified   Code = "archive_unverified"
	BootstrapBlocked    Code = "bootstrap_blocked"
	BootstrapStuck      Code = "bootstrap_stuck"
	ClaimConflict       Code = "claim_conflict"
	ClusterNotFormed    Code = "cluster_not_formed"
	DatabaseCorrupt     Code = "database_corrupt"
	DatabaseFilling     Code = "database_filling"
	DatabaseFull        Code = "database_full"
	DatabaseNearlyFull  Code = "database_nearly_full"
	DataKept            Code = "data_kept"
	DataLost            Code = "data_lost"
	DataSwapped         Code = "data_swapped"
	DataUnreadable      Code = "data_unreadable"
	DecisionFailed      Code = "decision_failed"
	DiskSlow            Code = "disk_slow"
	EtcdAlarm           Code = "etcd_alarm"
	EtcdByHand          Code = "etcd_by_hand"
	EtcdCrashLoop       Code = "etcd_crash_loop"
	EtcdNotInstalled    Code = "etcd_not_installed"
	ForeignData         Code = "foreign_data"
	GroupSuspended      Code = "group_suspended"
	HookMissing         Code = "hook_missing"
	InstanceUnreachable Code = "instance_unreachable"
	InstanceWarned      Code = "instance_warned"
	JoinBlocked         Code = "join_blocked"
	JoinSlow            Code = "join_slow"
	LaunchFailing       Code = "launch_failing"
	MemberIsolated      Code = "member_isolated"
	MemberSurplus       Code = "member_surplus"
	MemberUnhealthy     Code = "member_unhealthy"
	MemberUnknown       Code = "member_unknown"
	MemoryExhausted     Code = "memory_exhausted"
	QuorumLost          Code = "quorum_lost"
	RegionUnreachable   Code = "region_unreachable"
	RemovalBlocked      Code = "removal_blocked"
	RemovalNotConfirmed Code = "removal_not_confirmed"
	RestartBlocked      Code = "restart_blocked"
	RestoreFailed       Code = "restore_failed"
	SettingsRefused     Code = "settings_refused"
	TerminationUnsafe   Code = "termination_unsafe"
	AllLost             Code = "total_loss"
	TwoClusters         Code = "two_clusters"
	UpgradeBlocked      Code = "upgrade_blocked"
	UpgradeFailed       Code = "upgrade_failed"
	UpgradeLockHeld     Code = "upgrade_lock_held"
	UpgradeSlow         Code = "upgrade_slow"
	VotersShareZone     Code = "voters_share_zone"
	WarmPoolReuse       Code = "warm_pool_reuse"
	WritesMissing       Code = "writes_missing"
)

// The codes of requests and commands that keep failing.
const (
	CommandFailing       Code = "command_failing"
	EtcdFailing          Code = "etcd_failing"
	GroupFailing         Code = "group_failing"
	HookFailing          Code = "hook_failing"
	MetadataFailing      Code = "metadata_failing"
	PeersFailing         Code = "peers_failing"
	SecurityGroupFailing Code = "security_group_failing"
	TagInvalid           Code = "tag_invalid"
	ZoneFailing          Code = "zone_failing"
)

// The codes of a daemon that cannot decide yet, because its instance lacks something.
const (
	AuthorityFailing Code = "authority_failing"
	DiskNotWritable  Code = "disk_not_writable"
	FilesMissing     Code = "files_missing"
	WaitingForFiles  Code = "waiting_for_files"
)

// DaemonSilent is the code of a running instance whose daemon shows no status. An observer reports it.
const DaemonSilent Code = "daemon_silent"

// Silence returns the report for such an instance.
func Silence(instance string) Report {
	text := "the daemon of " + instance + " is down, or cannot be reached: it cannot repair the cluster or write the archive"
	return Report{DaemonSilent, text, Remedy{Revive, instance}}
}

// Unreachable returns the report for an instance in service that is no member and does not respond.
func Unreachable(instance string) Report {
	text := instance + " is in service, but is not a member and does not respond: it takes up a place in the group"
	return Report{InstanceUnreachable, text, Remedy{Replace, instance}}
}

// Codes returns all codes, sorted.
func Codes() []Code {
	return []Code{
		ApplicationStopped, ArchiveBehind, ArchiveDamaged, ArchiveGap, ArchiveUnverified, AuthorityFailing, BootstrapBlocked, BootstrapStuck, ClaimConflict, ClusterNotFormed, CommandFailing, DaemonSilent, DataKept, DataLost, DataSwapped, DataUnreadable, DatabaseCorrupt, DatabaseFilling, DatabaseFull, DatabaseNearlyFull, DecisionFailed,
		DiskNotWritable, DiskSlow, EtcdAlarm, EtcdByHand, EtcdCrashLoop, EtcdFailing, EtcdNotInstalled, FilesMissing, ForeignData, GroupFailing, GroupSuspended, HookFailing, HookMissing, InstanceUnreachable, InstanceWarned,
		JoinBlocked, JoinSlow, LaunchFailing, MemberIsolated, MemberSurplus, MemberUnhealthy, MemberUnknown, MemoryExhausted, MetadataFailing, PeersFailing, QuorumLost, RegionUnreachable, RemovalBlocked, RemovalNotConfirmed,
		RestartBlocked, RestoreFailed, SecurityGroupFailing, SettingsRefused, TagInvalid, TerminationUnsafe, AllLost, TwoClusters, UpgradeBlocked, UpgradeFailed, UpgradeLockHeld, UpgradeSlow,
		VotersShareZone, WaitingForFiles, WarmPoolReuse, WritesMissing, ZoneFailing,
	}
}

// String returns the report as logs print it and as JSON contains it: the code, a colon, the text.
func (r Report) String() string { return string(r.Code) + ": " + r.Text }

// MarshalText encodes a report like String.
func (r Report) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText decodes the output of MarshalText.
func (r *Report) UnmarshalText(text []byte) error {
	code, rest, _ := strings.Cut(string(text), ": ")
	r.Code, r.Text = Code(code), rest
	return nil
}

func compareReports(a, b Report) int {
	return cmp.Or(cmp.Compare(a.Code, b.Code), cmp.Compare(a.Text, b.Text))
}

// IsOfCluster reports whether a report with this code means the same from any daemon. Other reports can
// say "this instance", so a reader needs to know their source.
func (c Code) IsOfCluster() bool {
	return slices.Contains([]Code{
		AllLost, ApplicationStopped, ArchiveBehind, ArchiveDamaged, ArchiveGap, DaemonSilent, DatabaseFilling, DatabaseFull, DatabaseNearlyFull, DataKept, DiskSlow, EtcdAlarm, GroupSuspended, HookMissing,
		InstanceUnreachable, LaunchFailing, MemberSurplus, MemberUnhealthy, MemberUnknown, MemoryExhausted, RegionUnreachable, TagInvalid, TwoClusters, VotersShareZone,
		WarmPoolReuse, WritesMissing,
	}, c)
}
