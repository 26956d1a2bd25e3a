package config

import (
	"cmp"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// Loader reads the settings of this instance's daemon. A shell does not have the environment of the daemon's unit, so commands also read
// the unit's environment file.
type Loader struct{ environmentFile string }

// environmentFile is the one of the unit.
const environmentFile = "/etc/etcd-appliance/environment"

// AddFlags adds --environment-file.
func (l *Loader) AddFlags(flags *pflag.FlagSet) {
	flags.StringVar(&l.environmentFile, "environment-file", environmentFile, "the daemon's environment `file`")
}

// Usage is the name of a setting that a command also accepts as a flag, and its help text.
type Usage [2]string

// settingMarks says what a setting is on the command line of an operator.
var settingMarks = map[cli.Mark][]string{
	cli.LocalFile:    {"config", "environment-file", "data-dir", "cert-file", "key-file", "trusted-ca-file"},
	cli.NamesCluster: {"config", "environment-file", "data-dir", "group", "cluster-name", "status-address", "log-group", "join"},
	cli.Selects:      {"archive", "bucket", "hosted-zone", "authority-key", "active-regions"},
	cli.NeedsNoAWS:   {"data-dir", "status-address"},
}

// AddSettings adds settings of the daemon as flags, which have precedence over its configuration.
// [Of] and [Stack.Read] read them.
func AddSettings(flags *pflag.FlagSet, settings ...Usage) {
	all := Flags(&Config{})
	new(Loader).AddFlags(all)
	for _, s := range append(settings, Usage{"environment-file"}) {
		f := all.Lookup(s[0])
		f.Usage = cmp.Or(s[1], f.Usage)
		flags.AddFlag(f)
		cli.Manual.Set(flags, f.Name)
		for mark, names := range settingMarks {
			if slices.Contains(names, f.Name) {
				mark.Set(flags, f.Name)
			}
		}
		if name := etcdctlNames[f.Name]; name != "" {
			flags.VarPF(alias{flags, f}, name, "", f.Usage).Hidden = true
			cli.StaysHere.Set(flags, name) // it has set the other flag
		}
	}
}

// etcdctlNames are etcdctl's flags for settings. They work wherever the settings do.
var etcdctlNames = map[string]string{"trusted-ca-file": "cacert", "cert-file": "cert", "key-file": "key"}

// alias is the value of a second name for a flag.
type alias struct {
	flags *pflag.FlagSet
	of    *pflag.Flag
}

func (a alias) Set(text string) error { return a.flags.Set(a.of.Name, text) }
func (a alias) String() string        { return a.of.Value.String() }
func (a alias) Type() string          { return "string" }

// Read returns the settings of the daemon as they are written, whether or not it can run with them. If the environment file cannot be read,
// it returns the other settings and the error.
func (l *Loader) Read(flags *pflag.FlagSet) (Config, error) {
	file, unreadable := readEnvironment(l.environmentFile)
	c, err := readConfig(flags, fromEnv(os.LookupEnv, file), file.source)
	if unreadable != nil {
		err = unreadable
	}
	return c, err
}

// Of is [Loader.Read] for any command, also one without these flags.
func Of(flags *pflag.FlagSet) (Config, error) { return (&Loader{fileOf(flags)}).Read(flags) }

func fileOf(flags *pflag.FlagSet) string {
	if f := flags.Lookup("environment-file"); f != nil {
		return f.Value.String()
	}
	return environmentFile
}

// Load returns the configuration that 'run' starts with. Each setting comes from the first source that has it: flags, environment, the
// file that --config names, default. A dry run starts from a shell, next to a daemon whose settings it must use; any other run gets its
// environment from the unit. With a late error (see [IsLate]), Load also returns the configuration, as far as it could be read.
func (l *Loader) Load(flags *pflag.FlagSet) (Config, error) {
	file, _ := readEnvironment(l.environmentFile) // only to name its lines
	c, err := readConfig(flags, fromEnv(os.LookupEnv, file))
	if err == nil && c.DryRun {
		Inherit(flags)
		c, err = l.Read(flags)
	}
	c.remarks = append(cli.Warnings(flags), file.remarks...)
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		if _, known := file.set[name]; !known && !isSetting(name) {
			c.remarks = append(c.remarks, "environment variable "+name+": "+noSetting(name))
		}
	}
	return validated(c, err)
}
