package compat

import (
	"os/exec"
	"reflect"
	"testing"

	"go.yaml.in/yaml/v3"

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
	for _, release := range Releases(t) {
		before, now := resourcesOf(t, built(t, release, "etcd-appliance")), resourcesOf(t, rigtest.Daemon(t))
		for id, properties := range replacing {
			old, current := before[id], now[id]
			if old.Type == "" || old.Type != current.Type || old.Condition != current.Condition {
				t.Errorf("%s: %s was %q if %q, and is %q if %q", release, id, old.Type, old.Condition, current.Type, current.Condition)
			}
			for _, name := range properties {
				if !reflect.DeepEqual(old.Properties[name], current.Properties[name]) {
					t.Errorf("%s: another %s replaces %s", release, name, id)
				}
			}
		}
	}
}

func resourcesOf(t *testing.T, program string) map[string]stackResource {
	t.Helper()
	var template struct {
		Resources map[string]stackResource `yaml:"Resources"`
	}
	text, err := exec.Command(program, "template", "cloudformation").Output()
	if err == nil {
		err = yaml.Unmarshal(text, &template)
	}
	if err != nil {
		t.Fatal(err)
	}
	return template.Resources
}
