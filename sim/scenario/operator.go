package scenario

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"github.com/etcd-appliance/etcd-appliance/agent/operation"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
)

func (p *player) restore(n *world.Node) error { return p.command(n, &world.Order{}) }

func (p *player) recover(n *world.Node) error { return p.recoverWith(n, &world.Order{Recover: true}) }

func (p *player) abandon(n *world.Node) error {
	return p.recoverWith(n, &world.Order{Recover: true, Abandons: true})
}

// recoverWith first lets the members notice that their leader is gone, as no person is faster than that.
func (p *player) recoverWith(n *world.Node, order *world.Order) error {
	for end := p.world.Now + 5*time.Second; !n.Etcd.IsLeaderless() && p.world.RunNext(end); {
	}
	return p.command(n, order)
}

func (p *player) undo(n *world.Node) error {
	order := &world.Order{}
	order.Request.Kept, order.Request.Target.Cluster = true, archive.ClusterID(n.LastReplaced())
	return p.command(n, order)
}

func readRefused(words []string) (step, error) {
	do, err := parseStep(words)
	return func(p *player) error {
		if _, isRefusal := errors.AsType[*operation.Refusal](do(p)); !isRefusal {
			return errors.New("the command has not refused")
		}
		return nil
	}, err
}

func readRestoreAt(words []string) (step, error) { return readPast(words, world.Order{}) }
func readRevert(words []string) (step, error)    { return readPast(words, world.Order{Revert: true}) }

func readPast(words []string, kind world.Order) (step, error) {
	if len(words) != 2 {
		return nil, errors.New("want an instance and a duration: a 1m")
	}
	ago, err := time.ParseDuration(words[1])
	if err != nil {
		return nil, err
	}
	return toEach(func(p *player, n *world.Node) error {
		order := kind
		order.At(p.world, ago)
		return p.command(n, &order)
	})(words[:1])
}

func (p *player) command(n *world.Node, order *world.Order) error {
	p.typed = func() error {
		if !n.On {
			return fmt.Errorf("%s does not run", letter(n))
		}
		if err := p.world.RunUntilApplied(n, order); !errors.Is(err, operation.ErrRevertIncomplete) { // clients keep writing
			return err
		}
		return nil
	}
	return p.typed()
}

func (p *player) again() error {
	if p.typed == nil {
		return errors.New("no command was run")
	}
	for _, e := range p.world.Errands() {
		e.Kill()
	}
	return p.typed()
}

func (p *player) damage(back int) error {
	if !p.world.DamageArchive(back, func([]byte) []byte { return nil }) {
		return errors.New("the archive has no such object")
	}
	return nil
}

func (p *player) standby(n *world.Node) error {
	p.world.History.Operated = true
	_, err := p.world.Cloud.AutoScaling(world.Operator).EnterStandby(context.Background(), &autoscaling.EnterStandbyInput{
		AutoScalingGroupName: aws.String(world.GroupName), InstanceIds: []string{n.ID}, ShouldDecrementDesiredCapacity: aws.Bool(true),
	})
	return err
}

func (p *player) detach(n *world.Node) error {
	p.world.History.Operated = true
	_, err := p.world.Cloud.AutoScaling(world.Operator).DetachInstances(context.Background(), &autoscaling.DetachInstancesInput{
		AutoScalingGroupName: aws.String(world.GroupName), InstanceIds: []string{n.ID}, ShouldDecrementDesiredCapacity: aws.Bool(false),
	})
	return err
}

func (p *player) failOver() error {
	for _, n := range p.world.Running() {
		if err := p.end(n); err != nil {
			return err
		}
	}
	for end := p.world.Now + time.Minute; len(p.world.Running()) > 0 && p.world.RunNext(end); {
	}
	p.world.FailOver()
	return nil
}
