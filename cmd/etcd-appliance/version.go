package main

import (
	"encoding/json"
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/docs"
)

func newVersionCommand() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "version",
		Short: "print the version",
		Long: `Print the version of this program, and the Go version and platform that it was
built for.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if asJSON {
				return json.NewEncoder(cmd.OutOrStdout()).Encode(build{docs.Version, runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH})
			}
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "etcd-appliance %s (%s, %s/%s)\n", docs.Version, runtime.Version(), runtime.GOOS, runtime.GOARCH)
			return err
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// build is what version --json prints.
type build struct {
	// The version of the program.
	Version string `json:"version"`
	// The version of Go.
	Go string `json:"go"`
	// The operating system and the architecture, such as `linux/amd64`.
	Platform string `json:"platform"`
}
