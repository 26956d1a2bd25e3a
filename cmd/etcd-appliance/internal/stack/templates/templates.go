// Package templates renders the files that install the daemon: templates for CloudFormation and senza, an IAM policy, systemd units and
// user data for cloud-init. Their text is in the directory text. The policy, the units and the install script exist once, and are
// embedded in the other templates.
package templates

import (
	"cmp"
	"embed"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

//go:embed text
var files embed.FS

// Values fill in the templates that have no parameters of their own.
type Values struct {
	ClusterName string
	// HostedZone is a name in lower case without the final dot, as in the condition keys of Route53.
	HostedZone   string
	HostedZoneID string // empty: the daemon looks the zone up by its name
	Bucket       string // empty: the claim is in the hosted zone
	ArchiveURL   string // s3://bucket/prefix; empty: no archive
	RestoreFrom  string // the setting of the daemon
	Join         string // the setting of the daemon
	Group        string // the auto-scaling group
	Partition    string // of AWS: aws, aws-cn, aws-us-gov
	Region       string
	Account      string
	// ActiveRegions and PeerSecurityGroup are for a cluster in several regions, whose ingress rules name the addresses of the peers.
	ActiveRegions, PeerSecurityGroup string

	// groupRegion is how a template whose regions are a parameter names those of the cluster's groups.
	groupRegion string

	// ReplaceUnhealthyAfter is the setting of the daemon, which needs a permission unless it is [Off].
	// Empty means the daemon's default.
	ReplaceUnhealthyAfter string

	AuthorityKey string // KMS key that signs the cluster's certificates; empty: no TLS
	Role         string // ARN of the instances' role, which may use that key
	RoleID       string // unique ID of that role; empty: any role with its ARN may sign
	Operator     string // ARN of a role whose users may use it too; empty: none

	Authentication string // a new cluster gets it, unless this is [Off]

	// PermissionsBoundary and AlarmTopic are the stack's parameters, for the operator's policy.
	PermissionsBoundary, AlarmTopic string
	Part                            string // 1 or 2 selects a part of the operator's policy; empty: the whole policy

	CertificatePort string // where applications get certificates; empty: nowhere

	LogGroup      string // empty: nothing goes to CloudWatch
	SignalStack   string // that waits for the cluster; empty: none
	StatusAddress string // empty: loopback
	Settings      string // more lines of the environment file
	Login         bool   // the instances accept sessions of Session Manager

	EtcdVersion     string
	EtcdVersionPrev string
	Source          string // URL (https:// or s3://) of a release archive, or a container image
	SHA256          string // of the archive
	SourceObject    string // ARN of the archive, if the instances need a permission to read it
	SourceInS3      string // bucket and key of the source, for the same permission
	Release         Release
	DataDevice      string // block device for the data; empty: the root file system
}

// Off is the value that turns ReplaceUnhealthyAfter or Authentication off.
const Off = "off"

// statusForMembers lets recover and restore ask the other daemons which of them has the newest data.
// The security group admits only members and Prometheus.
const statusForMembers = "0.0.0.0:2381"

// Release is the archive that a stack installs by default. Both values may be empty.
type Release struct{ URL, SHA256 string }

// fields are the values that a text names.
func (v Values) fields() map[string]string {
	findZone := "yes"
	if v.HostedZoneID != "" {
		findZone = ""
	}
	archiveBucket, archivePrefix := archive.SplitURL(v.ArchiveURL)
	restoreBucket, restorePrefix := archive.SplitURL(v.RestoreFrom) // empty for "none"
	return map[string]string{
		"RestoreBucket": restoreBucket, "RestorePrefix": restorePrefix,
		"LogGroup": v.LogGroup, "SignalStack": v.SignalStack, "SourceInS3": v.SourceInS3,
		"ArchiveBucket": archiveBucket, "ArchivePrefix": archivePrefix,
		"ClusterName": v.ClusterName, "HostedZone": v.HostedZone, "HostedZoneID": v.HostedZoneID, "Zone": cmp.Or(v.HostedZoneID, "*"), "FindZone": findZone,
		"Bucket": v.Bucket, "Group": v.Group, "Partition": v.Partition, "Region": v.Region, "Account": v.Account,
		"Role": v.Role, "RoleID": v.RoleID, "Operator": v.Operator, "PeerSecurityGroup": v.PeerSecurityGroup,
		"Source": v.Source, "SHA256": v.SHA256, "SourceObject": v.SourceObject, "DataDevice": v.DataDevice, "Release": render("release.sh", nil),
	}
}

// CloudFormation is a template with parameters of its own.
func CloudFormation() string { return CloudFormationOf(Release{}) }

// CloudFormationOf is the same template with defaults for the parameters that name a release.
func CloudFormationOf(r Release) string {
	v := Values{
		Release:     r,
		ClusterName: "${StackVersion}", HostedZone: "${HostedZone}", HostedZoneID: "${Zone}", Group: "etcd-cluster-${StackVersion}",
		Partition: "${AWS::Partition}", Region: "${AWS::Region}", Account: "${AWS::AccountId}",
		EtcdVersion: "${EtcdVersion}", EtcdVersionPrev: "${EtcdVersionPrev}", Source: "${Source}", SHA256: "${SourceSha256}", DataDevice: "/dev/sdf",
		ActiveRegions: "${ActiveRegions}", PeerSecurityGroup: "${PeerSecurityGroup}", SourceObject: "${SourceObjectArn}",
		ReplaceUnhealthyAfter: "${ReplaceUnhealthyAfter}", ArchiveURL: "s3://${ArchiveBucket}/${StackVersion}",
		AuthorityKey: "${AuthorityKey}", Role: "${Role.Arn}", RoleID: "${Role.RoleId}", Operator: "${OperatorRole}", CertificatePort: "${CertificatePort}",
		RestoreFrom: "s3://${RestoreBucket}/${RestoreFolder}",
		LogGroup:    "/etcd-appliance/${StackVersion}", SignalStack: "${AWS::StackName}", Login: true, SourceInS3: sourceVariable,
		StatusAddress: statusForMembers, Settings: "${Access}${Ports}${Recovery}${MoreSettings}", Join: "${Join}",
		groupRegion: "${GroupRegion}",
	}
	policies := map[string]string{"Policy": substituted(v.policy(onlyIf)), "Restored": substituted(v.restored())}
	v.RestoreFrom, v.LogGroup, v.SignalStack = "${RestoreFrom}", "${LogGroup}", "${SignalStack}"
	return renderStack("cloudformation.yaml", v, policies)
}

// onlyIf returns statements that CloudFormation omits if the condition is false.
func onlyIf(condition, statements string) string {
	return strings.NewReplacer("\n{\n", "\n"+`{"Fn::If": ["`+condition+`", {`+"\n", "\n}", "\n"+`}, {"Ref": "AWS::NoValue"}]}`).Replace("\n" + statements)[1:]
}

// object returns the ARN of an archive in S3. CloudFormation replaces the partition by its own.
func (r Release) object() string {
	if object, ok := strings.CutPrefix(r.URL, "s3://"); ok {
		return "arn:aws:s3:::" + object
	}
	return ""
}

// Senza is a definition file of https://github.com/zalando-stups/senza, which makes a CloudFormation template of it. The zone is
// known by its name only, as it was to the daemon's predecessor.
func Senza() string {
	const cluster = "{{SenzaInfo.StackVersion}}"
	v := Values{
		ClusterName: cluster, HostedZone: "{{Arguments.HostedZone}}", Group: "etcd-cluster-" + cluster,
		Partition: "${AWS::Partition}", Region: "${AWS::Region}", Account: "${AWS::AccountId}", ArchiveURL: "s3://${Bucket}/" + cluster,
		Role: "${EtcdRole.Arn}", RoleID: "${EtcdRole.RoleId}", StatusAddress: statusForMembers,
	}
	policy := v.policy(func(condition, statements string) string {
		if condition == "ReplaceUnhealthy" { // the only one that depends on an argument
			return onlyIf(condition, statements)
		}
		return statements
	})
	return renderStack("senza.yaml", v, map[string]string{"Policy": substituted(policy)})
}

// renderStack puts the policies of the role and the user data into a template of AWS resources.
func renderStack(name string, v Values, policies map[string]string) string {
	instance := v
	instance.ArchiveURL = "${Archive}" // empty if the archive is off
	architecture, instanceType := "x86_64", "m6i.large"
	if strings.Contains(path.Base(v.Release.URL), "arm64") {
		architecture, instanceType = "arm64", "m6g.large"
	}
	fields := map[string]string{
		"Alarms": stackAlarms.render(), "Dashboard": render("dashboard.json", v.fields()), "Architecture": architecture, "InstanceType": instanceType,
		"Bucket": substituted(render("bucket.json", v.fields())), "BucketPolicy": substituted(render("bucket-policy.json", v.fields())),
		"KeyPolicy": substituted(KeyPolicy(v)), "UserData": CloudInit(instance), "StatusAddress": v.StatusAddress,
		"ReleaseURL": v.Release.URL, "ReleaseSHA256": v.Release.SHA256, "ReleaseObject": v.Release.object(),
	}
	maps.Copy(fields, policies)
	return render(name, fields)
}

// parameter matches the strings of a policy in which CloudFormation must substitute something.
var parameter = regexp.MustCompile(`"[^"]*\$\{[^"]*"`)

// These define Zone and ArchiveBucket for Fn::Sub: what the stack creates, or what exists.
const (
	zoneVariable   = `{"Zone": {"Fn::If": ["MakeZone", {"Ref": "Zone"}, {"Ref": "HostedZoneId"}]}}`
	bucketVariable = `{"ArchiveBucket": {"Fn::If": ["MakeBucket", {"Ref": "Bucket"}, {"Ref": "ArchiveBucket"}]}}`
)

// regionVariable defines GroupRegion. A group of the same name in another region is another
// cluster, unless this one spans regions.
const regionVariable = `{"GroupRegion": {"Fn::If": ["SpansRegions", "*", {"Ref": "AWS::Region"}]}}`

// sourceObject is the parameter SourceObjectArn with the partition of the stack, because a default cannot name it. The three colons make the list long enough
// for Fn::Select also if the parameter is empty.
const sourceObject = `{"Fn::Sub": ["arn:${AWS::Partition}:s3:::${Object}", {"Object": ` +
	`{"Fn::Select": [1, {"Fn::Split": [":::", {"Fn::Sub": "${SourceObjectArn}:::"}]}]}}]}`

// sourceVariable is the parameter Source without s3://, so that the permission follows a new release.
const sourceVariable = "${SourceInS3}"

// restoreVariables defines the parts of the parameter RestoreFrom that a text names. The slashes make the list long
// enough for Fn::Select also if it is no URL.
func restoreVariables(text string) (list []string) {
	for i, name := range []string{"RestoreBucket", "RestoreFolder"} {
		if strings.Contains(text, "${"+name+"}") {
			list = append(list, fmt.Sprintf(`%q: {"Fn::Select": [%d, {"Fn::Split": ["/", {"Fn::Sub": "${RestoreFrom}///"}]}]}`, name, i+2))
		}
	}
	return list
}

// operator is an item of a list that is omitted if the parameter is empty.
const operator = `{"Fn::If": ["HasOperator", {"Ref": "OperatorRole"}, {"Ref": "AWS::NoValue"}]}`

// substituted returns a policy in which CloudFormation substitutes the variables in ${}. JSON is valid YAML.
func substituted(policy string) string {
	return parameter.ReplaceAllStringFunc(policy, func(text string) string {
		if strings.Contains(text, sourceVariable) {
			return `{"Fn::Sub": [` + text + `, {"SourceInS3": {"Fn::Select": [1, {"Fn::Split": ["://", {"Fn::Sub": "${Source}://"}]}]}}]}`
		}
		if strings.Contains(text, "${Zone}") {
			return `{"Fn::Sub": [` + text + `, ` + zoneVariable + `]}`
		}
		if strings.Contains(text, "${GroupRegion}") {
			return `{"Fn::Sub": [` + text + `, ` + regionVariable + `]}`
		}
		if text == `"${OperatorRole}"` {
			return operator
		}
		if text == `"${SourceObjectArn}"` {
			return sourceObject
		}
		if strings.Contains(text, "${ArchiveBucket}") {
			return `{"Fn::Sub": [` + text + `, ` + bucketVariable + `]}`
		}
		if variables := restoreVariables(text); len(variables) > 0 {
			return `{"Fn::Sub": [` + text + `, {` + strings.Join(variables, ", ") + `}]}`
		}
		text = strings.ReplaceAll(text, "${PeerSecurityGroup}", "${SecurityGroup}")
		return `{"Fn::Sub": ` + text + `}`
	})
}

// IAMPolicy allows the calls that the daemon makes, and no others.
func IAMPolicy(v Values) string {
	return v.policy(func(_, statements string) string { return statements })
}

// policy calls when for the statements that only some clusters need, with the condition of the stack that needs them.
func (v Values) policy(when func(condition, statements string) string) string {
	fields := v.fields()
	fields["ReadRelease"] = when("ReadObject", render("iam-release.json", fields))
	fields["Roll"] = v.inEveryRegion("iam-roll.json")
	// Only AWS can set the tag in this condition. StringLike keeps a wildcard in the group's name.
	fields["Reboot"] = v.inEveryRegion("iam-reboot.json")
	fields["Replace"] = ""
	if v.ReplaceUnhealthyAfter != Off {
		fields["Replace"] = when("ReplaceUnhealthy", v.replace())
	}
	fields["Peers"] = when("SpansRegions", v.peers())
	fields["Archive"] = when("HasArchive", v.archive())
	fields["Alarm"] = when("Monitor", render("iam-alarm.json", fields))
	fields["Restore"] = when("ReadsSource", v.restore())
	fields["ReadSource"], fields["Logs"] = when("SourceInS3", render("iam-source.json", fields)), when("Monitor", render("iam-logs.json", fields))
	if fields["Signal"], fields["Login"] = when("Wait", render("iam-signal.json", fields)), ""; v.Login {
		fields["Login"] = when("Login", render("iam-login.json", nil))
	}
	text := render("iam-policy.json", fields)
	return strings.Replace(text, "},\n  ]", "}\n  ]", 1) // each statement there ends with a comma, and JSON has none after the last
}

// KeyPolicy is the policy of a key that signs the certificates of a cluster. Anyone who may sign can become every user of etcd, also root. So it names the
// signers, and does not leave them to IAM policies, where broad permissions would include them. It names them in a condition, because KMS rejects a principal
// that IAM has just created and does not know everywhere yet: a stack creates role and key within seconds.
func KeyPolicy(v Values) string {
	fields := v.fields()
	fields["Guard"] = RoleGuard(v.Role, v.RoleID)
	return render("key-policy.json", fields)
}

// RoleGuard is the statement of a key policy that binds the ARN of a role to its unique ID. The key
// outlives the role, and anyone who may create roles can reuse its name.
func RoleGuard(arn, id string) string {
	return render("key-guard.json", map[string]string{"Role": arn, "RoleID": id})
}

// peers are the statements of a policy by which daemons let in peers of other regions.
func (v Values) peers() string { return render("iam-peers.json", v.fields()) }

// archive are the statements of a policy by which the leader writes the archive, and new instances read it.
func (v Values) archive() string { return render("iam-archive.json", v.fields()) }

// restore are the statements of a policy by which a new group reads the archive of another.
func (v Values) restore() string { return render("iam-restore.json", v.fields()) }

// restored is the statement that ends the access of [Values.restore]. Without it, anyone who controls
// a staging cluster could read all later writes of its original. A tag of the role exempts the
// cluster's own archive, because a template cannot compare the name of a bucket that it creates.
func (v Values) restored() string { return render("iam-restored.json", v.fields()) }

// replace is the statement of a policy by which the leader has an instance replaced.
func (v Values) replace() string { return v.inEveryRegion("iam-replace.json") }

// inEveryRegion renders a statement about the groups of the cluster, of which each of its regions has one.
func (v Values) inEveryRegion(statement string) string {
	switch {
	case v.groupRegion != "":
		v.Region = v.groupRegion
	case v.PeerSecurityGroup != "" || v.ActiveRegions != "":
		v.Region = "*"
	}
	return render(statement, v.fields())
}

// Unit is the systemd unit: of the daemon itself, or of its container when the source is an image.
func Unit(v Values) string {
	if v.Source != "" && !v.Archive() {
		return render("etcd-appliance-container.service", v.fields())
	}
	return render("etcd-appliance.service", v.fields())
}

// CloudInit is user data that installs the source and starts it.
func CloudInit(v Values) string {
	data := map[string]string{
		"EnvironmentFile": strings.Join(v.environment(), "\n"),
		"Unit":            render("etcd-appliance.service", v.fields()),
		"ContainerUnit":   render("etcd-appliance-container.service", v.fields()),
		"Install":         render("install.sh", v.fields()),
	}
	// A parameter can become an archive too. That contains its unit, for which a stack has no room.
	if v.Archive() {
		data["ContainerUnit"] = ""
	} else {
		data["Unit"] = ""
	}
	return withoutComments(render("cloud-init.yaml", data))
}

// withoutComments makes room in user data, of which EC2 accepts 16,384 bytes. It keeps #! and
// #cloud-config.
func withoutComments(text string) string {
	return regexp.MustCompile(`(?m)^ *#( .*)?\n`).ReplaceAllString(text, "")
}

// Archive reports whether the source is a release archive, not a container image.
func (v Values) Archive() bool {
	return strings.HasPrefix(v.Source, "https://") || strings.HasPrefix(v.Source, "s3://")
}

// environment returns the lines of the environment file. A variable without a value counts as not set.
func (v Values) environment() []string {
	lines := []string{
		"ETCD_APPLIANCE_CLUSTER_NAME=" + v.ClusterName,
		"ETCD_APPLIANCE_HOSTED_ZONE=" + cmp.Or(v.HostedZoneID, v.HostedZone),
		"ETCD_APPLIANCE_BUCKET=" + v.Bucket,
		"ETCD_APPLIANCE_ARCHIVE=" + v.ArchiveURL,
		"ETCD_APPLIANCE_RESTORE_FROM=" + v.RestoreFrom,
		"ETCD_APPLIANCE_JOIN=" + v.Join,
		"ETCD_APPLIANCE_AUTHORITY_KEY=" + v.AuthorityKey,
		"ETCD_APPLIANCE_CERTIFICATE_PORT=" + v.CertificatePort,
		"ETCD_APPLIANCE_DNS_TTL=10s",
		"ETCD_APPLIANCE_ETCD_VERSION=" + v.EtcdVersion,
		"ETCD_APPLIANCE_ETCD_VERSION_PREV=" + v.EtcdVersionPrev,
		"ETCD_APPLIANCE_ACTIVE_REGIONS=" + v.ActiveRegions,
		"ETCD_APPLIANCE_PEER_SECURITY_GROUP=" + v.PeerSecurityGroup,
		"ETCD_APPLIANCE_REPLACE_UNHEALTHY_AFTER=" + v.ReplaceUnhealthyAfter,
		"ETCD_APPLIANCE_LOG_GROUP=" + v.LogGroup,
		"ETCD_APPLIANCE_SIGNAL_STACK=" + v.SignalStack,
		"ETCD_APPLIANCE_STATUS_ADDRESS=" + v.StatusAddress,
	}
	if v.Authentication == Off { // the default adds no line, because other user data replaces every instance
		lines = append(lines, "ETCD_APPLIANCE_AUTHENTICATION=false")
	}
	return append(lines, v.Settings) // the last value of a variable counts
}

// The placeholders of a text, which stand in <% %> since senza's stand in {{ }} and the shell knows [[ ]]. Not text/template: it calls
// methods by their names, so that the linker would have to keep every method of the AWS SDK.
var (
	value     = regexp.MustCompile(`<% (\w+) %>`)
	condition = regexp.MustCompile(`^<% if (\w+) %>\n$`)
)

// render fills in a file. The lines from <% if Name %> to <% end %> are left out when the value is empty. The lines of a value are
// indented like the line on which it is put.
func render(name string, fields map[string]string) string {
	text, err := files.ReadFile("text/" + name)
	if err != nil {
		panic(err) // it is in the binary
	}
	field := func(field string) string {
		text, ok := fields[field]
		if !ok {
			panic(name + " names an unknown value, " + field)
		}
		return text
	}
	var out strings.Builder
	var shown []bool // of each condition around the line
	for line := range strings.Lines(string(text)) {
		if m := condition.FindStringSubmatch(line); m != nil {
			shown = append(shown, field(m[1]) != "")
			continue
		}
		if line == "<% end %>\n" {
			shown = shown[:len(shown)-1]
			continue
		}
		if slices.Contains(shown, false) {
			continue
		}
		margin := line[:len(line)-len(strings.TrimLeft(line, " "))]
		out.WriteString(value.ReplaceAllStringFunc(line, func(tag string) string {
			return indent(margin, field(value.FindStringSubmatch(tag)[1]))
		}))
	}
	return out.String()
}

// indent moves all lines of a text but the first.
func indent(margin, text string) string {
	lines := strings.Split(strings.TrimSuffix(text, "\n"), "\n")
	for i, line := range lines {
		if i > 0 && line != "" {
			lines[i] = margin + line
		}
	}
	return strings.Join(lines, "\n")
}
