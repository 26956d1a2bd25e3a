package fault

import (
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
)

// The names that code uses. A class that only plans name needs no constant.
const (
	AWSError      plan.Kind = "aws error"
	AWSLost       plan.Kind = "aws answer lost"
	AWSStale      plan.Kind = "aws stale read"
	EtcdLost      plan.Kind = "etcd answer lost"
	EtcdHangs     plan.Kind = "etcd call hangs"
	SlowAnswer    plan.Kind = "slow answer"
	DaemonCrash   plan.Kind = "daemon crash"
	CrashAfter    plan.Kind = "daemon crash after"
	PauseAtCall   plan.Kind = "pause at call"
	EndAtCall     plan.Kind = "end at call"
	DaemonRestart plan.Kind = "daemon restart"
	LateLaunch    plan.Kind = "late launch"
	Terminate     plan.Kind = "terminate"
	LoseDisk      plan.Kind = "lose disk"
	EtcdCrash     plan.Kind = "etcd crash"
	Corrupt       plan.Kind = "corrupt"
	Damage        plan.Kind = "data damaged"
	Canary        plan.Kind = "canary"
	LockDeleted   plan.Kind = "lock deleted"
	Resize        plan.Kind = "resize"
	ResizeFar     plan.Kind = "resize far"
	AllEnd        plan.Kind = "all end"
	ToZero        plan.Kind = "scaled to zero"
	HookCut       plan.Kind = "hook cut short"
	Outage        plan.Kind = "aws outage"
	Replicas      plan.Kind = "replicas"
	DNSTamper     plan.Kind = "dns tamper"
	ZoneIsolated  plan.Kind = "zone isolated"
)

// Most faults of the world are common or rare, in seconds between two.
const minute, hour = 60.0, 3600.0

var (
	common = between{minute, 0.5 * hour}
	rare   = between{5 * minute, hour}
)

// The order of the table does not matter: plans know classes by their names, and each class draws its own random numbers.
func init() {
	classes = []class{
		// Answers to calls.
		{name: AWSError, at: atAWS, does: "the call fails and has no effect", share: 0.35, rate: between{0.001, 0.3}, spoil: fail(errInternal)},
		{name: "aws throttle", at: atAWS, does: "the call fails with RequestLimitExceeded", share: 0.35, rate: between{0.001, 0.3}, spoil: fail(errThrottled)},
		{name: AWSLost, at: atAWS, does: "the call takes effect, and the caller gets a timeout", share: 0.35, rate: between{0.001, 0.3}, spoil: loseAnswer},
		{name: "aws effect late", at: atAWS, does: "the caller gets a timeout, and the change takes effect up to 30 s later", share: 0.15, rate: between{0.01, 0.3}, most: 30 * time.Second, acts: append([]string{"archive PutObject"}, ChangesOfAWS...), spoil: delay},
		{name: "aws call hangs", at: atAWS, does: "the call ends at its deadline, with or without effect", share: 0.15, rate: between{0.0005, 0.05}, draw: drawApplied, spoil: hangCall},
		{name: AWSStale, at: atAWS, does: "the answer is up to 50 s old; one in five lacks the newest instance", share: 0.35, rate: between{0.001, 0.3}, most: world.MaxStale, acts: reads, draw: drawOmission, spoil: answerStale, needs: []plan.Kind{Terminate}},
		{name: "imds error", at: atIMDS, does: "the metadata service fails", share: 0.35, rate: between{0.00025, 0.075}, spoil: fail(errInternal)},
		{name: "etcd call fails", at: atEtcd, does: "the call times out and has no effect", share: 0.35, rate: between{0.00025, 0.075}},
		{name: EtcdLost, at: atEtcd, does: "the call takes effect, and the caller gets a timeout", share: 0.35, rate: between{0.00025, 0.075}},
		{name: EtcdHangs, at: atEtcd, does: "the call ends at its deadline, with or without effect", share: 0.15, rate: between{0.0002, 0.02}, draw: drawApplied},
		{name: SlowAnswer, at: atAnswer, does: "the answer comes late, at the latest at its deadline", share: 1, rate: between{0.01, 0.01}, draw: drawDelay},

		// Daemons.
		{name: DaemonCrash, at: atAWS | atIMDS | atEtcd | atCommand, does: "the daemon dies right before the call or command", share: 0.35, rate: between{0.0001, 0.02}},
		{name: CrashAfter, at: atAWS | atCommand, does: "the daemon dies right after a command took effect, without its answer", share: 0.2, rate: between{0.001, 0.2}, acts: commands},
		{name: PauseAtCall, at: atAWS | atEtcd | atCommand, does: "the daemon is paused right before the call or command, and continues with it later", share: 0.15, rate: between{0.0001, 0.02}, most: 30 * time.Minute, acts: pausable},
		{name: "daemon pause", at: onDaemon, does: "the daemon is paused; what it has sent takes effect, and answers wait", share: 0.15, rate: common, most: 30 * time.Minute, happen: pauseDaemon},
		{name: EndAtCall, at: atAWS | atEtcd | atCommand, does: "the group terminates the instance, and the daemon dies right before the call or command", share: 0.1, rate: between{0.00001, 0.001}, draw: keepsData},
		{name: "daemon down", at: onDaemon, does: "the daemon dies, and is started again only later; its etcd continues", rate: common, most: 5 * time.Minute, happen: stopDaemon},
		{name: DaemonRestart, at: onDaemon, does: "the daemon gets SIGTERM", share: 0.3, rate: common, happen: restartDaemon},
		{name: "shutdown cut short", at: onDaemon, does: "the daemon gets SIGTERM, and SIGKILL before it is done", share: 0.15, rate: common, most: 90 * time.Second, happen: cutShutdown},
		{name: "record lost", at: onDaemon, does: "the daemon dies, and the record beside the data is missing, outdated, or without the note that the member has joined; etcd can crash too", share: 0.15, rate: common, draw: drawRecordLoss, happen: loseRecord},
		{name: "older minor wanted", at: onDaemon, does: "the daemon restarts with a configuration that names the older minor; later this is corrected", share: 0.1, rate: common, most: 15 * time.Minute, happen: rollBackConfig},
		{name: "second daemon", tampers: true, at: onDaemon, does: "a second daemon runs on the instance for a while", share: 0.1, rate: common, most: 10 * time.Minute, happen: addSecondDaemon},
		{name: "clock jump", at: onDaemon, does: "the daemon restarts with a clock that is wrong by up to an hour", share: 0.15, rate: common, most: time.Hour, draw: drawDirection, happen: jumpClock},
		{name: "clock drift", at: onDaemon, does: "the clock of the instance runs up to 10 % too fast or too slow", share: 0.15, rate: common, most: 30 * time.Minute, draw: drawDrift, happen: driftClock},

		// Instances.
		{name: LateLaunch, at: atBoot, does: "the daemon starts minutes after its instance", share: 0.35, rate: between{1, 1}, most: 10 * time.Minute},
		{name: Terminate, at: onInstance, does: "the group terminates the instance", share: 0.35, rate: common, draw: keepsData, happen: terminate},
		{name: "instance ends", at: onInstance, does: "EC2 terminates the instance, without a lifecycle hook", rate: common, draw: keepsData, happen: endOne},
		{name: "majority ends", at: onInstance, does: "EC2 terminates all other instances", rate: rare, happen: endMajority},
		{name: "majority dies", at: onInstance, does: "all other hosts die, most fail their status checks, and EC2 lists them as running", share: 0.05, rate: rare, happen: killMajority},
		{name: "all die", at: onGroup, does: "all hosts die, most fail their status checks, and EC2 lists them as running", share: 0.02, rate: rare, happen: killMajority},
		{name: "majority hangs", at: onInstance, does: "all other guests hang until they are rebooted, and most fail their status checks", share: 0.05, rate: rare, happen: hangGuests},
		{name: "all hang", at: onGroup, does: "all guests hang until they are rebooted, and most fail their status checks", share: 0.02, rate: rare, happen: hangGuests},
		{name: "slow shutdown", at: onGroup, does: "terminated guests keep running while EC2 lists them as shutting-down", share: 0.15, rate: common, most: 20 * time.Minute, draw: drawShutdown, happen: shutDownSlowly, needs: []plan.Kind{Terminate}},
		{name: "spot notice", at: onInstance, does: "EC2 interrupts the spot instance after two minutes of notice", share: 0.15, rate: common, draw: keepsData, happen: spotNotice},
		{name: "warned", at: onInstance, does: "AWS recommends to rebalance the instance, or announces maintenance, which it cancels in the end", share: 0.15, rate: common, most: 30 * time.Minute, draw: oneOf("rebalance", "system-reboot", "instance-retirement"), happen: warn},
		{name: "reboot", at: onInstance, does: "the instance reboots", share: 0.3, rate: common, happen: reboot},
		{name: "reboot of all", at: onGroup, does: "all instances reboot at once", share: 0.1, rate: rare, happen: rebootAll},
		{name: "stop and start", at: onInstance, does: "the instance is stopped, and started again unless its group has terminated it, sometimes with an empty disk", share: 0.15, rate: common, most: 10 * time.Minute, draw: drawStop, happen: stopInstance},
		{name: LoseDisk, at: onInstance, does: "the disk is replaced by an empty one", share: 0.35, rate: common, draw: keepsData, happen: harmData},
		{name: "disk fails", at: onInstance, does: "the disk is full or read-only", share: 0.15, rate: common, most: 15 * time.Minute, draw: oneOf("full", "read-only"), happen: failDisk},
		{name: "disk stalls", at: onInstance, does: "writes to the disk hang: etcd reports what it reported before, and cannot be stopped", share: 0.15, rate: common, least: time.Second, most: 15 * time.Minute, happen: whileLasts(StallDisk)},
		{name: world.DiskSlow, at: onInstance, does: "writes to the disk take 50 ms instead of 1 ms", share: 0.1, rate: common, least: time.Second, most: 30 * time.Minute, happen: whileLasts(SlowDisk)},
		{name: "instance hangs", at: onInstance, does: "the instance responds to nothing, and EC2 lists it as running, until it is replaced", share: 0.2, rate: rare, draw: drawHang, happen: hangInstance},
		{name: "instance freezes", at: onInstance, does: "the daemon and etcd are suspended and the status check fails, and later both continue", share: 0.15, rate: common, most: 10 * time.Minute, draw: keepsData, happen: freezeInstance},
		{name: "health flap", at: onInstance, does: "the status check of a healthy instance fails, and the group replaces the instance", share: 0.15, rate: common, most: 2 * time.Minute, draw: keepsData, happen: failHealth},
		{name: "metadata down", at: onInstance, does: "the metadata service does not answer, refuses, or answers without identity", share: 0.15, rate: common, most: 15 * time.Minute, draw: oneOf("silent", "token refused", "off", "empty identity", "no address"), happen: inAWS(spoilMetadata)},
		{name: "odd description", at: onInstance, does: "AWS omits the instance, or lists it without tags or address, or in an unknown state", share: 0.15, rate: common, most: 10 * time.Minute, draw: oneOf("unlisted", "ungrouped", "no group tag", "no tags", "no address", "two interfaces", "unknown state", "unknown lifecycle", "frozen"), happen: inAWS(disguise)},
		{name: "calls refused", at: onInstance, does: "AWS refuses the calls of the instance: access denied, credentials expired, or clock skew", share: 0.15, rate: common, most: 15 * time.Minute, draw: oneOf("access denied", "credentials expired", "clock skew"), happen: inAWS(refuse)},
		{name: "cut from aws", at: onInstance, does: "AWS answers no call of the instance", share: 0.15, rate: common, most: 30 * time.Minute, happen: inAWS(cutFromAWS)},

		// etcd servers.
		{name: EtcdCrash, at: onEtcd, does: "etcd crashes", share: 0.35, rate: common, happen: crashEtcd},
		{name: "etcd crash loop", at: onEtcd, does: "etcd crashes, and again at each of its next starts", share: 0.15, rate: common, draw: drawTimes, happen: crashLoop},
		{name: "removal claimed", at: onEtcd, does: "etcd exits because a peer wrongly answered that its member was removed: something else has the address of that peer", share: 0.15, rate: common, draw: drawTimes, happen: expel},
		{name: "removal of most claimed", at: onGroup, does: "a majority of the members exits because a peer wrongly answered that they were removed", share: 0.1, rate: rare, draw: drawTimes, happen: expelMajority},
		{name: "server unfit", at: onEtcd, does: "servers of the newest minor exit at once on the instance", share: 0.2, rate: common, least: time.Minute, most: 30 * time.Minute, happen: whileLasts(BreakNewest)},
		{name: "etcd hangs", at: onEtcd, does: "etcd accepts connections and does nothing else", share: 0.15, rate: common, most: 15 * time.Minute, happen: whileLasts(hang)},
		{name: "quorum lost", at: onGroup, does: "a majority of the servers hangs", share: 0.1, rate: rare, most: 10 * time.Minute, happen: hangMajority},
		{name: "etcd stalls", at: onEtcd, does: "the client port does not answer, as during defragmentation", share: 0.15, rate: common, least: time.Second, most: time.Minute, happen: whileLasts(stall)},
		{name: "out of descriptors", at: onEtcd, does: "the server accepts no new client connection, and serves the open ones", share: 0.1, rate: rare, most: 15 * time.Minute, happen: whileLasts(Exhaust)},
		{name: "etcd lags", at: onEtcd, does: "the server receives entries from its leader and applies none", share: 0.15, rate: common, most: 10 * time.Minute, happen: whileLasts(lag)},
		{name: "server unfit later", at: onEtcd, does: "servers of the newest minor exit 70 s after each start on the instance", share: 0.15, rate: common, least: 2 * time.Minute, most: 30 * time.Minute, happen: whileLasts(BreakNewestLater)},
		{name: "large data", at: onGroup, does: "the database has gigabytes: new members take up to 20 minutes to receive it, and servers minutes to start", share: 0.1, rate: rare, least: 10 * time.Minute, most: 30 * time.Minute, draw: drawMinutes, happen: enlargeData, needs: []plan.Kind{Terminate}},
		{name: "slow start", at: onEtcd, does: "etcd crashes, and its next start takes long", share: 0.15, rate: common, least: time.Second, most: 10 * time.Minute, happen: slowStart},
		{name: "slow stop", at: onEtcd, does: "etcd takes up to a minute to stop", share: 0.15, rate: common, most: 30 * time.Minute, draw: drawSeconds, happen: slowStop, needs: []plan.Kind{DaemonRestart}},
		{name: "slow catch-up", at: onEtcd, does: "a new member takes up to a minute to fetch its data", share: 0.15, rate: common, most: 30 * time.Minute, draw: drawSeconds, happen: slowCatchUp, needs: []plan.Kind{Terminate}},
		{name: Corrupt, at: onEtcd, does: "the data of the member is unreadable", share: 0.35, rate: common, draw: keepsData, happen: harmData},
		{name: Damage, at: onEtcd, does: "the data directory lacks its log or its database", share: 0.15, rate: common, draw: drawDamage, happen: harmData},
		{name: "data differs", at: onEtcd, does: "the database of the member has other data than the others have, until the daemons or an operator repair it", share: 0.1, rate: rare, least: 10 * time.Minute, most: 20 * time.Minute, happen: differ},
		{name: "wrong volume", tampers: true, at: onEtcd, does: "the data of another instance is on the disk", share: 0.1, rate: rare, draw: drawVolume, happen: wrongVolume},
		{name: "forced apart", tampers: true, at: onEtcd, does: "an operator opens the data once with --force-new-cluster, on other ports, and starts the daemon again", share: 0.03, rate: rare, happen: byHand(ForceApart)},
		{name: "forced", tampers: true, at: onEtcd, does: "somebody starts the server with --force-new-cluster: it is a cluster of its own, and tells the others that they were removed", share: 0.05, rate: rare, happen: byHand(Force)},
		{name: "repair by hand", tampers: true, at: onEtcd, does: "the quorum is lost, and an operator forces one or two members that may lack the last writes, or restores a snapshot", share: 0.15, rate: rare, least: time.Minute, most: 15 * time.Minute, draw: drawRepair, happen: repairByHand},
		{name: "data restored", tampers: true, at: onEtcd, does: "somebody restores an old snapshot into the data directory, with the IDs of the member", share: 0.05, rate: rare, happen: byHand(RestoreData)},
		{name: "data copied", tampers: true, at: onEtcd, does: "somebody copies the data directory of another member, without the record beside it", share: 0.05, rate: rare, draw: drawOther, happen: copyByHand},
		{name: "data put back", tampers: true, at: onEtcd, does: "somebody puts back the data directory that the member had before it joined again", share: 0.1, rate: common, happen: byHand(PutBack), needs: []plan.Kind{"member removed by hand"}},
		{name: Canary, at: onGroup, does: "an acknowledged write is lost, which no daemon can prevent: proves that checks notice", share: 0, rate: common, happen: loseWrite},
		{name: "downgrade enabled", at: onGroup, does: "an operator enables a downgrade of the cluster, and cancels it later", share: 0.05, rate: rare, most: 10 * time.Minute, happen: enableDowngrade},
		{name: "alarm", at: onEtcd, does: "etcd refuses writes: NOSPACE or CORRUPT alarm", share: 0.1, rate: between{5 * minute, 0.5 * hour}, most: 10 * time.Minute, draw: oneOf("NOSPACE", "CORRUPT"), happen: raiseAlarm},
		{name: "full of history", at: onEtcd, does: "old revisions have filled the database, and etcd refuses writes until it is defragmented", share: 0.1, rate: rare, happen: fillWithHistory},
		{name: "full, one delete", at: onEtcd, does: "clients fill the database, and later one request deletes their keys", share: 0.1, rate: rare, least: time.Second, most: 10 * time.Minute, happen: fillThenDelete},
		{name: "certificate expired", at: onEtcd, does: "TLS to and from one server fails", share: 0.1, rate: common, most: 15 * time.Minute, happen: whileLasts(distrust)},
		{name: "certificates expired", at: onGroup, does: "TLS fails everywhere", share: 0.05, rate: rare, most: 10 * time.Minute, happen: distrustAll},
		{name: "authentication on", at: onGroup, does: "etcd demands a user, which the daemon does not have", share: 0.05, rate: rare, most: 10 * time.Minute, happen: enableAuth},
		{name: "leader flaps", at: onGroup, does: "the leader changes every 1 to 10 s", share: 0.15, rate: common, most: 10 * time.Minute, draw: drawFlap, happen: flap},
		{name: "compaction", at: onGroup, does: "an operator compacts the history of an archived cluster up to the newest revision", share: 0.3, rate: common, happen: compact},
		{name: "member removed by hand", at: onEtcd, does: "an operator removes the member of a healthy instance", share: 0.1, rate: between{5 * minute, 0.5 * hour}, draw: drawOther, happen: removeByHand},
		{name: LockDeleted, at: atCommand, does: "an operator deletes the key of the join lock, right before a change of membership", share: 0.15, rate: between{0.01, 0.5}, acts: []string{"add member", "promote member"}, needs: []plan.Kind{Terminate}},
		{name: "operator's command", at: onInstance, does: "an operator runs restore --cluster, recover or revert there, may be interrupted, and repeats it", share: 0.1, rate: between{3 * minute, 0.5 * hour}, draw: drawCommand, happen: runCommand},
		{name: "host dies in a restore", at: onInstance, does: "an operator runs restore --cluster there, and any host dies soon after the claim has changed", share: 0.08, rate: rare, draw: drawDeathInRestore, happen: dieInRestore},
		{name: world.AccessChanges, at: onGroup, does: "an operator admits, narrows, limits or dismisses an application, or removes one of its IAM roles", share: 0.3, rate: between{0.5 * minute, 10 * minute}, draw: drawAccess, happen: changeAccess},
		{name: "large revision", at: onGroup, does: "a client of an archived cluster writes a revision that exceeds the response limit of a watch", share: 0.1, rate: rare, happen: writeLarge},
		{name: "archive damaged", at: onGroup, does: "an object of the archive is emptied, cut off, or has a bit flipped", share: 0.1, rate: common, draw: drawArchiveDamage, happen: damageArchive},

		// The network.
		{name: "partition", at: onNetwork, does: "the instance is cut off from the others: completely, in one direction, or on one port", share: 0.2, rate: common, most: 15 * time.Minute, draw: drawPartition, happen: partition},
		{name: "link cut", at: onNetwork, does: "two instances are cut off from each other", share: 0.15, rate: common, most: 15 * time.Minute, draw: drawLink, happen: partition},
		{name: "zone cut", at: onNetwork, does: "an availability zone is cut off from the others", share: 0.1, rate: common, most: 15 * time.Minute, happen: cutZone},
		{name: ZoneIsolated, at: onNetwork, does: "one or two availability zones are cut off, with the instances that are launched there later; they can lose AWS and their status checks too, and an operator can run recover outside", share: 0.15, rate: rare, least: time.Minute, most: 3 * time.Hour, draw: drawIsolation, happen: isolateZones},
		{name: "majority isolated", at: onNetwork, does: "all other instances are cut off from this one and from AWS, fail their status checks, and keep serving; somebody can terminate them meanwhile", share: 0.08, rate: rare, least: 2 * time.Minute, most: 30 * time.Minute, draw: drawMajorityIsolation, happen: isolateMajority},
		{name: "region cut", at: onNetwork, does: "the regions are cut off from each other", share: 0.2, rate: common, most: 15 * time.Minute, draw: drawRegion, happen: cutRegion},

		// The group.
		{name: Resize, at: onGroup, does: "the desired capacity changes, to between 2 and 5", share: 0.35, rate: common, draw: drawSize, happen: resize},
		{name: ResizeFar, at: onGroup, does: "the desired capacity changes to 1, 2 or 7", share: 0.1, rate: rare, draw: drawFar, happen: resize},
		{name: "rebalance", at: onInstance, does: "the group launches an extra instance, and then terminates one in the largest zone", share: 0.1, rate: rare, draw: keepsData, happen: rebalance},
		{name: "group refresh", at: onGroup, does: "an instance refresh of Auto Scaling replaces all instances", share: 0.1, rate: rare, draw: drawSeconds, happen: groupRefresh},
		{name: "upgrade", at: onGroup, does: "all daemons get the newest minor in their configuration", rate: common, happen: upgrade},
		{name: "wrong setting", at: onGroup, does: "an instance refresh launches instances with a harmful setting, until it is rolled back", rate: rare, least: time.Minute, most: 10 * time.Minute, happen: rollOutWrongSetting},
		{name: "detached", at: onInstance, does: "an operator detaches the instance from the group, and terminates it some minutes later", share: 0.1, rate: rare, most: 15 * time.Minute, draw: keepsData, happen: detach},
		{name: "standby", at: onInstance, does: "an operator puts the instance into standby, and takes it back later", share: 0.1, rate: rare, most: 15 * time.Minute, happen: park},
		{name: "slow launches", at: onGroup, does: "new instances are pending for up to a minute", share: 0.1, rate: common, most: 20 * time.Minute, draw: drawSeconds, happen: inAWS(launchSlowly), needs: []plan.Kind{Terminate}},
		{name: "instance refresh", at: onGroup, does: "a tool that does not look at etcd replaces all instances, one after the other", share: 0.1, rate: rare, least: time.Minute, most: 10 * time.Minute, draw: drawPace, happen: refresh},
		{name: "zone lost", at: onInstance, does: "all instances of an availability zone are terminated, and the zone has no capacity. EC2 describes nothing there", share: 0.1, rate: rare, most: 15 * time.Minute, draw: keepsData, happen: loseZone},
		{name: AllEnd, at: onGroup, does: "all instances are terminated with their data, one after the other, and replaced", share: 0.05, rate: rare, least: time.Second, most: 15 * time.Minute, happen: endAll},
		{name: ToZero, at: onGroup, does: "the group of an archived cluster is scaled to zero, and back later", share: 0.1, rate: rare, least: time.Minute, most: 15 * time.Minute, happen: scaleToZero},
		{name: HookCut, at: atEtcd | atCommand, does: "the lifecycle hook of a terminating instance is completed before its member has left", share: 0.15, rate: between{0.001, 0.1}, draw: isLeaving, needs: []plan.Kind{Terminate}},
		{name: "launch hook", at: onGroup, does: "new instances wait for a minute before they are in service", share: 0.05, rate: rare, draw: oneOf("CONTINUE"), happen: launchHook, needs: []plan.Kind{Terminate}},
		{name: "addresses reused", at: onGroup, does: "new instances get the addresses of terminated ones", share: 0.15, rate: common, least: time.Minute, most: 30 * time.Minute, happen: inAWS(reuseAddresses), needs: []plan.Kind{Terminate}},
		{name: "no capacity", at: onGroup, does: "EC2 has no capacity", share: 0.1, rate: common, most: 20 * time.Minute, happen: inAWS(noCapacity), needs: []plan.Kind{Terminate}},
		{name: "boot and die", at: onGroup, does: "new instances are terminated within a minute", share: 0.1, rate: rare, most: 10 * time.Minute, draw: drawSeconds, happen: inAWS(bootAndDie), needs: []plan.Kind{Terminate}},
		{name: "foreign group", at: onGroup, does: "another group with instances has a name that begins with this group's name", share: 0.05, rate: common, happen: foreignGroup},
		{name: "process suspended", at: onGroup, does: "the group does not launch, or does not terminate", share: 0.1, rate: common, most: 20 * time.Minute, draw: oneOf("Launch", "Terminate"), happen: suspendProcess, needs: []plan.Kind{Terminate}},

		// AWS.
		{name: Outage, at: onGroup, does: "no AWS call succeeds", share: 0.3, rate: common, least: time.Minute, most: 15 * time.Minute, happen: stopAWS},
		{name: "kms outage", at: onGroup, does: "KMS signs no certificates: a new instance waits, and the others continue with those that they have", share: 0.1, rate: rare, most: 20 * time.Minute, happen: stopSigning, needs: []plan.Kind{Terminate}},
		{name: "join in outage", at: onInstance, does: "the group replaces the instance while one AWS service is unavailable", share: 0.15, rate: rare, least: time.Minute, most: 20 * time.Minute, draw: oneOf(Services...), happen: joinInOutage},
		{name: "service outage", at: onGroup, does: "one AWS service is unavailable", share: 0.15, rate: common, most: 30 * time.Minute, draw: oneOf("ec2", "autoscaling", "route53", "s3"), happen: inAWS(serviceOutage)},
		{name: "region outage", at: onGroup, does: "EC2 and Auto Scaling are unavailable in one region", share: 0.3, rate: common, most: 30 * time.Minute, draw: drawRegion, happen: inAWS(regionOutage)},
		{name: "noisy neighbour", at: onGroup, does: "others use up the API limits of the account", share: 0.15, rate: common, most: 30 * time.Minute, draw: drawShare, happen: inAWS(limit)},
		{name: Replicas, at: onGroup, does: "the answers of a service come from replicas that lag by up to 50 s, in turns", share: 0.15, rate: common, most: 30 * time.Minute, draw: oneOf("ec2", "autoscaling", "route53"), happen: inAWS(replicate), needs: []plan.Kind{Terminate}},
		{name: "short pages", at: onGroup, does: "pages of lists have one or two items, and later pages can fail or expire", share: 0.1, rate: common, most: 20 * time.Minute, draw: drawPages, happen: inAWS(shortPages), needs: []plan.Kind{Terminate}},
		{name: "newcomers hidden", at: onGroup, does: "AWS omits new instances at first, or lists them without tags", share: 0.15, rate: common, most: 20 * time.Minute, draw: oneOf("unlisted", "ungrouped", "unlisted, ungrouped", "no group tag", "no address"), happen: inAWS(disguiseNew), needs: []plan.Kind{Terminate}},
		{name: "lists shuffled", at: onGroup, does: "lists have another order for each caller", share: 0.1, rate: common, most: 30 * time.Minute, happen: inAWS(shuffle)},
		{name: "metadata slow at boot", at: onGroup, does: "the metadata service of a new instance does not answer for up to a minute", share: 0.1, rate: common, most: 30 * time.Minute, draw: drawSeconds, happen: inAWS(slowMetadata), needs: []plan.Kind{Terminate}},
		{name: "action denied", at: onGroup, does: "the IAM role lacks the permission for one action", share: 0.1, rate: common, most: 20 * time.Minute, draw: oneOf("DescribeInstances", "DescribeAutoScalingGroups", "DescribeAutoScalingInstances", "ListResourceRecordSets", "ChangeResourceRecordSets", "PutObject"), happen: inAWS(refuseAction)},

		// The hosted zone.
		{name: DNSTamper, at: onZone, does: "someone deletes a record of the cluster", share: 0.3, rate: common, draw: drawRecord, happen: tamperDNS},
		{name: "dns overwritten", at: onZone, does: "someone puts another address into the record of the cluster", share: 0.15, rate: common, draw: drawAddressRecord, happen: overwriteDNS},
		{name: "claim deleted", tampers: true, at: onZone, does: "someone deletes the claim", share: 0.1, rate: rare, happen: deleteClaim},
		{name: "zone busy", at: onZone, does: "Route53 refuses changes: PriorRequestNotComplete", share: 0.15, rate: common, most: 15 * time.Minute, happen: holdZone},
		{name: "zone slow", at: onZone, does: "Route53 is busy for up to a minute after each change", share: 0.1, rate: common, most: 15 * time.Minute, draw: drawSeconds, happen: inAWS(slowChanges)},
		{name: "zone missing", at: onZone, does: "the hosted zone is missing", share: 0.1, rate: common, most: 15 * time.Minute, happen: hideHostedZone},
		{name: "second zone", at: onZone, does: "a public zone with the same name exists", share: 0.05, rate: common, happen: addPublicZone, needs: []plan.Kind{Terminate}},
		{name: "zone out of sync", at: onZone, does: "changes are accepted, and published up to an hour later", share: 0.1, rate: common, most: 30 * time.Minute, draw: drawSeconds, happen: inAWS(delaySync)},
	}
	for i := range classes {
		byName[classes[i].name] = &classes[i]
	}
}
