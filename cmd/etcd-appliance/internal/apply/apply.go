package apply

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/lifecycle"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// Command is one run of apply.
type Command struct {
	*command.Call
	File   *File
	Prunes bool   // the applications that the file lacks are dismissed
	Dir    string // for certificates and passwords
	// NewRoot returns the program's commands, for a step.
	NewRoot func() *cobra.Command

	stack     lifecycle.Applied
	confirmed []plan.Change
	recorded  sync.Once
}

// step is one change, which another command makes.
type step struct {
	application string // empty for the cluster
	plan        plan.Plan
	// run returns the result. It is nil if the step only shows something.
	run func(context.Context) (plan.Plan, error)
}

// stage plans the steps that can be planned together. Each stage can depend on the earlier ones.
type stage func(context.Context) ([]step, error)

// Run shows one plan, and applies it once it is confirmed.
func (c *Command) Run(ctx context.Context) error {
	if c.Prunes && !c.File.hasApplications {
		return cli.UsageError(cli.WithHint(fmt.Errorf("%s has no key %s, so --prune would dismiss all of them", c.File.path, applicationsKey),
			"if that is meant, add the line applications: {}"))
	}
	if !c.DryRun {
		if _, err := c.Part(false, func(t *ui.Terminal) error { return c.session(t).Resume(ctx, &c.File.Stack) }); err != nil {
			return err
		}
	}
	planned, err := c.plan(ctx)
	if err != nil {
		return err
	}
	all := slices.Concat(planned...)
	c.show(all)
	if !slices.ContainsFunc(all, step.changes) {
		c.Say("Nothing to change in " + c.Name + ".")
		return nil
	}
	c.Say("")
	if !c.Confirm(ctx, "Apply "+c.File.path+"?") {
		return ui.ErrCanceled
	}
	c.confirmed, c.Plan.Diff, c.Plan.ReplacesInstances = c.Plan.Diff, nil, false // from here on, they say what has happened
	if err := c.apply(ctx, planned); err != nil {
		return err
	}
	c.Say("Applied " + c.File.path + " to " + c.Name + ".")
	return nil
}

func (s step) changes() bool { return s.run != nil }

// plan returns the steps of each stage.
func (c *Command) plan(ctx context.Context) ([][]step, error) {
	stack, err := c.planStack(ctx)
	if err != nil {
		return nil, err
	}
	planUpgrade, planApplications := c.planUpgrade, c.planApplications
	if stack[0].changes() {
		planUpgrade, planApplications = c.foreseeUpgrade, c.foreseeApplications
	}
	upgrade, err := planUpgrade(ctx)
	if err != nil {
		return nil, err
	}
	applications, err := planApplications(ctx)
	return [][]step{stack, upgrade, applications}, err
}

// apply runs the stages. It plans a stage again if a prompt or an earlier stage has taken time.
func (c *Command) apply(ctx context.Context, planned [][]step) (err error) {
	isCurrent := c.Yes
	for i, planAgain := range []stage{c.planStack, c.planUpgrade, c.planApplications} {
		steps := planned[i]
		if !isCurrent {
			if steps, err = planAgain(ctx); err != nil {
				return err
			}
			if err := c.confirmNew(ctx, steps); err != nil {
				return err
			}
		}
		for _, s := range steps {
			if !s.changes() {
				continue
			}
			isCurrent = false
			s.plan, err = s.run(ctx)
			if c.add(s); err != nil {
				return err
			}
		}
	}
	return nil
}

// confirmNew prompts again if the cluster has changed, so that the steps would take away what the plan has not named.
func (c *Command) confirmNew(ctx context.Context, steps []step) error {
	isNew := func(s step) bool {
		return s.changes() && slices.ContainsFunc(s.diff(), func(change plan.Change) bool {
			return change.Action != plan.Add && change.Kind != "version" && !slices.Contains(c.confirmed, change)
		})
	}
	if !slices.ContainsFunc(steps, isNew) {
		return nil
	}
	c.Say("The cluster differs from what the plan has assumed. The next steps are:")
	for _, s := range steps {
		c.showLines(s)
	}
	if !c.Confirm(ctx, "Continue?") {
		return ui.ErrCanceled
	}
	return nil
}

func (s step) diff() []plan.Change {
	diff := slices.Clone(s.plan.Diff)
	for i := range diff {
		diff[i].Application = s.application
	}
	return diff
}

func (c *Command) show(steps []step) {
	for _, s := range steps {
		c.showLines(s)
		c.Plan.Drift = append(c.Plan.Drift, s.plan.Drift...)
		c.add(s)
	}
}

// showLines omits the remarks of a step, which are about its own command line.
func (c *Command) showLines(s step) {
	for _, line := range s.plan.Lines {
		if line.Label != "" {
			c.ShowLine(line)
		}
	}
}

// add merges the plan or the result of a step into that of the command.
func (c *Command) add(s step) {
	c.Plan.Diff = append(c.Plan.Diff, s.diff()...)
	c.Plan.ReplacesInstances = c.Plan.ReplacesInstances || s.plan.ReplacesInstances
	for name, value := range s.plan.Outputs {
		if s.application != "" {
			name = s.application + "." + name
		}
		c.Output(name, value)
	}
}

func (c *Command) session(t *ui.Terminal) *lifecycle.Session {
	return &lifecycle.Session{Version: c.Version(), Terminal: t, Record: func(ctx context.Context, logGroup string) {
		c.recorded.Do(func() { c.RecordIn(ctx, logGroup) })
	}}
}

func (c *Command) planStack(ctx context.Context) ([]step, error) {
	run := func(ctx context.Context, isDryRun bool) (plan.Plan, error) {
		return c.Part(isDryRun, func(t *ui.Terminal) (err error) {
			c.stack, err = c.session(t).Apply(ctx, &c.File.Stack)
			return err
		})
	}
	p, err := run(ctx, true)
	s := step{plan: p}
	if p.Changes {
		s.run = func(ctx context.Context) (plan.Plan, error) {
			result, err := run(ctx, false)
			c.recordStack(&result)
			return result, err
		}
	}
	return []step{s}, err
}

// recordStack names the changes in the command's event. The other steps have their own events.
func (c *Command) recordStack(result *plan.Plan) {
	var changes []string
	for _, change := range result.Diff {
		if change.Kind != "resource" {
			changes = append(changes, strings.TrimSpace(fmt.Sprint(change.Action, " ", change.Kind, " ", change.Name, " ", strings.ReplaceAll(change.To, `"`, ""))))
		}
	}
	if result.Changes {
		c.RecordChange(strings.Join(changes, ", "))
	}
}

// command returns the step of another command, with the plan of its dry run.
func (c *Command) command(ctx context.Context, application, name string, words ...string) (step, error) {
	p, err := c.RunStep(ctx, c.NewRoot(), true, name, words...)
	s := step{application: application, plan: p}
	if p.Changes {
		s.run = func(ctx context.Context) (plan.Plan, error) {
			return c.RunStep(ctx, c.NewRoot(), false, name, words...)
		}
	}
	return s, err
}

func (c *Command) planUpgrade(ctx context.Context) ([]step, error) {
	if c.stack.Upgrade == "" {
		return nil, nil
	}
	s, err := c.command(ctx, "", "roll", "--to", c.stack.Upgrade)
	return []step{s}, err
}

// foreseeUpgrade stands in for roll, which can check only the instances of the updated stack. The
// update has checked the release and the size.
func (c *Command) foreseeUpgrade(context.Context) ([]step, error) {
	if c.stack.Upgrade == "" {
		return nil, nil
	}
	return []step{c.shown("", func(t *ui.Terminal) {
		t.Show("Upgrades", "to etcd %s afterwards, in place and one member at a time", c.stack.Upgrade)
		t.Sets("version", c.Name, "", c.stack.Upgrade)
	})}, nil
}

// shown returns a step that has only a plan.
func (c *Command) shown(application string, show func(*ui.Terminal)) step {
	p, _ := c.Part(true, func(t *ui.Terminal) error { // this part has no error
		show(t)
		return nil
	})
	return step{application: application, plan: p}
}
