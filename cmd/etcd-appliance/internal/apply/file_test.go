package apply

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/text/encoding/unicode"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/access"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/lifecycle"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/issuer"
)

const sample = `name: prod
instances: 5
etcd-version: 3.10
subnets: [subnet-a, subnet-b]
etcd-arg: --max-txn-ops=5000
env:
  ETCD_APPLIANCE_DNS_TTL: 5s
tag: {team: platform}
set:
  LoadBalancer: on
applications:
  billing: &billing
    prefix: [/billing/, /invoices/]
    role: arn:aws:iam::123456789012:role/billing
    max-size: 500MiB
    valid-for: 7d
  reports:
    read-prefix: /billing/
    password: yes
`

func mustParse(t *testing.T, text string) *File {
	t.Helper()
	f, err := Parse("prod.yaml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	f.lines = nil
	slices.Sort(f.Stack.Set)
	return f
}

func TestParse_ReadsTheTextOfEachValue(t *testing.T) {
	want := &File{
		path: "prod.yaml", hasApplications: true,
		Stack: lifecycle.Request{
			Name: "prod", IsWhole: true, Set: []string{"EtcdVersion=3.10", "InstanceCount=5", "LoadBalancer=on", "Subnets=subnet-a,subnet-b"},
			Env: []string{"ETCD_APPLIANCE_DNS_TTL=5s"}, EtcdArgs: []string{"--max-txn-ops=5000"}, Tags: []string{"team=platform"},
		},
		Applications: []access.Declared{
			{
				Name: "billing", Prefixes: []string{"/billing/", "/invoices/"}, Roles: []issuer.Role{"arn:aws:iam::123456789012:role/billing"},
				MaxSize: 500 << 20, Life: 7 * 24 * time.Hour,
			},
			{Name: "reports", ReadPrefixes: []string{"/billing/"}, HasPassword: true},
		},
	}
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(sample)
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"clean": sample, "CRLF": strings.ReplaceAll(sample, "\n", "\r\n"), "BOM": "\ufeff" + sample, "UTF-16": utf16, "document": "---\n" + sample + "...\n",
		"formatted": strings.NewReplacer(": on", ": true", ": yes", ": True").Replace(sample),
		"merged":    strings.Replace(sample, "password: yes", "<<: {password: yes, read-prefix: /other/}", 1),
	} {
		if got := mustParse(t, text); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestParse_NamesTheLineAndTheFix(t *testing.T) {
	for _, c := range []struct{ from, to, want string }{
		{"instances", "instance", `:2: unknown key "instance".*did you mean instances`},
		{"instances: 5", "instances: 4", `:2: instances: .*1, 3, 5`},
		{"instances: 5", "instances:", `:2: the key has no value`},
		{"instances: 5", "instances: [3, 5]", `:2: instances takes one value`},
		{"instances: 5", "instances: 5\ninstances: 3", `:3: instances is also in line 2`},
		{"instances: 5", "instances: 5\n  volume-size 40", `:3: this line would continue the value in line 2.*add the colon`},
		{"instances: 5", "instances: “5”", `:2: instances has the character`},
		{"instances: 5", "instances: !Ref Size", `:2: instances: the tag !Ref`},
		{"instances: 5", "image: latest", `:2: image: .*update --image latest`},
		{"  LoadBalancer", "LoadBalancer", `:10: unknown key "LoadBalancer".*indent it below set`},
		{"LoadBalancer: on", "InstanceCount: 3", `:10: .*write it as instances`},
		{"LoadBalancer: on", "RestoreFrom: none", `:10: .*would start empty`},
		{"DNS_TTL", "DNS_TLL", `:7: .*did you mean ETCD_APPLIANCE_DNS_TTL`},
		{"--max-txn-ops=5000", "[--max-txn-ops=1, --max-txn-ops=2]", `:5: .*set twice`},
		{"[/billing/, /invoices/]", "/billing/ /invoices/", `:13: .*not a list`},
		{"[/billing/, /invoices/]", "/billing/*", `:1[23]: .*not a wildcard`},
		{"arn:aws:iam::123456789012:role/billing", "", `:14: the key has no value`},
		{"500MiB", "500", `:15: max-size: .*500MiB`},
		{"  reports:", "  billing:", `:17: billing is also in line 12`},
		{"  reports:", "  root:", `:17: .*for operators`},
		{"    read-prefix: /billing/\n", "", `:17: reports: reports has no prefix`},
		{"password: yes", "password: hunter2", `:19: password: the value is neither`},
		{"    password: yes", "    <<: *billing", `:17: .*billing has the role`},
		{"    password: yes", "password: yes", `:19: .*below the name of an application`},
		{"name: prod\n", "", `has no name`},
	} {
		_, err := Parse("prod.yaml", []byte(strings.Replace(sample, c.from, c.to, 1)))
		got := fmt.Sprint(err, "\n", cli.HintOf(err))
		if !regexp.MustCompile("(?s)"+c.want).MatchString(got) || strings.Contains(got, "hunter2") {
			t.Errorf("with %q, got %s\nwant %s", c.to, got, c.want)
		}
	}
}

func TestParse_EndsOnAnAliasOfItself(t *testing.T) {
	if _, err := Parse("prod.yaml", []byte("name: prod\nenv: &a {<<: *a}\n")); err == nil {
		t.Error("no error")
	}
}

func TestRender_IsReadBackTheSame(t *testing.T) {
	want := mustParse(t, sample)
	want.Stack.Set = append([]string{"ClientCidr="}, want.Stack.Set...)
	want.Stack.Tags = []string{"007=no", "a: b=#1"}
	want.Applications[1].Prefixes = []string{"null", "a\nb", "“", "0x10", " "}
	want.Applications[1].MaxSize, want.Applications[1].Life = 1<<20+1, 90*time.Second
	others := []access.Other{{Declared: want.Applications[0]}, {Declared: want.Applications[1]}, {Declared: access.Declared{Name: "old\nname: x"}, Obstacle: "why"}}
	text, err := render(&want.Stack, others)
	if got := mustParse(t, string(text)); err != nil || !reflect.DeepEqual(got, want) || !strings.Contains(string(text), "# A file cannot describe") {
		t.Errorf("%v:\n%s", err, text)
	}
}

func TestSchema_AcceptsWhatParseAccepts(t *testing.T) {
	text, err := Schema()
	var schema struct {
		Properties map[string]struct {
			Properties map[string]struct{ Enum []any }
			Enum       []any
		}
	}
	if err := errors.Join(err, json.Unmarshal([]byte(text), &schema)); err != nil {
		t.Fatal(err)
	}
	for _, value := range schema.Properties["instances"].Enum {
		mustParse(t, fmt.Sprintf("name: prod\ninstances: %#v", value))
	}
	tried := 0
	for name, parameter := range schema.Properties["set"].Properties {
		for _, value := range parameter.Enum {
			mustParse(t, fmt.Sprintf("name: prod\nset: {%s: %#v}", name, value))
			tried++
		}
	}
	if tried < 20 {
		t.Errorf("the schema has only %d values of parameters", tried)
	}
}

func TestManual_HasValidFiles(t *testing.T) {
	for _, page := range []string{"README.md", "docs/file.md"} {
		text, err := os.ReadFile("../../../../" + page)
		blocks := regexp.MustCompile("(?s)```yaml[^\n]*\n(.*?)```").FindAllSubmatch(text, -1)
		if err != nil || len(blocks) == 0 {
			t.Fatalf("%s has no file: %v", page, err)
		}
		for _, block := range blocks {
			mustParse(t, string(block[1]))
		}
	}
}
