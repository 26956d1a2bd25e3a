package templates

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"
)

// moto is an independent emulator of AWS (https://github.com/getmoto/moto), used through the aws command line.
type moto struct{ aws, url string }

func startMoto(t *testing.T) moto {
	t.Helper()
	server, aws := tool(t, "moto_server", fromPyPI), tool(t, "aws", fromDebian)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_, port, _ := net.SplitHostPort(l.Addr().String())
	_ = l.Close()
	process := exec.Command(server, "-H", "127.0.0.1", "-p", port)
	process.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := process.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = process.Process.Kill(); _ = process.Wait() })
	m := moto{aws, "http://127.0.0.1:" + port}
	for begun := time.Now(); ; time.Sleep(50 * time.Millisecond) {
		response, err := http.Get(m.url + "/moto-api/data.json")
		if err == nil {
			_ = response.Body.Close()
			return m
		}
		if time.Since(begun) > 3*time.Minute {
			t.Fatalf("moto did not start: %v", err)
		}
	}
}

// call runs an aws command and decodes its answer, if into is not nil.
func (m moto) call(t *testing.T, into any, args ...string) {
	t.Helper()
	cmd := exec.Command(m.aws, append([]string{"--endpoint-url", m.url, "--region", "eu-central-1", "--output", "json"}, args...)...)
	cmd.Env = append(os.Environ(), "AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test", "AWS_CONFIG_FILE=/dev/null", "AWS_SHARED_CREDENTIALS_FILE=/dev/null", "AWS_PAGER=")
	out, err := cmd.Output()
	if err != nil {
		if exit, ok := err.(*exec.ExitError); ok { //nolint:errorlint // of exec itself
			t.Fatalf("aws %q: %v\n%s", args, err, exit.Stderr)
		}
		t.Fatal(err)
	}
	if into != nil {
		if err := json.Unmarshal(out, into); err != nil {
			t.Fatalf("aws %q: %v in\n%s", args, err, out)
		}
	}
}

// stack is what moto created from a template.
type stack struct {
	outputs       map[string]string
	group         string
	size, maxSize int
	policy        string
	userData      string
	tokens        string
	ingress       []string // port-port source
	securityGroup string
	bucket        string
	zones         []string
}

// create creates a stack, and reads its resources, optionally only some types: each call of the
// AWS CLI takes a second.
func (m moto) create(t *testing.T, name, template string, parameters map[string]string, only ...string) stack {
	t.Helper()
	created := stack{outputs: m.deploy(t, name, template, parameters)}
	var resources struct {
		StackResources []struct{ LogicalResourceId, PhysicalResourceId, ResourceType string }
	}
	m.call(t, &resources, "cloudformation", "describe-stack-resources", "--stack-name", name)
	for _, r := range resources.StackResources {
		if r.LogicalResourceId != nameGuard && (only == nil || slices.Contains(only, r.ResourceType)) {
			created.read(t, m, r.ResourceType, r.PhysicalResourceId)
		}
	}
	return created
}

// deploy creates a stack, and returns its outputs.
func (m moto) deploy(t *testing.T, name, template string, parameters map[string]string) map[string]string {
	t.Helper()
	// moto does not take the size of the root volume from the image, as EC2 does.
	template = strings.Replace(template, "Ebs: {DeleteOnTermination:", "Ebs: {VolumeSize: 8, DeleteOnTermination:", 1)
	// moto hands the tags of a key to KMS without translating their fields.
	template = strings.Replace(template, `{Key: "etcd-appliance:cluster", Value:`, `{TagKey: "etcd-appliance:cluster", TagValue:`, 1)
	// moto fails on AWS::NoValue in a list of tags.
	template = regexp.MustCompile(`(?m)^ *- !If \[HasTag.*\n`).ReplaceAllString(template, "")
	// moto takes a template of any size in a request.
	args := []string{"cloudformation", "create-stack", "--stack-name", name, "--template-body", "file://" + write(t, name+".yaml", template), "--capabilities", "CAPABILITY_IAM"}
	if len(parameters) > 0 {
		args = append(args, "--parameters")
	}
	for _, key := range slices.Sorted(maps.Keys(parameters)) {
		args = append(args, fmt.Sprintf("ParameterKey=%s,ParameterValue=%s", key, strings.ReplaceAll(parameters[key], ",", `\,`)))
	}
	m.call(t, nil, args...)
	var stacks struct {
		Stacks []struct {
			StackStatus, StackStatusReason string
			Outputs                        []struct{ OutputKey, OutputValue string }
		}
	}
	m.call(t, &stacks, "cloudformation", "describe-stacks", "--stack-name", name)
	if s := stacks.Stacks[0]; s.StackStatus != "CREATE_COMPLETE" {
		t.Fatalf("%s: %s %s", name, s.StackStatus, s.StackStatusReason)
	}
	outputs := map[string]string{}
	for _, o := range stacks.Stacks[0].Outputs {
		outputs[o.OutputKey] = o.OutputValue
	}
	return outputs
}

// policy merges the statements of all policies of a role into one.
func (m moto) policy(t *testing.T, role string) string {
	t.Helper()
	var list struct{ PolicyNames []string }
	m.call(t, &list, "iam", "list-role-policies", "--role-name", role)
	all := struct {
		Version   string
		Statement []json.RawMessage
	}{Version: "2012-10-17"}
	for _, name := range list.PolicyNames {
		var out struct{ PolicyDocument json.RawMessage }
		m.call(t, &out, "iam", "get-role-policy", "--role-name", role, "--policy-name", name)
		text := string(out.PolicyDocument)
		if quoted := ""; json.Unmarshal(out.PolicyDocument, &quoted) == nil {
			text = strings.NewReplacer("'", `"`, "None", "null").Replace(quoted) // moto prints the policy as a Python dictionary
		}
		var policy struct{ Statement []json.RawMessage }
		if err := json.Unmarshal([]byte(text), &policy); err != nil {
			t.Fatalf("policy %s: %v in %s", name, err, text)
		}
		for _, s := range policy.Statement {
			if string(s) != "null" { // CloudFormation removes AWS::NoValue from a list, and moto does not
				all.Statement = append(all.Statement, s)
			}
		}
	}
	text, err := json.Marshal(all)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func (s *stack) read(t *testing.T, m moto, kind, id string) {
	t.Helper()
	switch kind {
	case "AWS::AutoScaling::AutoScalingGroup":
		var out struct {
			AutoScalingGroups []struct {
				Instances []any
				MaxSize   int
			}
		}
		m.call(t, &out, "autoscaling", "describe-auto-scaling-groups", "--auto-scaling-group-names", id)
		s.group, s.size = id, len(out.AutoScalingGroups[0].Instances)
		s.maxSize = out.AutoScalingGroups[0].MaxSize
	case "AWS::IAM::Role":
		s.policy = m.policy(t, id)
	case "AWS::EC2::LaunchTemplate":
		var out struct {
			LaunchTemplateVersions []struct {
				LaunchTemplateData struct {
					UserData        string
					MetadataOptions struct{ HttpTokens string }
				}
			}
		}
		m.call(t, &out, "ec2", "describe-launch-template-versions", "--launch-template-id", id)
		data := out.LaunchTemplateVersions[0].LaunchTemplateData
		text, err := base64.StdEncoding.DecodeString(data.UserData)
		if err != nil {
			t.Fatal(err)
		}
		s.userData, s.tokens = string(text), data.MetadataOptions.HttpTokens
	case "AWS::EC2::SecurityGroup":
		s.securityGroup = id
		var out struct {
			SecurityGroups []struct {
				GroupId       string
				IpPermissions []struct {
					FromPort, ToPort int
					IpRanges         []struct{ CidrIp string }
					UserIdGroupPairs []struct{ GroupId string }
				}
			}
		}
		m.call(t, &out, "ec2", "describe-security-groups", "--filters", "Name=group-id,Values="+id)
		for _, p := range out.SecurityGroups[0].IpPermissions {
			for _, r := range p.IpRanges {
				s.ingress = append(s.ingress, fmt.Sprintf("%d-%d %s", p.FromPort, p.ToPort, r.CidrIp))
			}
			for _, g := range p.UserIdGroupPairs {
				if g.GroupId == out.SecurityGroups[0].GroupId {
					s.ingress = append(s.ingress, fmt.Sprintf("%d-%d itself", p.FromPort, p.ToPort))
				}
			}
		}
		slices.Sort(s.ingress)
	case "AWS::S3::Bucket":
		s.bucket = id
		var out struct {
			ServerSideEncryptionConfiguration struct{ Rules []any }
		}
		m.call(t, &out, "s3api", "get-bucket-encryption", "--bucket", id)
		if len(out.ServerSideEncryptionConfiguration.Rules) != 1 {
			t.Errorf("bucket %s is not encrypted", id)
		}
	case "AWS::Route53::HostedZone":
		s.zones = append(s.zones, id)
	}
}

// TestStack_CreatesResourcesFromParameters creates stacks in moto and checks the resources, also the parameters in the policy and in the
// user data. moto ignores lifecycle hooks and the maintenance policy; cfn-lint checks those.
func TestStack_CreatesResourcesFromParameters(t *testing.T) {
	t.Parallel()
	m := startMoto(t)
	var vpcs struct{ Vpcs []struct{ VpcId string } }
	m.call(t, &vpcs, "ec2", "describe-vpcs")
	var subnets struct{ Subnets []struct{ SubnetId string } }
	m.call(t, &subnets, "ec2", "describe-subnets")
	subnetIDs := []string{subnets.Subnets[0].SubnetId, subnets.Subnets[1].SubnetId, subnets.Subnets[2].SubnetId}

	t.Run("cloudformation", func(t *testing.T) {
		s := m.create(t, "etcd", CloudFormation(), map[string]string{
			"StackVersion": "releaseetcd", "HostedZone": "elephant.example.org", "Source": "https://example.org/etcd-appliance.tar.gz", "SourceSha256": fullValues.SHA256,
			"VpcId": vpcs.Vpcs[0].VpcId, "Subnets": strings.Join(subnetIDs, ","), "ClientCidr": "10.0.0.0/16", "ClientCidr3": "10.9.0.0/16",
			"Settings": "HTTPS_PROXY=http://proxy:3128;NO_PROXY=a,b",
		})
		if len(s.zones) != 1 || s.zones[0] != s.outputs["HostedZoneId"] {
			t.Fatalf("zones %v, and the output %q", s.zones, s.outputs["HostedZoneId"])
		}
		v := fullValues
		v.HostedZoneID, v.Bucket, v.PeerSecurityGroup, v.ReplaceUnhealthyAfter = strings.TrimPrefix(s.zones[0], "/hostedzone/"), "", "", "10m"
		if v.ArchiveURL = "s3://" + s.bucket + "/releaseetcd"; s.bucket == "" || s.outputs["Archive"] != v.ArchiveURL {
			t.Errorf("bucket %q, archive %s", s.bucket, s.outputs["Archive"])
		}
		v.AuthorityKey, v.Login, v.Settings = "alias/etcd-releaseetcd", true, "HTTPS_PROXY=http://proxy:3128\nNO_PROXY=a,b"
		v.StatusAddress, v.CertificatePort = "0.0.0.0:2381", "2382"
		s.check(t, v, "10.0.0.0/16", "10.9.0.0/16")
		s.checkUserData(t, v)
		if got := s.outputs["Endpoint"]; got != "https://releaseetcd.elephant.example.org:2379" {
			t.Errorf("endpoint %s", got)
		}
		m.checkKey(t, v.AuthorityKey, ":role/")
	})
	t.Run("cloudformation in a zone that is there, of a cluster that spans regions", func(t *testing.T) {
		s := m.create(t, "etcd2", CloudFormation(), map[string]string{
			"StackVersion": "secondetcd", "HostedZone": "elephant.example.org", "HostedZoneId": "Z0EXISTING", "InstanceCount": "5", "ActiveRegions": "eu-central-1,eu-west-1", "ArchiveBucket": "my-backups", "Tls": "off",
			"Source": "https://example.org/etcd-appliance.tar.gz", "SourceSha256": fullValues.SHA256, "ReplaceUnhealthyAfter": "15m", "VpcId": vpcs.Vpcs[0].VpcId, "Subnets": strings.Join(subnetIDs, ","), "ClientCidr": "10.0.0.0/16",
		})
		if len(s.zones) != 0 || s.bucket != "" || s.size != 5 {
			t.Errorf("zones %v, bucket %q, %d instances", s.zones, s.bucket, s.size)
		}
		v := fullValues
		v.ClusterName, v.Group, v.HostedZoneID, v.Bucket, v.ArchiveURL = "secondetcd", "etcd-cluster-secondetcd", "Z0EXISTING", "", "s3://my-backups/secondetcd"
		v.ActiveRegions, v.PeerSecurityGroup = "eu-central-1,eu-west-1", s.securityGroup
		v.LogGroup, v.SignalStack, v.Login, v.StatusAddress = "/etcd-appliance/secondetcd", "", true, "0.0.0.0:2381"
		s.checkUserData(t, v)
		checkPolicy(t, s.policy, v)
	})
	t.Run("cloudformation without an archive", func(t *testing.T) {
		s := m.create(t, "etcd3", CloudFormation(), map[string]string{
			"StackVersion": "thirdetcd", "HostedZone": "elephant.example.org", "HostedZoneId": "Z0EXISTING", "ArchiveBucket": "none", "ReplaceUnhealthyAfter": "off",
			"Source": "https://example.org/etcd-appliance.tar.gz", "SourceSha256": fullValues.SHA256, "VpcId": vpcs.Vpcs[0].VpcId, "Subnets": strings.Join(subnetIDs, ","), "ClientCidr": "10.0.0.0/16",
		}, "AWS::S3::Bucket", "AWS::IAM::Role", "AWS::EC2::LaunchTemplate")
		if s.bucket != "" || strings.Contains(s.policy, "s3:") || !strings.Contains(s.userData, "ETCD_APPLIANCE_ARCHIVE=\n") {
			t.Errorf("bucket %q, policy %s, user data\n%s", s.bucket, s.policy, s.userData)
		}
		if strings.Contains(s.policy, "SetInstanceHealth") || !strings.Contains(s.userData, "_REPLACE_UNHEALTHY_AFTER=off\n") {
			t.Errorf("it replaces unhealthy instances: policy %s, user data\n%s", s.policy, s.userData)
		}
	})
	t.Run("cloudformation without TLS", func(t *testing.T) {
		s := m.create(t, "etcd4", CloudFormation(), map[string]string{
			"StackVersion": "fourthetcd", "HostedZone": "elephant.example.org", "HostedZoneId": "Z0EXISTING", "ArchiveBucket": "none", "Tls": "off",
			"Source": "https://example.org/etcd-appliance.tar.gz", "SourceSha256": fullValues.SHA256, "VpcId": vpcs.Vpcs[0].VpcId, "Subnets": strings.Join(subnetIDs, ","), "ClientCidr": "10.0.0.0/16",
		}, "AWS::EC2::LaunchTemplate")
		if !strings.Contains(s.userData, "ETCD_APPLIANCE_CERTIFICATE_PORT=\n") {
			t.Errorf("the port for certificates is open:\n%s", s.userData)
		}
		if s.outputs["Endpoint"] != "http://fourthetcd.elephant.example.org:2379" || !strings.Contains(s.userData, "ETCD_APPLIANCE_AUTHORITY_KEY=\n") {
			t.Errorf("endpoint %s, user data\n%s", s.outputs["Endpoint"], s.userData)
		}
		s = m.create(t, "etcd-cluster-fifthetcd", strings.ReplaceAll(renderSenzaWith(t, map[string]string{"Tls": "off", "OnQuorumLoss": "recover"}, vpcs.Vpcs[0].VpcId, subnetIDs...), "senzaetcd", "fifthetcd"), nil, "AWS::EC2::LaunchTemplate")
		if !strings.Contains(s.userData, `ETCD_APPLIANCE_AUTHORITY_KEY: ""`) || !strings.HasSuffix(s.userData, "\"\n  ETCD_APPLIANCE_ON_QUORUM_LOSS: recover\n") {
			t.Errorf("user data\n%s", s.userData)
		}
	})
	t.Run("cloudformation with an operator", func(t *testing.T) {
		const operator = "arn:aws:iam::123456789012:role/operator"
		s := m.create(t, "etcd6", CloudFormation(), map[string]string{
			"SourceObjectArn": "arn:aws-us-gov:s3:::releases/etcd-appliance.tar.gz",
			"StackVersion":    "sixthetcd", "HostedZone": "elephant.example.org", "HostedZoneId": "Z0EXISTING", "ArchiveBucket": "none", "OperatorRole": operator,
			"Source": "https://example.org/etcd-appliance.tar.gz", "SourceSha256": fullValues.SHA256, "VpcId": vpcs.Vpcs[0].VpcId, "Subnets": strings.Join(subnetIDs, ","), "ClientCidr": "10.0.0.0/16",
		}, "AWS::IAM::Role")
		m.checkKey(t, "alias/etcd-sixthetcd", operator)
		if !strings.Contains(s.policy, `"arn:aws:s3:::releases/etcd-appliance.tar.gz"`) { // the partition is that of the stack
			t.Errorf("policy %s", s.policy)
		}
	})
	t.Run("senza turns TLS off only for off", func(t *testing.T) {
		text := renderSenzaWith(t, map[string]string{"Tls": "true"}, vpcs.Vpcs[0].VpcId, subnetIDs...)
		s := m.create(t, "etcd-cluster-seventhetcd", strings.ReplaceAll(text, "senzaetcd", "seventhetcd"), nil, "AWS::EC2::LaunchTemplate")
		if !strings.Contains(s.userData, `ETCD_APPLIANCE_AUTHORITY_KEY: "alias/etcd-seventhetcd"`) {
			t.Errorf("user data\n%s", s.userData)
		}
	})
	t.Run("senza without authentication", func(t *testing.T) {
		text := renderSenzaWith(t, map[string]string{"Authentication": "off"}, vpcs.Vpcs[0].VpcId, subnetIDs...)
		s := m.create(t, "etcd-cluster-eighthetcd", strings.ReplaceAll(text, "senzaetcd", "eighthetcd"), nil, "AWS::EC2::LaunchTemplate")
		if !strings.HasSuffix(s.userData, "\"\n  ETCD_APPLIANCE_AUTHENTICATION: \"false\"\n") {
			t.Errorf("user data\n%s", s.userData)
		}
	})
	t.Run("senza", func(t *testing.T) {
		s := m.create(t, "etcd-cluster-senzaetcd", renderSenza(t, vpcs.Vpcs[0].VpcId, subnetIDs...), nil)
		v := fullValues
		v.ClusterName, v.Group, v.HostedZoneID, v.Bucket = "senzaetcd", "etcd-cluster-senzaetcd", "", ""
		v.PeerSecurityGroup, v.ReplaceUnhealthyAfter, v.ArchiveURL = "", "10m", "s3://"+s.bucket+"/senzaetcd"
		v.LogGroup, v.SignalStack = "", ""
		s.check(t, v, "10.0.0.0/8")
		var taupage struct {
			Source, Networking string
			Environment        map[string]string
		}
		if err := yaml.Unmarshal([]byte(s.userData), &taupage); err != nil || !strings.HasPrefix(s.userData, "#taupage-ami-config\n") {
			t.Fatalf("%v in\n%s", err, s.userData)
		}
		if taupage.Source != "registry.example.org/etcd-appliance:1.0" || taupage.Networking != "host" ||
			strings.Contains(s.userData, "AUTHENTICATION") ||
			taupage.Environment["HOSTED_ZONE"] != "elephant.example.org" || taupage.Environment["ETCD_APPLIANCE_CLUSTER_NAME"] != "senzaetcd" ||
			taupage.Environment["ETCD_APPLIANCE_STATUS_ADDRESS"] != "0.0.0.0:2381" ||
			taupage.Environment["ETCD_APPLIANCE_REPLACE_UNHEALTHY_AFTER"] != v.ReplaceUnhealthyAfter ||
			taupage.Environment["ETCD_APPLIANCE_ARCHIVE"] != v.ArchiveURL || taupage.Environment["ETCD_APPLIANCE_AUTHORITY_KEY"] != "alias/etcd-senzaetcd" {
			t.Errorf("%+v", taupage)
		}
		m.checkKey(t, "alias/etcd-senzaetcd", ":role/")
	})
}

// checkKey checks that the alias leads to a key whose policy names a signer. moto ignores the key spec and the usage of a stack.
func (m moto) checkKey(t *testing.T, alias, signer string) {
	t.Helper()
	var key struct{ KeyId string }
	m.call(t, &key, "kms", "get-public-key", "--key-id", alias)
	var policy struct{ Policy json.RawMessage } // moto keeps that of a stack as an object
	m.call(t, &policy, "kms", "get-key-policy", "--key-id", key.KeyId, "--policy-name", "default")
	if text := string(policy.Policy); !strings.Contains(text, signer) || strings.Contains(text, "${") {
		t.Errorf("%s: policy %s", alias, text)
	}
}

// check checks what both kinds of stacks have in common.
func (s *stack) check(t *testing.T, v Values, clients ...string) {
	t.Helper()
	if s.group != v.Group || s.size != 3 || s.maxSize != 6 {
		t.Errorf("group %s of %d instances, at most %d", s.group, s.size, s.maxSize)
	}
	if s.tokens != "required" {
		t.Errorf("tokens of the metadata service: %q", s.tokens)
	}
	want := []string{"2379-2381 itself", "2383-2383 itself"}
	for _, c := range clients {
		want = append(want, "2379-2379 "+c, "2382-2382 "+c, "2383-2383 "+c)
	}
	slices.Sort(want)
	if !slices.Equal(s.ingress, want) {
		t.Errorf("ingress rules are %q, want %q", s.ingress, want)
	}
	checkPolicy(t, s.policy, v)
}

// checkUserData compares the user data of the instances with the output of CloudInit.
func (s *stack) checkUserData(t *testing.T, v Values) {
	t.Helper()
	v.DataDevice = "/dev/sdf"
	var got, want map[string]any
	if err := yaml.Unmarshal([]byte(s.userData), &got); err != nil {
		t.Fatalf("%v in\n%s", err, s.userData)
	}
	if err := yaml.Unmarshal([]byte(CloudInit(v)), &want); err != nil {
		t.Fatal(err)
	}
	files := contents(t, got)
	for path, text := range contents(t, want) {
		if files[path] != text && path != "/etc/systemd/system/etcd-appliance.service" { // the release has it
			t.Errorf("%s is\n%s\nwant\n%s", path, files[path], text)
		}
	}
	if strings.Contains(strings.ReplaceAll(s.userData, v.Source, ""), "${") {
		t.Errorf("a variable was not substituted in\n%s", s.userData)
	}
	if len(s.userData) > 16<<10 {
		t.Errorf("EC2 accepts 16 KiB of user data, not %d bytes", len(s.userData))
	}
	if cloudInit, err := exec.LookPath("cloud-init"); err == nil {
		if code, out := run(t, "", cloudInit, "schema", "--config-file", write(t, "user-data", s.userData)); code != 0 {
			t.Errorf("cloud-init schema exits with %d:\n%s", code, out)
		}
	}
}

// contents returns the files that user data writes, by path.
func contents(t *testing.T, data map[string]any) map[string]string {
	t.Helper()
	files := map[string]string{}
	list, ok := data["write_files"].([]any)
	if !ok {
		t.Fatalf("no write_files in %v", data)
	}
	for _, entry := range list {
		file := entry.(map[string]any)
		files[file["path"].(string)] = file["content"].(string)
	}
	return files
}

// renderSenza returns the definition file as senza passes it to CloudFormation. Senza itself needs Python. It substitutes the variables in
// {{ }}, adds the mappings of Senza::StupsAutoConfiguration, and removes its own two sections. The subnets are inserted in one step
// instead of substituted one by one, because the IDs from moto are random, and one may begin with the placeholder of the next.
func renderSenza(t *testing.T, vpc string, subnets ...string) string {
	return renderSenzaWith(t, nil, vpc, subnets...)
}

// renderSenzaWith is renderSenza with other values than the defaults.
func renderSenzaWith(t *testing.T, given map[string]string, vpc string, subnets ...string) string {
	t.Helper()
	text := Senza()
	var definition struct {
		SenzaInfo struct {
			Parameters []map[string]struct {
				Default *string `yaml:"Default"`
			} `yaml:"Parameters"`
		} `yaml:"SenzaInfo"`
	}
	if err := yaml.Unmarshal([]byte(text), &definition); err != nil {
		t.Fatal(err)
	}
	arguments := map[string]string{"HostedZone": "elephant.example.org", "DockerImage": "registry.example.org/etcd-appliance:1.0"}
	pairs := []string{"{{SenzaInfo.StackVersion}}", "senzaetcd"}
	for _, parameter := range definition.SenzaInfo.Parameters {
		for name, p := range parameter {
			if p.Default == nil && arguments[name] == "" {
				t.Fatalf("%s has no default, but the predecessor had no such parameter", name)
			}
			if p.Default != nil {
				arguments[name] = cmp.Or(given[name], *p.Default)
			}
			pairs = append(pairs, "{{Arguments."+name+"}}", arguments[name])
		}
	}
	text = strings.NewReplacer(append(pairs, "{{AccountInfo.VpcID}}", vpc)...).Replace(text)
	if i := strings.Index(text, "{{"); i >= 0 {
		t.Fatalf("senza does not support %.40s", text[i:])
	}
	_, resources, found := strings.Cut(text, "\nConditions:\n")
	if !found {
		t.Fatal("no Conditions, and after them Resources")
	}
	return fmt.Sprintf(`Mappings:
  Images:
    eu-central-1: {LatestTaupageImage: ami-12c6146b}
  ServerSubnets:
    eu-central-1: {Subnets: [%s]}
Conditions:
%s`, strings.Join(subnets, ", "), resources)
}
