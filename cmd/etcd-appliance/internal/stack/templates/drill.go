package templates

import "strings"

// DrillHost is a stack with one instance that may drill one cluster.
func DrillHost() string {
	v := Values{
		Partition: "${AWS::Partition}", Region: "${AWS::Region}", Account: "${AWS::AccountId}", Group: "etcd-cluster-${ClusterName}",
		LogGroup: "/etcd-appliance/${ClusterName}", RestoreFrom: "s3://${RestoreBucket}/${RestoreFolder}", SourceInS3: sourceVariable,
	}
	policy := strings.ReplaceAll(substituted(v.drillPolicy(onlyIf)), "${RestoreFrom}", "${Archive}")
	return render("drill-host.yaml", map[string]string{"Policy": policy, "Release": render("release.sh", nil)})
}

// drillPolicy reads the archive as a cluster does that is restored from it.
func (v Values) drillPolicy(when func(condition, statements string) string) string {
	fields := v.fields()
	fields["Restore"], fields["Logs"], fields["Login"] = v.restore(), render("iam-logs.json", fields), render("iam-login.json", nil)
	fields["ReadSource"] = when("SourceInS3", render("iam-source.json", fields))
	return render("iam-drill.json", fields)
}
