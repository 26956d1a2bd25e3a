package command

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// call returns the call that a command line makes, without running it.
func call(t *testing.T, spec Spec, line string) (c *Call) {
	t.Helper()
	root := cli.NewRoot(&cobra.Command{Use: "etcd-appliance"})
	AddAccountFlags(root)
	cmd := Builder{}.New(&cobra.Command{Use: "revert", Args: cobra.ArbitraryArgs}, spec, nil)
	cluster.AddKeyspace(cmd.Flags())
	cmd.Flags().Var(new(ui.Repeated), "prefix", "")
	new(ui.PastTime).Add(cmd.Flags(), "at", "")
	cli.Public.Set(cmd.Flags(), "at")
	kept := &cobra.Command{Use: "kept"}
	kept.AddCommand(Builder{}.New(&cobra.Command{Use: "diff"}, Spec{}, nil))
	root.AddCommand(cmd, kept, Builder{}.New(&cobra.Command{Use: "create"}, Spec{NeedsName: true}, nil), &cobra.Command{Use: "version"})
	if err := cmd.ParseFlags(strings.Fields(line)); err != nil {
		t.Fatal(err)
	}
	return &Call{Command: cmd, Args: cmd.Flags().Args(), spec: spec, Name: "prod"}
}

func TestSend_RefusesWhatOnlyThisMachineHas(t *testing.T) {
	for _, c := range []struct{ typed, sent, refusal string }{
		{
			typed: "--stack prod --instance i-a --profile p --prefix a,b --prefix c --at 10m --yes",
			sent:  "revert --at=10m --prefix=a,b --prefix=c --yes",
		},
		{typed: "--json --dry-run -- -name", sent: "revert --dry-run -- -name"},
		{typed: "--user root:secret", sent: "revert --user=root:secret"},
		{typed: "--user root", sent: "revert --user=root", refusal: "password"},
		{typed: "--key key.pem", sent: "revert --key-file=key.pem", refusal: "--key-file names a file"},
		{typed: strings.Repeat("'", 9000), sent: "revert " + strings.Repeat("'", 9000), refusal: "longer than"},
	} {
		call := call(t, Spec{Credentials: Instance, Changes: NoPrompt}, c.typed)
		line := call.Line()
		why := unsendable(call.Command.Flags(), line, nil)
		if got := strings.Join(line, " "); got != c.sent || !strings.Contains(why, c.refusal) || (why == "") != (c.refusal == "") {
			t.Errorf("%.100s: got %.100q and the refusal %q, want %.100q and %q", c.typed, got, why, c.sent, c.refusal)
		}
	}
}

func TestRunThere_ShowsNoPassword(t *testing.T) {
	c := call(t, Spec{Credentials: Instance}, "--user root:secret")
	c.Cluster = &cluster.Cluster{Stack: &cluster.Stack{}}
	if got := c.runThere(); !strings.HasSuffix(got, "revert --user=root") {
		t.Errorf("got %q, want the user without the password", got)
	}
}

func TestRecord_NamesNoKey(t *testing.T) {
	const want = "revert --at 10m --yes"
	if got := call(t, Spec{Changes: NoPrompt}, "--prefix /secret --user root:secret --at 10m --yes /key").publicLine(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestComplete_NamesAccountAndCluster(t *testing.T) {
	c := call(t, Spec{}, "--region eu-west-1")
	for text, want := range map[string]string{
		"run `etcd-appliance kept diff X`; etcd-appliance is a program": "run `etcd-appliance --region eu-west-1 kept diff prod X`; etcd-appliance is a program",
		"etcd-appliance revert, or etcd-appliance revert --stack a":     "etcd-appliance --region eu-west-1 revert --stack prod, or etcd-appliance --region eu-west-1 revert --stack a",
		"etcd-appliance revert --endpoints=a:1":                         "etcd-appliance --region eu-west-1 revert --endpoints=a:1",
		"etcd-appliance create other":                                   "etcd-appliance --region eu-west-1 create other",
		"etcd-appliance version":                                        "etcd-appliance --region eu-west-1 version",
		"sudo etcd-appliance revert, etcd-appliance reverted":           "sudo etcd-appliance revert, etcd-appliance reverted",
	} {
		if got := c.Complete(text); got != want {
			t.Errorf("got %q, want %q", got, want)
		} else if again := c.Complete(got); again != got {
			t.Errorf("a second time: got %q, want %q", again, got)
		}
	}
}

func TestOwnWords_LeavesTheRestToTheOtherProgram(t *testing.T) {
	flags := Builder{}.New(&cobra.Command{Use: "etcdctl"}, Spec{Changes: AfterPrompt}, nil).Flags()
	for line, want := range map[string]string{
		"--stack prod get /a --prefix":   "[--stack prod] [get /a --prefix]",
		"get /a --yes --stack=prod -w j": "[--yes --stack=prod] [get /a -w j]",
		"--yes -- put /a --stack":        "[--yes] [put /a --stack]",
		"put -- /a --yes":                "[] [put -- /a --yes]",
	} {
		if got := fmt.Sprint(ownWords(flags, strings.Fields(line))); got != want {
			t.Errorf("%s: got %s, want %s", line, got, want)
		}
	}
}
