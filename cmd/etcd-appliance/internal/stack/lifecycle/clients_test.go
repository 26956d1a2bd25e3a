package lifecycle

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/templates"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
)

// expectRules checks whom the cluster's security group admits, besides its members.
func (d *desk) expectRules(want ...string) {
	d.Helper()
	id := d.stack().output("SecurityGroupId")
	var got []string
	d.cloud.Do(func(c *awsfake.Cloud) {
		for _, g := range c.SecurityGroups() {
			for _, r := range g.Rules {
				if g.ID == id && r.Group != id {
					got = append(got, fmt.Sprint(r.From, " ", r.CIDR+r.Group))
				}
			}
		}
	})
	slices.Sort(got)
	if slices.Sort(want); !slices.Equal(got, want) {
		d.Fatalf("the rules are %q, want %q", got, want)
	}
}

func TestCreate_OpensCertificatePortWithTLS(t *testing.T) {
	for setting, want := range map[string][]string{
		"InstanceCount=1":      {"2379 10.0.0.0/16", "2382 10.0.0.0/16", "2383 10.0.0.0/16"},
		"Tls=off":              {"2379 10.0.0.0/16"},
		"RoleCertificates=off": {"2379 10.0.0.0/16", "2383 10.0.0.0/16"},
	} {
		t.Run(setting, func(t *testing.T) {
			d := newDesk(t)
			d.running("CloudWatch=off", setting)
			d.expectRules(want...)
			d.expect(d.update(Request{Release: d.release}), "Nothing to change")
		})
	}
}

func (d *desk) securityGroup(vpc string) string {
	out, err := ec2.NewFromConfig(d.session.aws).CreateSecurityGroup(d.Context(), &ec2.CreateSecurityGroupInput{
		GroupName: aws.String("app"), Description: aws.String("app"), VpcId: &vpc,
	})
	d.must(err)
	return *out.GroupId
}

func TestCreate_AdmitsOnlyTheSecurityGroup(t *testing.T) {
	d := newDesk(t)
	app, unrelated := d.securityGroup(awsfake.DefaultVPC), d.securityGroup("vpc-3")
	d.expect(d.create("ClientSecurityGroup=sg-0123"), "!^this account has no security group sg-0123")
	d.expect(d.create("ClientSecurityGroup="+unrelated), "!^the security group .* is in vpc-3, which has no active peering")
	d.expect(d.create("ClientCidr="), "!^no client could connect")
	d.expect(d.create("ClientSecurityGroup="+app, "Join=10.0.0.5"), "!^the members in Join.*set ClientCidr")
	d.running("ClientSecurityGroup=" + app)
	d.expectRules("2379 "+app, "2382 "+app, "2383 "+app)
	d.must(d.delete(Deletion{}))
	d.expect(d.create(), "open to clients in "+app+"\n.*Clients in "+app+" connect")
	d.expectRules("2379 "+app, "2382 "+app, "2383 "+app)
}

// The cluster is unhealthy, so each update would be refused if it seemed to replace the instances.
func TestUpdate_ChangesClientsWithoutReplacingInstances(t *testing.T) {
	d := newDesk(t)
	d.running()
	d.sick.Store(true)
	d.awaitStatus(false)
	app, peered, instances := d.securityGroup(awsfake.DefaultVPC), d.securityGroup(awsfake.PeeredVPC), d.instances()
	d.session.pause /= 20 // the command waits 300 pauses for a healthy cluster
	for _, c := range []struct {
		line, plan string
		sources    []string
	}{
		{"--client-security-group=" + app, "Adds +the ingress rule", []string{"10.0.0.0/16", app}},
		{"--set=ClientCidr=10.0.0.0/8", "Changes +the security group .SecurityGroup.\nReplaces +the ingress rule .FirstHttpClients.\nReplaces +the ingress rule .Applications.\nInstances", []string{"10.0.0.0/8", app}},
		{"--set=ClientCidr=", "10.0.0.0/8 lose access, unless they have the security group " + app, []string{app}},
		{"--force --client-security-group=" + peered, "locks out clients in " + app, []string{peered}},
		{"--set=ClientSecurityGroup= --set=ClientCidr=10.1.0.0/16", peered + " lose access", []string{"10.1.0.0/16"}},
	} {
		err := d.typed(c.line)
		if !strings.Contains(d.out.String(), "are not replaced") || d.instances() != instances {
			t.Fatalf("%s: the instances were %s, and are %s: %v\n%s", c.line, instances, d.instances(), err, &d.out)
		}
		d.expect(err, "!"+c.plan+".*the stack is updated, but")
		var want []string
		for _, source := range c.sources {
			want = append(want, "2379 "+source, "2382 "+source, "2383 "+source)
		}
		d.expectRules(want...)
	}
}

// An edited template can name the security group with GetAtt in the launch template.
func TestChangeSet_ListsInstancesForNewRangeOnlyWithGetAtt(t *testing.T) {
	for reference, isListed := range map[string]bool{"[!Ref SecurityGroup]": false, "[!GetAtt SecurityGroup.GroupId]": true} {
		t.Run(reference, func(t *testing.T) {
			d := newDesk(t)
			p := parameters{
				"StackVersion": "prod", "HostedZone": "example.org", "Source": "https://example.org/a.tar.gz", "SourceSha256": "none",
				"VpcId": "vpc-1", "Subnets": "subnet-a", "ClientCidr": "10.0.0.0/16", "CloudWatch": "off",
			}
			_, err := cloudformation.NewFromConfig(d.session.aws).CreateStack(t.Context(), &cloudformation.CreateStackInput{
				StackName: aws.String("prod"), Parameters: p.forAWS(), Capabilities: []types.Capability{types.CapabilityCapabilityIam},
				TemplateURL: d.templateURL(strings.Replace(templates.CloudFormation(), "[!Ref SecurityGroup]", reference, 1)),
			})
			d.must(err)
			d.expect(d.update(Request{}), "Nothing to change") // waits for the stack
			instances := d.instances()

			c, err := d.session.createChangeSet(d.Context(), d.stack(), "", p.with("ClientCidr", "10.0.0.0/8"), nil)
			d.must(err)
			_, err = d.session.readChangeSet(d.Context(), c) // as CloudFormation shows it
			d.must(err)
			if effect := c.effectOnInstances(); (effect != notReplaced) != isListed {
				t.Errorf("the change set says that the instances %s", effect)
			}
			d.expect(d.update(set("ClientCidr=10.0.0.0/8")), "are not replaced")
			if d.instances() != instances {
				t.Errorf("the instances were %s, and are %s", instances, d.instances())
			}
		})
	}
}
