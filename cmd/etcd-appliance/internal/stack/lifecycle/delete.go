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
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

// Deletion is what the flags of delete ask for.
type Deletion struct {
	Name  string
	Purge bool // also delete the archive, the key and the hosted zone
	Force bool // continue although writes can be lost
}

// deletion is the plan for deleting a stack.
type deletion struct {
	*Session
	Deletion
	stack *stack
	group *group
	left  retained

	overrides parameters // see overridesOf
	otherKeys []string   // from before or during a rotation. Another cluster may use them, so no purge deletes them
}

// Delete deletes a cluster.
func (s *Session) Delete(ctx context.Context, r Deletion) (err error) {
	if err := s.open(ctx); err != nil {
		return err
	}
	d := &deletion{Session: s, Deletion: r}
	if d.stack, err = s.find(ctx, r.Name); d.stack == nil && err == nil {
		d.stack, err = s.predecessor(ctx, r.Name)
	}
	if d.stack == nil {
		return cmp.Or(err, s.missing(r.Name))
	}
	if d.left, err = s.existing(ctx, d.stack.retained()); err != nil {
		return err
	}
	if d.left.key != "" {
		if d.otherKeys, err = s.findOtherKeys(ctx, d.left); err != nil {
			return err
		}
	}
	if d.stack.is("DELETE_COMPLETE") && !r.Purge {
		if d.overrides, err = s.storedOverrides(ctx, d.stack, d.left.zone); err != nil {
			return err
		}
		if err := d.distrustRole(ctx); err != nil {
			return err
		}
		isArchived, err := s.isArchived(ctx, d.stack)
		if err != nil {
			return err
		}
		if !isArchived {
			d.left.bucket = ""
		}
		s.say("%s is already deleted.", r.Name)
		d.showKept()
		return nil
	}
	if err := d.plan(ctx); err != nil {
		return err
	}
	d.describePlan()
	d.describeApplications(ctx)
	if yes, err := s.approves(ctx, d.stack.parameters, s.ConfirmDeletion, d.stack.name); !yes {
		return err
	}
	return d.apply(ctx)
}

// plan reads the group, and refuses if the deletion is unsafe.
func (d *deletion) plan(ctx context.Context) (err error) {
	if d.group, err = d.groupOf(ctx, d.stack); err != nil {
		return err
	}
	if d.overrides, err = d.overridesOf(ctx, d.stack, d.group); err != nil && d.keepsWrites() {
		return err
	}
	return d.check(ctx)
}

// keepsWrites reports whether the deletion must prove that a new cluster gets every write.
func (d *deletion) keepsWrites() bool { return !d.Purge && !d.Force }

const forceHint = "; to delete the cluster anyway and risk losing writes, add --force"

func (d *deletion) check(ctx context.Context) error {
	k := d.stack
	switch {
	case k.parameters[paramActiveRegions] != "":
		return refuse("see "+docs.Pages+"install.md#uninstall", "%s has members in several regions, whose quorum and archive this command cannot check", k.name)
	case k.parameters[paramDeletionProtection] == "on" && d.group != nil:
		return refuse("run etcd-appliance update --set DeletionProtection=off first", "%s has DeletionProtection", k.name)
	case k.isBusy() && k.is("UPDATE_"):
		return refuse("follow it with etcd-appliance update, or add --cancel to roll it back", "an update of %s is in progress", k.name)
	}
	if err := d.checkNoMigration(ctx, k, d.group); err != nil || !d.keepsWrites() {
		return err
	}
	switch {
	case d.group.isEmpty() && !d.keepsArchive():
		return nil
	case d.group.isEmpty(): // only the archive is left to check
	case d.left.bucket == "":
		return refuse("take a snapshot, then add --force or --purge: "+docs.Pages+"backups.md#without-an-archive", "%s has no archive, so all its data would be lost", k.name)
	case !k.isMonitored():
		return refuse("check the archive with etcd-appliance archive verify"+forceHint, "without CloudWatch, the state of the archive is unknown")
	}
	_, err := d.newestArchived(ctx)
	return err
}

// keepsArchive reports whether the stack has an archive that a new cluster is to restore.
func (d *deletion) keepsArchive() bool {
	mayServe := d.stack.isComplete() || d.stack.is("CREATE_FAILED") && !d.group.isEmpty() // see DisableRollback
	return !d.Purge && d.left.bucket != "" && mayServe
}

// newestArchived returns what a new cluster would restore, or why that lacks data.
func (d *deletion) newestArchived(ctx context.Context) (*archive.Plan, error) {
	store, err := connect.Archive(ctx, d.stack.archiveURL(), "")
	var plan *archive.Plan
	if err == nil {
		plan, err = archive.NewPlan(ctx, store, archive.Target{})
	}
	if err != nil && !isAboutArchive(err) {
		return nil, refuse("run the command again", "read the archive: %w", err)
	}
	if err == nil && len(plan.Missing()) > 0 {
		err = errors.New(list(plan.Missing()))
	}
	if err != nil {
		return nil, refuse("see etcd-appliance archive list"+forceHint, "the archive cannot restore all data: %w", err)
	}
	return plan, nil
}

func (d *deletion) describePlan() {
	d.showAccount()
	if k := d.stack; !k.is("DELETE_COMPLETE") {
		d.Show("Deletes", "the stack %s: its instances with their volumes, and its role, security groups and alarms", k.name)
		d.Does(plan.Remove, "stack", k.name)
		d.describeBin()
	}
	if !d.Purge {
		d.showRetained(func(string) string { return "Keeps" })
		d.describeOverrides()
		if d.Force && !d.group.isEmpty() {
			d.Show("Loses", "any writes that are not archived")
		}
		return
	}
	d.Show("Deletes", "the cluster's DNS records, logs and uploaded releases, and the releases' bucket if it is then empty")
	d.showRetained(func(resource string) string {
		if d.left.owns(resource) {
			d.Does(plan.Remove, "resource", resource)
			return "Deletes"
		}
		return "Keeps"
	})
	if d.left.bucket == "" || d.left.owns(d.left.bucket) {
		d.Show("Loses", "ALL DATA, with every backup")
	}
}

// describeApplications names the users of the cluster, as far as its last status shows their certificates.
func (d *deletion) describeApplications(ctx context.Context) {
	if d.group.isEmpty() || !d.stack.isMonitored() {
		return
	}
	v, err := d.survey(ctx, d.stack)
	if err != nil {
		d.Show("Unchecked", "which applications use the cluster: %v", err)
		return
	}
	var names []string
	for _, c := range v.Applications() {
		names = append(names, c.User)
	}
	text := list(slices.Compact(slices.Sorted(slices.Values(names))))
	if len(names) == status.MostIssued {
		text += ", and perhaps more"
	}
	if text != "" {
		d.Show("Stops", "serving the applications %s", text)
	}
}

func (d *deletion) showRetained(verb func(resource string) string) {
	for _, r := range [][2]string{{d.left.bucket, "the archive in " + d.stack.archiveURL()}, {d.left.key, "the CA key " + d.left.key}, {d.left.zone, "the hosted zone " + d.left.zone}} {
		if r[0] != "" {
			d.Show(verb(r[0]), "%s", r[1])
		}
	}
	for _, key := range d.otherKeys {
		d.Show("Keeps", "the other CA key %s", key)
	}
}

func (d *deletion) apply(ctx context.Context) error {
	// The prompt can have been open for long.
	k, err := d.describe(ctx, aws.ToString(d.stack.StackId))
	if k == nil {
		return cmp.Or(err, d.missing(d.stack.name))
	}
	d.stack = k
	if err := d.plan(ctx); err != nil {
		return err
	}
	if d.keepsWrites() && !d.group.isEmpty() && aws.ToInt32(d.group.DesiredCapacity) > 0 {
		if err := d.awaitArchived(ctx); err != nil {
			return err
		}
	}
	if err := d.storeOverrides(ctx); err != nil {
		return err
	}
	if err := d.unprotect(ctx, d.group); err != nil { // the group could not be scaled to zero
		return err
	}
	if d.keepsArchive() && !d.group.isEmpty() {
		if err := d.drain(ctx); err != nil {
			return err
		}
	}
	if !k.is("DELETE_COMPLETE") {
		if err := d.remove(ctx, k); err != nil {
			return err
		}
	}
	if err := d.distrustRole(ctx); err != nil {
		return err
	}
	if d.Purge {
		return d.purge(ctx)
	}
	d.say("\n%s is deleted.", k.name)
	d.showKept()
	return nil
}

// distrustRole removes the deleted role from the stack's key, and from those before and after it in a rotation.
func (d *deletion) distrustRole(ctx context.Context) error {
	for _, key := range append([]string{d.left.key, d.overrides[paramAuthorityKeyArn]}, d.otherKeys...) {
		switch err := d.distrust(ctx, d.stack, key); {
		case hasCode(err, "AccessDeniedException"): // no other attempt would succeed, and --purge must stay possible
			d.say("warning: remove the role %s from the policy of the CA key (%v): "+docs.Pages+"security.md#the-key-of-a-deleted-cluster", d.stack.resources["Role"], err)
		case err != nil:
			return refuse("run the command again", "%s is deleted, but its CA key may still trust a role of the same name: %w", d.stack.name, err)
		}
	}
	return nil
}

// awaitArchived waits until the leader reports that the archive has everything up to now.
func (d *deletion) awaitArchived(ctx context.Context) error {
	d.say("Waiting for the leader to confirm that the archive is current.")
	now := time.Now()
	err := d.awaitSurvey(ctx, d.stack, 40*d.pause, func(v *status.Survey) error { return archivedSince(v.Here.Archive, now) })
	if isObserved(err) {
		return refuse("see etcd-appliance status"+forceHint, "nothing was deleted, because the last writes may not be archived: %w", err)
	}
	return beforeChange(err)
}

func archivedSince(a *status.Archive, since time.Time) error {
	switch {
	case a == nil:
		return errors.New("no leader has reported the state of the archive")
	case a.Error != "":
		return errors.New(a.Error)
	case a.Complete == nil || a.Complete.Before(since):
		return errors.New("the leader has not confirmed that the last writes are archived")
	}
	return nil
}

// hookTimeout is how long the terminating hook holds an instance whose changes are not archived.
const hookTimeout = 5 * time.Minute

// drain scales the group to zero, so that the terminating hook holds each instance until its last
// changes are archived. AWS does not document that the deletion of a stack waits for hooks.
func (d *deletion) drain(ctx context.Context) error {
	d.say("Stopping the members, which archive their last writes.")
	begun := time.Now()
	if _, err := autoscaling.NewFromConfig(d.aws).UpdateAutoScalingGroup(ctx, &autoscaling.UpdateAutoScalingGroupInput{
		AutoScalingGroupName: d.group.AutoScalingGroupName, MinSize: aws.Int32(0), DesiredCapacity: aws.Int32(0),
	}); err != nil {
		return fmt.Errorf("scale the group to zero: %w", err)
	}
	if err := d.await(ctx, func(ctx context.Context) (bool, error) {
		g, err := d.groupNamed(ctx, d.group.name())
		if err == nil && !g.isEmpty() && time.Since(begun) > 6*hookTimeout {
			return true, refuse("resume the group's processes and remove any scale-in protection, then run the command again", "%s still has %s", g.name(), list(g.instancesIn("")))
		}
		if !g.isEmpty() {
			ui.WaitsFor(ctx, "the termination of "+g.describeLeaving())
		}
		return err == nil && g.isEmpty(), err
	}); err != nil {
		return err
	}
	plan, err := d.newestArchived(ctx)
	switch {
	case err != nil && d.Force:
		d.say("warning: %v", err)
		return nil
	case err != nil: // the stack stays, so that the next run checks again
		return fmt.Errorf("the members have stopped, but the stack is not deleted: %w", err)
	}
	d.say("The archive ends at revision %d of %s UTC.", plan.Revision, ui.UTC(plan.Time))
	if time.Since(begun) >= hookTimeout {
		d.say("warning: an instance may have terminated before it had archived its last writes; its log in CloudWatch names them")
	}
	return nil
}

// describeLeaving names the instances of a group that is scaled to zero. The hook holds one whose
// daemon is dead until it times out.
func (g *group) describeLeaving() string {
	text := strings.Join(g.instancesIn(""), ", ")
	if len(g.instancesIn(string(types.LifecycleStateTerminatingWait))) > 0 {
		text += fmt.Sprintf(": the hook waits up to %.0f minutes for a daemon that does not respond", hookTimeout.Minutes())
	}
	return text
}

// showKept says how to get the data back.
func (d *deletion) showKept() {
	name := d.stack.name
	if d.left.bucket != "" {
		all := parameters{
			paramVpcID: d.stack.parameters[paramVpcID], paramHostedZone: d.stack.parameters[paramHostedZone],
			paramArchiveBucket: d.left.bucket, paramAuthorityKeyArn: d.left.key,
			paramEtcdVersion: d.stack.parameters[paramEtcdVersion], // the default may be too new for the data by then
		}
		if d.stack.cluster() != name {
			all[paramStackVersion] = d.stack.cluster()
		}
		maps.Copy(all, d.overrides)
		d.say("To bring it back with its data:\n  etcd-appliance create %s", name)
		d.say("After 90 days, CloudFormation no longer lists the stack and its settings. Then run:\n  etcd-appliance create %s%s", name, all.flags(" \\\n    "))
	}
	d.say("To delete the archive and everything else that was kept, run within 90 days:\n  etcd-appliance delete --purge")
}
