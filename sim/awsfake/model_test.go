package awsfake_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	autoscalingtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	route53types "github.com/aws/aws-sdk-go-v2/service/route53/types"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
)

func TestRequest_ThatTheServiceModelForbidsIsRefused(t *testing.T) {
	long := aws.String(strings.Repeat("x", 129))
	tests := []struct {
		what       string
		do         func(w *world) error
		code, says string
	}{
		{"no name", func(w *world) error {
			_, err := w.AutoScaling("test").SetDesiredCapacity(ctx, &autoscaling.SetDesiredCapacityInput{DesiredCapacity: aws.Int32(2)})
			return err
		}, "ValidationError", "1 validation error detected: Value null at 'autoScalingGroupName' failed to satisfy constraint: Member must not be null"},
		{"long key of a tag", func(w *world) error {
			tag := autoscalingtypes.Tag{ResourceId: aws.String("etcd"), ResourceType: aws.String("auto-scaling-group"), Key: long}
			_, err := w.AutoScaling("test").CreateOrUpdateTags(ctx, &autoscaling.CreateOrUpdateTagsInput{Tags: []autoscalingtypes.Tag{tag}})
			return err
		}, "ValidationError", "1 validation error detected: Value '" + *long + "' at 'tags.1.member.key' failed to satisfy constraint: Member must have length less than or equal to 128"},
		{"name of a hook", func(w *world) error {
			_, err := w.AutoScaling("test").DescribeLifecycleHooks(ctx, &autoscaling.DescribeLifecycleHooksInput{AutoScalingGroupName: aws.String("etcd"), LifecycleHookNames: []string{"a b"}})
			return err
		}, "ValidationError", `1 validation error detected: Value 'a b' at 'lifecycleHookNames.1.member' failed to satisfy constraint: Member must satisfy regular expression pattern: [A-Za-z0-9\-_\/]+`},
		{"page of instances", func(w *world) error {
			_, err := w.EC2("test").DescribeSecurityGroups(ctx, &ec2.DescribeSecurityGroupsInput{MaxResults: aws.Int32(2)})
			return err
		}, "InvalidParameterValue", "Value (2) for parameter maxResults is invalid. Member must have value greater than or equal to 5"},
		{"no instances", func(w *world) error {
			_, err := w.EC2("test").RebootInstances(ctx, &ec2.RebootInstancesInput{})
			return err
		}, "MissingParameter", "The request must contain the parameter instanceIds"},
		{"type of a record", func(w *world) error {
			_, err := w.Route53("test").ListResourceRecordSets(ctx, &route53.ListResourceRecordSetsInput{HostedZoneId: aws.String("Z1"), StartRecordName: aws.String("a."), StartRecordType: "SRVX"})
			return err
		}, "InvalidInput", "1 validation error detected: Value 'SRVX' at 'startRecordType' failed to satisfy constraint: Member must satisfy enum value set"},
		{"comment of a change", func(w *world) error {
			comment := strings.Repeat("x", 257)
			_, err := w.Route53("test").ChangeResourceRecordSets(ctx, &route53.ChangeResourceRecordSetsInput{HostedZoneId: aws.String("Z1"), ChangeBatch: &route53types.ChangeBatch{
				Comment: &comment, Changes: []route53types.Change{{Action: "CREATE", ResourceRecordSet: &route53types.ResourceRecordSet{Name: aws.String("a."), Type: "A"}}},
			}})
			return err
		}, "InvalidInput", "1 validation error detected: Value '" + strings.Repeat("x", 257) + "' at 'changeBatch.comment' failed to satisfy constraint: Member must have length less than or equal to 256"},
	}
	for _, test := range tests {
		t.Run(test.what, func(t *testing.T) {
			err := test.do(newWorld(t, 1, nil))
			expect(t, "code", code(err), test.code)
			expect(t, "message", message(err), test.says)
		})
	}
}

func TestAnswer_ThatTheServiceModelForbidsPanics(t *testing.T) {
	zone := route53types.HostedZone{Id: aws.String("/hostedzone/Z1"), Name: aws.String("example.org."), CallerReference: aws.String("x")}
	for want, out := range map[string]*route53.GetHostedZoneOutput{
		"<nil>": {HostedZone: &zone},
		`awsfake: AWS does not answer *route53.GetHostedZoneOutput with "null" at hostedZone: Member must not be null`:                         {},
		`awsfake: AWS does not answer *route53.GetHostedZoneOutput with "mars" at vPCs.1.member.vPCRegion: Member must satisfy enum value set`: {HostedZone: &zone, VPCs: []route53types.VPC{{VPCRegion: "mars"}}},
	} {
		func() {
			defer func() { expect(t, "panic", fmt.Sprint(recover()), want) }()
			awsfake.MustFit(out)
		}()
	}
}

var rewrite = flag.Bool("rewrite", false, "write model.txt from the service models of the installed botocore")

// The Go SDK has no file with the service models, but the botocore of .ci/install has.
//
//	PATH=$PWD/.cache/bin:$PATH go test ./sim/awsfake -run ServiceModels -rewrite
func TestModel_IsTakenFromServiceModels(t *testing.T) {
	out, err := exec.Command("python3", "-c", "import botocore; print(botocore.__version__, botocore.__path__[0])").Output()
	version, directory, _ := strings.Cut(strings.TrimSpace(string(out)), " ")
	if err != nil {
		t.Skip("SKIPPED: python3 has no botocore, so model.txt is NOT COMPARED with the service models of AWS")
	}
	before, err := os.ReadFile("model.txt")
	must(t, err)
	if !*rewrite && !strings.Contains(string(before), "botocore "+version+" ") {
		t.Skipf("SKIPPED: botocore is %s here, so model.txt is NOT COMPARED with the service models of AWS (-rewrite takes those of this version)", version)
	}
	rules := map[string]string{}
	for _, client := range awsfake.Clients {
		service := strings.ToLower(strings.TrimSuffix(client.Name(), "Client"))
		if client.Kind() == reflect.Pointer {
			service = strings.ToLower(strings.TrimSuffix(client.Elem().Name(), "Client"))
		}
		m := readServiceModel(t, filepath.Join(directory, "data", strings.Replace(service, "cloudwatchlogs", "logs", 1)))
		for n := range client.NumMethod() {
			call := client.Method(n)
			if operation, ok := m.Operations[call.Name]; ok {
				m.rules(t, rules, service, awsfake.InputOf(call), operation.Input.Shape)
				m.rules(t, rules, service, call.Type.Out(0).Elem(), operation.Output.Shape)
			}
		}
	}
	after := "# Constraints of the service models in botocore " + version + " (https://github.com/boto/botocore), copyright Amazon.com, Inc. or its\n" +
		"# affiliates, Apache License 2.0. Written by: go test ./sim/awsfake -run ServiceModels -rewrite\n"
	for _, field := range slices.Sorted(maps.Keys(rules)) {
		if rules[field] != "" {
			after += field + rules[field] + "\n"
		}
	}
	if *rewrite {
		must(t, os.WriteFile("model.txt", []byte(after), 0o644))
	} else if after != string(before) {
		t.Error("model.txt differs from the service models (-rewrite writes it)")
	}
}

// serviceModel is a service-2.json of botocore.
type serviceModel struct {
	Operations map[string]struct{ Input, Output reference }
	Shapes     map[string]struct {
		Type, Pattern string
		Min, Max      json.Number
		Required      []string
		Members       map[string]reference
		Member        reference
	}
}

type reference struct{ Shape string }

// readServiceModel reads the newest version of an API.
func readServiceModel(t *testing.T, directory string) (m serviceModel) {
	t.Helper()
	versions, err := filepath.Glob(filepath.Join(directory, "*", "service-2.json"))
	must(t, err)
	f, err := os.Open(slices.Max(versions))
	must(t, err)
	defer f.Close()
	must(t, json.NewDecoder(f).Decode(&m))
	return m
}

// rules adds what the model demands of the fields of a structure of the Go SDK.
func (m *serviceModel) rules(t *testing.T, all map[string]string, service string, structure reflect.Type, id string) {
	for name, member := range m.Shapes[id].Members {
		f, ok := structure.FieldByName(strings.ToUpper(name[:1]) + name[1:])
		at := service + "." + structure.Name() + "." + f.Name
		if _, done := all[at]; done {
			continue // a structure can be in several, and in itself
		}
		if !ok {
			t.Errorf("%v has no field for %s", structure, name)
			continue
		}
		all[at] = ""
		if slices.Contains(m.Shapes[id].Required, name) {
			all[at] = " required"
		}
		value := f.Type
		for ; m.Shapes[member.Shape].Type == "list"; value = value.Elem() {
			all[at] += m.constraints(member.Shape)
			at, member = at+"[]", m.Shapes[member.Shape].Member
		}
		all[at] += m.constraints(member.Shape)
		if m.Shapes[member.Shape].Type == "structure" {
			if value.Kind() == reflect.Pointer {
				value = value.Elem()
			}
			if value.Kind() == reflect.Struct { // a union is an interface
				m.rules(t, all, service, value, member.Shape)
			}
		}
	}
}

// anyText permits every character of XML.
const anyText = `[\u0020-\uD7FF\uE000-\uFFFD\uD800\uDC00-\uDBFF\uDFFF\r\n\t]*`

var unicodeEscape = regexp.MustCompile(`\\u([0-9A-Fa-f]{4})`)

// constraints returns those of a value, as readModel reads them.
func (m *serviceModel) constraints(id string) (s string) {
	value := m.Shapes[id]
	if value.Min+value.Max != "" {
		s = " " + value.Min.String() + ".." + value.Max.String()
	}
	if value.Pattern != "" && value.Pattern != anyText && !strings.Contains(value.Pattern, "(?!") { // Go has no lookahead
		s += " /" + unicodeEscape.ReplaceAllString(value.Pattern, `\x{$1}`)
	}
	return s
}
