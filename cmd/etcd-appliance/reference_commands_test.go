package main

import (
	"cmp"
	"flag"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/reference"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the pages in docs/reference")

func TestGoldenCommandReference(t *testing.T) {
	root := newRootCommand()
	cli.Run(t.Context(), root, []string{"--help"}, io.Discard, io.Discard) // this adds the command completion
	p := reference.New(t, "commands.md", "Commands", "the help texts in cmd/etcd-appliance",
		"This page describes every command, with the same text that its `--help` prints. `CLUSTER` stands for the\n"+
			"name of a cluster, such as `prod`. The output of `--json` is described in [JSON output](json.md).")

	group, groups := "", map[string][]*cobra.Command{}
	for _, c := range visibleCommands(root) {
		if c.Parent() == root {
			group = cmp.Or(c.GroupID, group) // as in the help, one without a group continues the last
		}
		groups[group] = append(groups[group], c)
	}
	var overview [][]string
	for _, g := range root.Groups() {
		title := "**" + reference.Text(g.Title) + "**"
		for _, c := range groups[g.ID] {
			if c.Parent() == root {
				overview = append(overview, commandRow(c, title))
				title = ""
			}
		}
	}
	p.Table([]string{"Group", "Command", "Purpose"}, overview)

	shared := sharedFlags(visibleCommands(root))
	p.Heading(2, "Shared flags")
	p.Add("Many commands have these flags. The section of each command lists the ones that it takes. You rarely need an\n" +
		"advanced flag if you name the cluster, because the command then reads the cluster's settings from AWS.")
	writeFlags(p, shared)
	for _, g := range root.Groups() {
		p.Heading(2, reference.Text(g.Title))
		for _, c := range groups[g.ID] {
			writeCommand(p, c, shared)
		}
	}
	p.Check(*rewrite)
}

func visibleCommands(parent *cobra.Command) (list []*cobra.Command) {
	for _, c := range parent.Commands() {
		if c.IsAvailableCommand() {
			list = append(append(list, c), visibleCommands(c)...)
		}
	}
	return list
}

func commandName(c *cobra.Command) string {
	return strings.TrimPrefix(c.CommandPath(), c.Root().Name()+" ")
}

func commandRow(c *cobra.Command, before ...string) []string {
	return append(before, reference.Link(reference.Code(commandName(c)), commandName(c)), reference.Sentence(c.Short))
}

func writeCommand(p *reference.Page, c *cobra.Command, shared []describedFlag) {
	p.Heading(3, commandName(c))
	if c.Long == "" {
		p.Add(reference.Sentence(c.Short))
	}
	writeDescription(p, c.Long)
	if c.Runnable() {
		p.Add("Usage:")
		p.Verbatim(c.UseLine())
	}
	if c.Example != "" {
		p.Add("Examples:")
		p.Verbatim(unindent(c.Example))
	}
	var subcommands [][]string
	for _, sub := range visibleCommands(c) {
		subcommands = append(subcommands, commandRow(sub))
	}
	p.Table([]string{"Command", "Purpose"}, subcommands)
	switch {
	case commandName(c) == "run":
		p.Add("Its flags are the [daemon's settings](settings.md).")
	case c.Runnable():
		var own []describedFlag
		var names []string
		for _, f := range flagsOf(c) {
			if slices.Contains(shared, f) {
				names = append(names, "--"+f.name)
			} else {
				own = append(own, f)
			}
		}
		writeFlags(p, own)
		p.Add(reference.Link("Shared flags", "Shared flags") + ": " + reference.Code(names...) + ".")
	}
}

// writeDescription keeps the layout of indented lines, which are commands or columns.
func writeDescription(p *reference.Page, long string) {
	long = strings.ReplaceAll(long, "\n#### ", "\n") // cobra's own commands have headings
	for _, block := range regexp.MustCompile(`(?m)(^[ \t].*\n)+|(^\S.*\n)+`).FindAllString(long+"\n", -1) {
		if strings.TrimLeft(block, " \t") == block {
			p.Add(reference.Text(strings.TrimSpace(block)))
		} else {
			p.Verbatim(unindent(block))
		}
	}
}

func unindent(text string) string {
	margin := text[:len(text)-len(strings.TrimLeft(text, " \t"))]
	return strings.Trim(strings.ReplaceAll("\n"+text, "\n"+margin, "\n"), "\n")
}

// describedFlag is a flag as the help shows it.
type describedFlag struct {
	name, synopsis, usage string
	isCommon, isManual    bool
}

// flagsOf lists the common flags last, as the help does.
func flagsOf(c *cobra.Command) []describedFlag {
	byCommon := map[bool][]describedFlag{}
	for _, set := range []*pflag.FlagSet{c.LocalFlags(), c.InheritedFlags()} {
		set.VisitAll(func(f *pflag.Flag) {
			if !f.Hidden && f.Name != "help" {
				synopsis, usage := cli.DescribeFlag(f)
				isCommon := cli.Common.IsOn(f)
				byCommon[isCommon] = append(byCommon[isCommon], describedFlag{f.Name, synopsis, usage, isCommon, cli.Manual.IsOn(f)})
			}
		})
	}
	return append(byCommon[false], byCommon[true]...)
}

// sharedFlags returns the most frequent description of each flag that many commands have. A command
// that describes the flag differently lists it as its own.
func sharedFlags(commands []*cobra.Command) (shared []describedFlag) {
	const many = 5
	var all []describedFlag
	uses := map[describedFlag]int{}
	for _, c := range commands {
		for _, f := range flagsOf(c) {
			if uses[f]++; uses[f] == many && (f.isCommon || f.isManual) {
				all = append(all, f)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b describedFlag) int { return cmp.Or(strings.Compare(a.name, b.name), uses[b]-uses[a]) })
	return slices.CompactFunc(all, func(a, b describedFlag) bool { return a.name == b.name })
}

func writeFlags(p *reference.Page, flags []describedFlag) {
	rows := map[bool][][]string{}
	for _, f := range flags {
		rows[f.isManual] = append(rows[f.isManual], []string{reference.Code(f.synopsis), reference.Sentence(f.usage)})
	}
	p.Table([]string{"Flag", "Description"}, rows[false])
	p.Table([]string{"Advanced flag", "Description"}, rows[true])
}
