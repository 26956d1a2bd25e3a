package main

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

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
			if own, manual, _ := strings.Cut(help, "Flags for use without --stack"); strings.Contains(own, "\n  --endpoints") || strings.Contains(manual, "\n  --stack") {
				t.Errorf("the help must list everyday flags first:\n%s", help)
			}
			if path == "list" || path == "create" { // they need no existing cluster
				return
			}
			line := laptopLine(c)
			lines := []string{line}
			if before, after, isArgument := strings.Cut(line+" ", path+" prod "); isArgument {
				lines = append(lines, before+path+" --stack prod "+after)
			} else if strings.Contains(c.Use, "CLUSTER") {
				t.Errorf("the example %q does not name prod as its first argument", line)
			}
			for _, line := range lines {
				if code, text := output(t, line); code != cli.ExitFailure || !strings.Contains(text, `is named "prod"`) {
					t.Errorf("%s: got the exit code %d and %q, want that prod is not found", line, code, text)
				}
			}
		})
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
		"admit app --prefix /app/ --role app":            "is not the ARN of an IAM role",
		"restore --out a.db --dry-run":                   "dry-run",
		"unlock --instance i-a --environment-file /none": "--instance requires --stack",
	} {
		if code, text := output(t, line); code != cli.ExitUsage || !strings.Contains(text, want) {
			t.Errorf("%s: got the exit code %d and %q, want %q", line, code, text, want)
		}
	}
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

// The files of a command are NAME.go and NAME_*.go. What two commands share belongs below internal.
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
			if owner := owners[used.Name]; owner != "" && owner != ownerOf(name) && name != "main.go" {
				t.Errorf("%s uses %s of the command %s", name, used.Name, owner)
			}
		}
	}
}
