package instance

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
)

// identity is what the certificates of this instance depend on.
type identity struct {
	config *config.Config
	aws    *awsclient.Clients
	imds   effects.IMDS
}

// newKeeper returns what keeps the certificates of this instance valid.
func newKeeper(c *config.Config, clients *awsclient.Clients) *authority.Keeper {
	i := &identity{c, clients, awsclient.NewIMDS()}
	keeper := &authority.Keeper{
		KMS: clients, Key: c.TLS.AuthorityKey, Who: i.who, Every: c.TLS.RenewEvery, Peers: c.TLS.Peers, Server: c.TLS.Clients, Root: c.TLS.Agent(),
	}
	if len(c.Join) > 0 {
		keeper.Cross = connect.CrossTrustIn(c.Archive).Read
	}
	return keeper
}

// who asks AWS for the names of this instance and of its cluster. The names come from EC2, like
// those in the SRV records.
func (i *identity) who(ctx context.Context) (who authority.Instance, err error) {
	document, err := i.imds.GetInstanceIdentityDocument(ctx, &imds.GetInstanceIdentityDocumentInput{})
	if err != nil {
		return who, fmt.Errorf("read the instance identity document: %w", err)
	}
	out, err := i.aws.DescribeInstances(ctx, &ec2.DescribeInstancesInput{InstanceIds: []string{document.InstanceID}})
	if err != nil {
		return who, fmt.Errorf("describe this instance: %w", err)
	}
	if len(out.Reservations) != 1 || len(out.Reservations[0].Instances) != 1 {
		return who, fmt.Errorf("EC2 does not list this instance, %s, yet", document.InstanceID)
	}
	instance := &out.Reservations[0].Instances[0]
	who.ID = document.InstanceID
	if who.Cluster, err = i.cluster(instance); err != nil {
		return who, err
	}
	addresses, names := []string{document.PrivateIP}, []*string{instance.PrivateDnsName}
	if i.config.Address == config.PublicAddress {
		addresses, names = append(addresses, aws.ToString(instance.PublicIpAddress)), append(names, instance.PublicDnsName)
	}
	for _, text := range addresses {
		address := net.ParseIP(text)
		if address == nil {
			return who, fmt.Errorf("this instance has the invalid address %q", text)
		}
		who.Addresses = append(who.Addresses, address)
		if address.IsLoopback() { // servers on one machine connect from its first address, whatever their own is
			who.Addresses = append(who.Addresses, net.IPv4(127, 0, 0, 1))
		}
	}
	for _, name := range names {
		if aws.ToString(name) != "" {
			who.Names = append(who.Names, *name)
		}
	}
	name, err := i.dnsName(ctx, who.Cluster)
	if err != nil {
		who.Incomplete = fmt.Errorf("the server certificate lacks the DNS name of the cluster: %w", err)
	} else if name != "" {
		who.Names = append(who.Names, "lb."+name, name) // the first is for a load balancer
	}
	return who, nil
}

// zoneTimeout bounds the request to Route53, so that one that hangs leaves time to sign.
const zoneTimeout = 3 * time.Second

// dnsName returns the name of the cluster in its hosted zone; empty if it has none. If Route53 does
// not tell the name for the ID of the zone, the name in the current certificate stays.
func (i *identity) dnsName(ctx context.Context, cluster string) (string, error) {
	if i.config.HostedZone == "" {
		return "", nil
	}
	ctx, cancel := context.WithTimeout(ctx, zoneTimeout)
	defer cancel()
	zone, err := effects.ZoneName(ctx, i.aws, i.config.HostedZone)
	if err == nil {
		return cluster + "." + zone, nil
	}
	if current, unreadable := authority.Read(i.config.TLS.Clients.Cert); unreadable == nil {
		for _, name := range slices.Backward(current.DNSNames) {
			if strings.HasPrefix(name, cluster+".") {
				return name, nil
			}
		}
	}
	return "", err
}

// cluster returns the name of the cluster, by default that of the group.
func (i *identity) cluster(instance *types.Instance) (string, error) {
	if name := i.config.ClusterName; name != "" {
		return name, nil
	}
	group := i.config.Group
	for _, tag := range instance.Tags {
		if group == "" && aws.ToString(tag.Key) == "aws:autoscaling:groupName" {
			group = aws.ToString(tag.Value)
		}
	}
	if group == "" {
		return "", fmt.Errorf("instance %s is in no auto-scaling group: launch it from one, or name the cluster with --cluster-name",
			aws.ToString(instance.InstanceId))
	}
	return config.ClusterNameOf(group)
}
