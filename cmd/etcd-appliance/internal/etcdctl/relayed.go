package etcdctl

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// InputLimit is the most standard input that goes to an instance. It travels with the command line.
const InputLimit = 16 << 10

// WithRoute is the way to run what cannot be sent.
const WithRoute = "run it on a machine with etcdctl and a route to the members"

// CheckRelayed returns why the line must not run on an instance for a caller elsewhere, with the way
// to do it. Systems Manager records every word, and the instance runs them as root.
func (l *Line) CheckRelayed() error {
	refuse := func(why, hint string) error {
		return cli.WithHint(errors.New("it is not sent to an instance, because "+why), hint)
	}
	switch {
	case l.runs("lock") && len(l.args) > 1, l.runs("watch") && l.dash >= 0:
		return refuse("the program would run there, as root", WithRoute)
	case l.runs("snapshot save"):
		return refuse("the file would stay there", "run etcd-appliance snapshot save FILE")
	case l.runs("make-mirror"):
		return refuse("the instance would connect to the destination, and not this machine", WithRoute)
	case l.setsPassword() || l.hasPasswordArgument() || l.has("new-user-password"):
		return refuse("Systems Manager would record the password", WithRoute+", or log in to an instance and run sudo etcd-appliance etcdctl "+
			l.verb.name+" NAME there; a user with a certificate needs no password: see etcd-appliance admit")
	case (l.runs("txn") || l.runs("watch")) && l.isOn("interactive"):
		return refuse("--interactive needs a terminal there", "omit --interactive, or "+WithRoute)
	case l.HasLocalEndpoint():
		return refuse("--endpoints names this machine", "install etcdctl on this machine, or omit --endpoints")
	}
	for _, f := range l.flags {
		given, omit := "--"+f.name, "omit --"+f.name
		if f.isVariable {
			given, omit = variable(f.name), "unset "+variable(f.name)
		}
		hint := omit + " to run it as root with the instance's certificate, or " + WithRoute
		if slices.Contains(secretFlags, f.name) {
			return refuse("Systems Manager would record the secret for "+given, hint)
		} else if slices.Contains(fileFlags, f.name) {
			return refuse(given+" names a file on this machine", hint)
		}
	}
	return nil
}

// ReadInput returns all of the standard input for an instance, which is not nil.
func ReadInput(in io.Reader) ([]byte, error) {
	input, err := io.ReadAll(io.LimitReader(in, InputLimit+1))
	if err != nil {
		return nil, fmt.Errorf("read standard input: %w", err)
	}
	if len(input) > InputLimit {
		return nil, cli.WithHint(fmt.Errorf("it is not sent to an instance, because its input is longer than %d KiB", InputLimit>>10), WithRoute)
	}
	return input, nil
}
