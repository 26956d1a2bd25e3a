package demo

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/acts"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
)

// program returns all acts of the demo for a cluster of n. The upgrade is one of them if there is a server to upgrade to.
func (p *play) program(n int, from, to string, installs bool) []acts.Act {
	program := p.repairs(n)
	if installs {
		title := fmt.Sprintf("etcd %s was built meanwhile", to)
		program = append(program, acts.Act{Title: title, Size: n, Trigger: p.awaitInstallation, Timeout: 15 * time.Minute})
	}
	if to != "" {
		title := fmt.Sprintf("upgrade etcd %s to %s, one member at a time", from, to)
		program = append(program, acts.Act{Title: title, Size: n, Minor: to, Trigger: func(context.Context) error { return p.rig.Want(to) }})
	}
	loss := acts.LoseAll(p.rig, n, p.archiveAll)
	loss.Minor = to
	return append(program, loss)
}

func (p *play) awaitInstallation(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-p.installed:
		return p.installErr
	}
}

// archiveAll waits until all acknowledged keys are archived. They are restored as a new cluster.
func (p *play) archiveAll(ctx context.Context) error {
	p.writer.Stop()
	err := p.rig.Archived(ctx)
	p.one = p.rig.OneCluster()
	return err
}

func (p *play) repairs(n int) []acts.Act {
	return []acts.Act{
		{Title: fmt.Sprintf("launch %d instances: they form a cluster", n), Size: n, Trigger: func(ctx context.Context) error { return p.rig.Launch(ctx, n) }},
		{Title: "kill a follower's etcd: it restarts on its data", Size: n, Trigger: func(ctx context.Context) error {
			i, found := p.rig.Latest().Follower()
			if !found {
				return errors.New("no instance is a follower")
			}
			_, err := p.rig.KillEtcd(ctx, i.ID)
			return err
		}},
		acts.LoseFollower(p.rig, n),
		acts.ReplaceLeader(p.rig, n),
		acts.Scale(p.rig.Scale, n, n+2),
		acts.Scale(p.rig.Scale, n+2, n),
	}
}

// play is a running demo.
type play struct {
	acts.Play
	rig    *rig.Rig
	writer *rig.Writer
	begun  time.Time
	one    error // if there was more than one cluster before all instances were terminated
	film   film

	installed  chan struct{} // closed when [Options.Install] has ended, with this error:
	installErr error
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

// actPatience is the timeout of an act. It only detects a hang, also on a busy machine.
const actPatience = 3 * time.Minute

// perform runs the acts, with a pause after each, so that people can read the result.
func (p *play) perform(ctx context.Context, program []acts.Act, pause time.Duration) error {
	p.Cluster, p.Patience, p.Lap = p.rig, actPatience, func() time.Duration { return p.writer.Lap().Lap }
	return p.Perform(ctx, program, pause)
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
		{"the A and SRV records list the members", v.DNSRight()},
		{"the claim in DNS names this cluster, and says that it has formed", v.ClaimRight()},
	}
}
