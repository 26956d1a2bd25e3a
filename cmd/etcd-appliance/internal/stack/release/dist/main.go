// Command dist gives make dist the builder that create uses, so that a published release has the
// same programs as one that is built on a laptop. Run it in the root of the checkout.
//
//	dist build TREE VERSION OS ARCH    build the programs into the directory TREE
//	dist pack TREE                     write TREE to standard output as a .tar.gz file
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/release"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "dist:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	switch {
	case len(args) == 5 && args[0] == "build":
		tree, err := filepath.Abs(args[1])
		if err != nil {
			return err
		}
		platform := release.Platform{OS: args[3], Arch: args[4]}
		return release.BuildPublished(context.Background(), args[2], platform, tree)
	case len(args) == 2 && args[0] == "pack":
		return release.Pack(os.Stdout, filepath.Base(args[1]), os.DirFS(args[1]))
	}
	return errors.New("usage: dist build TREE VERSION OS ARCH, or dist pack TREE")
}
