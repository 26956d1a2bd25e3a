package main

import (
	"encoding/json"
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"
)

// version is what this binary calls itself. The build stamps it with -ldflags '-X main.version=…'; go install stores it in the binary.
var version = "dev"

func init() {
	if info, ok := debug.ReadBuildInfo(); ok {
		version = versionOf(version, info)
	}
}

func versionOf(stamped string, info *debug.BuildInfo) string {
	if stored := info.Main.Version; stamped == "dev" && stored != "" && stored != "(devel)" {
		return stored
	}
	return stamped
}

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
				return json.NewEncoder(cmd.OutOrStdout()).Encode(build{version, runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH})
			}
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "etcd-appliance %s (%s, %s/%s)\n", version, runtime.Version(), runtime.GOOS, runtime.GOARCH)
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
