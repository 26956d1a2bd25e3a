// Command playground keeps the cloud of the machine tests up, without a cluster, so that you can type
// commands by hand. make playground builds it into bin, and starts it.
package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

const usage = `usage: bin/playground COMMAND, as root
  up ARCHIVE           keep the cloud up until Ctrl-C; $RELEASE names this release archive
  laptop [COMMAND...]  run a shell or a command with AWS credentials, and no route to the machines
  app [COMMAND...]     the same on a host in the VPC, with etcdctl
  write URL DIR USER   write from that host until Ctrl-C, with the files that admit has put into DIR
  list                 list the instances
  cut ID...            cut the power of hosts, so that a reboot does nothing; AWS notices only after impair
  hang ID...           hang guests, which a reboot resets after four minutes
  boot ID...           start them again, after cut or hang
  isolate ID...        cut machines off from AWS and all others, but not from each other or app
  heal ID...           reconnect them
  impair ID...         fail their EC2 status checks`

// controls are the commands that take machines.
var controls = []string{"cut", "hang", "boot", "isolate", "heal", "impair"}

// checkout is the directory of the repository.
type checkout string

func (c checkout) path(name string) string { return filepath.Join(string(c), name) }

// socket is where the running cloud takes requests. A path is reachable from any network namespace.
func (c checkout) socket() string { return c.path(".cache/machines/playground") }

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "playground:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	self, err := os.Executable()
	if err != nil || len(args) == 0 {
		return errors.Join(err, errors.New(usage))
	}
	c, name, args := checkout(filepath.Dir(filepath.Dir(self))), args[0], args[1:]
	switch n := len(args); {
	case name == "up" && n == 1:
		return c.up(args[0])
	case name == "laptop" || name == "app":
		return c.enter(name, args)
	case name == "write" && n == 3 && os.Getenv(hostVariable) != "app":
		return c.enter("app", append([]string{self, name}, args...))
	case name == "write" && n == 3:
		return write(args[0], args[1], args[2])
	case name == "list" && n == 0, slices.Contains(controls, name) && n > 0:
		response, _, err := c.ask(append([]string{name}, args...)...)
		fmt.Print(response)
		return err
	}
	return errors.New(usage)
}
