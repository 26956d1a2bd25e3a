package lifecycle

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects"
)

// rule is one source that a security group admits to a range of ports.
type rule struct {
	group, protocol string
	from, to        int32
	source          string // an address range, a security group or a prefix list
}

// newRule spells a rule as EC2 returns it.
func newRule(group, protocol string, from, to int32, source string) rule {
	protocol = cmp.Or(map[string]string{"1": "icmp", "6": "tcp", "17": "udp"}[protocol], strings.ToLower(protocol))
	if protocol == allProtocols {
		from, to = 0, 0
	}
	if addresses, err := netip.ParsePrefix(source); err == nil {
		source = addresses.Masked().String()
	}
	return rule{group, protocol, from, to, source}
}

const allProtocols = "-1"

func (r rule) ports() string {
	switch {
	case r.protocol == allProtocols:
		return "all ports"
	case r.from == r.to:
		return fmt.Sprintf("%s port %d", r.protocol, r.from)
	}
	return fmt.Sprintf("%s ports %d to %d", r.protocol, r.from, r.to)
}

func (r rule) String() string { return fmt.Sprintf("%s of %s to %s", r.ports(), r.group, r.source) }

func (r rule) permissions() []ec2types.IpPermission {
	p := ec2types.IpPermission{IpProtocol: &r.protocol}
	if r.protocol != allProtocols {
		p.FromPort, p.ToPort = &r.from, &r.to
	}
	switch addresses, err := netip.ParsePrefix(r.source); {
	case err == nil && addresses.Addr().Is4():
		p.IpRanges = []ec2types.IpRange{{CidrIp: &r.source}}
	case err == nil:
		p.Ipv6Ranges = []ec2types.Ipv6Range{{CidrIpv6: &r.source}}
	case strings.HasPrefix(r.source, "pl-"):
		p.PrefixListIds = []ec2types.PrefixListId{{PrefixListId: &r.source}}
	default:
		p.UserIdGroupPairs = []ec2types.UserIdGroupPair{{GroupId: &r.source}}
	}
	return []ec2types.IpPermission{p}
}

// rulesOf returns the rules of a security group, except address ranges with a description.
func rulesOf(g *ec2types.SecurityGroup, except string) (rules []rule) {
	for _, p := range g.IpPermissions {
		add := func(source *string) {
			rules = append(rules, newRule(aws.ToString(g.GroupId), aws.ToString(p.IpProtocol), aws.ToInt32(p.FromPort), aws.ToInt32(p.ToPort), aws.ToString(source)))
		}
		for _, r := range p.IpRanges {
			if except == "" || aws.ToString(r.Description) != except {
				add(r.CidrIp)
			}
		}
		for _, r := range p.Ipv6Ranges {
			add(r.CidrIpv6)
		}
		for _, r := range p.PrefixListIds {
			add(r.PrefixListId)
		}
		for _, r := range p.UserIdGroupPairs {
			add(r.GroupId)
		}
	}
	return rules
}

// declaredRule has the properties of a rule in a template.
type declaredRule struct {
	Group      string `yaml:"GroupId"`
	Protocol   string `yaml:"IpProtocol"`
	From       int32  `yaml:"FromPort"`
	To         int32  `yaml:"ToPort"`
	IPv4       string `yaml:"CidrIp"`
	IPv6       string `yaml:"CidrIpv6"`
	PrefixList string `yaml:"SourcePrefixListId"`
	Source     string `yaml:"SourceSecurityGroupId"`
}

func (d *declaredRule) in(group string) rule {
	return newRule(group, d.Protocol, d.From, d.To, cmp.Or(d.IPv4, d.IPv6, d.PrefixList, d.Source))
}

// ingress returns the stack's security groups, and the rules that the template gives them.
func (b *blueprint) ingress() (groups []string, rules []rule) {
	for _, id := range b.ofType("AWS::EC2::SecurityGroup") {
		var group struct {
			Rules []declaredRule `yaml:"SecurityGroupIngress"`
		}
		b.decode(id, &group, "SecurityGroupIngress")
		groups = append(groups, b.stack.resources[id])
		for i := range group.Rules {
			rules = append(rules, group.Rules[i].in(b.stack.resources[id]))
		}
	}
	for _, id := range b.ofType("AWS::EC2::SecurityGroupIngress") {
		var d declaredRule
		b.decode(id, &d, "GroupId", "IpProtocol", "FromPort", "ToPort", "CidrIp", "CidrIpv6", "SourcePrefixListId", "SourceSecurityGroupId")
		if slices.Contains(groups, d.Group) {
			rules = append(rules, d.in(d.Group))
		}
	}
	return groups, rules
}

// compareIngress returns the rules that only the security groups have, and those that only the template has.
func (s *Session) compareIngress(ctx context.Context, b *blueprint) (extra, missing []rule, err error) {
	groups, wanted := b.ingress()
	if b.err != nil || len(groups) == 0 {
		return nil, nil, b.err
	}
	out, err := ec2.NewFromConfig(s.aws).DescribeSecurityGroups(ctx, &ec2.DescribeSecurityGroupsInput{GroupIds: groups})
	if err != nil {
		return nil, nil, fmt.Errorf("read the security groups: %w", err)
	}
	ofDaemons := ""
	if b.stack.parameters[paramActiveRegions] != "" {
		ofDaemons = effects.RuleName(b.stack.cluster())
	}
	var present []rule
	for i := range out.SecurityGroups {
		present = append(present, rulesOf(&out.SecurityGroups[i], ofDaemons)...)
	}
	without := func(all, others []rule) []rule {
		return slices.DeleteFunc(slices.Clone(all), func(r rule) bool { return slices.Contains(others, r) })
	}
	return without(present, wanted), without(wanted, present), nil
}

func (r rule) describeExtra() string { return "a rule that the stack lacks opens " + r.String() }

func (u *update) findIngressDrift(ctx context.Context, b *blueprint) error {
	extra, missing, err := u.compareIngress(ctx, b)
	for _, r := range extra {
		u.addDrift(driftIngress, r.String(), r.describeExtra(), plan.Remove, func(ctx context.Context) error {
			_, err := ec2.NewFromConfig(u.aws).RevokeSecurityGroupIngress(ctx, &ec2.RevokeSecurityGroupIngressInput{GroupId: &r.group, IpPermissions: r.permissions()})
			return err
		})
	}
	for _, r := range missing {
		u.addDrift(driftIngress, r.String(), "the stack's rule that opens "+r.String()+" is missing", plan.Add, func(ctx context.Context) error {
			_, err := ec2.NewFromConfig(u.aws).AuthorizeSecurityGroupIngress(ctx, &ec2.AuthorizeSecurityGroupIngressInput{GroupId: &r.group, IpPermissions: r.permissions()})
			return err
		})
	}
	return err
}

// OpenPorts returns a note for each rule that admits more than the settings of a cluster's stack. It
// returns none if there is no stack, if the stack is changing, or if the caller may not read it.
func OpenPorts(ctx context.Context, stackName string) (notes []string) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	settings, err := cluster.AWSSettings(ctx)
	if err != nil {
		return nil
	}
	s := &Session{aws: settings}
	k, _ := s.describe(ctx, stackName)
	if k == nil || !k.isCluster() || !k.isComplete() {
		return nil
	}
	b, err := s.blueprintOf(ctx, k)
	if err != nil {
		return nil
	}
	extra, _, _ := s.compareIngress(ctx, b)
	for _, r := range extra {
		notes = append(notes, r.describeExtra()+": "+docs.Pages+"file.md#drift")
	}
	return notes
}
