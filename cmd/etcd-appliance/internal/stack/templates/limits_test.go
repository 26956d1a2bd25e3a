package templates

import (
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/monitoring"
	"github.com/etcd-appliance/etcd-appliance/docs"
)

func TestStack_NeedsNoBucketForItsTemplate(t *testing.T) {
	text := CloudFormationOf(Release{URL: "s3://" + strings.Repeat("x", 200), SHA256: fullValues.SHA256})
	if len(text) > 51200 {
		t.Errorf("the template has %d bytes, and CloudFormation accepts 51,200", len(text))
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
