package cli

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// checkWords finds what cobra would drop in silence. For an unknown subcommand it prints the help and
// succeeds, and of a repeated flag it takes the last value.
func checkWords(root *cobra.Command, args []string) (*cobra.Command, error) {
	cmd, rest, err := root.Find(args)
	if err != nil || cmd.DisableFlagParsing {
		return root, nil //nolint:nilerr // cobra returns it
	}
	given := map[string]string{}
	for i := 0; i < len(rest) && rest[i] != "--"; i++ {
		word, isFlag := strings.CutPrefix(rest[i], "-")
		if !isFlag && !cmd.Runnable() && cmd.HasSubCommands() {
			return cmd, unknownCommand(cmd, rest[i:])
		}
		name, value, hasValue := strings.Cut(strings.TrimPrefix(word, "-"), "=")
		f := cmd.Flag(name)
		if !isFlag || f == nil || f.NoOptDefVal != "" {
			continue
		}
		if !hasValue && i+1 < len(rest) {
			i++
			value = rest[i]
		}
		if before, isRepeated := given[name]; isRepeated && before != value && !takesSeveral(f.Value) {
			annotate(f, warning, "--"+name+" is given more than once, and only its last value counts")
			if cmd.Annotations[LogsWarnings] == "" {
				root.PrintErrln("warning:", f.Annotations[warning][0])
			}
		}
		given[name] = value
	}
	return cmd, nil
}

// LogsWarnings is the annotation of a command whose output is a structured log. It logs [Warnings] itself.
const LogsWarnings = "logs-warnings"

const warning = "warning" // an annotation of a flag

// Warnings returns what is questionable about the flags that were given.
func Warnings(flags *pflag.FlagSet) (list []string) {
	flags.Visit(func(f *pflag.Flag) { list = append(list, f.Annotations[warning]...) })
	return list
}

func takesSeveral(v pflag.Value) bool {
	if setting, ok := v.(interface{ TakesSeveral() bool }); ok {
		return setting.TakesSeveral()
	}
	_, isList := v.(interface{ GetSlice() []string })
	return isList
}
