package main

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/diagnose/preflight"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/templates"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/compat"
)

func TestCompat_Commands(t *testing.T) {
	lines := compat.Commands(newRootCommand())
	lines = append(lines, compat.JSON("preflight prints JSON: ", reflect.TypeFor[[]preflight.Check]())...)

	// The variables of etcdctl belong to no flag, so only the source code lists them.
	variable := regexp.MustCompile(`"(ETCDCTL_[A-Z_]+)"`)
	err := filepath.WalkDir("..", func(file string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(file) != ".go" || strings.HasSuffix(file, "_test.go") {
			return err
		}
		text, err := os.ReadFile(file)
		for _, match := range variable.FindAllSubmatch(text, -1) {
			lines = append(lines, fmt.Sprintf("commands read the variable %s", match[1]))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	compat.CheckCommands(t, "commands", lines)
}

func TestCompat_Templates(t *testing.T) {
	var stack struct {
		Parameters map[string]struct {
			Type          string   `yaml:"Type"`
			Default       *string  `yaml:"Default"`
			AllowedValues []string `yaml:"AllowedValues"`
		} `yaml:"Parameters"`
		Resources map[string]struct {
			Type string `yaml:"Type"`
		} `yaml:"Resources"`
		Outputs map[string]struct{} `yaml:"Outputs"`
	}
	if err := yaml.Unmarshal([]byte(templates.CloudFormation()), &stack); err != nil {
		t.Fatal(err)
	}
	var lines, required []string
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	for name, p := range stack.Parameters {
		add("stack parameter %s is a %s", name, p.Type)
		if p.Default == nil {
			required = append(required, name)
		} else {
			add("stack parameter %s has the default %q", name, *p.Default)
		}
		for _, value := range p.AllowedValues {
			add("stack parameter %s accepts %q", name, value)
		}
	}
	add("stack requires the parameters %v", slices.Sorted(slices.Values(required)))
	for name, r := range stack.Resources { // an update replaces a resource whose name has changed
		add("stack resource %s is a %s", name, r.Type)
	}
	for name := range stack.Outputs {
		add("stack output %s", name)
	}

	// terraform fmt, which another test runs, gives every block this form.
	block := regexp.MustCompile(`(?ms)^((?:variable|output|resource) "[^{]*) \{\n(.*?)^\}`)
	attribute := regexp.MustCompile(`(?m)^  (type|default) *= (.*)`)
	required = nil
	for _, text := range templates.Terraform() {
		for _, b := range block.FindAllStringSubmatch(text, -1) {
			add("terraform %s", b[1])
			if !strings.HasPrefix(b[1], "variable") {
				continue
			}
			for _, a := range attribute.FindAllStringSubmatch(b[2], -1) {
				add("terraform %s has the %s %s", b[1], a[1], a[2])
			}
			if !strings.Contains("\n"+b[2], "\n  default ") {
				required = append(required, strings.TrimPrefix(b[1], "variable "))
			}
		}
	}
	add("terraform requires the variables %v", slices.Sorted(slices.Values(required)))
	compat.Check(t, "templates", lines)
}
