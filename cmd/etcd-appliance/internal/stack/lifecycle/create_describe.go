package lifecycle

import (
	"cmp"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

// described are the parameters that the fixed lines of a plan show.
var described = []string{
	paramStackVersion, paramHostedZone, paramHostedZoneID, paramInstanceCount, paramInstanceType, paramVolumeSize, paramEtcdVersion, paramVpcID, paramSubnets,
	paramVolumeIops, paramVolumeThroughput, paramClientCidr, paramClientCidr2, paramClientCidr3, paramClientSecurityGroup,
	paramArchiveBucket, paramAuthorityKeyArn, paramOperatorRole, paramOnQuorumLoss, paramAlarmEmail, paramSource, paramSourceSha256,
	paramRootDevice, paramAuthentication, paramRestoreFrom, paramKeepVolumesDays,
}

func (c *creation) describePlan() {
	p := c.parameters
	newOr := func(existing string) string {
		if existing == "" || existing == "none" {
			return cmp.Or(existing, "new")
		}
		return "the existing " + existing
	}
	c.showAccount()
	gib, speed := p.volume()
	c.Show("Cluster", "%s: etcd %s on %s x %s, each with a data volume of %d GiB, %s",
		p[paramStackVersion], p[paramEtcdVersion], p[paramInstanceCount], p[paramInstanceType], gib, speed)
	c.Show("Network", "%s, open to clients in %s", p[paramVpcID], cmp.Or(p.clients(), "no range or group"))
	for _, subnet := range c.subnets {
		c.Show("", "%s in %s", *subnet.SubnetId, *subnet.AvailabilityZone)
	}
	c.Show("DNS", "%s.%s; hosted zone: %s", p[paramStackVersion], p[paramHostedZone], newOr(p[paramHostedZoneID]))
	c.Show("Archive", "S3 bucket: %s", newOr(p[paramArchiveBucket]))
	c.Show("Volumes", "%s", p.volumesFate())
	if p[paramTLS] == "on" {
		c.Show("TLS", "CA key in KMS: %s; operator role: %s", newOr(p[paramAuthorityKeyArn]), cmp.Or(p[paramOperatorRole], "none"))
	}
	c.Show("Access", "%s", p.access())
	c.Show("Also", "an auto-scaling group, a launch template, security groups, an IAM role, and termination protection")
	c.Show("Recovery", "%s", p.recovery())
	c.Show("Alarms", "%s", cmp.Or(p[paramAlarmEmail], p[paramAlarmTopic], "nobody is notified; add --email"))
	if c.software != nil {
		c.Show("Release", "%s, stored in s3://%s", c.software, c.releases(p))
	} else {
		c.Show("Release", "%s", p[paramSource])
	}
	defaults := c.template.defaults()
	c.Does(plan.Add, "stack", c.request.Name)
	for _, name := range p.names() {
		if p[name] != defaults[name] {
			c.Sets("parameter", name, "", c.request.shown(name, p[name]))
		}
		if p[name] != defaults[name] && !slices.Contains(described, name) {
			c.Show("Parameter", "%s=%s", name, c.request.shown(name, p[name]))
		}
	}
	c.describeTags(nil, c.tags)
	c.describeData()
	if c.lacksLinkedRole {
		c.Show("Creates", "the account's service-linked role %s", linkedRole)
		c.Does(plan.Add, "role", linkedRole)
	}
	if c.failed != nil {
		c.Show("Deletes", "the failed stack of this name, before the new one is created")
	}
	if c.dropsClaim {
		c.Show("Deletes", "the DNS records of the failed attempt, which has archived no data")
	}
	if c.alias != "" {
		c.Show("Replaces", "the KMS alias %s with an alias that the stack owns, for the same key", c.alias)
	}
	isPublic := slices.ContainsFunc(c.subnets, func(s ec2types.Subnet) bool { return aws.ToBool(s.MapPublicIpOnLaunch) })
	c.Show("Cost", "about %.0f USD a month, estimated from list prices in us-east-1: "+docs.Pages+"guarantees.md#cost", monthlyCost(p, &c.instance, isPublic))
	c.showFindings(&c.findings)
}

func (c *creation) describeData() {
	switch p := c.parameters; {
	case c.copied != nil:
		_, point := config.SplitCopy(p[paramRestoreFrom])
		c.Show("Data", "the keys of %s at revision %d, of %s UTC", c.original.name, c.copied.Revision, ui.UTC(c.copied.Time))
		c.ShowData(plan.Data{Revision: c.copied.Revision, Time: c.copied.Time, Source: archive.ClusterID(point.Cluster)})
	case p.ignoresArchive():
		c.Show("Data", "none: the cluster starts empty")
	case p[paramRestoreFrom] != "":
		c.Show("Data", "restored from %s", p[paramRestoreFrom])
	case p.mayContinueArchive():
		c.Show("Data", "restored from s3://%s/%s, if an earlier cluster of this name has left a backup there", p[paramArchiveBucket], p[paramStackVersion])
	}
}

// recovery describes what follows the loss of a majority.
func (p parameters) recovery() string {
	if p[paramOnQuorumLoss] != "recover" {
		return "manual: if most instances are lost, the cluster waits for you to run etcd-appliance recover"
	}
	if wait := variablesOf(p[paramSettings])["ETCD_APPLIANCE_RECOVER_AFTER"]; wait != "" {
		return "automatic: starts " + wait + " after most instances are terminated"
	}
	return "automatic: starts within a minute if most instances are terminated"
}

// monthlyCost estimates USD from the list prices in docs/guarantees.md#cost. It scales the price of
// m6i.large, 0.096 an hour, by vCPUs and memory. It assumes that each instance is replaced once a
// month, and so leaves its volumes in the Recycle Bin.
func monthlyCost(p parameters, t *instanceType, hasPublicAddress bool) float64 {
	const hours, rootVolume, services = 730, 8, 13.2
	volumes := 0.08*rootVolume + p.volumeCost()
	binned := volumes * p.keepsVolumes().Hours() / hours
	instance := hours*(0.034*t.cpus+0.0035*t.gib) + volumes + binned
	if hasPublicAddress {
		instance += hours * 0.005
	}
	return float64(p.size())*instance + services
}
