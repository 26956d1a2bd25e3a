package main

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// declared returns the commands that act on a cluster or an account.
func declared(parent *cobra.Command) (list []*cobra.Command) {
	for _, c := range parent.Commands() {
		if list = append(list, declared(c)...); c.Annotations[command.Declared] != "" && !c.Hidden {
			list = append(list, c)
		}
	}
	return list
}

func output(t *testing.T, line string) (code int, text string) {
	t.Helper()
	var out bytes.Buffer
	code = run(t.Context(), strings.Fields(line), &out, &out)
	return code, out.String()
}

// laptopLine returns the first example of a command, which must name the cluster prod and no address.
func laptopLine(c *cobra.Command) string {
	first, _, _ := strings.Cut(c.Example, "\n")
	first, _, _ = strings.Cut(first, " > ")
	return strings.NewReplacer("'2026-12-17 10:32'", "90m", "'", "").Replace(strings.TrimPrefix(first, "  etcd-appliance "))
}

func TestGrammar_AllCommands(t *testing.T) {
	server, _ := withProfiles(t)
	server.Start()
	for _, c := range newRootCommand().Commands() {
		isLocal := slices.Contains([]string{"template", "run", "version", "man"}, c.Name()) || c.Hidden
		if c.Runnable() && !isLocal && c.Annotations[command.Declared] == "" {
			t.Errorf("%s is not declared with command.New", c.Name())
		}
	}
	for _, c := range declared(newRootCommand()) {
		path := strings.TrimPrefix(c.CommandPath(), "etcd-appliance ")
		t.Run(path, func(t *testing.T) {
			has := func(flag string) bool { return c.Flags().Lookup(flag) != nil }
			if has("yes") != has("dry-run") || has("yes") && !has("json") {
				t.Error("a command that changes something needs --yes, --dry-run and --json")
			}
			if strings.HasSuffix(path, "list") && !has("json") {
				t.Error("a listing needs --json")
			}
			_, help := output(t, path+" --help")
			if own, manual, _ := strings.Cut(help, "Advanced flags, rarely needed if you name the cluster"); strings.Contains(own, "\n  --endpoints") || strings.Contains(manual, "\n  --stack") {
				t.Errorf("the help must list everyday flags first:\n%s", help)
			}
			if path == "list" || path == "create" || path == "apply" { // they need no existing cluster
				return
			}
			line := laptopLine(c)
			lines := []string{line}
			if before, after, hasName := strings.Cut(line+" ", path+" prod "); hasName {
				lines = append(lines, before+path+" --stack prod "+after)
			} else if strings.Contains(c.Use, "CLUSTER") {
				t.Errorf("the example %q does not name prod as its first argument", line)
			}
			missing := cli.ExitFailure
			if slices.Contains([]string{"status", "preflight", "archive verify"}, path) { // 1 is their verdict
				missing = cli.ExitUnavailable
			}
			for _, line := range lines {
				if code, text := output(t, line); code != missing || !strings.Contains(text, `is named "prod"`) {
					t.Errorf("%s: got the exit code %d and %q, want that prod is not found", line, code, text)
				}
			}
		})
	}
}

// eachCommand runs a test for the words of each command's first example. No cluster exists, so a
// line that is accepted ends with an error from AWS.
func eachCommand(t *testing.T, test func(t *testing.T, c *cobra.Command, path, rest []string)) {
	t.Helper()
	server, _ := withProfiles(t)
	server.Start()
	t.Chdir(t.TempDir())
	for _, c := range declared(newRootCommand()) {
		path := strings.Fields(c.CommandPath())[1:]
		c.InheritedFlags() // adds them to Flags
		t.Run(strings.Join(path, " "), func(t *testing.T) { test(t, c, path, strings.Fields(laptopLine(c))[len(path):]) })
	}
}

func outputOf(t *testing.T, words ...[]string) (code int, text string) {
	t.Helper()
	var out bytes.Buffer
	code = run(t.Context(), slices.Concat(words...), &out, &out)
	return code, out.String()
}

// mayBeEmpty are the flags that select no target. A new flag must refuse an empty value, or be listed.
var mayBeEmpty = strings.Fields(`
	cacert cert key cert-file key-file trusted-ca-file tls-server-name user ca-cert ca-key peer-ca-cert peer-ca-key archive-kms-key nameserver
	dir out spool-dir etcd-dir prefix read-prefix match to query public-key
	email env etcd-arg etcd-version image instance-type instances release set subnets volume-iops volume-size volume-throughput`)

func TestGrammar_RefusesEmptyNames(t *testing.T) {
	t.Setenv("ETCD_APPLIANCE_STACK", "prod") // the default that an empty name must not select
	eachCommand(t, func(t *testing.T, c *cobra.Command, path, rest []string) {
		refuses := func(want string, words ...[]string) {
			t.Helper()
			if code, text := outputOf(t, words...); code != cli.ExitUsage || !strings.Contains(text, want) {
				t.Errorf("%q: got the exit code %d and %q, want a refusal with %q", slices.Concat(words...), code, text, want)
			}
		}
		for _, empty := range []string{"", " "} {
			c.Flags().VisitAll(func(f *pflag.Flag) {
				if f.NoOptDefVal == "" && !slices.Contains(mayBeEmpty, f.Name) && (empty == "" || cli.Common.IsOn(f)) {
					refuses("--"+f.Name, path, rest, []string{"--" + f.Name, empty})
				}
			})
			if !c.DisableFlagParsing { // an empty key is etcdctl's way to name all keys
				refuses("argument is empty", path, []string{empty}, rest)
				refuses("argument is empty", path, rest, []string{empty})
			}
			if c.Flags().Lookup("stack") != nil && c.Name() != "create" { // which ignores the variable
				t.Setenv("ETCD_APPLIANCE_STACK", empty)
				unnamed := slices.DeleteFunc(slices.Clone(rest), func(word string) bool { return word == "prod" || word == "--stack" })
				refuses("ETCD_APPLIANCE_STACK is empty", path, unnamed)
			}
		}
	})
}

func TestGrammar_AFalseSwitchIsNotGiven(t *testing.T) {
	eachCommand(t, func(t *testing.T, c *cobra.Command, path, rest []string) {
		if c.Name() == "create" { // it would build a release
			rest = append(rest, "--release=/none")
		}
		wantCode, want := outputOf(t, path, rest)
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Value.Type() != "bool" || slices.Contains(rest, "--"+f.Name) {
				return
			}
			if code, text := outputOf(t, path, []string{"--" + f.Name + "=false"}, rest); code != wantCode || text != want {
				t.Errorf("--%s=false: got the exit code %d and %q, want %d and %q", f.Name, code, text, wantCode, want)
			}
		})
		if c.Flags().Lookup("dry-run") == nil {
			return
		}
		if c.Name() == "allow" { // its example is a listing
			rest = append(rest, "arn:aws:iam::123456789012:role/app", "--remove")
		}
		if code, text := outputOf(t, path, []string{"--json", "--dry-run=false"}, slices.DeleteFunc(rest, func(word string) bool { return word == "--yes" })); code != cli.ExitUsage {
			t.Errorf("--json with --dry-run=false: got the exit code %d and %q, want a refusal", code, text)
		}
	})
}

func TestGrammar_HasOneSetOfConnectionFlags(t *testing.T) {
	all := strings.Fields("trusted-ca-file cacert cert-file cert key-file key tls-server-name authority-key cluster-name client-port config data-dir")
	eachCommand(t, func(t *testing.T, c *cobra.Command, _, _ []string) {
		if c.Flags().Lookup("endpoints") == nil && c.Flags().Lookup("cert-file") == nil {
			return
		}
		for _, name := range all {
			if c.Flags().Lookup(name) == nil {
				t.Errorf("it connects to members, and lacks --%s", name)
			}
		}
		if err := c.Flags().Parse([]string{"--cacert=a.pem"}); err != nil || c.Flags().Lookup("trusted-ca-file").Value.String() != "a.pem" {
			t.Errorf("--cacert does not set --trusted-ca-file: %v", err)
		}
	})
}

// A command cannot prompt without naming its target, or succeed after a no, if only the terminal that
// package command has given it reads answers.
func TestGrammar_OnlyTheTerminalPrompts(t *testing.T) {
	prompts := regexp.MustCompile(`y/N|PromptEnd|Terminal\{[^}]*In:|os\.Stdin|InOrStdin`)
	allowed := regexp.MustCompile(`^internal/(command|ui)/`)
	err := filepath.WalkDir(".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") || allowed.MatchString(name) {
			return err
		}
		text, err := os.ReadFile(name)
		if found := prompts.Find(text); found != nil {
			t.Errorf("%s has %q: prompt with the Confirm of its call", name, found)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestGrammar_ExplainsMistakes(t *testing.T) {
	for line, want := range map[string]string{
		"status prod --stack test": `both "prod" and "test"`,
		"status prod test":         `unexpected argument "test"`,
		"create":                   "no stack specified",
		"replace prod":             "specify one instance ID",
		"logs prod events":         "is not one instance ID",
		"revert --prefix /a --at 2026-12-17 10:32":       "--at '2026-12-17 10:32'",
		"revert --prefix /a --at 1h --until 2h":          "is before --at",
		"revert --prefix /a --until 2h":                  "--at is required",
		"revert --prefix /a --revision 0":                "is not a revision",
		"revert --prefix /a --revision 5 --keep-after 5": "use --revision 4 --keep-after 5",
		"history /a --since 1h --until 2h":               "is before --since",
		"admit app --prefix /app/ --role app":            "is not the ARN of an IAM role",
		"restore --out a.db --dry-run":                   "dry-run",
		"unlock --instance i-a --environment-file /none": "--instance requires --stack",
	} {
		if code, text := output(t, line); code != cli.ExitUsage || !strings.Contains(text, want) {
			t.Errorf("%s: got the exit code %d and %q, want %q", line, code, text, want)
		}
	}
}

func TestRestore_TellsSnapshotFromCluster(t *testing.T) {
	server, _ := withProfiles(t)
	server.Start()
	t.Chdir(t.TempDir())
	if err := os.WriteFile("backup", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	wants := func(line, want string) {
		t.Helper()
		if _, text := output(t, line); !strings.Contains(text, want) {
			t.Errorf("%s: got %q, want %q", line, text, want)
		}
	}
	wants("restore prod --cluster", `is named "prod"`)
	wants("restore prod --cluster backup", `is named "prod"`)
	wants("restore --cluster backup --at 10m", "cannot be used with a snapshot file")
	t.Setenv("ETCD_APPLIANCE_STACK", "prod")
	wants("restore --cluster staging", `is named "prod"`)
}

func TestGrammar_CompletesParameters(t *testing.T) {
	for typed, want := range map[string]string{"Load": "\nLoadBalancer=\n", "OnQuorumLoss=": "OnQuorumLoss=wait\n"} {
		if _, text := output(t, "__complete update prod --set "+typed); !strings.Contains(text, want) {
			t.Errorf("%s: got %q, want %q", typed, text, want)
		}
	}
}

func TestRevert_RefusesToSelectAllKeysByDefault(t *testing.T) {
	if code, text := output(t, "revert --at 1m s3://bucket/prod"); code != cli.ExitUsage || !strings.Contains(text, "no keys selected") {
		t.Errorf("got the exit code %d and %q, want a refusal", code, text)
	}
}

// The files of a command are NAME.go and NAME_*.go. What two commands share belongs below internal, and main.go wires it.
func TestGrammar_NoCommandUsesAnothersFile(t *testing.T) {
	names, _ := filepath.Glob("*.go")
	owners, files := map[string]string{}, map[string]*ast.File{}
	ownerOf := func(file string) string { return strings.Split(strings.TrimSuffix(file, ".go"), "_")[0] }
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		files[name] = file
		for declared := range file.Scope.Objects { //nolint:staticcheck // it is exact for the top level
			owners[declared] = ownerOf(name)
		}
	}
	for name, file := range files {
		for _, used := range file.Unresolved { //nolint:staticcheck // likewise
			if owner := owners[used.Name]; owner != "" && owner != "main" && owner != ownerOf(name) && name != "main.go" {
				t.Errorf("%s uses %s of the command %s", name, used.Name, owner)
			}
		}
	}
}
