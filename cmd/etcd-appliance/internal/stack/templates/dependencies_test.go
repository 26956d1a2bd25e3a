package templates

import (
	"errors"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// CloudFormation deletes what the group does not depend on while it still terminates instances. Those archive the last
// writes then, and need their permissions and each other. Only the rules and the load balancer that let clients in,
// the alarms, and a policy that only denies may go earlier.
func TestStacks_DeleteWhatInstancesNeedAfterThem(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ text, group string }{"cloudformation": {CloudFormation(), "Group"}, "senza": {Senza(), "AppServer"}} {
		resources := resourcesOf(t, tt.text)
		needed := neededBy(tt.group, resources)
		for id, r := range resources {
			forClients := r.Type == "AWS::EC2::SecurityGroupIngress" && !strings.HasSuffix(id, "AmongMembers") || strings.HasPrefix(r.Condition, "Balance")
			forPeople := strings.HasPrefix(r.Type, "AWS::CloudWatch::") || strings.HasPrefix(r.Type, "AWS::SNS::")
			if !slices.Contains(needed, id) && !strings.HasPrefix(r.DeletionPolicy, "Retain") && !forClients && !forPeople && id != "Restored" {
				t.Errorf("%s: %s is deleted while instances are running", name, id)
			}
			for _, other := range r.DependsOn {
				if it := resources[other]; it == nil || it.Condition != "" {
					t.Errorf("%s: %s depends on %s, which does not always exist", name, id, other)
				}
			}
		}
	}
}

func TestSenza_HasThePoliciesOfTheStacksGroup(t *testing.T) {
	var got, want map[string]any
	if err := errors.Join(
		resourcesOf(t, Senza())["AppServer"].Properties.Decode(&got), resourcesOf(t, CloudFormation())["Group"].Properties.Decode(&want),
	); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"TerminationPolicies", "LifecycleHookSpecificationList", "HealthCheckType"} {
		if want[name] == nil || !reflect.DeepEqual(got[name], want[name]) {
			t.Errorf("senza has %s: %v, and the stack %v", name, got[name], want[name])
		}
	}
}

// What a failed first deployment leaves must not prevent the next one. A key has no name that could be taken, and deleting it cannot be undone.
func TestStacks_LeaveOnlyKeyAfterFailedCreation(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{"cloudformation": CloudFormation(), "senza": Senza()} {
		for id, r := range resourcesOf(t, text) {
			if r.DeletionPolicy == "Retain" && r.Type != "AWS::KMS::Key" && r.Type != "AWS::S3::BucketPolicy" { // a policy ends with its bucket
				t.Errorf("%s: %s remains, and the next stack cannot create it", name, id)
			}
		}
	}
}

const nameGuard = "StackVersionMustNotChange"

// The guard fails an update with a new name. Until then, nothing else may have got that name.
func TestStack_ChangesNameOnlyAfterGuard(t *testing.T) {
	t.Parallel()
	resources := resourcesOf(t, CloudFormation())
	for id, r := range resources {
		if slices.Contains(references(&r.Properties, false), "StackVersion") && !slices.Contains(neededBy(id, resources), nameGuard) {
			t.Errorf("%s has the name of the cluster, and does not wait for %s", id, nameGuard)
		}
	}
}

// neededBy returns a resource, and all that it depends on.
func neededBy(id string, resources map[string]*resource) []string {
	needed := []string{id}
	for i := 0; i < len(needed); i++ {
		for _, other := range resources[needed[i]].uses(resources) {
			if !slices.Contains(needed, other) {
				needed = append(needed, other)
			}
		}
	}
	return needed
}

type resource struct {
	Type           string    `yaml:"Type"`
	Condition      string    `yaml:"Condition"`
	DeletionPolicy string    `yaml:"DeletionPolicy"`
	DependsOn      []string  `yaml:"DependsOn"`
	Properties     yaml.Node `yaml:"Properties"`
	Metadata       yaml.Node `yaml:"Metadata"`
}

// resourcesOf reads the section Resources, because the placeholders of senza are not YAML elsewhere.
func resourcesOf(t *testing.T, template string) map[string]*resource {
	t.Helper()
	_, text, _ := strings.Cut(template, "\nResources:\n")
	text, _, _ = strings.Cut(text, "\nOutputs:\n")
	var all map[string]*resource
	if err := yaml.Unmarshal([]byte(text), &all); err != nil || len(all) == 0 {
		t.Fatalf("%d resources: %v", len(all), err)
	}
	return all
}

var substitution = regexp.MustCompile(`\$\{(\w+)`)

// uses returns the resources that this one refers to.
func (r *resource) uses(all map[string]*resource) []string {
	named := slices.Concat(references(&r.Properties, false), references(&r.Metadata, false), r.DependsOn)
	return slices.DeleteFunc(named, func(id string) bool { return all[id] == nil })
}

// references returns the names in !Ref, !GetAtt and ${}, in both notations, without the variables that an Fn::Sub defines.
func references(n *yaml.Node, refers bool) (found []string) {
	refers = refers || n.Tag == "!Ref" || n.Tag == "!GetAtt"
	if n.Kind == yaml.ScalarNode {
		if id, _, _ := strings.Cut(n.Value, "."); refers {
			found = append(found, id)
		}
		for _, m := range substitution.FindAllStringSubmatch(n.Value, -1) {
			found = append(found, m[1])
		}
	}
	for i, child := range n.Content {
		named := n.Kind == yaml.MappingNode && i%2 == 1 && (n.Content[i-1].Value == "Ref" || n.Content[i-1].Value == "Fn::GetAtt")
		inside := references(child, refers || named)
		if n.Kind == yaml.SequenceNode && i == 0 && len(n.Content) == 2 && n.Content[1].Kind == yaml.MappingNode {
			inside = slices.DeleteFunc(inside, func(id string) bool {
				return slices.ContainsFunc(n.Content[1].Content, func(variable *yaml.Node) bool { return variable.Value == id })
			})
		}
		found = append(found, inside...)
	}
	return found
}
