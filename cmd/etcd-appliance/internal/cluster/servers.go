package cluster

import (
	"context"
	"errors"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/relay"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Look observes the groups, their servers and the records of an upgrade once.
type Look func(context.Context) *clusterview.View

// Servers returns the way to observe them: from this machine, or through an instance.
func (c *Cluster) Servers(ctx context.Context) (Look, error) {
	if c.Unreachable(ctx) != nil {
		return c.lookThroughInstance, nil //nolint:nilerr // an instance has the route
	}
	identity, err := MembersTLS(ctx, &c.config)
	if err != nil {
		return nil, err
	}
	watcher, err := c.Watcher(ctx, identity)
	if err != nil {
		return nil, err
	}
	return watcher.LookWithLocks, nil
}

// sentView is a view without values of the type error, which JSON cannot decode.
type sentView struct {
	View       clusterview.View
	Lock, Halt states.UpgradeLock
	LockErr    string
	NotServing map[string]string // the cause, by instance
}

const lookQuery = "look"

// Query is the instance's side of [Cluster.Servers]. It fails if AWS or DNS does, so that another
// instance is tried. An unreadable lock is a result: without a quorum no instance can read it.
func (look Look) Query() relay.Responder {
	return relay.Query[sentView]{Name: lookQuery, Run: func(ctx context.Context) (sentView, error) {
		v := look(ctx)
		sent := sentView{View: *v, Lock: v.Lock, Halt: v.Halt, NotServing: map[string]string{}}
		for n := range v.Instances {
			if i := &v.Instances[n]; i.Etcd.Err != nil {
				sent.NotServing[i.ID] = i.Etcd.Err.Error()
				i.Etcd.Err = nil
			}
		}
		if v.LockErr != nil {
			sent.LockErr = v.LockErr.Error()
		}
		return sent, errors.Join(v.Errors...)
	}}
}

func (c *Cluster) lookThroughInstance(ctx context.Context) *clusterview.View {
	sent, err := relay.Query[sentView]{Name: lookQuery}.Through(ctx, c.Relay)
	if err != nil {
		return &clusterview.View{Errors: []error{err}}
	}
	v := &sent.View
	for n := range v.Instances {
		if i := &v.Instances[n]; sent.NotServing[i.ID] != "" {
			i.Etcd.Err = errors.New(sent.NotServing[i.ID])
		}
	}
	v.Lock = sent.Lock
	v.Halt = sent.Halt
	if sent.LockErr != "" {
		v.LockErr = errors.New(sent.LockErr)
	}
	return v
}
