package command

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// checkNames refuses a name that is given and empty. That is what a shell makes of an unset variable,
// and the default that it would select can be another cluster.
func checkNames(flags *pflag.FlagSet, args []string) (err error) {
	flags.Visit(func(f *pflag.Flag) {
		values := []string{f.Value.String()}
		if list, ok := f.Value.(interface{ GetSlice() []string }); ok {
			values = list.GetSlice()
		}
		if (cli.NamesCluster.IsOn(f) || cli.Selects.IsOn(f)) && (len(values) == 0 || slices.ContainsFunc(values, isBlank)) {
			err = emptyName(fmt.Errorf("flag --%s is empty", f.Name), "leave the flag out")
		}
	})
	if slices.ContainsFunc(args, isBlank) {
		err = emptyName(errors.New("an argument is empty"), "leave the argument out")
	}
	return err
}

func isBlank(name string) bool { return strings.TrimSpace(name) == "" }

func emptyName(err error, drop string) error {
	return cli.UsageError(cli.WithHint(err, "check for an unset shell variable; to use the default, "+drop))
}
