package localcloud

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
)

// Env returns the environment that connects a process to this cloud as the given
// caller, in the region of the cloud. It disables all other configuration of the
// SDK and of the aws command line. imds may be empty.
func (s *Server) Env(caller, imds string) []string { return s.envIn(s.cloud.Region(), caller, imds) }

func (s *Server) envIn(region, caller, imds string) []string {
	env := []string{
		"AWS_ENDPOINT_URL=" + s.url,
		"AWS_REGION=" + region,
		"AWS_DEFAULT_REGION=" + region, // for version 1 of the command line
		"AWS_ACCESS_KEY_ID=" + caller,
		"AWS_SECRET_ACCESS_KEY=" + awsfake.SecretKey,
		"AWS_CONFIG_FILE=/dev/null",
		"AWS_SHARED_CREDENTIALS_FILE=/dev/null",
		fmt.Sprintf("%s=%s@%d", marker, caller, os.Getpid()),
	}
	if imds != "" {
		env = append(env, "AWS_EC2_METADATA_SERVICE_ENDPOINT="+imds)
	}
	return env
}

// ProcessLauncher is a Launcher that runs one daemon for each instance. All
// processes of the daemon must inherit the mark in its environment, so that they
// end with the instance.
type ProcessLauncher struct {
	// Command returns the daemon to run. The launcher sets Dir, Stdout and Stderr if
	// they are unset, and adds to Env. Stdout and Stderr must be files, not pipes,
	// because etcd may outlive the daemon and keeps them open.
	Command func(Instance) *exec.Cmd
	// Dir has a directory for each instance, which is its disk, and <instance ID>.log.
	Dir string
	// Restart is the pause before a daemon that has ended by itself is restarted, as
	// systemd does; 0 disables restarts.
	Restart time.Duration
	// KeepDisks keeps the directories of terminated instances.
	KeepDisks bool

	mu      sync.Mutex
	running map[string]*daemon
}

// daemon is the supervised process of an instance.
type daemon struct {
	stop chan struct{} // closed when the instance ends
	done chan struct{} // closed when the supervisor has returned
}

// Disk returns the directory of an instance. It survives stops and reboots.
func (l *ProcessLauncher) Disk(instanceID string) string { return filepath.Join(l.Dir, instanceID) }

// LogFile returns the file with the output of an instance's processes. It survives the instance.
func (l *ProcessLauncher) LogFile(instanceID string) string {
	return filepath.Join(l.Dir, instanceID+".log")
}

// Launch starts the daemon of an instance.
func (l *ProcessLauncher) Launch(i Instance) error {
	if err := os.MkdirAll(l.Disk(i.ID), 0o700); err != nil {
		return err
	}
	cmd, err := l.start(i)
	if err != nil {
		return err
	}
	d := &daemon{make(chan struct{}), make(chan struct{})}
	l.mu.Lock()
	if l.running == nil {
		l.running = map[string]*daemon{}
	}
	l.running[i.ID] = d
	l.mu.Unlock()
	go l.supervise(d, i, cmd)
	return nil
}

// start runs the daemon once, in its own process group, so that it gets no signals
// from the terminal.
func (l *ProcessLauncher) start(i Instance) (*exec.Cmd, error) {
	log, err := os.OpenFile(l.LogFile(i.ID), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close() // the child has its own copy
	cmd := l.Command(i)
	if cmd.Env == nil {
		cmd.Env = os.Environ()
	}
	foreign := func(v string) bool { return strings.HasPrefix(v, "AWS_") || strings.HasPrefix(v, marker+"=") }
	cmd.Env = append(slices.DeleteFunc(slices.Clone(cmd.Env), foreign), i.Env...)
	if cmd.Dir == "" {
		cmd.Dir = l.Disk(i.ID)
	}
	if cmd.Stdout == nil {
		cmd.Stdout = log
	}
	if cmd.Stderr == nil {
		cmd.Stderr = log
	}
	// If the cloud is killed, the kernel sends SIGTERM to its daemons, which then stop their servers.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
	return cmd, fork(cmd)
}

// fork starts a command from a thread that lives as long as the process, because
// the death signal is sent when the thread that forked ends (prctl(2)).
func fork(cmd *exec.Cmd) error {
	started := make(chan error)
	forker() <- func() { started <- cmd.Start() }
	return <-started
}

var forker = sync.OnceValue(func() chan<- func() {
	forks := make(chan func())
	go func() {
		runtime.LockOSThread()
		for f := range forks {
			f()
		}
	}()
	return forks
})

// supervise waits for the daemon, and restarts it if Restart is set.
func (l *ProcessLauncher) supervise(d *daemon, i Instance, cmd *exec.Cmd) {
	defer close(d.done)
	for {
		if cmd != nil {
			_ = cmd.Wait() // its status does not matter
		}
		if l.Restart == 0 {
			return
		}
		select {
		case <-d.stop:
			return
		case <-time.After(l.Restart):
		}
		var err error
		if cmd, err = l.start(i); err != nil {
			cmd = nil // try again
		}
	}
}

// Signal sends a signal to all processes of an instance.
func (l *ProcessLauncher) Signal(instanceID string, signal syscall.Signal) error {
	mine, signalled := markOf(instanceID), map[int]bool{}
	for more := true; more; { // a process may have started another one before it got the signal
		more = false
		for _, pid := range marked(mine) {
			if !signalled[pid] {
				signalled[pid], more = true, true
				send(signal, pid, mine)
			}
		}
	}
	if len(signalled) == 0 {
		return fmt.Errorf("instance %s has no process", instanceID)
	}
	return nil
}

// Kill ends all processes of an instance, and deletes its disk if it is terminated.
func (l *ProcessLauncher) Kill(i Instance) {
	l.mu.Lock()
	d := l.running[i.ID]
	delete(l.running, i.ID)
	l.mu.Unlock()
	mine := markOf(i.ID)
	if d != nil {
		close(d.stop)
		for ended := false; !ended; {
			killMarked(mine) // the supervisor may be restarting the daemon
			select {
			case <-d.done:
				ended = true
			case <-time.After(10 * time.Millisecond):
			}
		}
	}
	killMarked(mine)
	if i.State == awsfake.ShuttingDown && !l.KeepDisks {
		os.RemoveAll(l.Disk(i.ID))
	}
}
