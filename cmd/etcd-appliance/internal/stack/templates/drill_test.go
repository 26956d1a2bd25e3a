package templates

import (
	"testing"

	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/iamtest"
)

func TestDrillHost_PassesCfnLint(t *testing.T) {
	t.Parallel()
	if code, out := run(t, "", tool(t, "cfn-lint", fromPyPI), write(t, "drill-host.yaml", DrillHost())); code != 0 {
		t.Errorf("cfn-lint exits with %d:\n%s", code, out)
	}
}

func TestDrillHost_MayHarmOnlyItsCluster(t *testing.T) {
	t.Parallel()
	v := fullValues
	v.RestoreFrom, v.SourceInS3 = v.ArchiveURL, "releases/0a.tar.gz"
	requests := func(cluster string) []request {
		group := "arn:aws:autoscaling:eu-central-1:123456789012:autoScalingGroup:1b2c:autoScalingGroupName/etcd-cluster-" + cluster
		return []request{
			{Action: "autoscaling:StartInstanceRefresh", Resource: group},
			{Action: "autoscaling:TerminateInstanceInAutoScalingGroup", Resource: group},
			{Action: "s3:GetObject", Resource: "arn:aws:s3:::my-backups/" + cluster + "/events/1"},
			{
				Action: "ec2:TerminateInstances", Resource: "arn:aws:ec2:eu-central-1:123456789012:instance/i-0a",
				Context: map[string]any{"ec2:ResourceTag/aws:autoscaling:groupName": "etcd-cluster-" + cluster},
			},
		}
	}
	all := append(requests(v.ClusterName), requests("other")...)
	for i, answer := range iamtest.Evaluate(t, v.drillPolicy(func(_, statements string) string { return statements }), all) {
		if want := i < len(all)/2; (answer == "Allowed") != want {
			t.Errorf("%+v: %s, want allowed: %t", all[i], answer, want)
		}
	}
}
