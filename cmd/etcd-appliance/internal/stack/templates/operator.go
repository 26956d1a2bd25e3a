package templates

import "cmp"

// OperatorPolicy allows the commands for one cluster, and what CloudFormation does for them with the
// caller's permissions. The hosted zone and the group default to the names that create gives them.
func OperatorPolicy(v Values) string {
	v.HostedZone, v.Group = cmp.Or(v.HostedZone, "etcd-"+v.ClusterName+".internal"), cmp.Or(v.Group, "etcd-cluster-"+v.ClusterName)
	fields := v.fields()
	// The name of a load balancer has at most 32 characters, so CloudFormation shortens the stack's name in it.
	fields["ShortName"] = v.ClusterName[:min(len(v.ClusterName), 5)]
	return render("iam-operator.json", fields)
}
