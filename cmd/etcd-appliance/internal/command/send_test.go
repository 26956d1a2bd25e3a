package command

import (
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
)

func TestSend_ResumesOnlyADeclaredChange(t *testing.T) {
	for name, c := range map[string]struct {
		spec         Spec
		dryRun, want bool
	}{
		"long change":  {spec: Spec{Changes: AfterPrompt, Resumes: true}, want: true},
		"its dry run":  {spec: Spec{Changes: AfterPrompt, Resumes: true}, dryRun: true},
		"its preview":  {spec: Spec{Resumes: true}},
		"single write": {spec: Spec{Changes: AfterPrompt}},
	} {
		if got := (&Call{spec: c.spec, Terminal: &ui.Terminal{DryRun: c.dryRun}}).resumes(); got != c.want {
			t.Errorf("%s: resumes is %t", name, got)
		}
	}
}
