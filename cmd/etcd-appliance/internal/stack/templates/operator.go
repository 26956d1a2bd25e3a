package templates

import (
	"cmp"
	"strings"
)

// operatorParts are the statements of the operator's policy. Each part fits into a managed policy,
// whatever the names in it. The second part is for the instances, the Recycle Bin and the volumes. A tag decides
// which volumes those are, so only their creation may set the tags of other volumes and snapshots.
var operatorParts = map[string][]string{
	"":  {"iam-operator.json", "iam-operator-volumes.json"},
	"1": {"iam-operator.json"},
	"2": {"iam-operator-volumes.json"},
}

// FitsManagedPolicy reports whether IAM accepts a policy as a managed one. White space does not count.
func FitsManagedPolicy(policy string) bool {
	return len(strings.Join(strings.Fields(policy), "")) <= 6144
}

// OperatorPolicy allows the commands for one cluster, and what CloudFormation does for them with the
// caller's permissions. The hosted zone and the group default to the names that create gives them.
//
// It has no Deny, which would override the policy of the operator's other cluster. A condition on
// what a resource has ends in IfExists, because a creation is checked before the resource exists:
// CreateKey even checks PutKeyPolicy then, on a resource that AWS does not document. Few
// statements have a Sid, because a managed policy has at most 6,144 characters.
func OperatorPolicy(v Values) string {
	v.HostedZone, v.Group = cmp.Or(v.HostedZone, "etcd-"+v.ClusterName+".internal"), cmp.Or(v.Group, "etcd-cluster-"+v.ClusterName)
	fields := v.fields()
	// The name of a load balancer has at most 32 characters, so CloudFormation shortens the stack's name in it.
	fields["ShortName"] = v.ClusterName[:min(len(v.ClusterName), 5)]
	fields["PermissionsBoundary"], fields["AlarmTopic"] = v.PermissionsBoundary, v.AlarmTopic
	// A key's tag and aliases say whose it is, so changing them is restricted like changing the key.
	fields["KeyActions"] = `"kms:*Alias", "kms:PutKeyPolicy", "kms:ScheduleKeyDeletion", "kms:TagResource", "kms:UntagResource", "kms:UpdateKeyDescription"`
	var statements []string
	for _, name := range operatorParts[v.Part] {
		statements = append(statements, strings.TrimSpace(render(name, fields)))
	}
	return render("iam-document.json", map[string]string{"Statements": strings.Join(statements, ",\n")})
}
