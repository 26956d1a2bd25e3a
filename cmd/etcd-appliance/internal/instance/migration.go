package instance

import (
	"context"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdproc"
)

// probeExisting finds out for preflight whether this instance reaches the cluster of --join. That
// needs no certificates. It ends with the first success, because etcd logs each such connection.
func probeExisting(ctx context.Context, c *config.Config, board *status.Board) {
	for {
		unreachable := connect.Unreachable(ctx, c.Join, true, c.ClientPort, c.PeerPort)
		board.Probed(unreachable)
		if s := board.Latest(); len(unreachable) == 0 || s != nil && s.Facts.Disk.Joined {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(10 * time.Second):
		}
	}
}

// behaviourOf returns the settings that preflight compares with those of the old members.
func behaviourOf(c *config.Config) status.Behaviour {
	b := status.BehaviourOf(etcdproc.Settings(c.ServerArgs(), c.PassEtcdEnv))
	if age := c.ExistingRetention(); age > 0 {
		b[status.CompactAfter] = age.String()
	}
	return b
}
