// Package cli starts the programs of this repository, lists their commands, prints errors, and sets exit codes.
package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Exit codes. A service manager can use them to decide whether to restart the program.
const (
	ExitOK          = 0
	ExitFailure     = 1  // the command was valid, but failed, or its check has found a problem
	ExitUnavailable = 69 // a check could not look; EX_UNAVAILABLE of sysexits.h
	ExitBusy        = 75 // a check has found a change in progress; EX_TEMPFAIL
	// ExitUsage means that the command line or the configuration is wrong, so a restart does not help. It is EX_CONFIG of sysexits.h and
	// not the usual 2, because a Go program exits with 2 after a panic or a fatal error of the runtime: the systemd units restart the
	// daemon after every status but this one.
	ExitUsage = 78
)

// Main runs a program and exits with its exit code.
func Main(root *cobra.Command) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal terminates the program immediately
	os.Exit(Run(ctx, root, os.Args[1:], os.Stdout, os.Stderr))
}

// The help lists commands in the order in which new users need them.
func init() { cobra.EnableCommandSorting = false }

// Run runs a program and returns its exit code. A PersistentPreRunE of the root runs before every valid command.
func Run(ctx context.Context, root *cobra.Command, args []string, stdout, stderr io.Writer) int {
	reached := false // whether the command itself started; errors before that are mistakes in the command line
	prepare := root.PersistentPreRunE
	root.PersistentPreRunE = func(cmd *cobra.Command, args []string) error {
		// Cobra would check these after this hook.
		if err := errors.Join(cmd.ValidateRequiredFlags(), cmd.ValidateFlagGroups()); err != nil {
			return err
		}
		if reached = true; prepare == nil {
			return nil
		}
		return prepare(cmd, args)
	}
	var jsonOut *watched // only then, because a wrapped output is no terminal
	if wantsJSON(longFlags(root, args)) {
		jsonOut = &watched{Writer: stdout}
		stdout = jsonOut
	}
	root.SetOut(stdout)
	root.SetErr(stderr)
	root.SetArgs(longFlags(root, args))
	addCompletion(root)
	readDecimal(root)
	cmd, err := checkWords(root, longFlags(root, args))
	if err == nil {
		cmd, err = root.ExecuteContextC(ctx)
	}
	if err == nil {
		return ExitOK
	}
	if !reached {
		err = UsageError(err)
	}
	f := Describe(err)
	if _, isPrinted := errors.AsType[Exit](err); !isPrinted {
		if f.Hint == "" && f.ExitCode == ExitUsage {
			f.Hint = cmd.CommandPath() + " --help shows how it is used"
		}
		printError(PrintableWriter{stderr}, root.Name(), err, f.Hint)
	}
	if jsonOut != nil && !jsonOut.isUsed.Load() {
		_ = json.NewEncoder(stdout).Encode(FailedResult{f}) // the exit code already says that it has failed
	}
	return f.ExitCode
}

// longFlags also accepts long flags with one hyphen, as Go's own tools do. This is not ambiguous,
// because no command combines flags of one letter. The value of a flag and what follows "--" stay as
// they are: a key of etcd can begin with a hyphen too.
func longFlags(root *cobra.Command, args []string) []string {
	cmd, _, err := root.Find(args)
	if err != nil {
		cmd = root // it reports the error
	}
	if cmd.DisableFlagParsing { // its words are for another program
		return args
	}
	long := slices.Clone(args)
	for i := 0; i < len(long) && long[i] != "--"; i++ {
		if arg := long[i]; len(arg) > 2 && arg[0] == '-' && arg[1] >= 'a' && arg[1] <= 'z' && arg[2] != '=' {
			long[i] = "-" + arg
		}
		name, isFlag := strings.CutPrefix(long[i], "--")
		if f := cmd.Flag(name); isFlag && f != nil && f.NoOptDefVal == "" {
			i++
		}
	}
	return long
}

// NewRoot returns the root command of a program. Its Long describes the program, and its Example is a first command to try.
func NewRoot(root *cobra.Command, commands ...*cobra.Command) *cobra.Command {
	root.SilenceErrors, root.SilenceUsage = true, true // Run prints errors, once
	root.Args = unknownCommand
	root.RunE = func(cmd *cobra.Command, _ []string) error {
		printCommands(cmd.ErrOrStderr(), cmd)
		return UsageError(errors.New("no command given"))
	}
	root.SetFlagErrorFunc(flagError)
	root.SetHelpFunc(func(cmd *cobra.Command, _ []string) {
		if cmd == root {
			printCommands(cmd.OutOrStdout(), cmd)
			return
		}
		printHelp(cmd.OutOrStdout(), cmd)
	})
	root.AddCommand(commands...)
	return root
}

// addCompletion adds the completion command, which cobra would add itself, to change its description. Call it last, because the command
// stores the output of its root.
func addCompletion(root *cobra.Command) {
	root.InitDefaultCompletionCmd()
	for _, c := range root.Commands() {
		if c.Name() == "completion" {
			c.Short = "print completions for bash, zsh, fish or powershell"
		}
	}
}

func unknownCommand(root *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	var names []string
	for _, c := range root.Commands() {
		names = append(names, c.Name())
	}
	near := Nearest(args[0], names)
	if i := slices.IndexFunc(root.Commands(), func(c *cobra.Command) bool { return slices.Contains(c.SuggestFor, args[0]) }); i >= 0 {
		near = names[i]
	}
	hint := root.CommandPath() + " --help lists the commands"
	if near != "" {
		hint = fmt.Sprintf("did you mean %q?", near)
	}
	return WithHint(fmt.Errorf("unknown command %q", args[0]), hint)
}

// flagError returns the same error for an invalid flag as for the other sources of a setting.
func flagError(cmd *cobra.Command, err error) error {
	var unknown *pflag.NotExistError
	var invalid *pflag.InvalidValueError
	switch {
	case !cmd.HasParent() && cmd.Flags().NArg() > 0: // the flag belongs to a misspelled command
		return unknownCommand(cmd, cmd.Flags().Args())
	case errors.As(err, &invalid):
		f, cause := invalid.GetFlag(), invalid.Unwrap()
		if HintOf(cause) == "" {
			cause = fmt.Errorf("is not of type %s", f.Value.Type())
		}
		source := Source{Where: "flag --" + f.Name}
		if !strings.HasSuffix(f.Usage, "(required)") {
			source.Drop = "leave the flag out"
		}
		return source.Wrong(f, invalid.GetValue(), cause)
	case errors.As(err, &unknown):
		var names []string
		cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
		if near := Nearest(unknown.GetSpecifiedName(), names); near != "" {
			return WithHint(err, "did you mean --"+near+"?")
		}
	}
	return err
}
