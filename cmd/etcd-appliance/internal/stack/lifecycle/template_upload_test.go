package lifecycle

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/templates"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
)

const releasesBucket = "etcd-appliance-123456789012-eu-central-1"

// inventory returns the lines of the cloud's inventory that contain a text.
func (d *desk) inventory(text string) []string {
	return slices.DeleteFunc(d.cloud.Inventory(), func(line string) bool { return !strings.Contains(line, text) })
}

func TestCreate_LeavesNoBucketForReleaseFromURL(t *testing.T) {
	d := newDesk(t)
	r := Request{Name: "prod", Set: []string{"Tls=off", "Source=https://example.org/a.tar.gz", "SourceSha256=none"}}
	d.failing.Store("PutObject", awsfake.Error("AccessDenied", "no"))
	d.expect(d.session.Create(d.Context(), &r), "!upload the template to "+releasesBucket+".*operator-policy")
	d.failing.Clear()
	d.expect(d.session.Create(d.Context(), &r), "prod is ready")
	if left := d.inventory(releasesBucket); len(left) > 0 {
		t.Errorf("create has left %q", left)
	}
}

func TestUpdate_DryRunLeavesNothingInS3(t *testing.T) {
	d := newDesk(t)
	d.deploy(templates.CloudFormation() + "# edited\n")
	before := d.inventory("")
	d.session.DryRun = true
	d.expect(d.update(Request{Release: d.release}), "Sets +the template.*dry run")
	if after := d.inventory(""); !slices.Equal(before, after) {
		t.Errorf("the account had\n%q\nand has\n%q", before, after)
	}
	d.session.DryRun = false
	d.expect(d.update(Request{Release: d.release}), "Uploading the release.*updated and healthy")
	if text, err := d.session.templateOf(d.Context(), d.stack()); text != templates.CloudFormation() {
		t.Errorf("the stack lacks the new template: %v", err)
	}
}

func TestPurge_DeletesTemplateThatCreateHasLeft(t *testing.T) {
	d := newDesk(t)
	d.failing.Store("DeleteObject", awsfake.Error("AccessDenied", "no"))
	d.running("Tls=off")
	d.failing.Clear()
	d.expect(d.delete(Deletion{Purge: true}), "Deleted the bucket "+releasesBucket)
}
