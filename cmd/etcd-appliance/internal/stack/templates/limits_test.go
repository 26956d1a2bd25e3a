package templates

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/monitoring"
	"github.com/etcd-appliance/etcd-appliance/docs"
)

func TestStack_NeedsNoBucketForItsTemplate(t *testing.T) {
	text := CloudFormationOf(Release{URL: "s3://" + strings.Repeat("x", 200), SHA256: fullValues.SHA256})
	if len(text) > 51200 {
		t.Errorf("the template has %d bytes, and CloudFormation accepts 51,200", len(text))
	}
}

// Other user data would replace the instances, and another policy would change what they may do.
func TestCompaction_KeepsValues(t *testing.T) {
	const policy = `{"Null": {"a:b": "true", "on": "*"}, "Version": "2012-10-17", "Days": 7, "Is": true, "Quoted": "a \"b\", #c"}`
	const layout = "a:\n  b:\n    - - c: 1\n        d:\n          e: 2\n      - f\n    - |\n     g:\n\n         - |\n       h\n    - i: |\n        j\n          k\n      l: 3\nm: 4\n"
	long := `{"Statement": [` + policy + `, ` + policy + `], "Nested": {"List": [` + policy + `, ` + policy + `]}}`
	for before, after := range map[string]string{long: narrow(shortForm(long)), layout: narrow(layout), CloudInit(fullValues): narrow(CloudInit(fullValues))} {
		var got, want any
		if err := errors.Join(yaml.Unmarshal([]byte(before), &want), yaml.Unmarshal([]byte(after), &got)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%v\n%s\nbecomes\n%s", err, before, after)
		}
	}
}

func TestStack_HasArchitectureOfRelease(t *testing.T) {
	text := CloudFormationOf(Release{URL: "s3://releases/etcd-appliance_0.1_linux_arm64.tar.gz"})
	if !strings.Contains(text, "kernel-default-arm64\n") || !strings.Contains(text, "Default: m6g.large\n") {
		t.Error("the image or the instance type is not for arm64")
	}
}

func TestAlarms_NameTheirRunbook(t *testing.T) {
	for _, a := range monitoring.Alarms() {
		link := "#alarm-" + a.Name + `"`
		if docs.Report("Alarm "+a.Name) == "" || !strings.Contains(CloudFormation(), link) || !strings.Contains(TerraformModule(), link) {
			t.Errorf("%s lacks its section in docs/reports.md, or the link to it", a.Name)
		}
	}
}
