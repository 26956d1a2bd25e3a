package ui

import (
	"errors"
	"slices"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// Does records a change for --json.
func (t *Terminal) Does(action plan.Action, kind, name string) {
	t.addChange(plan.Change{Action: action, Kind: kind, Name: name})
}

// Sets records for --json that a value changes. An empty one does not exist, or is unknown.
func (t *Terminal) Sets(kind, name, from, to string) {
	c := plan.Change{Action: plan.Modify, Kind: kind, Name: name, From: from, To: to}
	switch {
	case from == to:
		return
	case from == "":
		c.Action = plan.Add
	case to == "":
		c.Action = plan.Remove
	}
	t.addChange(c)
}

// addChange ignores a repetition, because a command and its part on an instance can both know a change.
func (t *Terminal) addChange(c plan.Change) {
	if !slices.Contains(t.Plan.Diff, c) {
		t.Plan.Diff = append(t.Plan.Diff, c)
		t.send(plan.Record{Change: &c})
	}
}

// ShowDrift adds a drift to the plan.
func (t *Terminal) ShowDrift(d plan.Drift) {
	t.Plan.Drift = append(t.Plan.Drift, d)
	if d.Repairs {
		t.Show("Repairs", "%s", d.Message)
	} else {
		t.Show("Drift", "%s", d.Message)
	}
}

// ReplacesInstances records that for --json.
func (t *Terminal) ReplacesInstances() {
	t.Plan.ReplacesInstances = true
	t.send(plan.Record{ReplacesInstances: true})
}

// Output records a value that a script may need next.
func (t *Terminal) Output(name, value string) {
	if t.Plan.Outputs == nil {
		t.Plan.Outputs = map[string]string{}
	}
	t.Plan.Outputs[name] = value
	t.send(plan.Record{Outputs: map[string]string{name: value}})
}

// Unchanged says that a command which continues, and may prompt, has nothing to change.
func (t *Terminal) Unchanged() { t.run.isUnchanged = true }

// Fails records the error of a command. One from an instance stays, because that has printed the cause.
func (t *Terminal) Fails(err error) {
	if _, isFromInstance := errors.AsType[cli.Exit](err); !isFromInstance || t.Plan.Error == nil {
		t.Plan.Error = cli.Describe(err)
	}
	t.send(plan.Record{Error: t.Plan.Error})
}
