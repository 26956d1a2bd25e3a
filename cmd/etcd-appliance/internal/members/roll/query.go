package roll

import (
	"context"
	"errors"
	"io"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/relay"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// sentLook is a [Look] without values of the type error, which JSON cannot decode.
type sentLook struct {
	View       clusterview.View
	Lock, Halt states.UpgradeLock
	LockErr    string
	NotServing map[string]string // the cause, by instance
}

// Respond prints the result of a query from a roll on another machine.
func Respond(ctx context.Context, o *Options, out io.Writer, name string) error {
	return relay.Respond(ctx, out, name, o.query())
}

// query fails if AWS or DNS does, so that another instance is tried. An unreadable lock is a result:
// without a quorum no instance can read it.
func (o *Options) query() relay.Query[sentLook] {
	return relay.Query[sentLook]{Name: "look", Run: func(ctx context.Context) (sentLook, error) {
		now := o.look(ctx)
		sent := sentLook{View: *now.View, Lock: now.Lock, Halt: now.Halt, NotServing: map[string]string{}}
		for n := range sent.View.Instances {
			if i := &sent.View.Instances[n]; i.Etcd.Err != nil {
				sent.NotServing[i.ID], i.Etcd.Err = i.Etcd.Err.Error(), nil
			}
		}
		if now.LockErr != nil {
			sent.LockErr = now.LockErr.Error()
		}
		return sent, errors.Join(now.Errors...)
	}}
}

func (o *Options) lookThroughInstance(ctx context.Context) *Look {
	sent, err := o.query().Through(ctx, o.Observer)
	if err != nil {
		return &Look{View: &clusterview.View{Errors: []error{err}}}
	}
	for n := range sent.View.Instances {
		if i := &sent.View.Instances[n]; sent.NotServing[i.ID] != "" {
			i.Etcd.Err = errors.New(sent.NotServing[i.ID])
		}
	}
	now := &Look{View: &sent.View, Lock: sent.Lock, Halt: sent.Halt}
	if sent.LockErr != "" {
		now.LockErr = errors.New(sent.LockErr)
	}
	return now
}
