package world

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"github.com/etcd-appliance/etcd-appliance/agent/operation"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Migrate starts etcd-appliance migrate commit, finish or leave on the first external machine. It
// calls ended, which may be nil, when the command has ended.
func (w *World) Migrate(command string, ended func(*Errand)) *Errand {
	old := w.External[0]
	e := &Errand{Order: &Order{Thinks: 3 * time.Second}, Node: &Node{World: w, ID: "workstation", Address: old.Address, Etcd: old}, Begun: w.Now, ended: ended}
	w.errands = append(w.errands, e)
	w.Trace.Say("", "the operator runs migrate %s", command)
	w.Note(command)
	e.launch(func(ctx context.Context) (err error) {
		m := &operation.Migrate{
			Cluster: w.migration(migratingEtcd{old.Etcd(), w}), Join: w.existing(), Group: migratingGroup{w}, Metrics: old.V3().Metrics,
			Serves: func(ctx context.Context, host string) bool {
				s, err := old.Etcd().Status(ctx, e.Node.clientURL(host))
				return err == nil && s.Leader != 0
			},
			Person: migratingPerson{errandPerson{e}}, Clock: besideClock{e.process.beside, w.Time}, Parallel: oneByOne, Observe: 10 * time.Second,
			Force: true, // the client writes to every machine
		}
		run := map[string]func(context.Context) (operation.Outcome, error){"commit": m.Commit, "finish": m.Finish, "leave": m.Leave}
		if _, err = run[command](ctx); err == nil && command == "leave" {
			w.History.Committed = false
		}
		return err
	})
	return e
}

// migratingPerson keeps the writes of old members that no command has removed, so S13 requires their report.
type migratingPerson struct{ errandPerson }

func (p migratingPerson) Confirm(ctx context.Context, question string) bool {
	return p.errandPerson.Confirm(ctx, question) && (p.Node.World.History.Finished || !strings.HasPrefix(question, "Give up writes"))
}

// migratingEtcd tells the checks what the command does.
type migratingEtcd struct {
	effects.Etcd
	world *World
}

func (c migratingEtcd) Swap(ctx context.Context, endpoints []string, key effects.EtcdKey, absent ...string) (int64, error) {
	h := &c.world.History
	h.Committed = h.Committed || key.Key == effects.MigrationKey && strings.HasPrefix(key.Value, string(states.MigrationCommitted))
	return c.Etcd.Swap(ctx, endpoints, key, absent...)
}

func (c migratingEtcd) RemoveMember(ctx context.Context, endpoints []string, id uint64) error {
	for _, m := range c.world.Served().Members() {
		if m.ID == id {
			c.world.History.Removals[m.Address] = c.world.Now
		}
	}
	err := c.Etcd.RemoveMember(ctx, endpoints, id)
	c.world.History.Finished = c.world.History.Committed && !c.world.IsMigrating()
	return err
}

// migratingGroup implements [operation.MigratingGroup].
type migratingGroup struct{ *World }

func (g migratingGroup) Describe(context.Context) (operation.GroupSize, error) {
	size := operation.GroupSize{Name: GroupName, Desired: g.Desired()}
	for _, in := range g.Instances() {
		size.Instances = append(size.Instances, in.ID)
	}
	return size, nil
}

func (g migratingGroup) Shrink(_ context.Context, size int) error { return g.Resize(size) }

func (g migratingGroup) MayServe(context.Context) bool {
	return slices.ContainsFunc(g.Running(), func(n *Node) bool { return n.Etcd.Running() })
}

// Resize sets the desired capacity of the group.
func (w *World) Resize(size int) error {
	_, err := w.Cloud.AutoScaling(Operator).SetDesiredCapacity(context.Background(), &autoscaling.SetDesiredCapacityInput{
		AutoScalingGroupName: aws.String(GroupName), DesiredCapacity: aws.Int32(int32(size)), //nolint:gosec // a few instances
	})
	return err
}
