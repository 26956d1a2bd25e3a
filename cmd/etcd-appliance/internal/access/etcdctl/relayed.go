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

// withRoute is the way to run what cannot be sent.
const withRoute = "run it on a machine with etcdctl and a route to the members"

func refuse(why, hint string) error {
	return cli.WithHint(errors.New("this etcdctl command cannot run on an instance, because "+why), hint)
}

// CheckReceived returns why an instance must not run the line for a caller elsewhere.
func (l *Line) CheckReceived() error {
	switch {
	case l.runs("lock") && len(l.args) > 1, l.runs("watch") && l.dash >= 0:
		return refuse("the program would run there, as root", withRoute)
	case l.runs("snapshot save"):
		return refuse("the file would stay there", "run etcd-appliance snapshot save FILE")
	}
	return nil
}

// CheckRelayed returns why the line must not be sent to an instance, with the way to do it. Systems
// Manager records every word.
func (l *Line) CheckRelayed() error {
	if err := l.CheckReceived(); err != nil {
		return err
	}
	switch {
	case l.runs("make-mirror"):
		return refuse("the instance would connect to the destination, and not this machine", withRoute)
	case l.setsPassword() || l.hasPasswordArgument() || l.has("new-user-password"):
		return refuse("Systems Manager would record the password", withRoute+", or log in to an instance and run sudo etcd-appliance etcdctl "+
			l.verb.name+" NAME there; a user with a certificate needs no password: see etcd-appliance admit")
	case (l.runs("txn") || l.runs("watch")) && l.isOn("interactive"):
		return refuse("--interactive needs a terminal there", "omit --interactive, or "+withRoute)
	case l.HasLocalEndpoint():
		return refuse("--endpoints names this machine", "install etcdctl on this machine, or omit --endpoints")
	}
	for _, f := range l.flags {
		given, omit := "--"+f.name, "omit --"+f.name
		if f.isVariable {
			given, omit = variable(f.name), "unset "+variable(f.name)
		}
		hint := omit + " to run it as root with the instance's certificate, or " + withRoute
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
		return nil, refuse(fmt.Sprintf("its input is longer than %d KiB", InputLimit>>10), withRoute)
	}
	return input, nil
}
