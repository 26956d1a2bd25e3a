package templates

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// terraform runs the module with Terraform or OpenTofu, and the AWS provider.
type terraform struct {
	program, dir string
	env          []string
	resources    map[string]map[string]any // attributes by type, after apply
	plan         string                    // as apply has printed it
}

func terraformOrTofu(t *testing.T) string {
	t.Helper()
	if _, err := exec.LookPath("terraform"); err == nil {
		return tool(t, "terraform", "https://developer.hashicorp.com")
	}
	return tool(t, "tofu", "https://opentofu.org")
}

// newTerraform returns a configuration that uses the module with these variables in moto. It skips
// the test unless the AWS provider is installed: it has 700 MB, which a test must not download.
func newTerraform(t *testing.T, url string, variables map[string]any) *terraform {
	t.Helper()
	program := terraformOrTofu(t)
	if !strings.Contains(os.Getenv("TF_CLI_ARGS_init"), "-plugin-dir") {
		t.Skip("SKIPPED: TF_CLI_ARGS_init names no -plugin-dir with the AWS provider, so the module is NOT CHECKED")
	}
	tf := &terraform{program: program, dir: t.TempDir(), env: append(os.Environ(), "AWS_ENDPOINT_URL="+url, "AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test",
		"AWS_CONFIG_FILE=/dev/null", "AWS_SHARED_CREDENTIALS_FILE=/dev/null", "AWS_EC2_METADATA_DISABLED=true", "CHECKPOINT_DISABLE=1", "TF_IN_AUTOMATION=1")}
	module := map[string]any{"source": "./etcd"}
	for name, value := range variables {
		module[name] = value
	}
	root := map[string]any{
		// Version 6 reads the tags of a bucket from a host whose name begins with the ID of the account, which moto on loopback does not have.
		"terraform": map[string]any{"required_providers": map[string]any{"aws": map[string]any{"source": "hashicorp/aws", "version": "< 6"}}},
		"provider":  map[string]any{"aws": map[string]any{"region": "eu-central-1", "s3_use_path_style": true}},
		"module":    map[string]any{"etcd": module},
		"output":    map[string]any{"etcd": map[string]any{"value": "${module.etcd}"}},
	}
	text, err := json.Marshal(root)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{"main.tf.json": string(text)}
	for name, text := range Terraform() {
		// moto does not take the size of the root volume from the image, as EC2 does.
		files["etcd/"+name] = strings.Replace(text, "root_device_name\n    ebs {", "root_device_name\n    ebs {\nvolume_size = 8", 1)
	}
	for name, text := range files {
		path := filepath.Join(tf.dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if code, out := tf.run(t, "init", "-input=false"); code != 0 {
		t.Fatalf("%s init exits with %d:\n%s", program, code, out)
	}
	return tf
}

func (tf *terraform) run(t *testing.T, args ...string) (code int, output string) {
	t.Helper()
	cmd := exec.Command(tf.program, append(args, "-no-color")...)
	cmd.Dir, cmd.Env = tf.dir, tf.env
	out, err := cmd.CombinedOutput()
	if err != nil && cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), string(out)
}

// apply creates the resources, and returns the outputs.
func (tf *terraform) apply(t *testing.T) map[string]string {
	t.Helper()
	var code int
	if code, tf.plan = tf.run(t, "apply", "-input=false", "-auto-approve"); code != 0 {
		t.Fatalf("terraform apply exits with %d:\n%s", code, tf.plan)
	}
	text, err := os.ReadFile(filepath.Join(tf.dir, "terraform.tfstate"))
	if err != nil {
		t.Fatal(err)
	}
	var state struct {
		Outputs struct {
			Etcd struct{ Value map[string]string }
		}
		Resources []struct {
			Type      string
			Instances []struct{ Attributes map[string]any }
		}
	}
	if err := json.Unmarshal(text, &state); err != nil {
		t.Fatal(err)
	}
	tf.resources = map[string]map[string]any{}
	for _, r := range state.Resources {
		if len(r.Instances) > 0 {
			tf.resources[r.Type] = r.Instances[0].Attributes
		}
	}
	return state.Outputs.Etcd.Value
}

// variablesOf returns the variables of the module for the parameters of the stack.
func variablesOf(t *testing.T, parameters map[string]string) map[string]any {
	t.Helper()
	names := map[string]string{
		"StackVersion": "cluster_name", "HostedZone": "hosted_zone", "HostedZoneId": "hosted_zone_id", "EtcdVersion": "etcd_version", "ReplaceUnhealthyAfter": "replace_unhealthy_after",
		"Source": "release", "SourceSha256": "release_sha256", "SourceObjectArn": "release_object_arn", "VpcId": "vpc_id", "InstanceCount": "instance_count", "OperatorRole": "operator_role",
		"Join": "join", "RestoreFrom": "restore_from", "AlarmEmail": "alarm_email", "MetricsCidr": "metrics_cidr", "OnQuorumLoss": "on_quorum_loss",
		"AuthorityKeyArn": "authority_key_arn", "VolumeIops": "volume_iops", "VolumeThroughput": "volume_throughput",
		"KeepVolumesDays": "keep_volumes_days", "SeparatePorts": "separate_ports",
	}
	variables := map[string]any{}
	clients := []string{}
	for key, value := range parameters {
		switch key {
		case "Subnets":
			variables["subnet_ids"] = strings.Split(value, ",")
		case "ActiveRegions":
			variables["active_regions"] = strings.Split(value, ",")
		case "ClientCidr", "ClientCidr2", "ClientCidr3":
			clients = append(clients, strings.Fields(value)...)
		case "ClientSecurityGroup":
			variables["client_security_groups"] = map[string]string{"app": value}
		case "Settings":
			name, text, _ := strings.Cut(value, "=")
			variables["settings"] = map[string]string{name: text}
		case "Tls":
			variables["tls"] = value == "on"
		case "Authentication":
			variables["authentication"] = value == "on"
		case "LoadBalancer":
			variables["load_balancer"] = value == "on"
		case "RoleCertificates":
			variables["role_certificates"] = value == "on"
		case "ArchiveBucket":
			variables["create_archive_bucket"], variables["archive_bucket"] = false, value
		default:
			if names[key] == "" {
				t.Fatalf("no variable for the parameter %s", key)
			}
			variables[names[key]] = value
		}
	}
	variables["client_cidrs"], variables["create_hosted_zone"] = clients, parameters["HostedZoneId"] == ""
	return variables
}

// TestTerraform_CreatesSameAsStack creates the same cluster in two instances of moto, one with CloudFormation and one with Terraform, and compares
// what the API returns. So what the other tests check of the stack holds for the module too.
func TestTerraform_CreatesSameAsStack(t *testing.T) {
	t.Parallel()
	for name, parameters := range map[string]map[string]string{
		"zone, archive and key are created": {
			"SourceObjectArn": "arn:aws:s3:::my-bucket/etcd-appliance.tar.gz", "ReplaceUnhealthyAfter": "15m", "OperatorRole": "arn:aws:iam::123456789012:role/operator",
			"RestoreFrom": "s3://production/main", "LoadBalancer": "on", "Source": "s3://releases/0a/etcd-appliance.tar.gz",
			"AlarmEmail": "night@example.org", "MetricsCidr": "10.7.0.0/24", "Settings": "ETCD_APPLIANCE_COMPACT_AFTER=off", "OnQuorumLoss": "recover",
			"Authentication": "off", "KeepVolumesDays": "3", "SeparatePorts": "on",
		},
		"zone and archive exist, and the cluster spans regions": {
			"HostedZoneId": "Z0EXISTING", "ArchiveBucket": "my-backups", "ActiveRegions": "eu-central-1,eu-west-1", "InstanceCount": "5", "ClientCidr2": "10.1.0.0/16", "Tls": "off",
		},
		"a fast volume, and only a security group": {
			"ArchiveBucket": "none", "LoadBalancer": "on", "ClientSecurityGroup": "new", "VolumeIops": "8000", "VolumeThroughput": "250",
			"OperatorRole": "arn:aws:iam::123456789012:role/operator",
		},
		"no archive": {"HostedZoneId": "Z0EXISTING", "ArchiveBucket": "none", "InstanceCount": "1", "Tls": "off", "Join": "10.0.0.5,10.0.0.6", "ReplaceUnhealthyAfter": "off", "KeepVolumesDays": "0"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			parameters["StackVersion"], parameters["HostedZone"], parameters["ClientCidr"] = "releaseetcd", "elephant.example.org", "10.0.0.0/16"
			parameters["Source"], parameters["SourceSha256"] = cmp.Or(parameters["Source"], fullValues.Source), fullValues.SHA256
			if parameters["ClientSecurityGroup"] != "" {
				parameters["ClientCidr"] = ""
			}
			module := startMoto(t)
			module.addNetwork(t, parameters)
			tf := newTerraform(t, module.url, variablesOf(t, parameters))
			got := module.resources(t, tf.apply(t))
			tf.checkGroup(t)
			tf.checkExpiry(t)
			module.checkVolumeRule(t, cmp.Or(parameters["KeepVolumesDays"], "7"))
			tf.checkRefuses(t, `cluster_name = "other"`, "A new cluster_name")
			if name == "no archive" {
				tf.checkRefuses(t, `archive_bucket = ""`, "or to none for no archive")
				tf.checkRefuses(t, "keep_volumes_days = 8", "from 0 to 7")
			}
			if parameters["ClientSecurityGroup"] != "" {
				tf.checkRefuses(t, "volume_iops = 16000\nvolume_throughput = 2000", "volume_size to 32", "The instance type cannot")
				tf.checkRefuses(t, "volume_iops = 3000\nvolume_throughput = 751\n"+`client_security_groups = { app = "sg-0123" }`, "volume_iops to 3004", "no matching EC2 Security Group")
				if want := `[[2379,2379,[],["CLIENTS"]],[2383,2383,[],["CLIENTS"]]]`; got["balancer rules"] != want || !strings.Contains(got["rules"], `[2382,2382,[],["CLIENTS"]]`) {
					t.Errorf("the load balancer admits %s, and the members %s", got["balancer rules"], got["rules"])
				}
			}

			stack := startMoto(t)
			stack.addNetwork(t, parameters)
			// moto makes every load balancer of a stack an Application Load Balancer, which has no TCP listeners.
			// It also knows a role's policy only by the older type.
			template := strings.NewReplacer("!Ref Balancer\n      Protocol: TCP", "!Ref Balancer\n      Protocol: HTTP",
				"AWS::IAM::RolePolicy", "AWS::IAM::Policy", "RoleName: !Ref Role", "Roles: [!Ref Role]").Replace(CloudFormation())
			for what, want := range stack.resources(t, stack.deploy(t, "etcd-cluster-releaseetcd-ready", template, parameters)) {
				if got[what] != want {
					t.Errorf("%s: Terraform creates\n%s\nand CloudFormation\n%s", what, got[what], want)
				}
			}
		})
	}
}

// addNetwork adds the VPC and a subnet to the parameters, and creates the clients' group if they have one.
func (m moto) addNetwork(t *testing.T, parameters map[string]string) {
	t.Helper()
	var network struct {
		Subnets []struct{ SubnetId, VpcId string }
	}
	m.call(t, &network, "ec2", "describe-subnets")
	parameters["VpcId"], parameters["Subnets"] = network.Subnets[0].VpcId, network.Subnets[0].SubnetId
	if parameters["ClientSecurityGroup"] != "" {
		var group struct{ GroupId string }
		m.call(t, &group, "ec2", "create-security-group", "--group-name", "app", "--description", "clients", "--vpc-id", parameters["VpcId"])
		parameters["ClientSecurityGroup"] = group.GroupId
	}
}

// resources describes all resources, with placeholders for the IDs that AWS chooses.
func (m moto) resources(t *testing.T, outputs map[string]string) map[string]string {
	t.Helper()
	all := map[string]string{}
	for name, value := range outputs {
		all["output "+strings.ToLower(strings.ReplaceAll(name, "_", ""))] = value
	}
	var buckets struct{ Buckets []struct{ Name string } }
	m.call(t, &buckets, "s3api", "list-buckets")
	var roles struct {
		Roles []struct{ RoleName, RoleId string }
	}
	m.call(t, &roles, "iam", "list-roles")
	all["buckets"] = fmt.Sprint(len(buckets.Buckets))
	ids := []string{all["output hostedzoneid"], "ZONE", all["output securitygroupid"], "SECURITY-GROUP", roles.Roles[0].RoleName, "ROLE", roles.Roles[0].RoleId, "ROLE-ID"}
	for _, b := range buckets.Buckets {
		ids = append(ids, b.Name, "BUCKET")
	}

	var groups []struct{ GroupId, Description string }
	m.call(t, &groups, "ec2", "describe-security-groups", "--query", "SecurityGroups")
	for _, g := range groups {
		if strings.HasPrefix(g.Description, "load balancer") {
			ids = append(ids, g.GroupId, "BALANCER")
		} else if g.Description == "clients" {
			ids = append(ids, g.GroupId, "CLIENTS")
		}
	}

	var policy struct{ Statement []any }
	if err := json.Unmarshal([]byte(m.policy(t, roles.Roles[0].RoleName)), &policy); err != nil {
		t.Fatal(err)
	}
	for _, s := range policy.Statement {
		all["permissions"] += marshal(t, s) + "\n"
	}
	all["permissions"] = sortLines(all["permissions"])

	var templates struct {
		LaunchTemplates []struct{ LaunchTemplateId string }
	}
	m.call(t, &templates, "ec2", "describe-launch-templates")
	var versions struct {
		LaunchTemplateVersions []struct{ LaunchTemplateData map[string]any }
	}
	m.call(t, &versions, "ec2", "describe-launch-template-versions", "--launch-template-id", templates.LaunchTemplates[0].LaunchTemplateId)
	data := versions.LaunchTemplateVersions[0].LaunchTemplateData
	userData, err := base64.StdEncoding.DecodeString(data["UserData"].(string))
	if err != nil {
		t.Fatal(err)
	}
	all["user data"] = string(userData)
	delete(data, "UserData")
	delete(data, "IamInstanceProfile") // has a random name
	all["launch template"] = marshal(t, data)

	for what, args := range map[string][]string{
		"group":    {"autoscaling", "describe-auto-scaling-groups", "--query", "AutoScalingGroups[0].[AutoScalingGroupName,MinSize,MaxSize,DesiredCapacity,HealthCheckType,sort_by(Tags,&Key),length(TargetGroupARNs)]"},
		"balancer": {"elbv2", "describe-load-balancers", "--query", "LoadBalancers[].[Scheme,length(SecurityGroups)]"},
		"targets": {"elbv2", "describe-target-groups", "--query", "sort_by(TargetGroups,&Port)[].[Protocol,Port,HealthCheckProtocol,HealthCheckPort," +
			"HealthCheckIntervalSeconds,HealthCheckTimeoutSeconds,HealthyThresholdCount,UnhealthyThresholdCount]"},
		"rules":          {"ec2", "describe-security-groups", "--group-ids", all["output securitygroupid"], "--query", "SecurityGroups[0].[sort_by(sort_by(IpPermissions,&FromPort),&ToPort)[].[FromPort,ToPort,sort(IpRanges[].CidrIp),UserIdGroupPairs[].GroupId],IpPermissionsEgress]"},
		"balancer rules": {"ec2", "describe-security-groups", "--query", "SecurityGroups[?starts_with(Description,`load balancer`)].sort_by(IpPermissions,&FromPort)[].[FromPort,ToPort,sort(IpRanges[].CidrIp),UserIdGroupPairs[].GroupId]"},
		"aliases":        {"kms", "list-aliases", "--query", "Aliases[?starts_with(AliasName,`alias/etcd`)].AliasName"},
	} {
		var out any
		m.call(t, &out, args...)
		all[what] = marshal(t, out)
	}
	if strings.HasPrefix(all["output endpoint"], "https:") {
		var key struct{ KeyId string }
		m.call(t, &key, "kms", "get-public-key", "--key-id", "alias/etcd-releaseetcd")
		var out struct{ Policy any } // moto keeps that of a stack as an object
		m.call(t, &out, "kms", "get-key-policy", "--key-id", key.KeyId, "--policy-name", "default")
		if text, ok := out.Policy.(string); ok {
			if err := json.Unmarshal([]byte(text), &out.Policy); err != nil {
				t.Fatal(err)
			}
		}
		all["key policy"] = marshal(t, out.Policy)
	}
	for what, text := range all {
		all[what] = groupList.ReplaceAllStringFunc(strings.NewReplacer(ids...).Replace(text), func(list string) string {
			return strings.Join(slices.Sorted(strings.SplitSeq(list, ",")), ",")
		})
	}
	return all
}

// groupList matches the security groups of a rule, which the API returns in any order.
var groupList = regexp.MustCompile(`"(BALANCER|CLIENTS|SECURITY-GROUP)"(,"(BALANCER|CLIENTS|SECURITY-GROUP)")+`)

func marshal(t *testing.T, v any) string {
	t.Helper()
	text, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func sortLines(text string) string {
	return strings.Join(slices.Sorted(strings.Lines(text)), "")
}

// attribute returns an attribute of an attribute and so on, always of the only element of a list.
func attribute(v any, path ...string) any {
	for _, name := range path {
		if list, ok := v.([]any); ok {
			v = list[0]
		}
		v = v.(map[string]any)[name]
	}
	return v
}

// checkGroup compares what moto ignores in a stack with the text of the template.
func (tf *terraform) checkGroup(t *testing.T) {
	t.Helper()
	group := tf.resources["aws_autoscaling_group"]
	hooks, refresh := group["initial_lifecycle_hook"].([]any), attribute(group, "instance_refresh", "preferences")
	// moto does not know the maintenance policy, so the state lacks it.
	policy := regexp.MustCompile(`instance_maintenance_policy \{\W+max_healthy_percentage = (\d+)\W+min_healthy_percentage = 100\n`).FindStringSubmatch(tf.plan)
	if policy == nil {
		t.Fatalf("no maintenance policy that keeps all instances:\n%s", tf.plan)
	}
	want := []string{
		fmt.Sprintf(`"%v": {Percent: %v, Instances: %v}`, group["min_size"], policy[1], group["max_size"]),
		"Preferences:\n          MinHealthyPercentage: 100\n          MaxHealthyPercentage: 100\n",
	}
	for _, hook := range hooks {
		want = append(want, fmt.Sprintf("- LifecycleHookName: %v\n          LifecycleTransition: %v\n          HeartbeatTimeout: %v\n          DefaultResult: %v\n",
			attribute(hook, "name"), attribute(hook, "lifecycle_transition"), attribute(hook, "heartbeat_timeout"), attribute(hook, "default_result")))
	}
	for _, text := range want {
		if !strings.Contains(strings.Join(strings.Fields(CloudFormation()), " "), strings.Join(strings.Fields(text), " ")) {
			t.Errorf("the stack does not have\n%s", text)
		}
	}
	if len(hooks) != 2 || attribute(refresh, "min_healthy_percentage") != 100.0 || attribute(refresh, "max_healthy_percentage") != 100.0 {
		t.Errorf("%d hooks, instance refresh %v", len(hooks), refresh)
	}
}

// checkVolumeRule compares the module's rule with the text of the template, because moto has no Recycle Bin.
func (m moto) checkVolumeRule(t *testing.T, days string) {
	t.Helper()
	var names []string
	m.call(t, &names, "cloudformation", "describe-stacks", "--query", "Stacks[?ends_with(StackName,`-volume-rule`)].StackName")
	if (len(names) == 0) != (days == "0") {
		t.Fatalf("for %s days, the rule's stacks are %q", days, names)
	}
	filled := strings.NewReplacer("!Ref StackVersion", "releaseetcd", "${StackVersion}", "releaseetcd", "!Ref KeepVolumesDays", days).Replace(CloudFormation())
	for _, name := range names {
		var got, want any
		m.call(t, &got, "cloudformation", "get-template", "--stack-name", name, "--query", "TemplateBody.Resources.VolumeRule.Properties")
		if err := resourcesOf(t, filled)["VolumeRule"].Properties.Decode(&want); err != nil || marshal(t, got) != marshal(t, want) {
			t.Errorf("Terraform creates the rule %v, and CloudFormation %v: %v", got, want, err)
		}
	}
}

// checkRefuses checks the errors of a plan with other variables.
func (tf *terraform) checkRefuses(t *testing.T, variables string, want ...string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(tf.dir, "override.tf"), []byte("module \"etcd\" {\n"+variables+"\n}\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	code, out := tf.run(t, "plan", "-input=false", "-refresh=false")
	for _, text := range want {
		if code == 0 || !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
			t.Errorf("the plan with %s exits with %d, want %q:\n%s", variables, code, text, out)
		}
	}
}

// checkExpiry compares the rules of the bucket with those of the stack.
func (tf *terraform) checkExpiry(t *testing.T) {
	t.Helper()
	created := tf.resources["aws_s3_bucket_lifecycle_configuration"]
	if created == nil {
		return
	}
	want, rules := render("bucket.json", fullValues.fields()), created["rule"].([]any)
	for _, rule := range rules {
		text := fmt.Sprintf(`{"Id": "%v", "Status": "%v", `, attribute(rule, "id"), attribute(rule, "status"))
		if prefix := attribute(rule, "filter", "prefix"); prefix != "" {
			text += fmt.Sprintf(`"Prefix": "%v", `, prefix)
		}
		switch attribute(rule, "id") {
		case "snapshot":
			text += fmt.Sprintf(`"Transitions": [{"StorageClass": "%v", "TransitionInDays": %v}]}`, attribute(rule, "transition", "storage_class"), attribute(rule, "transition", "days"))
		case "versions":
			text += fmt.Sprintf(`"NoncurrentVersionExpiration": {"NoncurrentDays": %v}, "ExpiredObjectDeleteMarker": %v}`,
				attribute(rule, "noncurrent_version_expiration", "noncurrent_days"), attribute(rule, "expiration", "expired_object_delete_marker"))
		case "uploads":
			text += fmt.Sprintf(`"AbortIncompleteMultipartUpload": {"DaysAfterInitiation": %v}}`, attribute(rule, "abort_incomplete_multipart_upload", "days_after_initiation"))
		default:
			text += fmt.Sprintf(`"ExpirationInDays": %v}`, attribute(rule, "expiration", "days"))
		}
		if !strings.Contains(want, text) {
			t.Errorf("the bucket of the stack has no rule %s:\n%s", text, want)
		}
	}
	if len(rules) != strings.Count(want, `"Id"`) {
		t.Errorf("%d rules, but the bucket of the stack has\n%s", len(rules), want)
	}
}

func TestTerraform_IsFormatted(t *testing.T) {
	t.Parallel()
	program := terraformOrTofu(t)
	for name, text := range Terraform() {
		if strings.HasSuffix(name, ".tf") {
			if code, out := run(t, text, program, "fmt", "-check", "-diff", "-"); code != 0 {
				t.Errorf("%s: terraform fmt exits with %d:\n%s", name, code, out)
			}
		}
	}
}
