package templates

import (
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/iamtest"
)

// The life test and TestLaptop evaluate the requests that the policy must allow.
func TestOperatorPolicy_DeniesOtherClusters(t *testing.T) {
	t.Parallel()
	const in = ":eu-central-1:123456789012:"
	policy := OperatorPolicy(Values{ClusterName: "prod", Partition: "aws", Region: "eu-central-1", Account: "123456789012"})
	others := []request{
		{Action: "cloudformation:DeleteStack", Resource: "arn:aws:cloudformation" + in + "stack/prod-2/1"},
		{Action: "autoscaling:UpdateAutoScalingGroup", Resource: "arn:aws:autoscaling" + in + "autoScalingGroup:1:autoScalingGroupName/etcd-cluster-shop"},
		{Action: "s3:GetObject", Resource: "arn:aws:s3:::shop-bucket-1/shop/snapshot/1"},
		{Action: "s3:PutObject", Resource: "arn:aws:s3:::etcd-appliance-123456789012-eu-central-1/shop/1.tar.gz"},
		{Action: "iam:PassRole", Resource: "arn:aws:iam::123456789012:role/admin"},
		{Action: "ssm:SendCommand", Resource: "arn:aws:ec2" + in + "instance/i-0a", Context: map[string]any{"ssm:ResourceTag/aws:autoscaling:groupName": "web"}},
		{Action: "route53:ChangeResourceRecordSets", Resource: "arn:aws:route53:::hostedzone/Z1", Context: map[string]any{
			"route53:ChangeResourceRecordSetsNormalizedRecordNames": []string{"www.example.org"},
		}},
	}
	iamtest.Allows(t, "the operator", policy, []request{
		{Action: "ssm:SendCommand", Resource: "arn:aws:ssm" + in + "document/AWS-RunShellScript"},
		{Action: "ssm:SendCommand", Resource: "arn:aws:ec2" + in + "instance/i-0a", Context: map[string]any{"ssm:ResourceTag/aws:autoscaling:groupName": "etcd-cluster-prod"}},
		{Action: "ssm:GetCommandInvocation", Resource: "*"},
	})
	for i, decision := range iamtest.Evaluate(t, policy, others) {
		if decision == "Allowed" {
			t.Errorf("%+v is allowed", others[i])
		}
	}
}

func TestOperatorPolicy_FitsIntoAManagedPolicy(t *testing.T) {
	name := strings.Repeat("x", 40)
	policy := OperatorPolicy(Values{ClusterName: name, ArchiveURL: "s3://" + name + "/" + name, Partition: "aws-us-gov", Region: "ap-southeast-1", Account: "123456789012"})
	if n := len(strings.Join(strings.Fields(policy), "")); n > 6144 {
		t.Errorf("it has %d characters without white space, and IAM accepts 6,144", n)
	}
}
