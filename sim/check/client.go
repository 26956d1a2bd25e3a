package check

import (
	"errors"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
)

// keepalive is how long a client with the settings of docs/clients.md takes to leave a silent server.
const keepalive = 15 * time.Second

// client is an application that keeps one connection, as gRPC does, and would write all the time.
// It stays with a server that responds, also if that cannot write.
type client struct {
	world        *world.World
	random       *plan.Random
	address      string        // empty: it has no connection
	lastHeardAt  time.Duration // from that server
	waitingSince time.Duration // zero: its last write has succeeded
}

// advance lets the client try a write.
func (c *client) advance() {
	now := c.world.Now
	connect, write := c.probe(c.address)
	isReset := c.address == "" || errors.Is(connect, effects.ErrRefused)
	if isReset || connect != nil && now-c.lastHeardAt >= keepalive {
		c.address = c.resolve()
		connect, write = c.probe(c.address)
	}
	if connect == nil {
		c.lastHeardAt = now
	}
	switch {
	case write == nil:
		c.waitingSince = 0
	case c.waitingSince == 0:
		c.waitingSince = now
	}
}

var errIsolated = errors.New("the availability zone is isolated")

func (c *client) probe(address string) (connect, write error) {
	for _, n := range c.world.Nodes {
		switch {
		case n.Address != address || n.Terminated:
		case c.world.Network.IsIsolated(n):
			return errIsolated, errIsolated
		case n.Etcd.Sheds() && !n.Daemon.Paused:
			return effects.ErrRefused, effects.ErrRefused
		}
	}
	return c.world.Etcd.Probe(address)
}

// resolve returns a published address that accepts a connection; empty if there is none.
func (c *client) resolve() string {
	var open []string
	for _, r := range c.world.Cloud.Records(c.world.ZoneID) {
		if r.Type == "A" {
			open = slices.DeleteFunc(slices.Clone(r.Values), func(a string) bool { err, _ := c.probe(a); return err != nil })
		}
	}
	for _, old := range c.world.External { // docs/migrate.md: clients keep the old endpoints until the migration ends
		if err, _ := c.probe(old.Address); err == nil && c.world.IsMigrating() {
			open = append(open, old.Address)
		}
	}
	if len(open) == 0 {
		return ""
	}
	return open[c.random.Below(len(open))]
}
