package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

const (
	lineWidth   = 80
	usageColumn = 28
	placeholder = "placeholder" // an annotation of a flag
)

// NameValue sets what stands for the value of a flag in the help.
func NameValue(f *pflag.Flag, name string) { annotate(f, placeholder, name) }

// AddTask adds commands that the help lists under a title.
func AddTask(root *cobra.Command, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: title, Title: title})
	for _, c := range commands {
		c.GroupID = title
	}
	root.AddCommand(commands...)
}

func printCommands(w io.Writer, root *cobra.Command) {
	fmt.Fprintf(w, "%s\n\nUsage: %s COMMAND [flags]\n\n%s", root.Long, root.Name(), commandHelp(root))
	fmt.Fprintf(w, "\n%s COMMAND --help describes a command.\n\nExample:\n%s\n", root.Name(), root.Example)
}

func printHelp(w io.Writer, cmd *cobra.Command) {
	fmt.Fprintf(w, "%s\n\nUsage: %s\n", strings.TrimSpace(cmp.Or(cmd.Long, cmd.Short)), cmd.UseLine())
	flags := map[Mark]string{}
	for _, set := range []*pflag.FlagSet{cmd.LocalFlags(), cmd.InheritedFlags()} {
		set.VisitAll(func(f *pflag.Flag) {
			section := Mark("")
			for _, m := range []Mark{Common, Manual} {
				if m.IsOn(f) {
					section = m
				}
			}
			flags[section] += flagHelp(f)
		})
	}
	for _, part := range [][2]string{
		{"Examples", cmd.Example}, {"Commands", commandHelp(cmd)},
		{"Flags", flags[""] + flags[Common]}, {"Advanced flags, rarely needed if you name the cluster", flags[Manual]},
	} {
		if part[1] != "" {
			fmt.Fprintf(w, "\n%s:\n%s\n", part[0], strings.TrimSuffix(part[1], "\n"))
		}
	}
}

func commandHelp(parent *cobra.Command) (text string) {
	task := ""
	for _, c := range parent.Commands() {
		if !c.IsAvailableCommand() {
			continue
		}
		if c.GroupID != "" && c.GroupID != task {
			task = c.GroupID
			text += task + "\n"
		}
		text += entry(c.Name(), c.Short, c.NamePadding()+3)
	}
	return text
}

// FlagHelp describes the flags. It adds the default of each, unless its text explains that.
func FlagHelp(flags *pflag.FlagSet) (text string) {
	flags.VisitAll(func(f *pflag.Flag) { text += flagHelp(f) })
	return text
}

func flagHelp(f *pflag.Flag) string {
	if f.Hidden || f.Name == "help" {
		return ""
	}
	name, usage := DescribeFlag(f)
	return entry(name, usage, usageColumn)
}

// DescribeFlag returns the name of a flag with its placeholder, and its text with its default.
func DescribeFlag(f *pflag.Flag) (name, usage string) {
	value, usage := pflag.UnquoteUsage(f)
	name = "--" + f.Name
	if f.Shorthand != "" {
		name = "-" + f.Shorthand + ", " + name
	}
	if f.NoOptDefVal == "" {
		name += " " + cmp.Or(strings.Join(f.Annotations[placeholder], ""), strings.ToUpper(strings.TrimSuffix(value, "Array")))
	}
	if !slices.Contains([]string{"", "false", "0", "[]"}, f.DefValue) && !strings.Contains(usage, "(default") {
		usage += " (default: " + f.DefValue + ")"
	}
	return name, usage
}

// entry returns a name, and a text that starts in a column and is wrapped there.
func entry(name, about string, column int) (text string) {
	line := fmt.Sprintf("  %-*s ", column-4, name)
	for word := range strings.FieldsSeq(about) {
		if len(line)+1+len(word) > lineWidth {
			text, line = text+strings.TrimRight(line, " ")+"\n", strings.Repeat(" ", column-1)
		}
		line += " " + word
	}
	return text + line + "\n"
}
