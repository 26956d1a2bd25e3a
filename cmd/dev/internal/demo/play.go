package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
)

// act is a change to the cluster. It is complete when the group has its size, its instances are the members of one healthy cluster, and DNS lists
// them.
type act struct {
	title   string
	size    int    // of the group after the act
	minor   string // that all members run after the act; empty if it is not checked
	trigger func(context.Context, *play) error
	timeout time.Duration // default: a minute
}

// acts returns all acts of the demo for a cluster of n. The upgrade is one of them if there is a server to upgrade to.
func acts(n int, from, to string, installs bool) []act {
	program := repairs(n)
	if installs {
		title := fmt.Sprintf("etcd %s was built meanwhile", to)
		program = append(program, act{title: title, size: n, trigger: installed, timeout: 15 * time.Minute})
	}
	if to != "" {
		title := fmt.Sprintf("upgrade etcd %s to %s, one after the other", from, to)
		program = append(program, act{title: title, size: n, minor: to, trigger: func(_ context.Context, p *play) error { return p.rig.Want(to) }})
	}
	return append(program, act{title: fmt.Sprintf("terminate all %d at once: the archive has the data", n), size: n, minor: to, trigger: terminateAll})
}

// installed waits until everything is installed.
func installed(ctx context.Context, p *play) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-p.installed:
		return p.installErr
	}
}

// terminateAll ends the cluster once all acknowledged keys are archived. It is restored as a new cluster.
func terminateAll(ctx context.Context, p *play) error {
	p.writer.Stop()
	if err := p.rig.Archived(ctx); err != nil {
		return err
	}
	p.one = p.rig.OneCluster()
	var all []string
	for _, i := range p.rig.Latest().InService() {
		all = append(all, i.ID)
	}
	return p.rig.Destroy(ctx, all...) // through the group, the hooks would hand the cluster over
}

func repairs(n int) []act {
	scale := func(to int) func(context.Context, *play) error {
		return func(ctx context.Context, p *play) error { return p.rig.Scale(ctx, to) }
	}
	return []act{
		{title: fmt.Sprintf("launch %d instances: they form a cluster", n), size: n, trigger: func(ctx context.Context, p *play) error { return p.rig.Launch(ctx, n) }},
		{title: "kill a follower's etcd: it restarts on its data", size: n, trigger: func(ctx context.Context, p *play) error {
			i, err := pick("follower", (*clusterview.View).Follower, p)
			if err == nil {
				_, err = p.rig.KillEtcd(ctx, i.ID)
			}
			return err
		}},
		{title: "terminate a follower: the group replaces it", size: n, trigger: func(ctx context.Context, p *play) error {
			i, err := pick("follower", (*clusterview.View).Follower, p)
			if err == nil {
				err = p.rig.Destroy(ctx, i.ID) // without notice, unlike the leader below
			}
			return err
		}},
		{title: "terminate the leader: another takes over", size: n, trigger: func(ctx context.Context, p *play) error {
			i, err := pick("leader", (*clusterview.View).Leader, p)
			if err == nil {
				err = p.rig.Terminate(ctx, i.ID)
			}
			return err
		}},
		{title: fmt.Sprintf("scale out from %d to %d", n, n+2), size: n + 2, trigger: scale(n + 2)},
		{title: fmt.Sprintf("scale in from %d to %d", n+2, n), size: n, trigger: scale(n)},
	}
}

func pick(what string, find func(*clusterview.View) (clusterview.Instance, bool), p *play) (clusterview.Instance, error) {
	i, ok := find(p.rig.Latest())
	if !ok {
		return i, fmt.Errorf("no instance is the %s", what)
	}
	return i, nil
}

// outcome is the progress and the result of an act. Its times count from the trigger.
type outcome struct {
	title          string
	begun          time.Time // zero before the act
	healthy, right time.Duration
	wrong          string // what the act still waits for
	written        rig.Progress
	over           bool
}

// play is a running demo.
type play struct {
	rig    *rig.Rig
	writer *rig.Writer
	begun  time.Time
	one    error // if there was more than one cluster before all instances were terminated
	film   film

	installed  chan struct{} // closed when [Options.Install] has ended, with this error:
	installErr error

	mu       sync.Mutex
	outcomes []outcome
}

// install calls a function in the background. The returned one ends it.
func (p *play) install(ctx context.Context, do func(context.Context) error) (end func()) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer close(p.installed)
		if do != nil {
			p.installErr = do(ctx)
		}
	}()
	return func() { cancel(); <-p.installed }
}

// actPatience is the timeout of an act.
const actPatience = time.Minute

// perform runs the acts, with a pause after each, so that people can read the result.
func (p *play) perform(ctx context.Context, program []act, pause time.Duration) error {
	p.mu.Lock()
	for _, a := range program {
		p.outcomes = append(p.outcomes, outcome{title: a.title})
	}
	p.mu.Unlock()
	for n, a := range program {
		if err := p.performOne(ctx, n, a); err != nil {
			return fmt.Errorf("act %d of %d, %s: %w", n+1, len(program), a.title, err)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(pause):
		}
	}
	return nil
}

func (p *play) performOne(ctx context.Context, n int, a act) error {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(a.timeout, actPatience))
	defer cancel()
	p.writer.Lap()
	begun := time.Now()
	p.edit(n, func(o *outcome) { o.begun = begun })
	if err := a.trigger(ctx, p); err != nil {
		return err
	}
	_, err := p.rig.Wait(ctx, func(v *clusterview.View) error { return p.judge(n, &a, v) })
	p.edit(n, func(o *outcome) { o.over, o.written = err == nil, p.writer.Lap() })
	return err
}

// judge records the progress of an act. It returns what is missing until the act is complete.
func (p *play) judge(n int, a *act, v *clusterview.View) error {
	healthy := v.Healthy(a.size)
	settled := v.Settled(a.size)
	if healthy == nil && a.minor != "" {
		healthy = v.Run(a.minor)
		settled = errors.Join(settled, healthy)
	}
	p.edit(n, func(o *outcome) {
		since := v.Ended.Sub(o.begun)
		switch {
		case healthy != nil:
			o.healthy, o.right, o.wrong = 0, 0, healthy.Error()
		case o.healthy == 0:
			o.healthy = since
		}
		switch {
		case settled == nil:
			o.right, o.wrong = since, ""
		case healthy == nil:
			o.wrong = settled.Error()
		}
	})
	return settled
}

func (p *play) edit(n int, change func(*outcome)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change(&p.outcomes[n])
}

// outcomesNow returns a copy of the current outcomes.
func (p *play) outcomesNow() []outcome {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.outcomes)
}

// check is a condition at the end of the demo.
type check struct {
	what string
	err  error
}

// checks checks the cluster. The writer has stopped.
func (p *play) checks(ctx context.Context, size int) []check {
	ctx, cancel := context.WithTimeout(ctx, actPatience)
	defer cancel()
	v, err := p.rig.WaitHealthy(ctx, size)
	var addresses []string
	for _, i := range v.InService() {
		addresses = append(addresses, i.Address)
	}
	written := p.writer.Progress()
	wrote := error(nil)
	if written.Acked == 0 {
		wrote = fmt.Errorf("no write was acknowledged: %w", written.Err)
	}
	return []check{
		{fmt.Sprintf("the %d instances of the group form one healthy cluster", size), err},
		{fmt.Sprintf("a client wrote until all instances were terminated: %d keys were acknowledged", written.Acked), wrote},
		{"every acknowledged key can be read from each member", p.writer.Verify(ctx, addresses...)},
		{"the cluster ID never changed until then", p.one},
		{"the A record and the three SRV records list the members", v.DNSRight()},
		{"the bootstrap claim has the state formed and names this cluster", v.ClaimRight()},
	}
}
