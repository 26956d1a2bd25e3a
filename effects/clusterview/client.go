package clusterview

import (
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdv2"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdv3"
)

// Client reaches the client ports of servers. Its own methods use the v3 API. It uses TLS for https URLs.
type Client struct {
	*etcdv3.Etcd
	// Any also works with a cluster that serves only the v2 API.
	Any *effects.AutoAPI
	// Web reads metrics and settings. It waits longer, because no other server can respond for a busy one.
	Web *etcdv2.Etcd

	v2 *etcdv2.Etcd
}

// NewClient returns a client that has no connections yet.
func NewClient(config etcdv3.Config) *Client {
	c := &Client{
		Etcd: etcdv3.New(config),
		Web:  etcdv2.New(etcdv2.Config{TLS: config.TLS, Attempt: 5 * time.Second}),
		v2:   etcdv2.New(etcdv2.Config{TLS: config.TLS}),
	}
	c.Any = &effects.AutoAPI{V2: c.v2, V3: c.Etcd, ClusterVersion: c.v2.ClusterVersion, Now: time.Now}
	return c
}

// Close closes all connections.
func (c *Client) Close() {
	c.Etcd.Close()
	c.Web.Close()
	c.v2.Close()
}
