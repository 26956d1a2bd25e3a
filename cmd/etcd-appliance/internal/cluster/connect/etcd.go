// Package connect creates the clients of the daemon and of the commands from their settings.
package connect

import (
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdv2"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdv3"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
)

// Etcd returns a client for the client ports of clusters of any version. It uses TLS for https
// URLs.
func Etcd(tls tlsfiles.Source) (client *effects.AutoAPI, closeAll func()) {
	v2, v3 := etcdv2.New(etcdv2.Config{TLS: tls}), etcdv3.New(etcdv3.Config{TLS: tls})
	return &effects.AutoAPI{V2: v2, V3: v3, ClusterVersion: v2.ClusterVersion, Now: time.Now}, func() { v2.Close(); v3.Close() }
}

// Regions returns the clients of all active regions, or nil for a single region.
func Regions(c *config.Config, called func(service, action string, outcome awsclient.Outcome)) (regions []effects.Region) {
	if len(c.ActiveRegions) < 2 {
		return nil
	}
	for _, name := range c.ActiveRegions {
		clients := &awsclient.Clients{Called: called, Region: name}
		regions = append(regions, effects.Region{Name: name, EC2: clients, AutoScaling: clients})
	}
	return regions
}
