package stack

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"
)

// begin starts an operation, which returns the stack's last status. The caller holds the lock.
func (v *Service) begin(d *deployment, status types.StackStatus, operation func(*deployment) types.StackStatus) {
	ctx, cancel := context.WithCancel(v.Context)
	done, stopPrevious := make(chan struct{}), d.stop
	d.stop = func() { cancel(); <-done }
	d.setStatus(status)
	go func() {
		defer close(done)
		defer cancel()
		stopPrevious()
		d.engine.ctx, d.engine.drop = ctx, v.Drop
		d.engine.created = func(id string, err error) { v.record(d, id, "CREATE", err) }
		last := operation(d)
		v.mu.Lock()
		defer v.mu.Unlock()
		if ctx.Err() == nil && (status == types.StackStatusDeleteInProgress || d.StackStatus != types.StackStatusDeleteInProgress) {
			d.setStatus(last)
		}
	}()
}

func (d *deployment) setStatus(status types.StackStatus) {
	d.StackStatus = status
	d.addEvent(*d.StackName, "AWS::CloudFormation::Stack", *d.StackId, string(status), "")
}

func (d *deployment) addEvent(id, kind, physical, status, reason string) {
	d.events = append(d.events, types.StackEvent{
		EventId: aws.String(rand.Text()), Timestamp: aws.Time(time.Now()), LogicalResourceId: &id, PhysicalResourceId: &physical,
		ResourceType: &kind, ResourceStatus: types.ResourceStatus(status), ResourceStatusReason: &reason,
	})
}

// record stores the result of an action on a resource. A new group is complete only with its signal.
func (v *Service) record(d *deployment, id, action string, err error) {
	status, reason := action+"_COMPLETE", ""
	switch {
	case errors.Is(err, errRetained):
		status = "DELETE_SKIPPED"
	case err != nil:
		status, reason = action+"_FAILED", err.Error()
	case action == "CREATE" && d.engine.typeOf(id) == groupType && d.physical(id) == "":
		status = "CREATE_IN_PROGRESS"
	}
	var ofRole properties
	if (id == "Role" || d.engine.typeOf(id) == rolePolicyType) && action != "DELETE" && err == nil {
		ofRole, _ = d.engine.properties(id) // a template that cannot be evaluated gives no policy
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	d.role.note(ofRole)
	physical := cmp.Or(d.engine.resources[id]["Ref"], d.physical(id))
	d.resources = append(slices.DeleteFunc(d.resources, func(r types.StackResource) bool { return *r.LogicalResourceId == id }),
		types.StackResource{LogicalResourceId: &id, PhysicalResourceId: &physical, ResourceStatus: types.ResourceStatus(status)})
	d.addEvent(id, d.engine.typeOf(id), physical, status, reason)
}

func (v *Service) create(d *deployment) types.StackStatus {
	s := d.engine
	err := s.createAll()
	if err == nil && s.resources["Group"] != nil {
		err = v.awaitNewGroup(s)
		v.record(d, "Group", "CREATE", err)
	}
	if err == nil {
		err = v.publish(d)
	}
	if err == nil || s.ctx.Err() != nil {
		return types.StackStatusCreateComplete
	}
	if aws.ToBool(d.DisableRollback) {
		return types.StackStatusCreateFailed
	}
	v.mu.Lock()
	d.setStatus(types.StackStatusRollbackInProgress)
	v.mu.Unlock()
	if !v.removeAll(d, "Retain") {
		return types.StackStatusRollbackFailed
	}
	return types.StackStatusRollbackComplete
}

var (
	errNoSignal = errors.New("Received 0 SUCCESS signal(s) out of 1.  Unable to satisfy 100% MinSuccessfulInstancesPercent requirement")
	errUnstable = errors.New("Group did not stabilize")
)

// awaitNewGroup waits for the signal of a group. Without one, it waits for its desired capacity, for a
// time that AWS does not document (TemplateReference/aws-resource-autoscaling-autoscalinggroup.html, DesiredCapacity).
func (v *Service) awaitNewGroup(s *Stack) error {
	const usual = 30 * time.Minute
	policy, err := s.value(field(field(&s.template.Resources, "Group"), "CreationPolicy"))
	if err != nil {
		return err
	}
	fields, _ := policy.(map[string]any)
	signal := properties(fields).fields("ResourceSignal")
	timeout, late, isDone := usual, errUnstable, func() (bool, error) { return s.hasCapacity(s.resources["Group"]["Ref"]) }
	if aws.ToInt32(signal.number("Count")) > 0 {
		late, isDone = errNoSignal, func() (bool, error) { return v.IsSignaled(s.Name), nil }
		if timeout, err = time.ParseDuration(strings.ToLower(strings.TrimPrefix(aws.ToString(signal.text("Timeout")), "PT"))); err != nil {
			return err
		}
	}
	begun := time.Now()
	return s.until(func() (bool, error) {
		v.mu.Lock()
		limit := timeout / usual * cmp.Or(v.timeout, usual)
		v.mu.Unlock()
		if time.Since(begun) > limit {
			return true, late
		}
		return isDone()
	})
}

// publish makes the outputs visible.
func (v *Service) publish(d *deployment) error {
	err := d.engine.output()
	v.mu.Lock()
	defer v.mu.Unlock()
	d.Outputs, d.noEcho = nil, d.engine.noEcho()
	for _, name := range slices.Sorted(maps.Keys(d.engine.Outputs)) {
		d.Outputs = append(d.Outputs, types.Output{OutputKey: &name, OutputValue: aws.String(d.engine.Outputs[name])})
	}
	return err
}

func (v *Service) delete(d *deployment) types.StackStatus {
	if !v.removeAll(d, "Retain", "RetainExceptOnCreate") {
		return types.StackStatusDeleteFailed
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	d.Outputs = nil // AWS does not document that a deleted stack keeps them
	return types.StackStatusDeleteComplete
}

// removeAll deletes the resources whose DeletionPolicy is none of these, and reports whether that
// has succeeded (TemplateReference/aws-attribute-deletionpolicy.html).
func (v *Service) removeAll(d *deployment, retaining ...string) bool {
	for _, id := range slices.Backward(slices.Clone(d.engine.order)) {
		v.record(d, id, "DELETE", d.engine.remove(id, retaining))
	}
	return len(d.engine.order) == 0
}
