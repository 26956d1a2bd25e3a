package lifecycle

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	astypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdproc"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// observe reads the cluster's status. If there can be none, the plan names what it could not check.
func (u *update) observe(ctx context.Context) error {
	switch {
	case u.group.isEmpty():
		u.seen, u.unseen = nil, errors.New("the group has no instances")
	case !u.stack.isMonitored():
		u.seen, u.unseen = nil, errors.New("the stack has CloudWatch=off")
	default:
		u.seen, u.unseen = u.survey(ctx, u.stack)
		u.isUnreadable = u.unseen != nil
	}
	return ctx.Err()
}

// checkReadable objects to a change of a cluster that should have a status, and shows none.
func (u *update) checkReadable(context.Context) error {
	if !u.isUnreadable || (!u.changesStack() && !u.dropsTag()) {
		return nil
	}
	return u.object("check etcd-appliance status, and run the command again", "cannot read the status of %s: %v", u.stack.name, u.unseen)
}

// changed reports whether any of these parameters gets another value.
func (u *update) changed(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return u.stack.parameters[name] != u.parameters[name] })
}

// versions returns the oldest etcd that runs, and the one that will. The tag of roll overrides the parameter.
func (u *update) versions() (running states.MinorVersion, target string) {
	tag := u.group.tag(effects.VersionTag)
	if _, _, err := states.ParseWanted(tag); err != nil { // the daemons ignore it too
		tag = ""
	}
	var minors []states.MinorVersion
	for i := 0; u.seen != nil && i < len(u.seen.Members); i++ {
		if version, err := states.ParseVersion(u.seen.Members[i].Version); err == nil {
			minors = append(minors, version.MinorOf())
		}
	}
	running, _, _ = states.ParseWanted(cmp.Or(tag, u.stack.parameters[paramEtcdVersion]))
	for i, minor := range minors {
		if i == 0 || minor.Less(running) {
			running = minor
		}
	}
	return running, cmp.Or(u.upgrade, u.asked[paramEtcdVersion], tag, u.parameters[paramEtcdVersion])
}

// installed returns the versions of etcd that new instances will have; nil if they are unknown.
func (u *update) installed() []string {
	switch {
	case u.software != nil:
		return u.software.versions()
	case u.seen == nil || u.changed(paramSource, paramSourceSha256):
		return nil
	}
	return u.seen.Here.Etcd.Installed
}

func (u *update) checkVersion(context.Context) error {
	isAsked := u.asked[paramEtcdVersion]+u.upgrade != ""
	if !isAsked && u.software == nil && !u.changed(paramSource) {
		return nil
	}
	running, target := u.versions()
	minor, _, _ := states.ParseWanted(target)
	if !isAsked { // a patch that is stored does not hold a new release back
		target = minor.String()
	}
	if err := u.checkInstalled(target, u.installed()); err != nil || minor == running {
		return err
	}
	switch {
	case minor.Less(running):
		return u.object("for a downgrade, see "+docs.Pages+"upgrading.md#going-back", "the cluster runs etcd %s, and an update cannot take it back to %s", running, minor)
	case minor != running.Next() && u.upgrade == "": // roll takes several steps
		return u.object("use --etcd-version "+running.Next().String()+" first", "etcd %s is more than one upgrade step from %s, which the cluster runs", minor, running)
	}
	return u.checkInstalled(running.String(), u.installed()) // a new member joins with the cluster's version
}

// checkSettings objects only to what changes, so that a setting of the stack blocks no other update.
func (u *update) checkSettings(ctx context.Context) error {
	if !u.changed(paramSettings, paramEtcdVersion) && u.upgrade == "" {
		return u.checkKeptArgs()
	}
	if err := u.checkVariables(ctx, &u.findings, u.stack.parameters[paramSettings], u.parameters, !u.group.isEmpty()); err != nil {
		return err
	}
	if u.changed(paramSettings) && !u.runsThisRelease() {
		u.skip("whether the release on the instances accepts the settings: they were checked with etcd-appliance %s", u.Version)
	}
	oldArgs, oldIgnored := etcdArgsOf(u.stack.parameters[paramSettings])
	if args, ignored := etcdArgsOf(u.parameters[paramSettings]); slices.Equal(args, oldArgs) && slices.Equal(ignored, oldIgnored) && !u.changed(paramEtcdVersion) && u.upgrade == "" {
		return u.checkKeptArgs()
	}
	running, target := u.versions()
	minor, _, _ := states.ParseWanted(target)
	return u.checkEtcdArgs(u.parameters[paramSettings], running, minor)
}

// checkKeptArgs checks unchanged arguments for a new release, whose instances may not join with them.
func (u *update) checkKeptArgs() error {
	if u.request.Release == "" && !u.changed(paramSource) {
		return nil
	}
	args, _ := etcdArgsOf(u.parameters[paramSettings])
	return u.checkHarm(args)
}

// runsThisRelease reports whether new instances are known to get the daemon and the servers of this program.
func (u *update) runsThisRelease() bool {
	if u.request.Release != "" || u.changed(paramSource) {
		return u.request.Release == OwnRelease
	}
	return u.seen != nil && u.seen.Here.Daemon == u.Version
}

// space returns the size of the data volume and of etcd's quota, in bytes.
func (p parameters) space() (volume, quota int64) {
	gib, _ := strconv.ParseUint(p[paramVolumeSize], 10, 31) // the template allows only numbers
	args, _ := etcdArgsOf(p[paramSettings])
	return int64(gib) << 30, etcdproc.QuotaOn(gib<<30, args) //nolint:gosec // it has 31 bits
}

// largestDatabase returns a size of 0 if no daemon reports one.
func (u *update) largestDatabase() (d states.Database) {
	if u.seen == nil {
		return d
	}
	for _, daemon := range append([]status.Agent{{Status: &u.seen.Here}}, u.seen.Others...) {
		if daemon.Status != nil && daemon.Status.Database != nil {
			d.Size = max(d.Size, daemon.Status.Database.Size)
		}
	}
	return d
}

// checkSpace checks a smaller quota or volume against the data. A member needs room for three copies
// of its database: its own, a snapshot that it receives, and the result of a defragmentation.
func (u *update) checkSpace(context.Context) error {
	oldVolume, oldQuota := u.stack.parameters.space()
	volume, quota := u.parameters.space()
	data := u.largestDatabase()
	if data.Size == 0 && (quota < oldQuota || volume < oldVolume) {
		u.skip("whether the data fits, because its size is unknown")
	}
	switch isTight := volume/3 < quota; {
	case quota < oldQuota && !data.FitsQuota(quota):
		return u.object("choose a larger --volume-size or --quota-backend-bytes",
			"the database has %d MiB, which leaves no room in a quota of %d MiB", data.Size>>20, quota>>20)
	case isTight && volume < oldVolume:
		return u.object("choose a larger --volume-size", "a volume of %d GiB is less than three times etcd's quota, so it can fill up", volume>>30)
	case isTight && quota > oldQuota:
		u.warn("a volume of %d GiB is less than three times etcd's quota, so it can fill up: add --volume-size", volume>>30)
	}
	return nil
}

// checkKey lets the stack follow rekey, but not lead it: its alias changes immediately, and the members
// would get certificates that the others do not trust.
func (u *update) checkKey(ctx context.Context) error {
	if !u.changed(paramAuthorityKeyArn) || u.parameters[paramTLS] == "off" || u.group.isEmpty() {
		return nil
	}
	if u.parameters[paramAuthorityKeyArn] == "" {
		return refuse("to get a new key, run etcd-appliance rekey", "AuthorityKeyArn cannot be removed: the stack would create another CA key, which no member trusts")
	}
	overrides, err := u.overridesOf(ctx, u.stack, u.group)
	used := cmp.Or(overrides[paramAuthorityKeyArn], u.stack.retained().key)
	if err != nil || used == "" || idOf(used) == idOf(u.parameters[paramAuthorityKeyArn]) {
		return err
	}
	return u.object("change the key with etcd-appliance rekey first",
		"the members' certificates are from the key %s, so no application could renew its own", used)
}

// checkJoin refuses to point a cluster at another one.
func (u *update) checkJoin(ctx context.Context) error {
	if !u.changed(paramJoin) || u.group.isEmpty() {
		return nil
	}
	err := u.checkNoMigration(ctx, u.stack, u.group)
	if u.stack.parameters[paramJoin] == "" && errors.Is(err, errMigrates) { // the setting was removed too early
		return nil
	}
	if u.stack.parameters[paramJoin] != "" || err != nil {
		return err
	}
	return u.object("create a new cluster for a migration: "+docs.Pages+"migrate.md", "%s is a cluster of its own, so it cannot join another", u.stack.name)
}

// checkHealth refuses to replace the instances of a cluster in trouble, unless that is the cure. It
// waits for a change that goes well, such as the last termination of a rollback.
func (u *update) checkHealth(ctx context.Context) error {
	if !u.replacesInstances() || u.group.isEmpty() {
		return nil
	}
	if err := cluster.CheckReplaces((*astypes.AutoScalingGroup)(u.group), "InstanceRefresh"); err != nil && !u.repairs(driftProcess) {
		return refuse(cli.HintOf(err), "%w", err)
	}
	if u.seen == nil {
		u.skip("the cluster's health, because %v", u.unseen)
		return nil
	}
	if err := u.observeWhile(ctx, 150*u.pause, func() error {
		if !u.isWhole(u.seen) && u.seen.IsWorking() && !u.force {
			return errors.New(u.seen.Change.Progress)
		}
		return nil
	}); err != nil {
		return err
	}
	if !u.isWhole(u.seen) && !u.makesRoom() {
		return u.object("see etcd-appliance status, and repair the cluster first",
			"this replaces the instances of a cluster that is not healthy: %s", list(u.seen.Problems))
	}
	return nil
}

// observeWhile renews what was seen for as long as there is a reason to wait, up to a limit.
func (u *update) observeWhile(ctx context.Context, limit time.Duration, reason func() error) error {
	if reason() == nil {
		return nil
	}
	err := u.awaitSurvey(ctx, u.stack, limit, func(v *status.Survey) error {
		u.seen = v
		return reason()
	})
	if isObserved(err) {
		return nil
	}
	return beforeChange(err)
}

// loss returns why the refresh must not terminate one of the instances. Old evidence is named last.
func (u *update) loss() (outdated error) {
	if u.seen == nil || !u.replacesInstances() {
		return nil
	}
	for _, id := range u.group.instancesIn(string(astypes.LifecycleStateInService)) {
		err := u.seen.AfterLaunch().MayLose(id).Objection
		if err != nil && !errors.Is(err, status.ErrOutdated) {
			return err
		}
		outdated = cmp.Or(outdated, err)
	}
	return outdated
}

// checkLosses is for the plan, which needs no permission yet.
func (u *update) checkLosses(context.Context) error {
	if err := u.loss(); err != nil && !errors.Is(err, status.ErrOutdated) {
		return u.objectToLoss(err)
	}
	return nil
}

// awaitPermission waits for the next heartbeat if the last one is too old to start the refresh.
func (u *update) awaitPermission(ctx context.Context) error {
	if err := u.observeWhile(ctx, 20*u.pause, func() error {
		if err := u.loss(); errors.Is(err, status.ErrOutdated) && !u.force {
			return errors.New("its next status")
		}
		return nil
	}); err != nil {
		return err
	}
	if err := u.loss(); err != nil {
		return u.objectToLoss(err)
	}
	return nil
}

func (u *update) objectToLoss(err error) error {
	return u.object("see etcd-appliance status", "this replaces the instances, but %v", err)
}

// makesRoom reports whether the update gives more space or memory to a cluster that has a quorum and needs it.
func (u *update) makesRoom() bool {
	oldVolume, oldQuota := u.stack.parameters.space()
	volume, quota := u.parameters.space()
	here, data := &u.seen.Here, u.largestDatabase()
	lacksQuota := here.Member.Alarm == "NOSPACE" || !data.FitsQuota(oldQuota)
	lacksDisk := here.Disk != nil && here.Disk.Free < here.Disk.Size/3
	lacksMemory := slices.ContainsFunc(u.seen.Statuses(), func(s *status.Status) bool { return s.Member.OutOfMemory != nil })
	helps := (lacksQuota && quota > oldQuota) || (lacksDisk && volume > oldVolume) || (lacksMemory && u.changed(paramInstanceType))
	return here.Members.Known.Is == states.Yes && helps
}
