package main

import (
	"context"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	cfn "github.com/aws/aws-sdk-go-v2/service/cloudformation"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
)

const checkout = "../../.."

// inLocalCloud points every client at a new local cloud, so that a broken guard reaches nothing else.
func inLocalCloud(t *testing.T, o awsfake.Options) *localcloud.Server {
	t.Helper()
	cloud, err := localcloud.New(localcloud.Options{Cloud: o})
	must(t, err)
	t.Cleanup(func() { must(t, cloud.Close()) })
	for _, variable := range os.Environ() {
		if key, _, _ := strings.Cut(variable, "="); strings.HasPrefix(key, "AWS_") {
			t.Setenv(key, "")
		}
	}
	for _, variable := range append(cloud.Env("admin@noor", ""), "AWS_EC2_METADATA_DISABLED=true") {
		key, value, _ := strings.Cut(variable, "=")
		t.Setenv(key, value)
	}
	return cloud
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func withProfile(t *testing.T, text string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "config")
	must(t, os.WriteFile(file, []byte("[default]\n"+text), 0o600))
	t.Setenv("AWS_CONFIG_FILE", file)
}

func TestWalk_ChangesNothingUnlessAllowed(t *testing.T) {
	for _, c := range []struct {
		name, want string
		change     func(t *testing.T, w *walk)
	}{
		{"no account", "account is missing", func(_ *testing.T, w *walk) { w.account = "" }},
		{"short account", "has 12 digits", func(_ *testing.T, w *walk) { w.account = awsfake.AccountID[1:] }},
		{"account with more", "has 12 digits", func(_ *testing.T, w *walk) { w.account = awsfake.AccountID + "\n" }},
		{"other account", "belong to the account " + awsfake.AccountID, func(_ *testing.T, w *walk) { w.account = "210987654321" }},
		{"unknown step", `no step "lose"`, func(_ *testing.T, w *walk) { w.steps = "create,lose" }},
		{"stray endpoint", "AWS_ENDPOINT_URL is set", func(_ *testing.T, w *walk) { w.endpoint = "" }},
		{"endpoint of a service", "AWS_ENDPOINT_URL_STS is set", func(t *testing.T, w *walk) { t.Setenv("AWS_ENDPOINT_URL_STS", w.endpoint) }},
		{"profile with services", "endpoints for services", func(t *testing.T, w *walk) {
			withProfile(t, "services = own\n[services own]\nsts =\n  endpoint_url = "+w.endpoint+"\n")
		}},
		{"declined", "canceled", func(_ *testing.T, w *walk) { w.answers = linesOf(strings.NewReader("n\n")) }},
		{"no input", "canceled", func(_ *testing.T, w *walk) { w.answers = linesOf(strings.NewReader("")) }},
		{"no place for the report", "no such file", func(_ *testing.T, w *walk) { w.report += "/missing/report" }},
		{"another's stack of its name", "not the walk's", func(t *testing.T, _ *walk) {
			settings, err := config.LoadDefaultConfig(t.Context())
			must(t, err)
			_, err = cfn.NewFromConfig(settings).CreateStack(t.Context(), &cfn.CreateStackInput{
				StackName: aws.String(name), TemplateBody: aws.String("Resources: {Topic: {Type: AWS::SNS::Topic}}"),
			})
			must(t, err)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			cloud, dir := inLocalCloud(t, awsfake.Options{}), t.TempDir()
			var out strings.Builder
			w := &walk{out: &out, answers: linesOf(strings.NewReader("y\n")), options: options{
				account: awsfake.AccountID, endpoint: cloud.URL(), program: filepath.Join(dir, "program"), report: filepath.Join(dir, "report"),
			}}
			must(t, os.WriteFile(w.program, []byte("#!/bin/sh\n[ $1 = version ] || echo $* >>$0.calls\n"), 0o700))
			c.change(t, w)
			before := cloud.Inventory()
			if err := w.run(t.Context(), t.Context()); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v, want %s", err, c.want)
			}
			if calls, _ := os.ReadFile(w.program + ".calls"); len(calls) > 0 || !slices.Equal(cloud.Inventory(), before) {
				t.Errorf("it has run %q, and the account has %q", calls, cloud.Inventory())
			}
			if c.want == "canceled" && !regexp.MustCompile(`(?s)Duration.*hours.*Cost.*USD.*Start\?`).MatchString(out.String()) {
				t.Errorf("the prompt does not follow the duration and the cost:\n%s", &out)
			}
		})
	}
}

// With these settings the SDK would leave the local cloud, so no request is made.
func TestGuard_RefusesSettingsThatChangeTheEndpoint(t *testing.T) {
	cloud := inLocalCloud(t, awsfake.Options{})
	if checkVariables([]string{"AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=true"}, cloud.URL()) == nil {
		t.Error("a variable may make the SDK ignore the endpoint")
	}
	must(t, checkVariables([]string{"AWS_ENDPOINT_URL=", "AWS_PROFILE=test"}, ""))
	for profile, endpoint := range map[string]string{"ignore_configured_endpoint_urls = true": cloud.URL(), "endpoint_url = " + cloud.URL(): ""} {
		t.Setenv("AWS_ENDPOINT_URL", endpoint)
		withProfile(t, profile)
		settings, err := config.LoadDefaultConfig(context.Background())
		must(t, err)
		if checkProfile(&settings, endpoint) == nil {
			t.Errorf("a profile may have %s", profile)
		}
	}
}

// The runs of make are dry.
func TestMakefile_StartsTheWalkOnlyByName(t *testing.T) {
	inLocalCloud(t, awsfake.Options{})
	t.Setenv("MAKEFLAGS", "")
	t.Setenv("ACCOUNT", awsfake.AccountID)
	if out, err := exec.Command("make", "-C", checkout, "--dry-run", "aws-test", "ARCHIVE=release").CombinedOutput(); err == nil || !strings.Contains(string(out), "Name the account") {
		t.Errorf("with ACCOUNT only in the environment: %v\n%s", err, out)
	}
	other := exec.Command("make", "-C", checkout, "--dry-run", "--eval", "other: aws-test", "other", "ARCHIVE=release", "ACCOUNT="+awsfake.AccountID)
	if out, err := other.CombinedOutput(); err == nil || !strings.Contains(string(out), "aws-test") {
		t.Errorf("as a prerequisite: %v\n%s", err, out)
	}
	makefile, err := os.ReadFile(checkout + "/Makefile")
	must(t, err)
	own := regexp.MustCompile(`(?s)ifneq \(\$\(filter aws-test,\$\(MAKECMDGOALS\)\),\)\n.*?\nendif\n.*?\nendif\n`)
	if found := regexp.MustCompile(`(?m)^\t.*(aws-test|\$\(WALKER\)|bin/walk).*|^[A-Z_]+ *[:?]?=.*aws-test`).Find(own.ReplaceAll(makefile, nil)); found != nil {
		t.Errorf("the Makefile has %s", found)
	}
	for _, dir := range []string{".ci", ".github", "cmd/tools"} {
		must(t, filepath.WalkDir(filepath.Join(checkout, dir), func(file string, e fs.DirEntry, err error) error {
			if err != nil || e.IsDir() {
				return err
			}
			text, err := os.ReadFile(file)
			if found := regexp.MustCompile(`aws-test|(bin|internal)/walk\b`).Find(text); found != nil {
				t.Errorf("%s has %s", file, found)
			}
			return err
		}))
	}
}
