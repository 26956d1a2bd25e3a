package main

import (
	"bytes"
	"os/exec"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

func TestManual_ContainsCommandsAndFlags(t *testing.T) {
	var out, errs bytes.Buffer
	if code := run(t.Context(), []string{"man"}, &out, &errs); code != cli.ExitOK {
		t.Fatalf("exit code %d: %s", code, errs.String())
	}
	page := out.String()
	for _, want := range []string{".SS run\n", ".SS template cloud\\-init\n", "\\-\\-on\\-total\\-loss ACTION", ".SS completion bash\n", "\n.B \\-o, \\-\\-output file\n"} {
		if !strings.Contains(page, want) {
			t.Errorf("the page does not contain %q", want)
		}
	}
	groff, err := exec.LookPath("groff")
	if err != nil {
		t.Skip("SKIPPED: groff is not installed (Debian package groff-base), so the format of the page is not tested")
	}
	// -ww enables all warnings, for example about unknown requests.
	cmd := exec.Command(groff, "-man", "-ww", "-z", "-Tutf8")
	cmd.Stdin = strings.NewReader(page)
	if output, err := cmd.CombinedOutput(); err != nil || len(output) > 0 {
		t.Errorf("groff: %v\n%s", err, output)
	}
}

// TestCompletion_IsValidShellScript checks the syntax with each shell that is installed.
func TestCompletion_IsValidShellScript(t *testing.T) {
	for _, shell := range []string{"bash", "zsh", "fish"} {
		var out, errs bytes.Buffer
		if code := run(t.Context(), []string{"completion", shell}, &out, &errs); code != cli.ExitOK || !strings.Contains(out.String(), "etcd-appliance") {
			t.Errorf("%s: exit code %d: %s", shell, code, errs.String())
		}
		path, err := exec.LookPath(shell)
		if err != nil {
			continue
		}
		cmd := exec.Command(path, "-n")
		cmd.Stdin = &out
		if output, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s -n: %v\n%s", shell, err, output)
		}
	}
}
