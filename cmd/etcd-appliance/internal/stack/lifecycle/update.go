package lifecycle

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	astypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/templates"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects"
)

// update is the plan for a change of a stack.
type update struct {
	*Session
	request *Request
	stack   *stack
	group   *group

	template   *template
	asked      parameters
	parameters parameters
	tags       []types.Tag
	// rolledTo is an asked version that roll has installed already. Recording it would replace the instances.
	rolledTo string
	upgrade  string // the version of a file, if roll must install it
	drift    []drift
	software *software // nil: the release stays
	inS3     uploadedTemplate
	changes  *changeSet

	seen         *status.Survey // before the update; nil because of unseen
	unseen       error
	isUnreadable bool // the daemons should have sent a status
	findings
}

// Update changes a cluster. The stack keeps its template, which may be edited, unless the release changes.
func (s *Session) Update(ctx context.Context, r *Request) error {
	if r.Cancel && !r.isEmpty() {
		return cli.UsageError(refuse("run the update afterwards", "--cancel takes no changes"))
	}
	if err := s.open(ctx); err != nil {
		return err
	}
	if r.Cancel {
		return s.cancelUpdate(ctx, r.Name)
	}
	return (&update{Session: s, request: r, findings: findings{force: r.Force}}).run(ctx)
}

func (u *update) run(ctx context.Context) error {
	s, r := u.Session, u.request
	k, hasWaited, err := s.settled(ctx, r)
	if err != nil {
		return err
	}
	u.stack = k
	defer func() {
		u.software.close()
		s.discard(ctx, u.changes)
		s.removeTemplate(ctx, u.inS3)
	}()
	if u.group, err = s.groupOf(ctx, k); err != nil {
		return err
	}
	for _, step := range []func(context.Context) error{
		u.planTemplate, u.planParameters, u.planTags, u.checkJoin, u.checkSize, u.planSoftware, u.planRootDevice,
		u.observe, u.planDrift, u.planUpgrade, u.planEmptyStart, u.checkAuthentication, u.checkVersion, u.checkSettings, u.checkSpace, u.checkSpeed, u.checkBin,
		u.checkClients, u.warnOfLostClients, u.checkPorts, u.checkKey,
		u.planChanges, u.checkReadable, u.checkChanges, u.checkRenewals, u.checkHealth, u.checkLosses,
	} {
		err := step(ctx)
		if ctx.Err() != nil { // in whichever request or wait Ctrl-C has come
			return ui.ErrCanceled
		}
		if err != nil {
			return err
		}
	}
	if r.IsWhole {
		return u.applyWhole(ctx)
	}
	if !u.changesStack() && !u.dropsTag() {
		return u.endUnchanged(ctx, hasWaited)
	}
	u.describePlan()
	u.describeDrift()
	s.showFindings(&u.findings)
	if !r.isConfirmed {
		if yes, err := s.approves(ctx, k.parameters, s.Confirm, "Update "+k.name+"?"); !yes {
			return err
		}
	}
	return u.apply(ctx)
}

// endUnchanged ends a command whose values the stack has. It may repeat one that was interrupted
// before it had seen the cluster.
func (u *update) endUnchanged(ctx context.Context, hasWaited bool) error {
	u.describeCapacity()
	u.describeDrift()
	u.say("Nothing to change in %s.", u.stack.name)
	mayResume := u.stack.StackStatus == types.StackStatusUpdateComplete && (hasWaited || !u.request.isEmpty())
	if !mayResume || u.DryRun || u.seen == nil {
		return nil
	}
	return u.verify(ctx, u.stack, "updated")
}

// settled returns a stack that can be updated. It waits for an operation that is in progress.
func (s *Session) settled(ctx context.Context, r *Request) (k *stack, hasWaited bool, err error) {
	if k, err = s.find(ctx, r.Name); k == nil {
		return nil, false, cmp.Or(err, s.missing(r.Name))
	}
	if err := s.endProtection(ctx, k); err != nil {
		return nil, false, err
	}
	if hasWaited = k.isBusy() && !s.DryRun; hasWaited {
		if k, err = s.awaitEarlier(ctx, r, k); err != nil {
			return nil, true, err
		}
	}
	cancel := "etcd-appliance update --cancel"
	switch {
	case k.isComplete():
		return k, hasWaited, nil
	case k.is("UPDATE_ROLLBACK_FAILED"):
		err = refuse("repeat it with "+cancel, "the rollback of the last update of %s has failed", k.name)
	case k.is("UPDATE_"):
		err = refuse("follow it without --dry-run, or roll it back with "+cancel, "an update of %s is in progress", k.name)
	default:
		err = refuse("wait for it, or use etcd-appliance create or delete", "the stack %s is in the state %s", k.name, k.StackStatus)
	}
	return nil, hasWaited, err
}

// awaitEarlier follows the operation in progress. If that is rolled back, only a request with other
// values continues: it is the correction.
func (s *Session) awaitEarlier(ctx context.Context, r *Request, k *stack) (*stack, error) {
	s.say("Waiting for the stack %s, which is in the state %s.", k.name, k.StackStatus)
	p, err := s.followUpdate(ctx, k, false)
	if err != nil || !strings.Contains(string(p.stack.StackStatus), "ROLLBACK") {
		return p.stack, err
	}
	failure := s.rolledBack(ctx, k.parameters, p)
	if k.StackStatus != types.StackStatusUpdateInProgress || !p.stack.isComplete() { // its values are unknown
		return nil, failure
	}
	earlier := &update{Session: s, request: r, stack: k}
	if err := earlier.planTemplate(ctx); err != nil {
		return nil, err
	}
	if asked, err := r.asked(earlier.template, p.stack.parameters); err != nil || len(differences(k.parameters, asked)) == 0 {
		return nil, cmp.Or(err, failure)
	}
	s.say("%v\n", failure)
	return p.stack, nil
}

func (u *update) planTemplate(ctx context.Context) error {
	stored, err := u.templateOf(ctx, u.stack)
	if err != nil {
		return err
	}
	text := stored
	if u.request.Release != "" {
		text = templates.CloudFormation()
	}
	if u.template, err = parseTemplate(text); err != nil {
		return err
	}
	u.template.isStored = text == stored
	for _, name := range u.stack.parameters.names() {
		if !u.template.has(name) {
			return refuse("install the newest etcd-appliance; to keep an edited template, set Source and SourceSha256 instead of --release",
				"the template of %s is newer than this program or was edited: it has the parameter %s", u.stack.name, name)
		}
	}
	return nil
}

// fixed are the parameters that say where the data is.
var fixed = []string{paramStackVersion, paramHostedZone, paramHostedZoneID, paramVpcID, paramArchiveBucket, paramActiveRegions}

func (u *update) planParameters(ctx context.Context) (err error) {
	before, p := u.stack.parameters, u.template.defaults()
	maps.Copy(p, before)
	if u.request.IsWhole {
		err = u.askWhole(ctx, p)
	} else {
		u.asked, err = u.request.asked(u.template, p)
	}
	if err != nil {
		return err
	}
	if version := u.asked[paramEtcdVersion]; version == u.group.tag(effects.VersionTag) && version != before[paramEtcdVersion] {
		u.rolledTo = version
		delete(u.asked, paramEtcdVersion)
	}
	p[paramAMI] = imageOf(u.stack.Parameters) // every update reads ImageId's parameter again
	if u.takesNewImage() {
		p[paramAMI] = ""
	}
	maps.Copy(p, u.asked)
	u.parameters = p
	for _, name := range fixed {
		if was := before[name]; was != p[name] && was != "none" {
			if name == paramStackVersion {
				name = "the cluster's name (StackVersion)"
			}
			return refuse("create another cluster, and move the data: "+docs.Pages+"migrate.md", "%s cannot change, because the cluster's data depends on it", name)
		}
	}
	return nil
}

func (u *update) takesNewImage() bool {
	image, isAsked := u.asked[paramImageID]
	return u.request.Image == "latest" || (isAsked && image != u.stack.parameters[paramImageID])
}

// differences omits that the running image and its root device are pinned.
func (u *update) differences() []string { return differences(u.stack.parameters, u.shownParameters()) }

func (u *update) shownParameters() parameters {
	p := maps.Clone(u.parameters)
	if p[paramAMI] == "" || p[paramAMI] == imageOf(u.stack.Parameters) {
		delete(p, paramAMI)
	}
	if u.namesDefaultRoot() {
		delete(p, paramRootDevice)
	}
	return p
}

// planSoftware checks that the release and the image fit the instance type.
func (u *update) planSoftware(ctx context.Context) error {
	before, p := u.stack.parameters, u.parameters
	if u.request.Release == "" && before[paramInstanceType] == p[paramInstanceType] && before[paramSubnets] == p[paramSubnets] {
		return nil
	}
	t, err := u.instanceType(ctx, p[paramInstanceType])
	if err != nil {
		return err
	}
	vpc, err := u.network(ctx, p)
	if err == nil {
		_, err = vpc.named(p[paramSubnets], &t)
	}
	if err != nil {
		return err
	}
	old, err := u.instanceType(ctx, before[paramInstanceType])
	if err != nil {
		return err
	}
	if old.arch != t.arch {
		p[paramImageID] = imageFor(p[paramImageID], t.arch)
		keepsRelease := before[paramSource] == p[paramSource] && u.request.Release == ""
		if keepsRelease || u.request.Image == "" {
			return refuse("add --release "+OwnRelease+" --image latest", "%s is %s, and the release and the image are for %s", t.name, t.arch, old.arch)
		}
	}
	if u.request.Release == "" {
		return nil
	}
	u.software, err = u.openSoftware(ctx, u.request.Release, &t, cmp.Or(u.upgrade, u.rolledTo, p[paramEtcdVersion]))
	return err
}

// planChanges asks CloudFormation what it would do. That needs the release, which takes minutes to build.
func (u *update) planChanges(ctx context.Context) (err error) {
	if u.software != nil {
		if err := u.prepare(ctx, u.software, u.parameters); err != nil {
			return err
		}
	}
	if u.rolledTo != "" && u.changed(paramSource) { // the instances are replaced anyway
		u.asked[paramEtcdVersion], u.parameters[paramEtcdVersion] = u.rolledTo, u.rolledTo
	}
	if u.template.isStored && !u.takesNewImage() && len(u.differences()) == 0 && !u.changesTags() {
		return nil
	}
	if !u.template.isStored {
		if u.inS3, err = u.uploadTemplate(ctx, u.template, u.parameters); err != nil {
			return err
		}
	}
	if u.changes, err = u.createChangeSet(ctx, u.stack, u.inS3.url, u.parameters, u.tags); err != nil {
		return err
	}
	if lines := u.differences(); u.changes.isEmpty && len(lines) > 0 {
		return refuse("add --release "+OwnRelease+" for a newer template, or change it together with another parameter",
			"CloudFormation cannot change %s, because no resource of the stack uses it", list(lines))
	}
	return nil
}

func (u *update) replacesInstances() bool {
	return u.changesStack() && u.changes.effectOnInstances() != notReplaced
}

// changesStack reports whether there is a change set to execute. One without resources can still
// store a parameter or a template.
func (u *update) changesStack() bool {
	return u.changes != nil && !u.changes.isEmpty && (len(u.changes.resources)+len(u.differences()) > 0 || !u.template.isStored || u.changesTags())
}

func (u *update) checkChanges(ctx context.Context) error {
	if !u.changesStack() {
		return nil
	}
	if err := u.checkCapacity(ctx); err != nil {
		return err
	}
	return u.changes.checkKeepsData(u.parameters)
}

// dropsTag reports whether the tag that roll has set must go, because it would override the request.
func (u *update) dropsTag() bool {
	return u.asked[paramEtcdVersion] != "" && u.group.tag(effects.VersionTag) != ""
}

func (u *update) describePlan() {
	u.showAccount()
	shown := u.shownParameters()
	for _, name := range shown.names() {
		if u.stack.parameters[name] == shown[name] {
			continue
		}
		from, to := u.request.shown(name, u.stack.parameters[name]), u.request.shown(name, shown[name])
		u.Show("Sets", "%s from %s to %s", name, cmp.Or(from, `""`), cmp.Or(to, `""`))
		u.Sets("parameter", name, from, to)
		if from == to { // only a hidden part differs
			u.Does(plan.Modify, "parameter", name)
		}
	}
	u.describeTags(u.stack.Tags, u.tags)
	if u.changed(paramSessionManager) && u.parameters[paramSessionManager] == "on" {
		u.Show("Note", "Session Manager can take 30 minutes to work, because its agent sleeps after it was denied access")
	}
	u.describeCapacity()
	if !u.template.isStored {
		u.Show("Sets", "the template of etcd-appliance %s, which undoes any edits", u.Version)
	}
	if tag := u.group.tag(effects.VersionTag); u.dropsTag() {
		u.Show("Removes", "the group's tag %s=%s, which overrides EtcdVersion", effects.VersionTag, tag)
	} else if tag != "" && tag != u.parameters[paramEtcdVersion] && !u.request.IsWhole {
		u.Show("Note", "etcd stays at %s, because the group's tag %s overrides EtcdVersion", tag, effects.VersionTag)
	}
	if !u.changesStack() {
		return
	}
	if before, after := imageOf(u.stack.Parameters), imageOf(u.changes.parameters); before != after && u.takesNewImage() {
		u.Show("Sets", "the image from %s to %s", before, after)
	}
	for _, c := range u.changes.resources {
		verb, what := describeChange(&c)
		u.Show(verb, "%s", what)
		u.Does(actions[verb], "resource", aws.ToString(c.LogicalResourceId))
	}
	if u.replacesInstances() {
		u.ReplacesInstances()
	}
	u.Show("Instances", "%s", u.changes.effectOnInstances())
	u.describeBin()
}

func (u *update) apply(ctx context.Context) (err error) {
	k := u.stack
	if u.changesStack() {
		if err := u.stage(ctx); err != nil {
			return err
		}
		if k, err = u.execute(ctx); err != nil {
			return err
		}
	}
	// Only now, because the old instances have the old version in their settings.
	if u.dropsTag() {
		if _, err := autoscaling.NewFromConfig(u.aws).DeleteTags(ctx, &autoscaling.DeleteTagsInput{Tags: []astypes.Tag{
			{ResourceId: u.group.AutoScalingGroupName, ResourceType: aws.String("auto-scaling-group"), Key: aws.String(effects.VersionTag)},
		}}); err != nil {
			return refuse("run the command again", "remove the tag %s: %w", effects.VersionTag, err)
		}
	}
	err = u.verify(ctx, k, "updated")
	wasHealthy := u.seen != nil && u.seen.IsWhole()
	if isObserved(err) && wasHealthy && u.isSuspect() {
		return u.undo(ctx, k, err)
	}
	return err
}

// isSuspect reports whether the update can have made running members unhealthy, and can be undone
// without touching an instance, which is safe whatever is wrong with the cluster.
func (u *update) isSuspect() bool {
	touchesInstances := !u.template.isStored || u.replacesInstances() || u.resetsCapacity()
	return u.changed(paramPermissionsBoundary, paramManagedPolicies, paramAuthorityKeyArn) && !touchesInstances
}

// verify waits until the cluster shows that the stack is updated or rolled back.
func (u *update) verify(ctx context.Context, k *stack, result string) error {
	if !k.isMonitored() {
		u.say("The stack is %s. Check the cluster with etcd-appliance status", result)
		return nil
	}
	u.say("The stack is %s. Waiting for the cluster's status.", result)
	ended := time.Now()
	switch err := u.awaitSurvey(ctx, k, 300*u.pause, func(v *status.Survey) error { return u.objectionTo(v, ended) }); {
	case err != nil && !isObserved(err):
		return err
	case err != nil:
		return cli.WithHint(fmt.Errorf("the stack is %s, but %w", result, err), "see etcd-appliance status")
	}
	u.say("%s is %s and healthy.", k.name, result)
	return nil
}

// stage uploads the release, and repeats the checks of the cluster: the prompt can have been open for long.
func (u *update) stage(ctx context.Context) error {
	if u.software != nil {
		if err := u.upload(ctx, u.software, u.parameters); err != nil {
			return err
		}
	}
	for _, step := range []func(context.Context) error{u.checkSizeAgain, u.observe, u.checkReadable, u.checkHealth, u.awaitPermission} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (u *update) execute(ctx context.Context) (*stack, error) {
	before, after := u.stack.parameters, u.parameters
	if before[paramAuthorityKeyArn] != after[paramAuthorityKeyArn] || before[paramOperatorRole] != after[paramOperatorRole] {
		if err := u.allowSigners(ctx, u.stack, after, before[paramOperatorRole]); err != nil {
			return nil, err
		}
	}
	// CloudFormation refuses a change set if the stack has been updated since.
	if _, err := cloudformation.NewFromConfig(u.aws).ExecuteChangeSet(ctx, &cloudformation.ExecuteChangeSetInput{ChangeSetName: u.changes.id}); err != nil {
		return nil, refuse("run the command again for a new plan", "start the update: %w", err)
	}
	u.changes.id = nil
	p, err := u.followUpdate(ctx, u.stack, false)
	if err == nil && p.stack.StackStatus != types.StackStatusUpdateComplete {
		err = u.rolledBack(ctx, after, p)
	}
	return p.stack, err
}

// objectionTo returns why a status does not show the result of the update.
func (u *update) objectionTo(v *status.Survey, since time.Time) error {
	wanted := u.asked[paramEtcdVersion]
	isBehind := func(m status.Member) bool { return !m.External && !strings.HasPrefix(m.Version+".", wanted+".") }
	switch {
	case v.Here.At.Before(since):
		return errors.New("no daemon has sent its status since then")
	case !v.IsWhole() && v.IsWorking():
		return errors.New(v.Change.Progress)
	case !v.IsWhole():
		return fmt.Errorf("the cluster is not healthy: %s", list(v.Problems))
	case v.Here.Group.Desired < u.parameters.size():
		return fmt.Errorf("the group has a desired capacity of %d", v.Here.Group.Desired)
	case wanted != "" && slices.ContainsFunc(v.Members, isBehind):
		return fmt.Errorf("not all members run etcd %s: "+docs.Pages+"upgrading.md#what-an-upgrade-waits-for", wanted)
	}
	return nil
}
