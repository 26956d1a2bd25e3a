package effects

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/issued"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Issued reads and writes the records of the applications' certificates, as the user root.
type Issued struct {
	Etcd interface {
		Keys(ctx context.Context, endpoints []string, prefix string) ([]EtcdKey, error)
		Swap(ctx context.Context, endpoints []string, key EtcdKey, absent ...string) (int64, error)
	}
	Endpoints []string
}

func asStored(keys []EtcdKey) (list []issued.Stored) {
	for _, key := range keys {
		list = append(list, issued.Stored(key))
	}
	return list
}

func (r *Issued) read(ctx context.Context, prefix string) ([]issued.Stored, error) {
	keys, err := r.Etcd.Keys(ctx, r.Endpoints, prefix)
	if err != nil {
		return nil, fmt.Errorf("read the issued certificates: %w", err)
	}
	return asStored(keys), nil
}

// write ignores a key that has changed meanwhile, because the other write is as new.
func (r *Issued) write(ctx context.Context, keys ...issued.Stored) error {
	for _, key := range keys {
		if _, err := r.Etcd.Swap(ctx, r.Endpoints, EtcdKey(key)); err != nil && !errors.Is(err, ErrChanged) {
			return fmt.Errorf("write %s: %w", key.Key, err)
		}
	}
	return nil
}

// List returns the certificates, as [issued.In] does.
func (r *Issued) List(ctx context.Context, now time.Time) ([]issued.Certificate, error) {
	keys, err := r.read(ctx, issued.Prefix)
	return issued.In(keys, now), err
}

// Add records a certificate that has just been issued.
func (r *Issued) Add(ctx context.Context, c issued.Certificate) error {
	keys, err := r.read(ctx, c.RecordKey())
	if err != nil {
		return err
	}
	var old issued.Stored
	if i := slices.IndexFunc(keys, func(key issued.Stored) bool { return key.Key == c.RecordKey() }); i >= 0 {
		old = keys[i]
	}
	return r.write(ctx, c.Replacing(old))
}

// Forget ends the records of some certificates.
func (r *Issued) Forget(ctx context.Context, list []issued.Certificate) error {
	keys, err := r.read(ctx, issued.Prefix)
	for _, key := range keys {
		if err == nil && slices.ContainsFunc(list, func(c issued.Certificate) bool { return c.RecordKey() == key.Key }) {
			key.Value = issued.Forgotten
			err = r.write(ctx, key)
		}
	}
	return err
}

// NoteIssued has a certificate recorded that this daemon has issued.
func (e *Effects) NoteIssued(c issued.Certificate) {
	e.access.keeper.Add(c)
	e.facts.Access.Unrecorded = len(e.access.keeper.Unsaved())
}

// Certificates returns the applications' certificates. The list never changes.
func (e *Effects) Certificates() []issued.Certificate { return e.access.keeper.List() }

func (e *Effects) setCertificates(records []EtcdKey, clients []string) {
	k := &e.access.keeper
	k.Read(asStored(records), e.access.state, e.Now())
	k.See(clients, e.Now())
	e.facts.Access.Unrecorded, e.facts.Access.Outdated = len(k.Unsaved()), len(k.Repairs())
}

// noteDenial notes which applications can have had a read denied.
func (e *Effects) noteDenial(clients []string, at time.Time) {
	var names []string
	for _, c := range e.Certificates() {
		if slices.Contains(clients, c.Client) {
			names = append(names, c.User)
		}
	}
	slices.Sort(names)
	e.access.isDenied = false
	e.facts.Access.DeniedReads, e.facts.Access.Suspects = at, slices.Compact(names)
}

func (e *Effects) recordCertificates(c states.RecordCertificates, own string) task {
	writes := e.access.keeper.Unsaved()
	if c.Repairs {
		writes = append(writes, e.access.keeper.Repairs()...)
	}
	return silent(func(ctx context.Context) error { return (&Issued{e.Etcd, []string{own}}).write(ctx, writes...) })
}
