package command

import (
	"errors"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/relay"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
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

func TestSend_AdvisesNoLoginThroughSilentAgent(t *testing.T) {
	c := call(t, Spec{Credentials: Instance}, "")
	c.Cluster = &cluster.Cluster{Stack: &cluster.Stack{}}
	for cause, want := range map[error]string{relay.ErrSilent: "all-hosts-are-dead", errors.New("AccessDenied"): "log in"} {
		if got := cli.HintOf(c.explainUnavailable(cause)); !strings.Contains(got, want) {
			t.Errorf("%v: the hint is %q, want %s", cause, got, want)
		}
	}
}
