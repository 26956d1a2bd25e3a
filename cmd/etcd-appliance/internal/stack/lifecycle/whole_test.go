package lifecycle

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	astypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"go.yaml.in/yaml/v3"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/issued"
)

// applies runs the stack's part of a file, and returns its changes, apart from resources.
func (d *desk) applies(isDryRun bool, r Request) (changes string, p plan.Plan, applied Applied) {
	d.Helper()
	r.Name, r.IsWhole = "prod", true
	p, err := d.session.Part(isDryRun, func(t *ui.Terminal) (err error) {
		t.Out = &d.out
		applied, err = (&Session{Terminal: t, pause: d.session.pause}).Apply(d.Context(), &r)
		return err
	})
	d.must(err)
	var list []string
	for _, c := range p.Diff {
		if c.Kind != "resource" {
			list = append(list, strings.TrimSpace(fmt.Sprint(c.Action, " ", c.Kind, " ", c.Name, " ", c.To)))
		}
	}
	if p.Changes != (len(p.Diff) > 0) {
		d.Errorf("changes is %t, and the diff is %v", p.Changes, p.Diff)
	}
	return strings.Join(list, "; "), p, applied
}

// converges checks that the plan and the result have these changes, and that a second run has none.
func (d *desk) converges(r Request, want string) {
	d.Helper()
	for _, isDryRun := range []bool{true, false} {
		if got, _, _ := d.applies(isDryRun, r); got != want {
			d.Fatalf("with the dry run %t, the changes are %q, want %q", isDryRun, got, want)
		}
	}
	if got, _, _ := d.applies(true, r); got != "" {
		d.Fatalf("a second run changes %q", got)
	}
}

func TestApply_CreatesAndThenChangesNothing(t *testing.T) {
	d := newDesk(t)
	file := Request{
		Release: d.release, Tags: []string{"team=platform"}, EtcdArgs: []string{"--max-txn-ops=5000"},
		Set: []string{"DeletionProtection=on", "EtcdVersion=3.7", "Authentication=on"},
	}
	if _, _, applied := d.applies(true, file); !applied.IsNew || d.stack() != nil {
		t.Fatalf("the dry run returns %+v, and leaves the stack %v", applied, d.stack())
	}
	d.applies(false, file)
	if got := d.stack().parameters[paramDeletionProtection]; got != "on" {
		t.Errorf("DeletionProtection is %s", got)
	}
	if got, p, _ := d.applies(true, file); got != "" || p.Outputs["endpoint"] == "" {
		t.Errorf("a second run changes %q, with the outputs %v", got, p.Outputs)
	}
}

func TestApply_ReturnsWhatLeavesTheFileToItsDefault(t *testing.T) {
	d := newDesk(t)
	d.running("ClientCidr2=10.1.0.0/16", "OnQuorumLoss=wait", "OperatorRole=arn:aws:iam::123456789012:role/ops", "Settings=ETCD_APPLIANCE_DNS_TTL=5s")
	d.expect(d.update(Request{Tags: []string{"team=platform", "cost=7"}}), "Tag +team=platform.*updated")
	kept := []string{"ETCD_APPLIANCE_DNS_TTL=5s"}
	d.converges(Request{Env: kept, Set: []string{"OnQuorumLoss=wait"}, Tags: []string{"team=data"}},
		"remove parameter ClientCidr2; remove tag cost; modify tag team data")
	d.converges(Request{}, "modify parameter OnQuorumLoss recover; remove parameter Settings; remove tag team")
	if got := d.stack().parameters[paramOperatorRole]; got == "" {
		t.Error("the operator's role is gone")
	}
}

func TestApply_HidesSecretsOfTheSettings(t *testing.T) {
	d := newDesk(t)
	d.running("Settings=https_proxy=http://ada:first@proxy:3128")
	got, p, _ := d.applies(true, Request{Env: []string{"https_proxy=http://ada:second@proxy:3128"}})
	if all := fmt.Sprint(p, &d.out); got != "modify parameter Settings" || strings.Contains(all, "ada:") {
		t.Errorf("the changes are %q, in the plan %s", got, all)
	}
}

func TestApply_LeavesAnUpgradeToRoll(t *testing.T) {
	d := newDesk(t)
	d.etcd.Store("3.6.17")
	d.running("EtcdVersion=3.6")
	file := set("EtcdVersion=3.7")
	if got, _, applied := d.applies(true, file); got != "" || applied.Upgrade != "3.7" {
		t.Errorf("the changes are %q, and the upgrade is %q", got, applied.Upgrade)
	}
	if _, _, applied := d.applies(true, Request{}); applied.Upgrade != "" {
		t.Errorf("a file without a version upgrades to %s", applied.Upgrade)
	}
	d.tag(effects.VersionTag, "3.7")
	if _, _, applied := d.applies(true, file); applied.Upgrade != "3.7" {
		t.Error("an interrupted upgrade is not followed")
	}
	d.etcd.Store("3.7.4")
	d.awaitHealthy()
	if got, _, applied := d.applies(true, file); got+applied.Upgrade != "" {
		t.Errorf("after the upgrade, the changes are %q, and the upgrade is %q", got, applied.Upgrade)
	}
	d.expect(d.update(file), "Nothing to change")
	_, err := d.session.Apply(d.Context(), &Request{Name: "prod", IsWhole: true, Set: []string{"EtcdVersion=3.6"}})
	d.expect(err, "!cannot take it back")
}

func TestExport_AppliesWithoutAChange(t *testing.T) {
	for name, parameters := range map[string][]string{
		"defaults": nil,
		"plain":    {"Tls=off", "ArchiveBucket=none", "ClientCidr=10.0.1.0/24", "OnQuorumLoss=wait", "InstanceCount=5"},
		"settings": {"ClientCidr2=10.1.0.7/16", "MetricsCidr=10.2.0.0/16", `Settings=ETCD_APPLIANCE_ETCD_ARG=--max-txn-ops=5000 --quota-backend-bytes=3G;no_proxy="a b";ETCD_APPLIANCE_DNS_TTL=5s;`},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDesk(t)
			d.running(parameters...)
			exported, err := d.session.Export(d.Context(), "prod")
			d.must(err)
			if got, p, _ := d.applies(true, *exported); got != "" || len(p.Drift) > 0 || strings.Contains(fmt.Sprint(p.Lines), "drifted") {
				t.Errorf("%+v changes %q, with the plan %v", exported, got, p.Lines)
			}
		})
	}
}

// openToAll adds a rule by hand, and returns the security group.
func (d *desk) openToAll() *string {
	group := aws.String(d.stack().resources["SecurityGroup"])
	_, err := ec2.NewFromConfig(d.session.aws).AuthorizeSecurityGroupIngress(d.Context(), &ec2.AuthorizeSecurityGroupIngressInput{
		GroupId: group, IpPermissions: portFor(2379, "0.0.0.0/0"),
	})
	d.must(err)
	return group
}

func portFor(port int32, cidr string) []ec2types.IpPermission {
	return []ec2types.IpPermission{{IpProtocol: aws.String("tcp"), FromPort: &port, ToPort: &port, IpRanges: []ec2types.IpRange{{CidrIp: &cidr}}}}
}

func (d *desk) suspend(processes ...string) {
	_, err := autoscaling.NewFromConfig(d.session.aws).SuspendProcesses(d.Context(), &autoscaling.SuspendProcessesInput{
		AutoScalingGroupName: aws.String(groupName), ScalingProcesses: processes,
	})
	d.must(err)
}

func TestApply_RepairsDrift(t *testing.T) {
	d := newDesk(t)
	d.running()
	group, cidr := d.openToAll(), d.stack().parameters[paramClientCidr]
	_, err := ec2.NewFromConfig(d.session.aws).RevokeSecurityGroupIngress(t.Context(), &ec2.RevokeSecurityGroupIngressInput{GroupId: group, IpPermissions: portFor(2382, cidr)})
	d.must(err)
	_, err = autoscaling.NewFromConfig(d.session.aws).DeleteLifecycleHook(t.Context(), &autoscaling.DeleteLifecycleHookInput{
		AutoScalingGroupName: aws.String(groupName), LifecycleHookName: aws.String("etcd-appliance-terminating"),
	})
	d.must(err)
	d.scale(4)
	for len(strings.Fields(d.instances())) < 4 || len(d.groupNow().instancesIn("InService")) < 4 {
		d.awaitHealthy()
	}
	d.awaitHealthy()
	d.suspend("Launch", "AZRebalance")
	notes := OpenPorts(d.Context(), "prod")
	if len(notes) != 1 || !strings.Contains(notes[0], "port 2379 of "+*group+" to 0.0.0.0/0") {
		t.Errorf("status notes %q", notes)
	}
	d.expect(d.update(Request{}), "Drift +a rule that the stack lacks.*Drift +the group has suspended Launch.*Nothing to change")
	d.converges(set("VolumeSize=30"), "modify parameter VolumeSize 30; remove ingress tcp port 2379 of "+*group+" to 0.0.0.0/0; add ingress tcp port 2382 of "+*group+" to "+cidr+
		"; add hook etcd-appliance-terminating; modify process Launch; modify size "+groupName)
	notes = OpenPorts(d.Context(), "prod")
	if g := d.groupNow(); len(g.SuspendedProcesses) != 1 || *g.DesiredCapacity != 3 || len(notes) > 0 {
		t.Errorf("the group has suspended %v, and the size %d", g.SuspendedProcesses, *g.DesiredCapacity)
	}
}

func (d *desk) groupNow() *group {
	g, err := d.session.group(d.Context(), "prod")
	d.must(err)
	return g
}

func TestApply_ResumesNoProcessDuringAnOutage(t *testing.T) {
	d := newDesk(t)
	d.running()
	d.sick.Store(true)
	d.awaitStatus(false)
	d.suspend("Terminate")
	group := d.openToAll()
	d.converges(Request{}, "remove ingress tcp port 2379 of "+*group+" to 0.0.0.0/0")
	if _, p, _ := d.applies(true, Request{}); len(p.Drift) != 1 || p.Drift[0].Repairs || len(d.groupNow().SuspendedProcesses) != 1 {
		t.Errorf("the drift is %+v", p.Drift)
	}
}

func TestRules_KeepEachKindOfSource(t *testing.T) {
	all := ec2types.IpPermission{IpProtocol: aws.String("-1")}
	ipv6, list, group := all, all, all
	ipv6.Ipv6Ranges = []ec2types.Ipv6Range{{CidrIpv6: aws.String("::/0")}}
	list.PrefixListIds = []ec2types.PrefixListId{{PrefixListId: aws.String("pl-1")}}
	group.UserIdGroupPairs = []ec2types.UserIdGroupPair{{GroupId: aws.String("sg-2")}}
	for _, p := range []ec2types.IpPermission{ipv6, list, group, portFor(22, "10.0.0.0/8")[0]} {
		want := []ec2types.IpPermission{p}
		if rules := rulesOf(&ec2types.SecurityGroup{IpPermissions: want}, ""); len(rules) != 1 || !reflect.DeepEqual(rules[0].permissions(), want) {
			t.Errorf("%+v becomes %v", p, rules)
		}
	}
}

func TestBlueprint_RefusesToGuess(t *testing.T) {
	b := &blueprint{stack: &stack{resources: map[string]string{"Members": "sg-1"}}}
	err := yaml.Unmarshal([]byte(`{"Resources": {"Members": {"Type": "AWS::EC2::SecurityGroup", "Properties": {"SecurityGroupIngress": [
		{"IpProtocol": "tcp", "FromPort": 2379, "ToPort": 2379, "CidrIp": {"Fn::ImportValue": "clients"}}]}}}}`), b)
	if _, _, compared := new(Session).compareIngress(t.Context(), b); err != nil || !strings.Contains(fmt.Sprint(compared), "ImportValue") {
		t.Errorf("%v, %v", err, compared)
	}
}

func TestFind_ResolvesANameAsStatusDoes(t *testing.T) {
	d := newDesk(t)
	d.running()
	for _, name := range []string{"prod", groupName} {
		if k, err := d.session.find(d.Context(), name); err != nil || k.name != "prod" {
			t.Errorf("%s: %v", name, err)
		}
	}
	for _, name := range []string{"prod", "legacy"} {
		_, err := autoscaling.NewFromConfig(d.session.aws).CreateAutoScalingGroup(t.Context(), &autoscaling.CreateAutoScalingGroupInput{
			AutoScalingGroupName: &name, MinSize: aws.Int32(0), MaxSize: aws.Int32(0), AvailabilityZones: d.groupNow().AvailabilityZones,
			LaunchTemplate: &astypes.LaunchTemplateSpecification{LaunchTemplateId: d.groupNow().LaunchTemplate.LaunchTemplateId},
		})
		d.must(err)
	}
	d.expect(d.update(set("VolumeSize=30")), "!matches the groups")
	d.expect(d.delete(Deletion{Force: true}), "!matches the groups")
	d.expect(d.session.Create(d.Context(), &Request{Name: "legacy", Release: d.release}), "!the group legacy exists")
	whole := Request{Name: "legacy", IsWhole: true}
	if applied, err := d.session.Apply(d.Context(), &whole); err != nil || !applied.HasNoStack {
		t.Errorf("a file with only a name returns %+v, %v", applied, err)
	}
	_, err := d.session.Apply(d.Context(), &Request{Name: "legacy", IsWhole: true, Set: []string{"VolumeSize=30"}})
	d.expect(err, "!leave only the name and the applications")
}

func TestDelete_NamesTheApplications(t *testing.T) {
	d := newDesk(t)
	d.certificates.Store(&[]issued.Certificate{{User: "shop", NotAfter: time.Now().Add(900 * time.Hour), Issued: time.Now()}})
	d.running()
	d.session.DryRun = true
	d.expect(d.delete(Deletion{Purge: true}), "Stops +serving the applications shop\n")
}

// The local cloud has no load balancer.
func TestBlueprint_KnowsTheRulesOfALoadBalancer(t *testing.T) {
	p := ownTemplate().defaultsFor("prod")
	maps.Copy(p, parameters{paramLoadBalancer: "on", paramClientSecurityGroup: "sg-app"})
	b := &blueprint{stack: &stack{parameters: p, resources: map[string]string{"SecurityGroup": "sg-etcd", "BalancerSecurityGroup": "sg-lb"}}}
	err := yaml.Unmarshal([]byte(ownTemplate().text), b)
	_, rules := b.ingress()
	var got []string
	for _, r := range rules {
		got = append(got, fmt.Sprint(r.source, ">", r.group, ":", r.from))
	}
	want := strings.Fields(`sg-app>sg-etcd:2379 sg-app>sg-etcd:2382 sg-app>sg-etcd:2383 sg-app>sg-lb:2379 sg-app>sg-lb:2383
		sg-etcd>sg-etcd:2379 sg-etcd>sg-etcd:2383 sg-lb>sg-etcd:2379 sg-lb>sg-etcd:2381 sg-lb>sg-etcd:2383`)
	if slices.Sort(got); errors.Join(err, b.err) != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v", got, errors.Join(err, b.err))
	}
}
