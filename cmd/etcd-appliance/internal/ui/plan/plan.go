// Package plan holds what a command is about to change, as a value. Its text, its JSON and what an
// instance sends to the operator's machine are all rendered from that value.
package plan

import (
	"cmp"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/agent/operation"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// Line is one statement of a plan.
type Line = operation.Line

// Plan is what a command would change, or has changed.
type Plan struct {
	// The command.
	Command string `json:"command"`
	Target
	// False if the command has acted, as it does with `--yes`.
	DryRun bool `json:"dry_run"`
	// Whether the command would change anything, or has. After an error, it may have.
	Changes bool `json:"changes"`
	// What it changes.
	Diff []Change `json:"diff"`
	// What `apply` and `update` have found changed outside the stack or the file.
	Drift []Drift `json:"drift,omitempty"`
	// Whether it replaces instances, or may.
	ReplacesInstances bool `json:"replaces_instances"`
	// What a script may need next, such as `endpoint` or `cert_file`, by name.
	Outputs map[string]string `json:"outputs,omitempty"`
	Data
	// The plan as it is shown to people.
	Lines []Line `json:"plan"`
	// Why the command has failed.
	Error *cli.Failure `json:"error,omitempty"`
}

// Change is one thing that a command changes.
type Change struct {
	// `add`, `modify`, `replace` or `remove`.
	Action Action `json:"action"`
	// What it is: `stack`, `parameter`, `tag`, `resource`, `instance`, `version`, `encryption`, `ca_key`, `user`, `grant`,
	// `iam_role`, `password`, `certificate`, `max_size`, `valid_for`, `authentication`, `key`, `lock`, `kept_data`,
	// `volume` or `report`, or the kind of a drift. A revert lists its first 1,000 keys.
	Kind string `json:"kind"`
	// Its name, such as that of the parameter, or the prefix of a grant.
	Name string `json:"name"`
	// Its value before.
	From string `json:"from,omitempty"`
	// Its value afterwards.
	To string `json:"to,omitempty"`
	// The application that it belongs to. Only `apply` sets it.
	Application string `json:"application,omitempty"`
}

// Drift is one difference that no command has made.
type Drift struct {
	// `ingress`, `hook`, `process`, `size`, `authentication` or `application`.
	Kind string `json:"kind"`
	// The rule, hook, process, group or application.
	Name string `json:"name"`
	// What differs, as text for people.
	Message string `json:"message"`
	// True if the command repairs it.
	Repairs bool `json:"repairs"`
}

// Action is what happens to a thing.
type Action string

// The actions.
const (
	Add     Action = "add"
	Modify  Action = "modify"
	Replace Action = "replace"
	Remove  Action = "remove"
)

// Target is the cluster that a plan changes. An empty field is unknown.
type Target struct {
	// The cluster's name.
	Cluster string `json:"cluster,omitempty"`
	// Its AWS account.
	Account string `json:"account,omitempty"`
	// Its AWS region.
	Region string `json:"region,omitempty"`
	// Replaces `cluster`, `account` and `region` if only --endpoints names the cluster.
	Endpoints []string `json:"endpoints,omitempty"`
}

// String names the target in a prompt. It says what is unknown.
func (t Target) String() string {
	if len(t.Endpoints) > 0 {
		return "etcd at " + strings.Join(t.Endpoints, ", ")
	}
	return cmp.Or(t.Cluster, "this host's cluster") + " (account " + cmp.Or(t.Account, "unknown") + ", " + cmp.Or(t.Region, "region unknown") + ")"
}

// Data says which data a restore, recovery or revert brings back.
type Data struct {
	// The revision that a restore, `recover` or `revert` returns to, or that a copy starts with, if it is known.
	Revision int64 `json:"revision,omitempty"`
	// The time of that revision, if it is known.
	Time time.Time `json:"time,omitzero"`
	// The ID of the cluster whose data is restored.
	Source string `json:"source_cluster_id,omitempty"`
	// The ID of the cluster that is replaced.
	Replaces string `json:"replaced_cluster_id,omitempty"`
	// The instance on which the new cluster starts.
	Instance string `json:"instance,omitempty"`
	// The members that could not be reached, and may have later writes.
	Unreachable []string `json:"unreachable,omitempty"`
	// True if the plan has a warning that --yes does not confirm.
	NeedsPerson bool `json:"needs_confirmation,omitempty"`
	// What `revert` or `kept restore` does.
	Keys *Keys `json:"keys,omitempty"`
}

// Keys counts what a revert does.
type Keys struct {
	// The number of keys that it restores.
	Restore int `json:"restore"`
	// The number of keys that it deletes.
	Delete int `json:"delete"`
	// The number of keys that it skips.
	Skip int `json:"skip"`
	// The value for --keep-after that applies the plan of a revert.
	KeepAfter int64 `json:"keep_after"`
	// The number of keys that it does not write, because they were changed again later.
	ChangedAgain int `json:"changed_again,omitempty"`
	// The number of later values that it overwrites or deletes. If there are any, --yes needs
	// --until or --keep-after.
	Later int `json:"later,omitempty"`
}

// Add appends a line, as one row. A line that continues another gets its label, and a blank one
// only separates paragraphs of the text.
func (p *Plan) Add(l Line) {
	if l.Text = strings.TrimSpace(strings.ReplaceAll(l.Text, "\n", " ")); l.Text == "" {
		return
	}
	if l.Continues && len(p.Lines) > 0 {
		l.Label = p.Lines[len(p.Lines)-1].Label
	}
	p.Lines = append(p.Lines, l)
}
