package command

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// inAccount gives a test credentials, and an STS that knows them.
func inAccount(t *testing.T) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "<GetCallerIdentityResponse><GetCallerIdentityResult><Account>111122223333</Account></GetCallerIdentityResult></GetCallerIdentityResponse>")
	}))
	t.Cleanup(server.Close)
	for name, value := range map[string]string{
		"ENDPOINT_URL": server.URL, "REGION": "eu-west-1", "ACCESS_KEY_ID": "ada", "SECRET_ACCESS_KEY": "secret", "EC2_METADATA_DISABLED": "true",
	} {
		t.Setenv("AWS_"+name, value)
	}
}

// wipe runs a command with two prompts, which ignores a no as unlock does.
func wipe(t *testing.T, changes Change, line, input string) (code int, stdout, stderr string, wiped int) {
	t.Helper()
	inAccount(t)
	spec := Spec{Needs: Stack, Changes: AfterPrompt, When: func(_ *Call, spec *Spec) { spec.Changes = changes }}
	root := cli.NewRoot(&cobra.Command{Use: "etcd-appliance"}, Builder{}.New(&cobra.Command{Use: "wipe"}, spec, func(ctx context.Context, c *Call) error {
		c.Show("Terminates", "a")
		c.Show("", "b")
		c.Say("Note  that this is a remark")
		c.Sets("parameter", "Size", "3", "5")
		c.ShowData(plan.Data{Revision: 7})
		for range 2 {
			if c.Confirm(ctx, "Wipe?") {
				wiped++
			}
		}
		return nil
	}))
	AddAccountFlags(root)
	root.SetIn(strings.NewReader(input))
	var out, errOut strings.Builder
	code = cli.Run(t.Context(), root, strings.Fields("wipe prod "+line), &out, &errOut)
	return code, out.String(), errOut.String(), wiped
}

func TestJSON_WithoutYesPrintsThePlan(t *testing.T) {
	code, out, errOut, wiped := wipe(t, AfterPrompt, "--json", "y\ny\n")
	const want = `{"command":"wipe","cluster":"prod","account":"111122223333","region":"eu-west-1","dry_run":true,"changes":true,` +
		`"diff":[{"action":"modify","kind":"parameter","name":"Size","from":"3","to":"5"}],"replaces_instances":false,"revision":7,"plan":[` +
		`{"label":"Terminates","text":"a"},{"label":"Terminates","text":"b","continues":true},{"text":"Notethatthisisaremark"}]}`
	if got := strings.Join(strings.Fields(out), ""); code != cli.ExitOK || got != want || wiped > 0 {
		t.Errorf("got the exit code %d, %d changes, %q and\n%s, want\n%s", code, wiped, errOut, got, want)
	}
}

func TestJSON_WithYesActsAndPrintsOneResult(t *testing.T) {
	code, out, errOut, wiped := wipe(t, AfterPrompt, "--yes --json", "")
	var result plan.Plan
	if err := json.Unmarshal([]byte(out), &result); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if code != cli.ExitOK || wiped != 2 || result.DryRun || !result.Changes || len(result.Diff) != 1 || !strings.Contains(errOut, "Terminates a") {
		t.Errorf("got the exit code %d, %d changes, the progress %q and\n%s", code, wiped, errOut, out)
	}
}

func TestJSON_AlsoPrintsAUsageError(t *testing.T) {
	code, out, _, _ := wipe(t, AfterPrompt, "--yess --json", "")
	var result cli.FailedResult
	if err := json.Unmarshal([]byte(out), &result); err != nil || result.Error.Code != "usage" || result.Error.ExitCode != code {
		t.Errorf("got the exit code %d and %s: %v", code, out, err)
	}
}

func TestJSON_AReadWithAPromptChangesNothing(t *testing.T) {
	if _, out, _, _ := wipe(t, Nothing, "--json", ""); !strings.Contains(out, `"changes": false`) {
		t.Error(out)
	}
}

func TestPrompt_FlagsAndAnswersMeanWhatTheySay(t *testing.T) {
	const prompt = "prod (account 111122223333, eu-west-1): Wipe? [y/N] "
	for _, c := range []struct {
		line, input string
		code, wiped int
		says        string
	}{
		{"", "y\ny\n", cli.ExitOK, 2, prompt + prompt},
		{"", "n\nn\n", cli.ExitFailure, 0, "canceled: nothing was changed"},
		{"", "", cli.ExitFailure, 0, "add --yes"},
		{"", "n\ny\n", cli.ExitFailure, 1, "only what you confirmed"},
		{"--yes=false", "n\n", cli.ExitFailure, 0, prompt},
		{"--yes --dry-run=false --json=false", "", cli.ExitOK, 2, "Terminates a\n           b\n"},
		{"--yes --dry-run", "", cli.ExitOK, 0, plan.DryRunText},
		{"--json --dry-run=false", "", cli.ExitUsage, 0, "add --yes"},
		{"--yes --json --dry-run", "", cli.ExitOK, 0, `"dry_run": true`},
	} {
		if code, out, errOut, wiped := wipe(t, AfterPrompt, c.line, c.input); code != c.code || wiped != c.wiped || !strings.Contains(out+errOut, c.says) {
			t.Errorf("%+v: got the exit code %d, %d changes and:\n%s%s", c, code, wiped, out, errOut)
		}
	}
}
