package templates

import "strings"

// Terraform returns the files of a module that creates the same as the stack of CloudFormation, by name.
func Terraform() map[string]string {
	v := Values{
		ClusterName: "${var.cluster_name}", HostedZone: "${var.hosted_zone}", HostedZoneID: "${local.hosted_zone_id}", Group: "${local.name}",
		Partition: "${local.partition}", Region: "${local.region}", Account: "${local.account}", Role: "${aws_iam_role.instance.arn}",
		RoleID:      "${aws_iam_role.instance.unique_id}",
		EtcdVersion: "${var.etcd_version}", Source: "${var.release}", SHA256: "${var.release_sha256}", DataDevice: "/dev/sdf", AuthorityKey: "${local.authority_key}",
		CertificatePort: `${local.gives_certificates ? "2382" : ""}`,
		Operator:        "${coalesce(var.operator_role, aws_iam_role.instance.arn)}", // if it is empty, only the instances

		ReplaceUnhealthyAfter: Off,
		groupRegion:           "${local.group_region}",
	}
	v.ActiveRegions = `${join(",", var.active_regions)}`
	policy := IAMPolicy(v) // without the statements that only some clusters need
	v.PeerSecurityGroup = "${local.peer_security_group}"
	v.ReplaceUnhealthyAfter, v.ArchiveURL = "${var.replace_unhealthy_after}", "${local.archive}"
	v.RestoreFrom, v.Join = "${var.restore_from}", "${var.join}"
	v.LogGroup, v.SignalStack, v.SourceInS3 = "${local.log_group}", "${local.signal_stack}", "${local.release_in_s3}"
	v.StatusAddress, v.Settings = statusForMembers, "${indent(6, local.access)}${indent(6, local.ports)}${indent(6, local.recovery)}${indent(6, local.settings)}"
	userData := CloudInit(v)
	v.RestoreFrom = "s3://${local.restore_parts[2]}/${local.restore_parts[3]}"
	v.ArchiveURL = "s3://${local.archive_bucket}/${var.cluster_name}"
	files := map[string]string{"main.tf": render("terraform/main.tf", map[string]string{
		"Policy": hcl(policy), "Replace": hcl(v.replace()), "Peers": hcl(v.peers()), "Archive": hcl(v.archive()), "KeyPolicy": hcl(KeyPolicy(v)),
		"BucketPolicy": strings.ReplaceAll(hcl(render("bucket-policy.json", v.fields())), "${Bucket}", "${local.archive_bucket}"), "UserData": userData,
		"Restore": hcl(v.restore()), "Restored": hcl(v.restored()), "Balancer": render("terraform/balancer.tf", nil),
		"Alarm": hcl(render("iam-alarm.json", v.fields())), "Logs": hcl(render("iam-logs.json", v.fields())), "Signal": hcl(render("iam-signal.json", v.fields())),
		"Login": hcl(render("iam-login.json", nil)), "ReadSource": hcl(render("iam-source.json", v.fields())),
		"Monitoring": render("terraform/monitoring.tf", map[string]string{"Alarms": moduleAlarms.render(), "Dashboard": render("dashboard.json", v.fields())}),
	})}
	for _, name := range []string{"variables.tf", "outputs.tf", "README.md"} {
		files[name] = render("terraform/"+name, nil)
	}
	return files
}

// hcl formats JSON, which is a valid expression of Terraform, like terraform fmt.
func hcl(json string) string {
	return strings.NewReplacer(`": `, `" : `, `{"`, `{ "`, `"}}`, `" } }`, `"}`, `" }`).Replace(json)
}

// TerraformModule returns the module as one file.
func TerraformModule() string {
	files := Terraform()
	return files["main.tf"] + "\n" + files["variables.tf"] + "\n" + files["outputs.tf"]
}
