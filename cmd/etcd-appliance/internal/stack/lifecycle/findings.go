package lifecycle

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/etcdflags"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdproc"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// findings are what the checks of a plan have to say.
type findings struct {
	force               bool // an objection is only a warning
	warnings, unchecked []string
}

func (f *findings) warn(format string, args ...any) {
	f.warnings = append(f.warnings, fmt.Sprintf(format, args...))
}

func (f *findings) skip(format string, args ...any) {
	f.unchecked = append(f.unchecked, fmt.Sprintf(format, args...))
}

// object refuses a plan for a reason that the operator may know better.
func (f *findings) object(hint, format string, args ...any) error {
	if !f.force {
		// A hint can end in a link, which a terminal would extend to any punctuation behind it.
		return refuse(hint+" (to continue anyway, add --force)", format, args...)
	}
	f.warn(format, args...)
	return nil
}

func (s *Session) showFindings(f *findings) {
	for _, text := range f.unchecked {
		s.Show("Unchecked", "%s", text)
	}
	for _, text := range f.warnings {
		s.Show("Warning", "%s", text)
	}
}

// variablesOf returns the variables in the parameter Settings.
func variablesOf(settings string) map[string]string {
	return config.VariablesIn(strings.ReplaceAll(settings, ";", "\n"))
}

// etcdArgsOf returns the arguments that etcd gets from the parameter Settings, and the variables for
// etcd that it does not get.
func etcdArgsOf(settings string) (args, ignored []string) {
	variables := variablesOf(settings)
	passes, _ := strconv.ParseBool(variables["ETCD_APPLIANCE_PASS_ETCD_ENV"])
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		switch flag, isEtcd := strings.CutPrefix(name, "ETCD_"); {
		case !isEtcd || strings.HasPrefix(flag, "APPLIANCE_"):
		case passes:
			args = append(args, "--"+strings.ToLower(strings.ReplaceAll(flag, "_", "-"))+"="+plain(variables[name]))
		default:
			ignored = append(ignored, name)
		}
	}
	var c config.Config
	if text := plain(variables[etcdArgs]); text != "" {
		_ = config.Flags(&c).Set("etcd-arg", text) // checkSettings has returned the error
	}
	return append(args, c.EtcdArgs...), ignored
}

// checkEtcdArgs checks the settings against each version of etcd that will start with them.
func (f *findings) checkEtcdArgs(settings string, minors ...states.MinorVersion) error {
	args, ignored := etcdArgsOf(settings)
	if len(ignored) > 0 {
		f.warn("%s is not passed to etcd: use --etcd-arg, or add --env ETCD_APPLIANCE_PASS_ETCD_ENV=true", list(ignored))
	}
	if len(args) == 0 {
		return nil
	}
	for _, minor := range slices.Compact(minors) {
		server := etcdflags.Of(minor)
		if server == nil {
			f.skip("the flags of etcd %s, which this program does not know", minor)
			continue
		}
		for _, arg := range args {
			if err := server.Check(arg); err != nil {
				return f.object(cli.HintOf(err), "%v", err)
			}
		}
	}
	if err := f.checkHarm(args); err != nil {
		return err
	}
	for _, restriction := range etcdproc.Restrictions(args) {
		f.warn("%s", restriction)
	}
	f.skip("whether etcd accepts the values of its flags together: the first new instance tries them")
	return nil
}

// checkHarm objects to arguments with which a new instance does not join. It assumes TLS, which
// secure can turn on without an update of the settings.
func (f *findings) checkHarm(args []string) error {
	if harm := etcdproc.HarmWithKey(args); harm != "" {
		what, advice, _ := strings.Cut(harm, ": ")
		return f.object(advice, "%s", what)
	}
	return nil
}

// checkInstalled checks a version against the versions in a release, each of which may lack its patch.
func (f *findings) checkInstalled(version string, installed []string) error {
	minor, exact, _ := states.ParseWanted(version) // the template allows only versions
	i := slices.IndexFunc(installed, func(one string) bool { return strings.HasPrefix(one+".", minor.String()+".") })
	switch {
	case len(installed) == 0:
		f.skip("whether the release has etcd %s", version)
	case i < 0:
		return f.object("change --etcd-version or --release", "the release has etcd %s, and not %s", list(installed), version)
	case exact == states.Version{} || installed[i] == version:
	case installed[i] == minor.String():
		f.warn("a release contains one patch version of etcd %s, which runs even if it is not %s", minor, version)
	default:
		return f.object("use --etcd-version "+minor.String(), "the release has etcd %s, and not %s", installed[i], version)
	}
	return nil
}
