package command

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/relay"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Declared is the annotation of a command from [New].
const Declared = "declared"

// OwnWords is the annotation with the words that a command does not take for the name of a cluster.
const OwnWords = "own-words"

// More annotations.
const needsName, takesName = "needs-name", "takes-name"

// Directory looks up the stacks of the account.
type Directory interface {
	// Names returns the names of the clusters with a group; none after an error.
	Names(ctx context.Context) []string
	// AddDeleted tells a stack without a group where its archive and its log are, if it was deleted.
	AddDeleted(ctx context.Context, to *cluster.Stack)
}

// Builder builds commands.
type Builder struct{ Directory Directory }

// New gives a command the flags and the behaviour that follow from its declaration.
func (b Builder) New(cmd *cobra.Command, spec Spec, run Run) *cobra.Command {
	spec.directory = b.Directory
	cmd.Annotations = map[string]string{Declared: "yes", OwnWords: cmd.Annotations[OwnWords]}
	if spec.NeedsName {
		cmd.Annotations[needsName] = "yes"
	}
	spec.addFlags(cmd)
	spec.addArgs(cmd)
	cmd.DisableFlagParsing = spec.PassesOn
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c := &Call{Command: cmd, Args: args, Needs: spec.Prefers, spec: spec, out: &ui.Output{To: cmd.OutOrStdout()}}
		err := c.start(run)
		if c.spec.Checks {
			err = cli.UnlessFound(err)
		}
		return cmp.Or(c.finish(c.explain(err)), c.outputError())
	}
	return cmd
}

func (spec *Spec) addFlags(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.SortFlags = false
	if spec.Needs != Account {
		flags.String("stack", "", "`name` of the cluster, its stack or its group, instead of the argument (default: "+config.StackVariable+")")
		_ = cmd.RegisterFlagCompletionFunc("stack", spec.completeClusters) // the flag exists
		cli.Selects.Set(flags, "stack")
	}
	if spec.NeedsName {
		flags.Lookup("stack").Usage = "`name` of the cluster, instead of the argument"
	}
	if spec.Credentials != Caller {
		flags.String("instance", "", "`ID` of the instance on which to run the command (default: chosen automatically, if the command needs one)")
		_ = cmd.RegisterFlagCompletionFunc("instance", CompleteInstances)
		cli.Selects.Set(flags, "instance")
	}
	if spec.Credentials == Observer {
		AddQueryFlag(flags)
	}
	if spec.Changes != Nothing {
		flags.Bool("yes", false, "do not prompt for confirmation")
		flags.Bool("dry-run", false, "show the plan, and change nothing")
	}
	switch {
	case spec.Lists:
		flags.Bool("json", false, "print JSON")
	case spec.Changes != Nothing:
		flags.Bool("json", false, "print the result as JSON; without --yes, print the plan and change nothing")
	}
	flags.VisitAll(func(f *pflag.Flag) { cli.Common.Set(flags, f.Name) })
}

// AddQueryFlag adds the flag for [Call.Query], which an [Observer] has anyway.
func AddQueryFlag(flags *pflag.FlagSet) {
	flags.String(relay.QueryFlag, "", "print the result of a query for another machine")
	_ = flags.MarkHidden(relay.QueryFlag) // the flag exists
}

var (
	clockTime = regexp.MustCompile(`^\d{1,2}:\d\d`)
	stackName = regexp.MustCompile(`^([A-Za-z][\w-]*|arn:.*)$`)
)

// addArgs lets the first argument name the cluster, unless the command has its own.
func (spec *Spec) addArgs(cmd *cobra.Command) {
	own := cmd.Args
	if own == nil && spec.Needs != Account {
		spec.HasName = func([]string) bool { return true }
		cmd.Use = strings.Replace(cmd.Use, cmd.Name(), cmd.Name()+" [CLUSTER]", 1)
	}
	if spec.HasName != nil {
		cmd.Annotations[takesName] = "yes"
	}
	if spec.HasName != nil && cmd.ValidArgsFunction == nil {
		cmd.ValidArgsFunction = spec.completeClusters
	}
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if spec.PassesOn { // its flags are not parsed yet
			return nil
		}
		flags := cmd.Flags()
		if err := cmp.Or(checkTimes(flags, args), checkNames(flags, args), spec.checkSwitches(flags, args)); err != nil {
			return err
		}
		switch _, args = spec.cutName(args); {
		case own != nil:
			return own(cmd, args)
		case len(args) > 0:
			return fmt.Errorf("unexpected argument %q", args[0])
		}
		return nil
	}
}

// cutName separates the name of a cluster from the other arguments.
func (spec *Spec) cutName(args []string) (name string, rest []string) {
	if len(args) == 0 || spec.HasName == nil || !spec.HasName(args) {
		return "", args
	}
	return args[0], args[1:]
}

// NameUnlessURL is [Spec.HasName] for the optional URL of an archive, also a malformed one.
func NameUnlessURL(args []string) bool { return stackName.MatchString(args[0]) }

// NameUnlessInstance is [Spec.HasName] for the ID of an instance.
func NameUnlessInstance(args []string) bool { return !states.IsInstanceID(args[0]) }

// checkTimes notices a date and a time without quotes, which a shell passes as two words.
func checkTimes(flags *pflag.FlagSet, args []string) (err error) {
	flags.Visit(func(f *pflag.Flag) {
		_, isTime := f.Value.(*ui.PastTime)
		_, notDate := time.Parse(time.DateOnly, f.Value.String())
		if i := slices.IndexFunc(args, clockTime.MatchString); isTime && notDate == nil && i >= 0 {
			err = cli.WithHint(fmt.Errorf("flag --%s: the time %s is a separate argument", f.Name, args[i]),
				fmt.Sprintf("use quotes: --%s '%s %s'", f.Name, f.Value, args[i]))
		}
	})
	return err
}

// ownWords separates the flags of a command that [Spec.PassesOn] from the words for the other program.
func ownWords(flags *pflag.FlagSet, words []string) (own, others []string) {
	for i := 0; i < len(words); i++ {
		text, isFlag := strings.CutPrefix(words[i], "--")
		name, _, hasValue := strings.Cut(text, "=")
		switch f := flags.Lookup(name); {
		case words[i] == "--" && len(others) == 0:
			return own, words[i+1:]
		case words[i] == "--":
			return own, append(others, words[i:]...)
		case !isFlag || f == nil || name == "help" && len(others) > 0:
			others = append(others, words[i])
		case hasValue || f.NoOptDefVal != "" || i+1 == len(words):
			own = append(own, words[i])
		default:
			own = append(own, words[i], words[i+1])
			i++
		}
	}
	return own, others
}

// NameBefore is [Spec.HasName] for a command whose own arguments can look like the name of a
// cluster. The first word is that name only if there is one argument too many.
func NameBefore(cmd *cobra.Command, isOneTooMany func(args []string) bool) func([]string) bool {
	return func(args []string) bool {
		stack := cmd.Flag("stack")
		return isOneTooMany(args) && stackName.MatchString(args[0]) && (!stack.Changed || stack.Value.String() == args[0])
	}
}

// NameBeforeOne is [NameBefore] for a command with one argument.
func NameBeforeOne(cmd *cobra.Command) func([]string) bool {
	return NameBefore(cmd, func(args []string) bool { return len(args) == 2 })
}
