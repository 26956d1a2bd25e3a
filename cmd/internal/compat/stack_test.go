package compat

import (
	"errors"
	"os/exec"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"
	"go.yaml.in/yaml/v3"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

type stackResource struct {
	Type       string         `yaml:"Type"`
	Condition  string         `yaml:"Condition"`
	Properties map[string]any `yaml:"Properties"`
}

// A change of these properties replaces a resource that has data, or on which running members depend.
var replacing = map[string][]string{
	"Zone": {"Name"}, "Bucket": {"BucketName"}, "Authority": {"KeySpec", "KeyUsage"}, "AuthorityAlias": {"AliasName"},
	"Group": {"AutoScalingGroupName", "InstanceId"}, "Role": {"RoleName", "Path"}, "InstanceProfile": {"InstanceProfileName", "Path"},
	"SecurityGroup": {"GroupName", "GroupDescription", "VpcId"},
}

func TestStack_UpdatesInPlace(t *testing.T) {
	before, now := templateOf(t, previousDaemon(t)), templateOf(t, rigtest.Daemon(t))
	for id, properties := range replacing {
		old, current := before.Resources[id], now.Resources[id]
		if old.Type == "" || old.Type != current.Type || old.Condition != current.Condition && !now.narrows(before, old.Condition, current.Condition) {
			t.Errorf("%s was %q if %q, and is %q if %q", id, old.Type, old.Condition, current.Type, current.Condition)
		}
		for _, name := range properties {
			if !reflect.DeepEqual(old.Properties[name], current.Properties[name]) {
				t.Errorf("another %s replaces %s", name, id)
			}
		}
	}
}

type stackTemplate struct {
	Parameters map[string]map[string]any `yaml:"Parameters"`
	Conditions map[string]any            `yaml:"Conditions"`
	Resources  map[string]stackResource  `yaml:"Resources"`
}

// narrows reports whether a condition adds to an old one only that a new parameter has its default,
// which an update gives it.
func (s stackTemplate) narrows(before stackTemplate, old, current string) bool {
	for name, parameter := range s.Parameters {
		want := []any{before.Conditions[old], []any{name, parameter["Default"]}}
		if before.Parameters[name] == nil && reflect.DeepEqual(s.Conditions[current], want) {
			return true
		}
	}
	return false
}

func templateOf(t *testing.T, program string) (template stackTemplate) {
	t.Helper()
	text, err := exec.Command(program, "template", "cloudformation").Output()
	if err == nil {
		err = yaml.Unmarshal(text, &template)
	}
	if err != nil {
		t.Fatal(err)
	}
	return template
}

// The instances never boot, so the group has no hooks, and the stack neither waits nor sends a status.
func TestStack_IsUpdatedByCommand(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIPPED with -short: it builds and runs the program")
	}
	text, err := exec.Command(previousDaemon(t), "template", "cloudformation").Output()
	cloud, failed := localcloud.New(localcloud.Options{})
	if err = errors.Join(err, failed); err != nil {
		t.Fatal(err)
	}
	defer cloud.Close()
	in := &cloudformation.CreateStackInput{
		StackName: aws.String("old"), Capabilities: []types.Capability{"CAPABILITY_IAM"},
		TemplateBody: aws.String(strings.Replace(string(text), "LifecycleHookSpecificationList:", "Unused:", 1)),
	}
	for _, p := range strings.Fields("StackVersion=releaseetcd HostedZone=example.org Source=https://example.org/old.tar.gz SourceSha256=" + strings.Repeat("0", 64) +
		" VpcId=vpc-1 Subnets=subnet-a ClientCidr=10.0.0.0/16 WaitForCluster=off CloudWatch=off") {
		name, value, _ := strings.Cut(p, "=")
		in.Parameters = append(in.Parameters, types.Parameter{ParameterKey: &name, ParameterValue: &value})
	}
	if _, err := cloud.Stacks().CreateStack(t.Context(), in); err != nil {
		t.Fatal(err)
	}
	update := func(flags string, code int, want string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), rigtest.Daemon(t), strings.Fields("update --yes --stack "+flags)...)
		cmd.Env = append(cloud.Env("operator", ""), "AWS_EC2_METADATA_DISABLED=true")
		if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != code || !regexp.MustCompile("(?s)"+want).Match(out) {
			t.Fatalf("%s: %v, want the exit code %d and %s\n%s", flags, err, code, want, out)
		}
	}
	update("old --instances 5", 0, "are not replaced.*The stack is updated")
	cloud.Stacks().PublishImage("ami-02")
	update("releaseetcd --instances 3", 0, "are not replaced.*The stack is updated")
	update("old --release "+rigtest.Release(t, "1"), 0, "are all replaced.*The stack is updated")
	cloud.Do(func(c *awsfake.Cloud) {
		for _, i := range c.Instances() {
			v, _ := c.DataVolume(i.ID)
			if rules := c.RetentionRules(); i.Lifecycle == "InService" && (len(rules) != 1 || !slices.Equal(v.Tags, rules[0].Tags)) {
				t.Errorf("the volume of %s has the tags %v, and the rules are %+v", i.ID, v.Tags, rules)
			}
		}
	})
	update("old --image latest --dry-run", 0, "the image from ami-01 to ami-02")
	update("old --set OnQuorumLoss=recover --dry-run", 0, "OnQuorumLoss from wait to recover")
}
