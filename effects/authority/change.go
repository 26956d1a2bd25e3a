package authority

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Change replaces the certificates of an instance by those of other keys. etcd reads which certificates it trusts only when it starts, so it must be stopped for
// that. Everything that needs KMS is done before.
type Change struct {
	Keeper *Keeper // of the certificates in use

	mu    sync.Mutex
	keys  string       // of the prepared certificates
	ready states.Trust // the same keys; empty while there are no prepared certificates
	err   error        // of the last attempt
	busy  bool
	again time.Time // when the next attempt may begin
}

// next keeps the prepared certificates. They have the same private key.
func (c *Change) next(keys string) *Keeper {
	k := c.Keeper
	prepared := func(f tlsfiles.Files) tlsfiles.Files {
		return tlsfiles.Files{Cert: beside(f.Cert), Key: f.Key, CA: beside(f.CA)}
	}
	return &Keeper{
		KMS: k.KMS, Key: keys, Who: k.Who, Every: k.Every, clock: k.clock,
		Peers: prepared(k.Peers), Server: prepared(k.Server), Root: prepared(k.Root),
	}
}

func beside(file string) string {
	return filepath.Join(filepath.Dir(file), "next", filepath.Base(file))
}

// InUse implements [effects.Authority].
func (c *Change) InUse() states.Trust { return c.Keeper.Trust() }

// Valid implements [effects.Authority].
func (c *Change) Valid() bool { return c.Keeper.Valid() == nil }

// Prepare implements [effects.Authority].
func (c *Change) Prepare(keys string) (states.Trust, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ready != "" && c.keys == keys && c.next(keys).Valid() == nil {
		return c.ready, nil
	}
	c.ready = ""
	if now := time.Now(); !c.busy && now.After(c.again) {
		c.busy, c.again = true, now.Add(attempt)
		go c.prepare(keys)
	}
	return "", c.err
}

func (c *Change) prepare(keys string) {
	ctx, cancel := context.WithTimeout(context.Background(), attempt)
	defer cancel()
	next := c.next(keys)
	err := os.RemoveAll(filepath.Dir(next.Server.Cert))
	if err == nil {
		err = next.Renew(ctx)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.busy, c.err = false, err
	if err == nil {
		c.keys, c.ready = keys, next.Trust()
	}
}

var errNotPrepared = errors.New("the certificates from the new keys are not ready yet")

// Use implements [effects.Authority]. If it ends in the middle, all other members still accept what is there: they accept both the old and the new certificates.
func (c *Change) Use(trust states.Trust) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ready != trust {
		return errNotPrepared
	}
	k := c.Keeper
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, file := range k.certificateFiles() {
		text, err := datadir.ReadFile(beside(file))
		if err != nil {
			return err
		}
		if err := datadir.WriteFile(file, text); err != nil {
			return err
		}
	}
	return nil
}
