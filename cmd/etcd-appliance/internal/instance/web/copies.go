package web

import (
	"sync"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
)

// copiesRest is the least time between two reads of the logs. After a slow read the pause is
// copiesIdle times as long as the read, because etcd needs the disk.
const (
	copiesRest = 2 * time.Second
	copiesIdle = 4
)

// copiesCache holds the last response of /copies.
type copiesCache struct {
	mu    sync.Mutex
	until time.Time
	last  status.CopyList
}

func (c *copiesCache) latest(b *Server) status.CopyList {
	c.mu.Lock()
	defer c.mu.Unlock()
	began := b.Now()
	if began.Before(c.until) {
		return c.last
	}
	c.last = status.CopyListOf(b.Copies())
	now := b.Now()
	c.until = now.Add(max(copiesRest, copiesIdle*now.Sub(began)))
	return c.last
}
