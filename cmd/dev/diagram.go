package main

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// The lines around the diagram in a Markdown file.
const (
	diagramBegins = "<!-- diagram begins: made by `make golden`, do not edit -->\n"
	diagramEnds   = "<!-- diagram ends -->\n"
)

const dutiesIntroduction = `## Duties

After the state's own function, these run from top to bottom in each turn that ends in that state.

`

// newDiagramCommand draws the states from the transition table of the daemon.
func newDiagramCommand() *cobra.Command {
	var check, write string
	cmd := &cobra.Command{
		Use:   "diagram",
		Short: "draw the states of the daemon",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			drawn, err := states.Diagram()
			if err != nil {
				return err
			}
			page := "```mermaid\n" + drawn + "```\n\n" + dutiesIntroduction + states.DutyTable()
			switch {
			case write != "":
				return replaceDiagram(write, page, true)
			case check != "":
				return replaceDiagram(check, page, false)
			}
			_, err = fmt.Fprint(cmd.OutOrStdout(), drawn)
			return err
		},
	}
	cmd.Flags().StringVar(&check, "check", "", "fail unless the diagram in this Markdown file is up to date")
	cmd.Flags().StringVar(&write, "write", "", "update the diagram in this Markdown file")
	return cmd
}

// replaceDiagram updates the diagram in a file. Without write it returns an error if the diagram is out of date.
func replaceDiagram(path, drawn string, write bool) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	before, rest, begins := strings.Cut(string(text), diagramBegins)
	_, after, ends := strings.Cut(rest, diagramEnds)
	if !begins || !ends {
		return fmt.Errorf("%s has no place for the diagram: it must contain the lines\n%s%s", path, diagramBegins, diagramEnds)
	}
	updated := before + diagramBegins + drawn + diagramEnds + after
	switch {
	case updated == string(text):
		return nil
	case write:
		return os.WriteFile(path, []byte(updated), 0o644)
	default:
		return cli.WithHint(errors.New(path+": the diagram is out of date"), "run: make golden")
	}
}
