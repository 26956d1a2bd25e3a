package ui

import (
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
)

// Part runs a part of a command on a terminal that neither prompts nor prints its plan. It returns the
// plan of a dry run, and otherwise the result.
func (t *Terminal) Part(isDryRun bool, run func(*Terminal) error) (plan.Plan, error) {
	part := &Terminal{Err: t.Err, Yes: !isDryRun, DryRun: isDryRun, Identify: t.Identify}
	part.Collect()
	if part.Out = t.Out; isDryRun {
		part.Out = t.Err // such as the build of a release
	}
	err := run(part)
	_ = part.Conclude(err) // it would hide an error that follows a change of a dry run
	return part.Plan, err
}
