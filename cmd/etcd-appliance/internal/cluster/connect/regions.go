// Package connect opens what the daemon and the commands use in AWS and on the disk, from their settings.
package connect

import (
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
)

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
