package command

import (
	"errors"

	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// checkSwitches makes a switch that is given as false the same as one that is not given. Cobra would
// count --dry-run=false as a conflict.
func (spec *Spec) checkSwitches(flags *pflag.FlagSet, args []string) error {
	is := func(name, value string) bool {
		return flags.Changed(name) && flags.Lookup(name).Value.String() == value
	}
	_, args = spec.cutName(args)
	if isListing := spec.Lists && len(args) == 0; is("json", "true") && is("dry-run", "false") && !is("yes", "true") && !isListing {
		return cli.UsageError(cli.WithHint(errors.New("--json without --yes is a dry run, which contradicts --dry-run=false"), "add --yes"))
	}
	flags.Visit(func(f *pflag.Flag) {
		if f.Value.Type() == "bool" && f.DefValue == "false" && is(f.Name, "false") {
			f.Changed = false
		}
	})
	return nil
}
