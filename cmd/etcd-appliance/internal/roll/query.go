package roll

import (
	"context"
	"errors"
	"io"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/relay"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// sentLook is a complete [Look] without values of the type error, which JSON cannot decode.
type sentLook struct {
	View       clusterview.View
	Lock, Halt states.UpgradeLock
	NotServing map[string]string // the cause, by instance
}

// Respond prints the result of a query from a roll on another machine.
func Respond(ctx context.Context, o *Options, out io.Writer, name string) error {
	return relay.Respond(ctx, out, name, o.query())
}

// query fails if the look is incomplete, so that another instance is tried.
func (o *Options) query() relay.Query[sentLook] {
	return relay.Query[sentLook]{Name: "look", Run: func(ctx context.Context) (sentLook, error) {
		now := o.look(ctx)
		sent := sentLook{View: *now.View, Lock: now.Lock, Halt: now.Halt, NotServing: map[string]string{}}
		for n := range sent.View.Instances {
			if i := &sent.View.Instances[n]; i.Etcd.Err != nil {
				sent.NotServing[i.ID], i.Etcd.Err = i.Etcd.Err.Error(), nil
			}
		}
		return sent, now.incomplete()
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
	return &Look{View: &sent.View, Lock: sent.Lock, Halt: sent.Halt}
}
