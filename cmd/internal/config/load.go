package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// given contains the values that one source has for one setting.
type given struct {
	texts []string
	cli.Source
	note string // what to do if the value is wrong; empty: what the parser says
}

// A source returns the values of a setting, and reports whether it has any.
type source func(f *pflag.Flag) (given, bool)

// validated returns a configuration only if a daemon can run with it, or could after a late error (see [IsLate]).
func validated(c Config, err error) (Config, error) {
	if err == nil {
		err = c.validate()
	}
	if err != nil && !IsLate(err) {
		return Config{}, err
	}
	return c, err
}

// readConfig returns the configuration as it is written, whether or not a daemon can run with it. The flags may be a subset of all
// settings. They have precedence over the environments.
func readConfig(flags *pflag.FlagSet, environments ...source) (Config, error) {
	var c Config
	own := Flags(&c)
	outside := append([]source{fromFlags(flags)}, environments...)
	if _, err := takeSetting(own.Lookup("config"), outside); err != nil {
		return Config{}, err
	}
	file, err := fromFile(c.ConfigFile, own)
	if err != nil {
		return Config{}, err
	}
	c.Sources = map[string]string{}
	own.VisitAll(func(f *pflag.Flag) {
		if err != nil {
			return
		}
		var where string
		if where, err = takeSetting(f, append(outside, file)); where != "" {
			c.Sources[f.Name] = where
		}
	})
	if err != nil {
		return Config{}, err
	}
	if c.Archive != "" && c.Sources["on-total-loss"] == "" {
		c.OnTotalLoss = states.RestoreOnTotalLoss
	}
	c.useAuthority()
	c.requireClientCertificates()
	return c, nil
}

// takeSetting sets a flag to the value of the first source that has one, and returns the name of that source.
func takeSetting(f *pflag.Flag, sources []source) (where string, err error) {
	for _, ask := range sources {
		g, ok := ask(f)
		if !ok {
			continue
		}
		if len(g.texts) > 1 && !f.Value.(*setting).many {
			return "", cli.WithHint(fmt.Errorf("%s: takes one value, not %d", g.Where, len(g.texts)), "specify one value, or "+g.Drop)
		}
		for _, text := range g.texts {
			if err := f.Value.Set(text); err != nil {
				err = g.Wrong(f, text, err)
				if g.note != "" {
					err = cli.WithHint(err, g.note)
				}
				return "", err
			}
		}
		return g.Where, nil
	}
	return "", nil
}

func fromFlags(flags *pflag.FlagSet) source {
	return func(f *pflag.Flag) (given, bool) {
		if !flags.Changed(f.Name) {
			return given{}, false
		}
		s, isSetting := flags.Lookup(f.Name).Value.(*setting)
		if !isSetting { // a command has another flag with this name
			return given{}, false
		}
		return given{texts: s.texts, Source: cli.Source{Where: "flag --" + f.Name, Drop: "leave the flag out"}}, true
	}
}

// predecessors are the variables that configured the daemon's predecessor.
var predecessors = map[string]string{
	"active-regions":    "ACTIVE_REGIONS",
	"hosted-zone":       "HOSTED_ZONE",
	"etcd-version":      "ETCDVERSION",
	"etcd-version-prev": "ETCDVERSION_PREV",
}

// variableOf returns ETCD_APPLIANCE_HOSTED_ZONE for --hosted-zone.
func variableOf(flag string) string {
	return ownPrefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// fromEnv reads the variables of this process. It treats an empty one as not set, because unit files and launch templates can contain
// empty ones. A variable that has its value from the environment file is named by its line there.
func fromEnv(env func(string) (string, bool), file environment) source {
	return func(f *pflag.Flag) (given, bool) {
		name, text := variable(f, env)
		if name == "" {
			return given{}, false
		}
		if a, ok := file.set[name]; ok && a.value == text {
			return a.given(name), true
		}
		return given{texts: []string{unquoted(text)}, Source: cli.Source{Where: "environment variable " + name, Drop: "unset the variable"}}, true
	}
}

// unquoted returns a value as systemd would read it from an environment file: docker --env-file keeps quotes, and spaces at the ends.
func unquoted(text string) string {
	text = strings.TrimSpace(text)
	if last := len(text) - 1; last > 0 && (text[0] == '"' || text[0] == '\'') && text[0] == text[last] {
		return text[1:last]
	}
	return text
}

// variable returns the first variable that has a value for a flag.
func variable(f *pflag.Flag, env func(string) (string, bool)) (name, text string) {
	for _, name := range []string{variableOf(f.Name), predecessors[f.Name]} {
		if text, _ := env(name); name != "" && strings.TrimSpace(text) != "" {
			return name, text
		}
	}
	return "", ""
}

// lists are the settings whose one value is a list, which an earlier source replaces as a whole.
var lists = []string{"join", "active-regions"}

// fromFile reads a YAML mapping whose keys are names of flags. It uses the text of each value, so that etcd-version: 3.10 is not 3.1.
// A key without a value counts as not set.
func fromFile(path string, known *pflag.FlagSet) (source, error) {
	values := map[string]given{}
	say := func(f *pflag.Flag) (given, bool) { g, ok := values[f.Name]; return g, ok }
	if path == "" {
		return say, nil
	}
	root, err := readConfigFile(path)
	if err != nil {
		return nil, err
	}
	for i := 0; i+1 < len(root.Content); i += 2 {
		key, value := root.Content[i], Resolved(root.Content[i+1])
		name, at := key.Value, fmt.Sprintf("%s:%d", path, key.Line)
		f := known.Lookup(name)
		if f == nil || name == "config" {
			return nil, cli.WithHint(fmt.Errorf("%s: unknown key %q", at, name), hintForKey(name, known))
		}
		if _, twice := values[name]; twice {
			return nil, cli.WithHint(fmt.Errorf("%s: %s is set twice", at, name), "delete one of the two lines")
		}
		g := given{Source: cli.Source{Where: at + ": " + name, Drop: "delete the line"}}
		elements := []*yaml.Node{value}
		if value.Kind == yaml.SequenceNode {
			elements = value.Content
		}
		for _, e := range elements {
			e = Resolved(e)
			if e.Kind == yaml.MappingNode && name == "etcd-arg" { // as from a colon and a space in JSON
				return nil, cli.WithHint(fmt.Errorf("%s:%d: etcd-arg: takes no nested value", path, e.Line), "write each flag as '--NAME=VALUE', in single quotes")
			}
			if e.Kind != yaml.ScalarNode {
				return nil, cli.WithHint(fmt.Errorf("%s: takes no nested value", g.Where), "write it as "+name+": VALUE")
			}
			if e.Tag != "!!null" {
				g.texts = append(g.texts, e.Value)
			}
		}
		if slices.Contains(lists, name) && len(g.texts) > 1 {
			g.texts = []string{strings.Join(g.texts, ",")}
		}
		if len(g.texts) > 0 {
			values[name] = g
		}
	}
	return say, nil
}

func readConfigFile(path string) (*yaml.Node, error) {
	const hint = "a configuration file is one YAML mapping, such as cluster-name: prod"
	text, err := readSettings(path)
	if errors.Is(err, datadir.ErrTooLarge) {
		return nil, cli.WithHint(err, hint)
	}
	if err != nil {
		return nil, Late(cli.WithHint(err, "--config or ETCD_APPLIANCE_CONFIG must name a readable YAML file"))
	}
	return ParseYAML(path, text, hint)
}

func hintForKey(name string, known *pflag.FlagSet) string {
	var names []string
	known.VisitAll(func(f *pflag.Flag) {
		if f.Name != "config" { // a file cannot name another
			names = append(names, f.Name)
		}
	})
	if near := cli.Nearest(name, names); near != "" {
		return fmt.Sprintf("did you mean %s?", near)
	}
	return fmt.Sprintf("the keys are the names of the flags in etcd-appliance run --help-all; for a flag of etcd, write etcd-arg: ['--%s=VALUE']", name)
}
