// Package replace replaces one instance of a cluster, unless that would cost the quorum or a write.
package replace

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/members/rollout"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/wait"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Group is the auto-scaling group of the instance.
type Group struct {
	Name      string
	Desired   int
	Lifecycle map[string]string // by instance ID
	Blocked   error             // why it would launch no replacement
}

func (g *Group) isLeaving(id string) bool { return strings.HasPrefix(g.Lifecycle[id], "Terminat") }

// isHeld reports whether a terminating hook holds an instance.
func (g *Group) isHeld(id string) bool { return g.Lifecycle[id] == "Terminating:Wait" }

// Replacement is one run of the command.
type Replacement struct {
	*ui.Terminal
	Instance string
	Force    bool // an objection is only a warning

	Survey    func(context.Context) (*status.Survey, error)
	Describe  func(context.Context) (Group, error)
	Terminate func(ctx context.Context, instance string) error
	Release   func(ctx context.Context, instance string) error // completes the terminating hook

	Pause, Timeout time.Duration // of the wait for the new member
}

// Run replaces the instance, or continues to wait for its replacement.
func (r *Replacement) Run(ctx context.Context) error {
	g, err := r.Describe(ctx)
	switch {
	case err != nil:
		return err
	case g.Lifecycle[r.Instance] == "":
		return cli.WithHint(fmt.Errorf("%s is not in the group %s", r.Instance, g.Name),
			"its instances are "+strings.Join(slices.Sorted(maps.Keys(g.Lifecycle)), ", "))
	case g.isHeld(r.Instance) && r.Force:
		return r.release(ctx)
	case g.isLeaving(r.Instance):
		if r.Say(r.Instance + " is already being terminated."); r.DryRun {
			return nil
		}
		return r.await(ctx)
	case g.Blocked != nil: // also with --force, which could only shrink the cluster
		return fmt.Errorf("nothing was changed: %w", g.Blocked)
	}
	p := r.plan(ctx)
	r.show(&p, &g)
	if err := r.refuse(&p); err != nil {
		return err
	}
	if !r.Confirm(ctx, "Replace "+r.Instance+"?") {
		return ui.ErrCanceled
	}
	p = r.plan(ctx) // the prompt can have been open for long
	if err := r.refuse(&p); err != nil {
		return err
	}
	if err := r.Terminate(ctx, r.Instance); err != nil {
		return fmt.Errorf("terminate %s: %w", r.Instance, err)
	}
	r.Say(r.Instance + " is being terminated. If you interrupt this command, the replacement continues.")
	return r.await(ctx)
}

// plan waits for one more heartbeat if only the age of the evidence speaks against the termination.
func (r *Replacement) plan(ctx context.Context) status.Loss {
	ui.WaitsFor(ctx, "the status of the members")
	for looks := 0; ; looks++ {
		v, err := r.Survey(ctx)
		if err != nil {
			return status.Loss{Role: "unknown", Remains: "unknown", Objection: fmt.Errorf("the state of the cluster is unknown: %w", err)}
		}
		p := v.MayLose(r.Instance)
		if v.Remote {
			p.Unchecked = append(p.Unchecked, "any failure since this status was sent to CloudWatch, "+ui.Ago(v.Here.At))
		}
		if !errors.Is(p.Objection, status.ErrOutdated) || r.Force || looks == looksPerHeartbeat || wait.Sleep(ctx, r.Pause) != nil {
			return p
		}
	}
}

// looksPerHeartbeat outlasts [status.HeartbeatEvery], at one look in 3 s.
const looksPerHeartbeat = 12

func (r *Replacement) show(p *status.Loss, g *Group) {
	r.Does(plan.Replace, "instance", r.Instance)
	r.ReplacesInstances()
	r.Show("Terminates", "%s with its volumes: %s", r.Instance, p.Role)
	r.Show("Remains", "%s", p.Remains)
	r.Show("Launches", "a new instance of %s, which gets its data from the cluster", g.Name)
	for _, text := range p.Unchecked {
		r.Show("Unchecked", "%s", text)
	}
	if p.Objection != nil && r.Force {
		r.Show("Warning", "%v", p.Objection)
	}
}

func (r *Replacement) refuse(p *status.Loss) error {
	if p.Objection == nil || r.Force {
		return nil
	}
	// The hint does not offer --force: each objection means that the termination may lose writes.
	hint := cmp.Or(cli.HintOf(p.Objection), "check etcd-appliance status, and run the command again")
	return cli.WithHint(fmt.Errorf("nothing was changed: %w", p.Objection), hint)
}

// await returns when the old member is gone, and all instances that the group wants are healthy voters.
func (r *Replacement) await(ctx context.Context) error {
	waiting := rollout.Rollout{Say: r.Say, Pause: r.Pause, Timeout: r.Timeout}
	err := waiting.Run(ctx, nil, func(ctx context.Context) (rollout.Progress, error) {
		why := r.pending(ctx)
		return rollout.Progress{Done: why == nil, Waiting: why}, nil
	})
	if err != nil {
		return cli.WithHint(fmt.Errorf("%s is terminated, but not replaced yet: %w", r.Instance, err), "see etcd-appliance status, and etcd-appliance events")
	}
	r.Say(r.Instance + " is replaced, and all instances are healthy voters.")
	return nil
}

// pending returns what is missing; nil if nothing is.
func (r *Replacement) pending(ctx context.Context) error {
	g, err := r.Describe(ctx)
	if err != nil {
		return err
	}
	v, err := r.Survey(ctx)
	if err != nil {
		return err
	}
	healthy := 0
	for i := range v.Members {
		switch m := &v.Members[i]; {
		case m.Instance == r.Instance:
			return fmt.Errorf("%s has not left yet", r.Instance)
		case m.Role != status.Learner && m.Health.Is == states.Yes && g.Lifecycle[m.Instance] == "InService":
			healthy++
		}
	}
	if healthy < g.Desired {
		return fmt.Errorf("%d of %d instances are healthy voters", healthy, g.Desired)
	}
	return nil
}
