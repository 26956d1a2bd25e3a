package templates

import (
	"os/exec"
	"strings"
	"testing"
)

func TestImageBuilder_PassesCfnLint(t *testing.T) {
	t.Parallel()
	lint := tool(t, "cfn-lint", fromPyPI)
	if code, out := run(t, "", lint, write(t, "image-builder.yaml", ImageBuilder())); code != 0 || out != "" {
		t.Errorf("cfn-lint exits with %d:\n%s", code, out)
	}
	const limit = 16000 // characters of a component
	if _, component, _ := strings.Cut(ImageBuilder(), "Data: !Sub |\n"); len(component) > limit {
		t.Errorf("the component has %d characters, and the limit is %d", len(component), limit)
	}
}

// TestPacker_PassesValidation checks only the syntax if Packer has no plugin for Amazon.
func TestPacker_PassesValidation(t *testing.T) {
	t.Parallel()
	packer := tool(t, "packer", "https://www.packer.io")
	file := write(t, "etcd.pkr.hcl", Packer())
	if code, out := run(t, "", packer, "fmt", "-check", "-diff", file); code != 0 {
		t.Errorf("packer fmt exits with %d:\n%s", code, out)
	}
	if code, out := run(t, "", packer, "validate", "-syntax-only", file); code != 0 {
		t.Errorf("packer validate exits with %d:\n%s", code, out)
	}
}

// The machine image can contain the release already. An instance must neither skip the installation for another reason, nor run what a tag meant earlier.
func TestRelease_SkipsOnlyWhatIsInstalled(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ what, script, want string }{
		{"no checksum is configured", `source=https://a.example.org/x sha256=''; download() { echo download; exit; }; install_release`, "download"},
		{"there is no AWS CLI", `source=s3://b/x sha256=''; command() { [ "$2" != aws ]; }; add_package() { echo "$2"; exit; }; install_release`, "awscli"},
		{"there is no package of it", `source=s3://b/x sha256=''; command() { [ "$2" != aws ]; }; add_package() { false; }; set +o pipefail; install_release 2>&1 | cut -d: -f1,2`, "s3://b/x needs the AWS CLI"},
		{"the registry is private", `source=1.dkr.ecr.eu-central-1.amazonaws.com/x:1 sha256=none; docker() { false; }; set +o pipefail; install_release 2>&1 | cut -d, -f1`, "cannot pull 1.dkr.ecr.eu-central-1.amazonaws.com/x:1"},
		{"a tag has moved", `source=example.org/etcd:1 sha256=none; docker() { echo "$1"; }; install_release`, "pull"},
		{"the registry is down", `source=example.org/etcd:1 sha256=none; docker() { [ "$1" = image ]; }; install_release; echo "$unit"`, "etcd-appliance-container.service"},
	} {
		script := "set -euo pipefail\nsystemctl() { :; }\naws() { :; }\ncurl() { :; }\n" + render("release.sh", nil) + "\n" + tt.script
		if out, err := exec.CommandContext(t.Context(), "bash", "-c", script).CombinedOutput(); err != nil || strings.TrimSpace(string(out)) != tt.want {
			t.Errorf("%s: %v, %q, want %q", tt.what, err, out, tt.want)
		}
	}
}
