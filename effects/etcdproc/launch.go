package etcdproc

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/etcd-appliance/etcd-appliance/effects/hostmemory"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// launch starts the server, with its output in the log file, so that it does not depend on the daemon.
// It also returns the settings of the operator that the server has.
func (s *Supervisor) launch(start states.StartEtcd) (cmd *exec.Cmd, settings []string, err error) {
	if !start.Minor.Known() || start.Name == "" || start.Address == "" {
		return nil, nil, errors.New("cannot start etcd without knowing its minor version, name and address")
	}
	exe := s.program(start.Minor)
	if _, err := os.Stat(exe); err != nil {
		return nil, nil, fmt.Errorf("no etcd %s installed: %w", start.Minor, err)
	}
	o := s.o
	o.retrying, o.memory = s.Inspect().Exits > 0, hostmemory.Read().Total
	if dependOnPatch(start.Minor) {
		if o.version, err = s.releases.version(exe); err != nil {
			s.o.Log.Warn().Err(err).Msg("the patch version of etcd is unknown: it gets only the flags that every patch has")
		}
	}
	s.choose(&o, exe, start.Minor)
	out, err := s.tail.beginRun()
	if err != nil {
		return nil, nil, fmt.Errorf("cannot write etcd's log: %w", err)
	}
	defer out.Close()
	// Written before the fork: if the daemon dies right after it, the next daemon finds the process by its command line, and here where its output
	// begins.
	s.writePID(pidFile{Minor: start.Minor.String(), Exe: exe, LogOffset: s.tail.runStart()})

	args := arguments(&o, start)
	cmd = exec.Command(exe, args...)
	cmd.Env = withRuntime(environment(os.Environ(), args, o.operator()), o.memory)
	// A file, not a pipe: a Go program is killed by SIGPIPE if nothing reads its standard output any more (os/signal).
	cmd.Stdout, cmd.Stderr = out, out
	// A process group of its own, so that a Ctrl-C meant for the daemon does not reach etcd.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		return nil, nil, fmt.Errorf("cannot start etcd %s: %w", start.Minor, err)
	}
	return cmd, o.operator(), nil
}

// program returns the path of the server of a minor.
func (s *Supervisor) program(minor states.MinorVersion) string {
	return filepath.Join(s.o.ServerDir, minor.String(), "etcd")
}

// environment returns the variables that etcd inherits. etcd takes ETCD_* variables as flags, and exits at once if a variable and a flag set the same
// thing (3.4 and later, pkg/flags/flag.go verifyEnv), so it gets only those among the settings of the operator.
func environment(environ, args, settings []string) []string {
	drop := map[string]bool{
		"NOTIFY_SOCKET": true, // etcd would report to systemd that the daemon is ready (etcdmain/main.go notifySystemd)
	}
	// A proxy is for requests to AWS. etcd would use it between its members too (client/pkg/transport/transport.go), and takes a 403 from a proxy as
	// the answer that its member was removed (rafthttp/util.go checkPostResponse).
	for _, name := range []string{"HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY", "NO_PROXY"} {
		drop[name], drop[strings.ToLower(name)] = true, true
	}
	for _, arg := range args {
		if name, found := strings.CutPrefix(arg, "--"); found {
			name, _, _ = strings.Cut(name, "=")
			drop[variable(name)] = true
		}
	}
	var kept []string
	for _, entry := range environ {
		if name, _, _ := strings.Cut(entry, "="); !drop[name] && !strings.HasPrefix(name, "ETCD_") {
			kept = append(kept, audible(entry))
		}
	}
	for _, entry := range settings {
		if name, _, _ := strings.Cut(entry, "="); !isArgument(entry) && !drop[name] {
			kept = append(kept, audible(entry))
		}
	}
	return kept
}
