package lifecycle

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	astypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/templates"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
)

func TestCreate_NamesEveryObstacleOfNewAccount(t *testing.T) {
	d := newDesk(t)
	account := localcloud.NewAccount
	account.BlockPublicAccess = ec2types.BlockPublicAccessModeBlockIngress
	d.cloud.SetAccount(account)
	err := d.create("RestoreFrom=s3://backups/prdo")
	if causes := cli.Describe(err).Causes; len(causes) != 4 {
		t.Errorf("got %d causes, want 4", len(causes))
	}
	d.expect(err, "!free plan.*--instance-type m7i-flex.large.*"+
		"may run 5 vCPUs in eu-central-1, and runs 0; the cluster needs 6, and 12 while.*L-1216C47A --desired-value 12.*"+
		"Block Public Access.*create-vpc-block-public-access-exclusion --vpc-id vpc-1.*s3://backups/prdo does not exist")
	d.cloud.Do(func(c *awsfake.Cloud) {
		if n := c.CallCount("", "CreateBucket"); n > 0 {
			t.Errorf("%d buckets were created", n)
		}
	})

	account.CPUQuota = 12
	account.BlockPublicAccess = ec2types.BlockPublicAccessModeOff
	d.cloud.SetAccount(account)
	d.expect(d.create("InstanceType=m7i-flex.large"), "Creates +the account's service-linked role.*prod is ready")
	second := Request{Name: "staging", Set: []string{"InstanceType=m7i-flex.large"}, Release: d.release}
	d.expect(d.session.Create(d.Context(), &second), "!and runs 6;.*--desired-value 18")
	d.session.DryRun = true
	second.Force = true
	d.must(d.session.Create(d.Context(), &second))
	if text := d.out.String(); strings.Contains(text, "service-linked") || !strings.Contains(text, "may run 12 vCPUs") {
		t.Errorf("want the role to exist, and the quota as a warning:\n%s", text)
	}
}

func TestCreate_NotesWhatItMayNotRead(t *testing.T) {
	d := newDesk(t)
	d.cloud.SetAccount(localcloud.NewAccount)
	for _, action := range []string{"GetAccountPlanState", "GetServiceQuota", "ListObjectsV2"} {
		d.failing.Store(action, awsfake.Error("AccessDeniedException", "not authorized to perform "+action))
	}
	d.session.DryRun = true
	d.expect(d.create("RestoreFrom=s3://backups/prod"), "Unchecked +whether the account's plan.*Unchecked +the vCPU quota.*Unchecked +whether s3://backups/prod has a backup.*dry run")
}

func TestEgress_UnderBlockPublicAccess(t *testing.T) {
	internet, nat := ec2types.Route{GatewayId: aws.String("igw-1")}, ec2types.Route{NatGatewayId: aws.String("nat-1")}
	for _, c := range []struct {
		route ec2types.Route
		mode  ec2types.BlockPublicAccessMode
		want  egress
	}{
		{internet, "off", public},
		{internet, "block-ingress", blocked},
		{internet, "block-bidirectional", blocked},
		{nat, "block-ingress", private},
		{nat, "block-bidirectional", blocked},
		{ec2types.Route{TransitGatewayId: aws.String("tgw-1")}, "block-bidirectional", private},
	} {
		c.route.DestinationCidrBlock = aws.String("0.0.0.0/0")
		subnet := ec2types.Subnet{
			SubnetId: aws.String("subnet-a"), MapPublicIpOnLaunch: aws.Bool(true),
			BlockPublicAccessStates: &ec2types.BlockPublicAccessStates{InternetGatewayBlockMode: c.mode},
		}
		table := ec2types.RouteTable{Associations: []ec2types.RouteTableAssociation{{Main: aws.Bool(true)}}, Routes: []ec2types.Route{c.route}}
		n := network{subnets: []ec2types.Subnet{subnet}, routes: []ec2types.RouteTable{table}}
		if got := n.egressOf(&subnet); got != c.want {
			t.Errorf("%s with %+v: egress = %d, want %d", c.mode, c.route, got, c.want)
		}
	}
}

func TestFailure_NamesTheKeyOfACanceledLaunch(t *testing.T) {
	const ended = "Instance became unhealthy while waiting for instance to be in InService state. Termination Reason: Client.InvalidKMSKey.InvalidState"
	for message, want := range map[string]bool{ended: true, "Instance failed to complete user's Lifecycle Action": false} {
		activity := astypes.Activity{StatusCode: astypes.ScalingActivityStatusCodeCancelled, StatusMessage: &message} //nolint:misspell // the SDK's name
		if got := isRefused(&activity); got != want {
			t.Errorf("isRefused(%q) = %t, want %t", message, got, want)
		}
	}
	p := progress{stack: &stack{name: "prod"}, seen: []event{{who: autoScaling, what: ended, isFault: true}}}
	if hint := cli.HintOf(p.failure("")); !strings.Contains(hint, "allow AWSServiceRoleForAutoScaling") {
		t.Errorf("hint = %q, want one about the key", hint)
	}
}

func TestFlags_TakeAnAddressAsMailProgramsCopyIt(t *testing.T) {
	tmpl, err := parseTemplate(templates.CloudFormation())
	if err != nil {
		t.Fatal(err)
	}
	for typed, want := range map[string]string{"Ana <ana@example.org>": "ana@example.org", " ana@example.org": "ana@example.org", "ana@example.org, ben@example.org": ""} {
		var r Request
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		r.AddCreateFlags(flags)
		if err := flags.Parse([]string{"--email", typed}); err != nil {
			t.Fatal(err)
		}
		if p, err := r.WithParameters(flags).asked(tmpl, nil); p["AlarmEmail"] != want || (err == nil) != (want != "") {
			t.Errorf("%q gives %q and %v, want %q", typed, p["AlarmEmail"], err, want)
		}
	}
}
