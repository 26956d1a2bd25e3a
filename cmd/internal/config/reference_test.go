package config

import (
	"regexp"
	"testing"

	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/reference"
)

func TestGoldenSettingsReference(t *testing.T) {
	p := reference.New(t, "settings.md", "Daemon settings", "cmd/internal/config/settings.go",
		"Every setting of the daemon is a flag of `etcd-appliance run`, an environment variable, and a key in the YAML\n"+
			"file that `--config` names, in that order of precedence. The key is the flag's name without the leading hyphens,\n"+
			"and an empty variable counts as unset. In a stack, change a variable with `update --env NAME=VALUE`, unless a\n"+
			"[stack parameter](parameters.md) sets it.")
	for _, s := range sections {
		fs := newFlagSet()
		s.define(fs, &Config{})
		var rows [][]string
		fs.VisitAll(func(f *pflag.Flag) { rows = append(rows, settingRow(f)) })
		p.Heading(2, reference.Text(regexp.MustCompile(` \(.*`).ReplaceAllString(s.title, "")))
		p.Table([]string{"Flag and variable", "Default", "Description"}, rows)
	}

	p.Heading(2, "Variables of stups-etcd-cluster")
	p.Add("The daemon also reads these variables. They rank below its own variables, and above the YAML file.")
	var rows [][]string
	Flags(&Config{}).VisitAll(func(f *pflag.Flag) {
		if variable := predecessors[f.Name]; variable != "" {
			rows = append(rows, []string{reference.Code(variable), reference.Code("--" + f.Name)})
		}
	})
	p.Table([]string{"Variable", "Setting"}, rows)
	p.Check(*rewrite)
}

// settingRow prefers the default that a usage explains to the flag's, which may be only one of several.
func settingRow(f *pflag.Flag) []string {
	synopsis, _ := cli.DescribeFlag(f)
	usage, byDefault := f.Usage, reference.Code(f.DefValue)
	if m := regexp.MustCompile(`^(.*) \(default: (.*)\)$`).FindStringSubmatch(usage); m != nil {
		usage, byDefault = m[1], reference.Text(m[2])
	}
	if regexp.MustCompile(`^(\w+, )+\w+ or \w+$`).MatchString(usage) { // a value must not get a capital letter
		usage = "one of " + usage
	}
	return []string{reference.Code(synopsis) + "<br>" + reference.Code(variableOf(f.Name)), byDefault, reference.Sentence(withDetails(usage, f))}
}
