// Package etcdctl runs etcd's own client against a cluster.
package etcdctl

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/access"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/operator"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
)

// Line is the arguments of etcdctl.
type Line []string

// verb is what etcdctl does. Only what is known to be harmless is listed, so an unknown verb, or one
// after a flag, counts as a change that shows data.
type verb struct{ reads, showsNoData bool }

var verbs = map[string]verb{
	"get": {reads: true}, "watch": {reads: true}, "lease timetolive": {reads: true}, "role get": {reads: true},
	"put": {}, "del": {}, "txn": {},
	"member list": {true, true}, "endpoint": {true, true}, "alarm list": {true, true}, "auth status": {true, true}, "version": {true, true},
	"user list": {true, true}, "user get": {true, true}, "role list": {true, true}, "lease list": {true, true}, "help": {true, true},
	"member": {showsNoData: true}, "alarm": {showsNoData: true}, "auth": {showsNoData: true}, "defrag": {showsNoData: true},
	"downgrade validate": {true, true}, "downgrade": {showsNoData: true},
	"compact": {showsNoData: true}, "compaction": {showsNoData: true}, "move-leader": {showsNoData: true},
	"user": {}, "role": {}, "lease": {}, "snapshot": {reads: true},
}

// Verb returns the first words, as far as they are known to be no key.
func (l Line) Verb() string {
	for n := min(2, len(l)); n > 0; n-- {
		name := strings.Join(l[:n], " ")
		if _, isKnown := verbs[name]; isKnown {
			return name
		}
	}
	return ""
}

// Changes reports whether the line may change the cluster.
func (l Line) Changes() bool { return !verbs[l.Verb()].reads }

// ShowsData reports whether its arguments or its output may contain keys, values or passwords.
func (l Line) ShowsData() bool { return !verbs[l.Verb()].showsNoData }

// Program returns the etcdctl of the release, or else the one in PATH; an empty string without either.
func Program(c *config.Config) string {
	path, err := exec.LookPath(filepath.Join(c.EtcdDir, "bin", "etcdctl"))
	if err != nil {
		path, _ = exec.LookPath("etcdctl") // empty after an error
	}
	return path
}

// Run runs etcdctl as root: with the certificate of this instance, or with one that the caller signs.
func Run(ctx context.Context, t *operator.Terminal, c *config.Config, endpoints []string, line Line) error {
	program := Program(c)
	if program == "" {
		return cli.WithHint(errors.New("etcdctl is not installed on this machine"), "name the cluster with --stack, so that one of its instances runs it")
	}
	files := c.TLS.Agent()
	if _, err := os.Stat(files.Cert); c.HasAuthority() && errors.Is(err, fs.ErrNotExist) {
		dir, err := os.MkdirTemp("", "etcd-appliance-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		if _, err := (&access.Certificate{User: "root", Dir: dir, Days: 1}).Write(ctx, c); err != nil {
			return err
		}
		files = tlsfiles.Files{CA: filepath.Join(dir, "ca.pem"), Cert: filepath.Join(dir, "root.pem"), Key: filepath.Join(dir, "root.key")}
	}
	cmd := exec.CommandContext(ctx, program, line...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = t.In, t.Out, t.Err
	cmd.Env = append(os.Environ(), "ETCDCTL_ENDPOINTS="+strings.Join(endpoints, ","))
	for name, value := range map[string]string{"CACERT": files.CA, "CERT": files.Cert, "KEY": files.Key} {
		cmd.Env = slices.DeleteFunc(cmd.Env, func(v string) bool { return strings.HasPrefix(v, "ETCDCTL_"+name+"=") }) // they may be another cluster's
		if value != "" && strings.HasPrefix(endpoints[0], "https://") {
			cmd.Env = append(cmd.Env, "ETCDCTL_"+name+"="+value)
		}
	}
	err := cmd.Run()
	if exit, hasRun := errors.AsType[*exec.ExitError](err); hasRun {
		return cli.Exit(max(exit.ExitCode(), cli.ExitFailure)) // it is -1 after a signal
	}
	return err
}
