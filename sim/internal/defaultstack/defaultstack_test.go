package defaultstack_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/internal/defaultstack"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/stack"
)

const templateFile = "../../../cmd/etcd-appliance/internal/stack/templates/text/cloudformation.yaml"

// placeholders match the lines of the template for policies, user data and alarms. The others are valid text.
var placeholders = regexp.MustCompile(`(?m)^ *<% .* %>\n`)

// create creates the stack with its defaults in a cloud whose instances run nothing. It reads the
// source of the template, because only packages in cmd may import the one that renders it.
func create(t *testing.T, size int) (*stack.Stack, awsfake.Group, *localcloud.Server) {
	t.Helper()
	text, err := os.ReadFile(templateFile)
	if err != nil {
		t.Fatal(err)
	}
	cloud, err := localcloud.New(localcloud.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cloud.Close() })
	config := aws.Config{
		Region: "eu-central-1", BaseEndpoint: aws.String(cloud.URL()),
		Credentials: credentials.NewStaticCredentialsProvider("operator", awsfake.SecretKey, ""),
	}
	s, err := stack.Create(t.Context(), config, "etcd", string(placeholders.ReplaceAll(text, nil)), map[string]string{
		"StackVersion": "one", "HostedZone": "example.org", "InstanceCount": strconv.Itoa(size),
		"Source": "s3://releases/release.tar.gz", "SourceSha256": "none", "SourceObjectArn": "",
		"VpcId": "vpc-00000000000000001", "Subnets": "subnet-1", "ClientCidr": "10.0.0.0/16",
	})
	if err != nil {
		t.Fatal(err)
	}
	var group awsfake.Group
	cloud.Do(func(c *awsfake.Cloud) { group, _ = c.Group(s.Outputs["GroupName"]) })
	return s, group, cloud
}

func TestDefaultStack_EqualsTheTemplate(t *testing.T) {
	hook := func(h defaultstack.Hook, transition string) awsfake.Hook {
		return awsfake.Hook{Name: h.Name, Transition: transition, Heartbeat: h.Timeout, Default: h.Default}
	}
	hooks := []awsfake.Hook{
		hook(defaultstack.Launching(), awsfake.Launching), hook(defaultstack.Terminating(), awsfake.Terminating),
	}
	for _, size := range []int{1, 3, 5} {
		t.Run(strconv.Itoa(size), func(t *testing.T) {
			t.Parallel()
			s, group, _ := create(t, size)
			if !slices.Equal(group.Hooks, hooks) {
				t.Errorf("the template has the hooks %+v, defaultstack %+v", group.Hooks, hooks)
			}
			policy := awsfake.Bounds{
				Min: defaultstack.MinHealthyPercentage, Max: defaultstack.MaxHealthyPercentage(size),
			}
			if group.Maintenance != policy {
				t.Errorf("the template has the maintenance policy %+v, defaultstack %+v", group.Maintenance, policy)
			}
			if want := defaultstack.MaxSize(size); group.Max != want {
				t.Errorf("the template has the maximum size %d, defaultstack %d", group.Max, want)
			}
			if want := defaultstack.TerminationPolicies(); !slices.Equal(group.Termination, want) {
				t.Errorf("the template has the termination policies %q, defaultstack %q", group.Termination, want)
			}
			if !strings.HasPrefix(s.Outputs["Endpoint"], "https://") ||
				!strings.HasPrefix(s.Outputs["Archive"], "s3://") {
				t.Errorf("by default the template lacks TLS or the archive: %v", s.Outputs)
			}
		})
	}
}

func TestKeptVolumes_EqualTheTemplate(t *testing.T) {
	_, group, cloud := create(t, 1)
	want := []awsfake.Tag{{Key: defaultstack.KeepTag, Value: "one"}}
	cloud.Do(func(c *awsfake.Cloud) {
		rules := c.RetentionRules()
		if len(rules) != 1 || rules[0].Days != defaultstack.KeepVolumesDays || !slices.Equal(rules[0].Tags, want) {
			t.Errorf("the template has the retention rules %+v", rules)
		}
		version, _ := c.LaunchedFrom(awsfake.Instance{Zone: group.Zones[0], Template: group.Template, TemplateVersion: "1"})
		if !slices.Equal(version.VolumeTags, want) {
			t.Errorf("the template gives volumes the tags %v, defaultstack %v", version.VolumeTags, want)
		}
	})
}

// create omits the user data, so this reads the lines that OnQuorumLoss=recover adds to it.
func TestRecoverAfter_EqualsTheTemplate(t *testing.T) {
	text, err := os.ReadFile(templateFile)
	if err != nil {
		t.Fatal(err)
	}
	line := regexp.MustCompile(`Recovery: !If \[Recover, .*`).Find(text)
	if want := fmt.Sprintf(`ETCD_APPLIANCE_RECOVER_AFTER=%s\n`, defaultstack.RecoverAfter); !strings.Contains(string(line), want) {
		t.Errorf("the template has %q, which lacks %s", line, want)
	}
}

func TestReplaceUnhealthyAfter_EqualsTheTemplate(t *testing.T) {
	text, err := os.ReadFile(templateFile)
	if err != nil {
		t.Fatal(err)
	}
	want := fmt.Sprintf("  ReplaceUnhealthyAfter:\n    Type: String\n    Default: %.0fm\n", defaultstack.ReplaceUnhealthyAfter.Minutes())
	if !strings.Contains(string(text), want) {
		t.Errorf("the template lacks:\n%s", want)
	}
}

// The template gets its alarms from a table in Go, so this reads the rows of that table.
func TestAlarms_EqualTheTemplate(t *testing.T) {
	text, err := os.ReadFile("../../../cmd/etcd-appliance/internal/status/monitoring/alarms.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, constant := range regexp.MustCompile(`(\w+Alarm) += ("[\w-]+")`).FindAllStringSubmatch(string(text), -1) {
		text = []byte(strings.ReplaceAll(string(text), ", "+constant[1]+",", ", "+constant[2]+","))
	}
	var template, ours []string
	for _, row := range regexp.MustCompile(`\{"\w+Alarm", ("[\w-]+"), "[^"]+", (.*)\},`).FindAllStringSubmatch(string(text), -1) {
		template = append(template, row[1]+", "+row[2])
	}
	for _, a := range defaultstack.Alarms() {
		ours = append(ours, fmt.Sprintf("%q, %q, %q, %q, %v, %d, %t, %t", a.Name, a.Statistic, a.Metric,
			strings.TrimSuffix(a.Comparison, "ThanThreshold"), a.Threshold, a.Minutes, a.Missing == "breaching", a.NeedsArchive))
	}
	if !slices.Equal(template, ours) {
		t.Errorf("the template has the alarms\n%q\nand defaultstack has\n%q", template, ours)
	}
}

func TestKeyPolicy_EqualsTheTemplate(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(filepath.Dir(templateFile), "key-policy.json"))
	guard, guardErr := os.ReadFile(filepath.Join(filepath.Dir(templateFile), "key-guard.json"))
	if err := errors.Join(err, guardErr); err != nil {
		t.Fatal(err)
	}
	rendered := strings.NewReplacer("<% Partition %>", "aws", "<% Account %>", awsfake.AccountID,
		"<% Operator %>", defaultstack.OperatorRole, "<% Role %>", defaultstack.InstanceRole, "<% RoleID %>", defaultstack.RoleID(defaultstack.InstanceRole),
	).Replace(placeholders.ReplaceAllString(strings.Replace(string(text), "<% Guard %>", string(guard), 1), ""))
	var want, got any
	if err := errors.Join(json.Unmarshal([]byte(rendered), &want), json.Unmarshal([]byte(defaultstack.KeyPolicy), &got)); err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the template has\n%v\ndefaultstack\n%v", want, got)
	}
}
