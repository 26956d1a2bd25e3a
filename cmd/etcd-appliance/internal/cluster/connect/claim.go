package connect

import (
	"errors"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
)

// Claim returns the store of a cluster's bootstrap claim. From the claim the daemons learn that their
// cluster is replaced.
func Claim(c *config.Config, cluster string) (*effects.Effects, error) {
	if c.HostedZone == "" && c.Bucket == "" {
		return nil, cli.WithHint(
			errors.New("neither a hosted zone nor a bucket is given: one of them holds the claim, which tells the daemons about a restore"),
			"name it with --hosted-zone or --bucket, as for the daemons; if they have neither, see "+docs.Pages+"install.md#restore-without-a-claim")
	}
	o := effects.Options{
		Now: time.Now, ClusterName: cluster, HostedZone: c.HostedZone, Bucket: c.Bucket,
		Public: c.Address == config.PublicAddress, // it decides between two zones of one name
	}
	if c.HostedZone != "" {
		o.Route53 = &awsclient.Clients{}
	}
	if c.Bucket != "" {
		o.S3 = &awsclient.Clients{}
	}
	return effects.New(o), nil
}
