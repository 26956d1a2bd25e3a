// Package plan holds what a command is about to change, as a value. Its text, its JSON and what an
// instance sends to the operator's machine are all rendered from that value.
package plan

import (
	"cmp"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/agent/operation"
)

// Line is one statement of a plan.
type Line = operation.Line

// Plan is what a command has shown before it changes something.
type Plan struct {
	Command string `json:"command"`
	Target
	DryRun bool `json:"dry_run"`
	// Changes says that the command would change something.
	Changes bool `json:"changes"`
	Data
	Lines []Line `json:"plan"`
}

// Target is the cluster that a plan changes. An empty field is unknown.
type Target struct {
	Cluster string `json:"cluster,omitempty"`
	Account string `json:"account,omitempty"`
	Region  string `json:"region,omitempty"`
	// Endpoints are set instead of the other fields if only they name the cluster.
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
	Revision int64     `json:"revision,omitempty"` // the recovery point
	Time     time.Time `json:"time,omitzero"`      // of that revision, if the source has it
	Source   string    `json:"source_cluster_id,omitempty"`
	Replaces string    `json:"replaced_cluster_id,omitempty"`
	Instance string    `json:"instance,omitempty"` // on which the new cluster starts
	// Unreachable are the members that may have later writes.
	Unreachable []string `json:"unreachable,omitempty"`
	// NeedsPerson says that the command refuses --yes for this plan.
	NeedsPerson bool  `json:"needs_confirmation,omitempty"`
	Keys        *Keys `json:"keys,omitempty"`
}

// Keys counts what a revert does.
type Keys struct {
	Restore   int   `json:"restore"`
	Delete    int   `json:"delete"`
	Skip      int   `json:"skip"`
	KeepAfter int64 `json:"keep_after"` // the value of --keep-after that applies this plan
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
