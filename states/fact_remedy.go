package states

import (
	"strings"
)

// Remedy is what an operator does about a report. The status shows it, the runbook lists it, and
// the simulator's operator follows it.
type Remedy struct {
	Action   Action
	Instance string // that it concerns; empty if any will do
}

// Action is a kind of remedy. The meaning of an action never changes.
type Action string

// The actions.
const (
	Wait          Action = "wait"
	Correct       Action = "correct"
	Investigate   Action = "investigate"
	FreeSpace     Action = "free_space"
	FindClient    Action = "find_client"
	LimitApp      Action = "limit_application"
	StartMembers  Action = "start_members"
	CheckOthers   Action = "check_others"
	Recover       Action = "recover"
	Abandon       Action = "abandon"
	AbandonAll    Action = "abandon_all"
	RestoreLatest Action = "restore"
	RestoreBackup Action = "restore_backup"
	Approve       Action = "approve"
	Adopt         Action = "adopt"
	Revive        Action = "revive"
	Terminate     Action = "terminate"
	Replace       Action = "replace"
	Return        Action = "return"
	SaveData      Action = "save_data"
	AcceptGap     Action = "accept_gap"
	ReviewKept    Action = "review_kept"
	BringBack     Action = "bring_back"
	Release       Action = "release"
	ReviewOld     Action = "review_old"
	Unlock        Action = "unlock"
)

// instructions has the text of each action. INSTANCE stands for [Remedy.Instance], and THERE ends a
// command that runs on that instance.
var instructions = map[Action]string{
	Wait:          "Wait: the daemons repair this.",
	Correct:       "Correct the setting, permission or file that the report names.",
	Investigate:   "Read the log: `etcd-appliance logs INSTANCE --level warn`.",
	FreeSpace:     "Free space, or raise the limit.",
	FindClient:    "Find the client with `etcd-appliance slow THERE`, and stop it. If its requests are as intended, use an instance type with more memory.",
	LimitApp:      "See what each application stores and writes with `etcd-appliance apps`. Stop the one that grows, or change its limit with admit --max-size.",
	StartMembers:  "Start the other members, and do not terminate an instance.",
	CheckOthers:   "Check the other instances with `etcd-appliance status`. Only if no member serves, run `etcd-appliance recover`.",
	Recover:       "Bring the other members back if you can. If they are lost, run `etcd-appliance recover THERE`.",
	Abandon:       "Bring the members back if you can. To give them up, with the writes that only they have, run `etcd-appliance recover --abandon-unreachable`.",
	AbandonAll:    "Bring the members back if you can. To give them up, with the writes that the archive lacks, run `etcd-appliance restore --cluster --abandon-unreachable THERE`.",
	RestoreLatest: "If no member's data can be repaired, run `etcd-appliance restore --cluster THERE`.",
	RestoreBackup: "Run `etcd-appliance snapshot restore FILE THERE`. Without a backup, start an empty cluster.",
	Approve:       "Inspect the restored data, and approve it with `etcd-appliance restore --cluster THERE`.",
	Adopt:         "Start the other members if you can. To continue with this data instead, delete `appliance.json` beside it on INSTANCE, and restart the daemon.",
	Revive:        "Restart the service on INSTANCE, or reboot it, which can take 6 minutes. Only if neither helps, run `etcd-appliance replace INSTANCE`.",
	Terminate:     "If you cannot repair INSTANCE, run `etcd-appliance replace INSTANCE`.",
	Replace:       "Run `etcd-appliance replace INSTANCE`.",
	Return:        "Return INSTANCE to its group, or terminate it while the other members are healthy.",
	SaveData:      "Stop the termination if you can. Otherwise copy the instance's data directory to another machine.",
	AcceptGap:     "Fix what has delayed the archive, and then run `etcd-appliance archive accept`.",
	ReviewKept:    "Run `etcd-appliance kept list`, compare each entry with `kept diff`, write it back with `kept restore`, and then `kept delete` it.",
	BringBack:     "Run the commands in the report. If the volumes are not free yet, wait until `etcd-appliance kept list` shows that they are. To do without those writes, give the name in the report to `etcd-appliance kept delete`.",
	Release:       "Correct the error that the report names. To let the instance terminate anyway, run `etcd-appliance replace INSTANCE --force`.",
	ReviewOld:     "Copy the writes that you need from the old machines, and then run `etcd-appliance migrate finish`.",
	Unlock:        "If the owner of the lock cannot continue, run `etcd-appliance unlock`.",
}

// String returns the instruction. Commands are in backquotes.
func (r Remedy) String() string { return r.instruction("` on INSTANCE") }

// Elsewhere returns the instruction for a reader who is on no instance. It is empty for an action of
// a later release.
func (r Remedy) Elsewhere() string {
	if r.Instance == "" || r.Action == Recover { // recover finds the newest data itself
		return r.instruction("`")
	}
	return r.instruction(" --instance INSTANCE`")
}

func (r Remedy) instruction(there string) string {
	text := strings.ReplaceAll(instructions[r.Action], " THERE`", there)
	if r.Instance == "" { // logs then shows all instances
		return strings.NewReplacer("logs INSTANCE", "logs", " INSTANCE`", " INSTANCE`", "INSTANCE", "an instance").Replace(text)
	}
	return strings.ReplaceAll(text, "INSTANCE", r.Instance)
}

// RestoresArchive reports whether an action gives up the data of all members. An action of a later
// release may do so.
func (a Action) RestoresArchive() bool {
	return a == RestoreLatest || a == RestoreBackup || a == AbandonAll || (a != "" && instructions[a] == "")
}

// ReplacesCluster reports whether an action can start a new cluster in place of the present one.
func (a Action) ReplacesCluster() bool {
	return a.RestoresArchive() || a == Recover || a == Abandon || a == CheckOthers
}

// actions lists the remedies that each report can have. The first is the usual one.
var actions = map[Code][]Action{
	AllLost:              {Wait, RestoreLatest, RestoreBackup, Revive, AbandonAll},
	ArchiveBehind:        {Correct, Release, Investigate},
	ArchiveDamaged:       {Investigate},
	ArchiveGap:           {AcceptGap},
	ArchiveUnverified:    {FreeSpace},
	AuthorityFailing:     {Correct},
	BootstrapBlocked:     {Investigate, CheckOthers, Correct, RestoreLatest, RestoreBackup, Revive, Wait, Abandon, AbandonAll},
	BootstrapStuck:       {Terminate},
	ClaimConflict:        {Correct, RestoreLatest},
	ClusterNotFormed:     {Investigate},
	CommandFailing:       {Investigate},
	DaemonSilent:         {Revive},
	DataKept:             {ReviewKept, ReviewOld},
	DataLost:             {Wait},
	DataSwapped:          {StartMembers, Recover, Adopt},
	DataUnreadable:       {Correct, Recover, RestoreLatest},
	DatabaseCorrupt:      {Investigate},
	DatabaseFull:         {FreeSpace},
	DatabaseNearlyFull:   {FreeSpace},
	DecisionFailed:       {Investigate},
	DiskNotWritable:      {FreeSpace},
	DiskSlow:             {Investigate},
	EtcdAlarm:            {Investigate},
	EtcdByHand:           {Correct},
	EtcdCrashLoop:        {Investigate},
	EtcdFailing:          {Correct},
	EtcdNotInstalled:     {Correct},
	FilesMissing:         {Correct},
	ForeignData:          {StartMembers, Recover},
	ApplicationStopped:   {LimitApp},
	DatabaseFilling:      {LimitApp},
	GroupFailing:         {Correct},
	GroupSuspended:       {Correct},
	HookFailing:          {Correct},
	HookMissing:          {Correct},
	InstanceUnreachable:  {Replace},
	InstanceWarned:       {Replace},
	JoinBlocked:          {Correct, RestoreLatest},
	JoinSlow:             {Investigate},
	LaunchFailing:        {Investigate},
	MemberIsolated:       {Investigate},
	MemberSurplus:        {Return},
	MemberUnhealthy:      {Investigate, Terminate},
	MemberUnknown:        {Correct},
	MemoryExhausted:      {FindClient},
	MetadataFailing:      {Correct},
	PeersFailing:         {Correct},
	QuorumLost:           {Recover, CheckOthers, RestoreLatest, RestoreBackup, Approve, Wait, Abandon, AbandonAll},
	RegionUnreachable:    {Wait},
	RemovalBlocked:       {StartMembers},
	RemovalNotConfirmed:  {Investigate},
	RestartBlocked:       {Correct},
	RestoreFailed:        {Correct, Approve, RestoreLatest, Revive},
	SecurityGroupFailing: {Correct},
	SettingsRefused:      {Correct},
	TagInvalid:           {Correct},
	TerminationUnsafe:    {SaveData},
	TwoClusters:          {Investigate},
	UpgradeBlocked:       {Correct},
	UpgradeFailed:        {Investigate},
	UpgradeLockHeld:      {Unlock},
	UpgradeSlow:          {Investigate},
	VotersShareZone:      {Replace},
	WaitingForFiles:      {Correct},
	WarmPoolReuse:        {Correct},
	WritesMissing:        {BringBack, Correct},
	ZoneFailing:          {Correct},
}

// Actions returns the remedies that a report with this code can have. The caller must not change them.
func (c Code) Actions() []Action { return actions[c] }

// Remedy returns what to do about the report. It is zero for a code of a later release.
func (r Report) Remedy() Remedy {
	if usual := actions[r.Code]; r.remedy.Action == "" && len(usual) > 0 {
		return Remedy{Action: usual[0]}
	}
	return r.remedy
}
