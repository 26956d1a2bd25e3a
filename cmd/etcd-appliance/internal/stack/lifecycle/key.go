package lifecycle

import (
	"context"
	"errors"
)

// KeyOwner is the stack of a cluster, as rekey sees it.
type KeyOwner struct {
	Session *Session
	Name    string
}

// Key returns the ID of the key to which the stack points its alias. It is empty if no stack does that.
func (o KeyOwner) Key(ctx context.Context) (string, error) {
	if err := o.Session.open(ctx); err != nil {
		return "", err
	}
	k, err := o.Session.find(ctx, o.Name)
	if errors.Is(err, ErrNoStack) || err == nil && (k == nil || k.parameters["Tls"] != "on") {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	return idOf(k.retained().key), nil
}

// SetKey updates the stack, without a prompt.
func (o KeyOwner) SetKey(ctx context.Context, arn string) error {
	return o.Session.Update(ctx, &Request{Name: o.Name, Set: []string{"AuthorityKeyArn=" + arn}, isConfirmed: true})
}
