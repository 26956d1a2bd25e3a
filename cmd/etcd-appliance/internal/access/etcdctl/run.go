package etcdctl

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/access"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// ErrNotInstalled means that [Program] has found none.
var ErrNotInstalled = errors.New("etcdctl is not installed on this machine")

// Program returns the etcdctl of the release, or else the one in PATH; an empty string without either.
func Program(c *config.Config) string {
	path, err := exec.LookPath(filepath.Join(c.EtcdDir, "bin", "etcdctl"))
	if err != nil {
		path, _ = exec.LookPath("etcdctl") // empty after an error
	}
	return path
}

// Run runs etcdctl as root: with the certificate of this instance, or with one that the caller signs.
// The line's own endpoints and files take precedence.
func Run(ctx context.Context, t *ui.Terminal, c *config.Config, endpoints []string, line *Line) error {
	program := Program(c)
	if program == "" {
		return cli.WithHint(ErrNotInstalled, "name the cluster with --stack, so that one of its instances runs it")
	}
	if own := line.Endpoints(); len(own) > 0 {
		endpoints = own
	} else if line.runs("snapshot save") { // it refuses more than one
		endpoints = []string{firstListening(ctx, endpoints)}
	}
	var files tlsfiles.Files
	if !strings.HasPrefix(endpoints[0], "http://") {
		files = c.TLS.Agent()
	}
	if _, err := os.Stat(files.Cert); c.HasAuthority() && errors.Is(err, fs.ErrNotExist) && line.needsRoot(endpoints) {
		dir, remove, err := tempDir()
		if err != nil {
			return err
		}
		defer remove()
		if _, err := (&access.Certificate{User: "root", Dir: dir, Life: 24 * time.Hour}).Write(ctx, c); err != nil {
			return err
		}
		files = tlsfiles.Files{CA: filepath.Join(dir, "ca.pem"), Cert: filepath.Join(dir, "root.pem"), Key: filepath.Join(dir, "root.key")}
	}
	// The variables stay variables, because any user of this machine can see the arguments.
	typed := slices.DeleteFunc(slices.Clone(line.flags), func(f flag) bool { return f.isVariable })
	cmd := exec.CommandContext(ctx, program, line.words(typed, line.args)...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = t.In, t.Out, t.Err
	values := map[string]string{"endpoints": strings.Join(endpoints, ","), "cacert": files.CA, "cert": files.Cert, "key": files.Key}
	if isUnapprovedMember(c, endpoints) { // its certificate lacks the loopback address, and etcdctl takes no other name
		values["insecure-skip-tls-verify"] = "true"
	}
	cmd.Env = environment(typed, values)
	cmd.Cancel = func() error { // lock and elect release their key on SIGTERM
		time.AfterFunc(3*time.Second, func() { _ = cmd.Process.Kill() })
		return cmd.Process.Signal(syscall.SIGTERM)
	}
	cmd.SysProcAttr = noOrphan()
	runtime.LockOSThread() // so that the thread lives as long as etcdctl
	defer runtime.UnlockOSThread()
	err := cmd.Run()
	if exit, hasRun := errors.AsType[*exec.ExitError](err); hasRun {
		return cli.Exit(max(exit.ExitCode(), cli.ExitFailure)) // it is -1 after a signal
	} else if cmd.ProcessState != nil && errors.Is(err, context.Canceled) { // it has succeeded
		return nil
	}
	return err
}

// isUnapprovedMember reports whether the only endpoint is this instance's server with unapproved data,
// over TLS.
func isUnapprovedMember(c *config.Config, endpoints []string) bool {
	disk := datadir.Peek(c.DataDir).Inspect()
	own := "https://" + net.JoinHostPort(states.Loopback(disk.Address), strconv.Itoa(c.ClientPort))
	return disk.Unapproved && slices.Equal(endpoints, []string{own})
}

// needsRoot reports whether the line connects with TLS, and lacks a file for that.
func (l *Line) needsRoot(endpoints []string) bool {
	return !strings.HasPrefix(endpoints[0], "http://") && slices.ContainsFunc(fileFlags, func(name string) bool { return !l.has(name) })
}

// environment returns the variables of etcdctl, with values for these flags. The caller's
// may be for another cluster. etcdctl exits if a flag is both typed and in a variable.
func environment(typed []flag, values map[string]string) []string {
	values["watch-key"], values["watch-range-end"] = "", "" // they are among the arguments
	values["discovery-srv"] = ""                            // see targetFlags
	for _, f := range typed {
		values[f.name] = ""
	}
	env := os.Environ()
	for name, value := range values {
		env = slices.DeleteFunc(env, func(v string) bool { return strings.HasPrefix(v, variable(name)+"=") })
		if value != "" {
			env = append(env, variable(name)+"="+value)
		}
	}
	return env
}

// firstListening returns the first endpoint that accepts a connection, or else the last.
func firstListening(ctx context.Context, endpoints []string) string {
	for _, endpoint := range endpoints[:len(endpoints)-1] {
		if connection, err := (&net.Dialer{Timeout: 2 * time.Second}).DialContext(ctx, "tcp", hostOf(endpoint).Host); err == nil {
			_ = connection.Close()
			return endpoint
		}
	}
	return endpoints[len(endpoints)-1]
}
