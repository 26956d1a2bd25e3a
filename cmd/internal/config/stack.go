package config

import (
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// StackVariable is the default of the flag --stack. The daemon ignores it.
const StackVariable = ownPrefix + "STACK"

// shared are the settings that mean the same on every machine.
var shared = []string{
	"cluster-name", "group", "hosted-zone", "bucket", "archive", "archive-kms-key", "on-total-loss", "log-group", "authority-key",
	"active-regions", "address", "client-port", "peer-port", "launching-hook", "terminating-hook", "join", "certificate-port",
}

// Stack has the variables of a group's daemons.
type Stack struct {
	Name      string
	Variables map[string]string
}

// Read returns the settings of the daemons, unless a flag overrides them. A daemon on this machine
// belongs to another cluster, so its settings and its data are hidden. A cluster that changes its key
// has both keys, as on an instance.
func (s Stack) Read(flags *pflag.FlagSet) (Config, error) {
	c, err := readConfig(flags, s.source)
	if err == nil && c.HasAuthority() && !flags.Changed("authority-key") {
		c.TLS.AuthorityKey, err = ParseKeys(unquoted(s.Variables[variableOf("authority-key")]))
	}
	return c, err
}

func (s Stack) source(f *pflag.Flag) (given, bool) {
	from, text := variable(f, func(name string) (string, bool) { return unquoted(s.Variables[name]), true })
	switch {
	case f.Name == "data-dir":
		text = "/nonexistent"
	case from == "" || !slices.Contains(shared, f.Name):
		return given{}, false
	case f.Name == "authority-key":
		text, _, _ = strings.Cut(text, " ")
	}
	return given{texts: []string{text}, Source: cli.Source{Where: "stack " + s.Name + ": " + from, Drop: "correct it with a group tag of that name"}}, true
}

// VariablesIn returns the variables that user data sets, in an environment file or in YAML. The last value counts.
func VariablesIn(userData string) map[string]string {
	found := map[string]string{}
	for _, m := range regexp.MustCompile(`(?m)^[ \t]*([A-Z][A-Z_]+)(?:=|: )(.*)$`).FindAllStringSubmatch(userData, -1) {
		found[m[1]] = m[2]
	}
	return found
}

// SettingOf returns the flag of the daemon that a variable sets, or nil.
func SettingOf(variable string) *pflag.Flag {
	var found *pflag.Flag
	allSettings().VisitAll(func(f *pflag.Flag) {
		if variable != "" && (variable == variableOf(f.Name) || variable == predecessors[f.Name]) {
			found = f
		}
	})
	return found
}
