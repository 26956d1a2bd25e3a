package plan

import (
	"bytes"
	"encoding/json"
	"fmt"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Plan describes a run. A seed draws one, and every failure prints one. A plan that lists its faults in Only does not depend on how faults
// are drawn, so it stays the same run when that changes.
type Plan struct {
	Seed  uint64           `json:"seed"`
	Tier  Tier             `json:"tier,omitempty"`
	Nodes int              `json:"nodes"` // desired capacity of the group
	Chaos Span             `json:"chaos"` // how long faults strike
	Quiet Span             `json:"quiet"` // how long the cluster must then stay as it is
	Claim string           `json:"claim"` // where the claim is: route53 or s3
	Loss  states.TotalLoss `json:"on_total_loss"`

	// Regions is the number of regions: 2, or else 1.
	Regions int `json:"regions,omitempty"`
	// Routed says that the regions reach each other without rules in security groups.
	Routed bool `json:"routed,omitempty"`

	// External is the size of an existing cluster that the group joins; zero: it forms its own.
	External int `json:"external,omitempty"`
	// Finish is when an operator begins to finish that migration, and Cancel when he cancels it before;
	// zero: he does not.
	Finish Span `json:"finish,omitempty"`
	Cancel Span `json:"cancel,omitempty"`

	// Newer is when the configuration changes to the newest minor; zero: it has it from the start.
	Newer Span `json:"newer"`
	// InPlace says that running daemons get the change too, not only new ones.
	InPlace bool `json:"in_place,omitempty"`
	// Long says that the upgrade is from 3.5 over 3.6 to 3.7. The configuration names the last one only.
	Long bool `json:"long,omitempty"`
	// Old says that the upgrade is from 2.3 to 3.0, which uses the v2 API.
	Old bool `json:"old,omitempty"`

	// Rekey is when an operator begins to change the authority key; zero: the cluster has none.
	Rekey Span `json:"rekey,omitempty"`

	// Replace is how long a member can be unhealthy before its instance is replaced; zero: as in the stack, and never without it.
	Replace Span `json:"replace,omitempty"`

	// Recover is how long too many members for a quorum must be terminated before daemons replace the cluster; zero: an operator does that.
	Recover Span `json:"recover,omitempty"`

	// Archive is the interval at which the cluster is archived; zero: it is not.
	Archive Span `json:"archive,omitempty"`

	Hook bool `json:"hook"` // the group has both lifecycle hooks: a launch waits for a healthy voter, and instances have a minute to leave

	// Drain is how long an instance is Terminating before a hook holds it, as behind a load balancer.
	Drain Span `json:"drain,omitempty"`
	// ScaleInWaits says that a scale-in terminates a pending instance only after its launch has ended.
	ScaleInWaits bool `json:"scale_in_waits,omitempty"`
	// Latency is how long each call to AWS takes, except to the metadata service.
	Latency Span `json:"latency,omitempty"`

	// Answers are how Auto Scaling behaves where that is not documented.
	Answers awsfake.Answers `json:"answers,omitzero"`

	// Stack says that the group is as the CloudFormation template creates it: encrypted, with the
	// maintenance policy, and with the timeouts of its hooks. See [Plan.UseDefaultStack].
	Stack bool `json:"default_stack,omitempty"`

	// OnlyHarm lets the run continue after a violation that is no harm, which could hide a later one.
	OnlyHarm bool `json:"only_harm,omitempty"`

	Mode  Mode   `json:"mode,omitempty"`
	Rates []Rate `json:"rates"` // how often each class of faults strikes

	Scenario string `json:"scenario,omitempty"` // where the script is from

	// Script has the steps of a scenario. Without one, only faults happen.
	Script []string `json:"script,omitempty"`

	// Only lists the faults that happen instead of those that Rates would make; nil: Rates make them.
	Only []Fault `json:"only"`
}

// Mode is how a run chooses its classes of faults.
type Mode string

// The modes.
const (
	Swarm  Mode = "swarm"  // some classes only, since faults hide each other (swarm testing)
	Storm  Mode = "storm"  // twice as many classes
	Single Mode = "single" // one class, whose effects nothing hides
	Calm   Mode = "calm"   // none
)

// UseDefaultStack makes the group match the CloudFormation template, with the daemon's defaults.
func (p *Plan) UseDefaultStack() {
	p.Stack, p.Hook, p.Claim, p.Archive, p.Loss = true, true, "route53", Span(5*time.Second), states.RestoreOnTotalLoss
}

// Makes reports whether the run can have faults of a class.
func (p *Plan) Makes(k Kind) bool {
	for _, e := range p.Only {
		if e.Kind == k {
			return true
		}
	}
	for _, r := range p.Rates {
		if r.Kind == k {
			return true
		}
	}
	return false
}

// Group describes the run without its faults.
func (p *Plan) Group() string {
	if p.Scenario != "" {
		return fmt.Sprintf("scenario %s: %d nodes, claim in %s", p.Scenario, p.Nodes, p.Claim)
	}
	s := fmt.Sprintf("seed %d: %d nodes, claim in %s, %s of chaos", p.Seed, p.Nodes, p.Claim, time.Duration(p.Chaos).Round(time.Second))
	if p.Tier != "" {
		s += ", tier " + string(p.Tier)
	}
	if p.Old || p.Long {
		s += fmt.Sprintf(", etcd %v", p.Servers())
	}
	if p.Stack {
		s += ", default stack"
	}
	if p.Archive > 0 {
		s += ", archived"
	}
	if p.Hook {
		s += ", lifecycle hook"
	}
	if p.Drain > 0 {
		s += fmt.Sprintf(", instances drain for %s", time.Duration(p.Drain).Round(time.Second))
	}
	if p.ScaleInWaits {
		s += ", a scale-in waits for launches"
	}
	if p.Latency > 0 {
		s += fmt.Sprintf(", AWS responds after %s", time.Duration(p.Latency).Round(time.Millisecond))
	}
	if p.Answers != (awsfake.Answers{}) {
		s += fmt.Sprintf(", Auto Scaling with %+v", p.Answers)
	}
	if p.Replace > 0 {
		s += ", unhealthy instances are replaced"
	}
	if p.Recover > 0 {
		s += ", automatic recovery"
	}
	if p.Cancel > 0 {
		s += fmt.Sprintf(", a migration is canceled after %s", time.Duration(p.Cancel).Round(time.Second))
	}
	if p.Finish > 0 {
		s += fmt.Sprintf(", a migration from %d members is finished after %s", p.External, time.Duration(p.Finish).Round(time.Second))
	}
	if p.Rekey > 0 {
		s += fmt.Sprintf(", the authority key changes after %s", time.Duration(p.Rekey).Round(time.Second))
	}
	if p.Newer > 0 && p.Tier != Guarantees { // there a fault begins the upgrade
		s += fmt.Sprintf(", the newest minor is wanted after %s", time.Duration(p.Newer).Round(time.Second))
		if p.InPlace {
			s += " by running daemons too"
		}
	}
	return s
}

func (p Plan) String() string {
	s := p.Group()
	if p.Only != nil {
		return s + fmt.Sprintf(", %d faults listed", len(p.Only))
	}
	if p.Mode != "" {
		s += ", " + string(p.Mode)
	}
	for _, r := range p.Rates {
		s += ", " + r.String()
	}
	return s
}

// JSON writes the plan, with each fault on a line of its own.
func (p Plan) JSON() []byte {
	only := p.Only
	p.Only = nil
	head, _ := json.MarshalIndent(p, "", "  ") // nothing in it can fail
	if only == nil {
		return append(head, '\n')
	}
	var list bytes.Buffer
	list.WriteString(`"only": [`)
	for i, e := range only {
		line, _ := json.Marshal(e)
		if i > 0 {
			list.WriteString(",")
		}
		fmt.Fprintf(&list, "\n    %s", line)
	}
	list.WriteString("\n  ]")
	return append(bytes.Replace(head, []byte(`"only": null`), list.Bytes(), 1), '\n')
}
