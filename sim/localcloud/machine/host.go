package machine

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// prefix is the prefix of the name of a run, which is the name of its directory and of its cgroups.
const prefix = "machines-"

// inside is the environment variable that marks the isolated run of the program.
const inside = "ETCD_APPLIANCE_MACHINES"

// Isolate runs this program again, in new process, mount and network namespaces, and returns its exit status. In that run it returns dir,
// the directory for the disks of the machines. When that run ends, for any reason, the kernel ends all its processes and removes its mounts
// and its network, and Isolate removes the rest: directory, loop devices and cgroups.
func Isolate(parent string) (dir string, status int, err error) {
	if dir := os.Getenv(inside); dir != "" {
		if os.Getpid() == 1 {
			os.Exit(reap())
		}
		return dir, 0, nil
	}
	var lock *os.File
	if err := inTurn(parent, func() error {
		if err := cleanOldRuns(parent); err != nil {
			return err
		}
		if dir, err = os.MkdirTemp(parent, prefix); err == nil {
			lock, err = lockDir(dir)
		}
		return err
	}); err != nil {
		return "", 1, err
	}
	status, err = runIsolated(dir)
	// This also cleans up after the runs that this one has started.
	return "", status, errors.Join(err, lock.Close(), inTurn(parent, func() error { return cleanOldRuns(parent) }))
}

// inTurn keeps a run from taking another one's directory for an old one before that is locked.
func inTurn(parent string, do func() error) error {
	lock, err := os.Open(parent)
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX); err != nil {
		return fmt.Errorf("lock %s: %w", parent, err)
	}
	return do()
}

// Outside returns an environment in which [Isolate] starts another run, beside this one.
func Outside(env []string) []string {
	return slices.DeleteFunc(env, func(variable string) bool { return strings.HasPrefix(variable, inside+"=") })
}

// lockDir locks the directory of a run until this process ends.
func lockDir(dir string) (*os.File, error) {
	lock, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		return nil, errors.Join(fmt.Errorf("lock %s: %w", dir, err), lock.Close())
	}
	return lock, nil
}

// cleanOldRuns cleans up after runs that were killed.
func cleanOldRuns(parent string) error {
	old, err := filepath.Glob(filepath.Join(parent, prefix+"*"))
	for _, dir := range old {
		if lock, busy := lockDir(dir); busy == nil {
			err = errors.Join(err, clean(dir), lock.Close())
		}
	}
	return err
}

// runIsolated runs this program in new namespaces until it ends.
func runIsolated(dir string) (status int, err error) {
	runtime.LockOSThread() // the death signal is sent when the thread that forked ends; see prctl(2)
	cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
	cmd.Env = append(os.Environ(), inside+"="+dir)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWNS | syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	// A signal must end the isolated run first, so that this process can clean up.
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, unix.SIGTERM, unix.SIGHUP, unix.SIGQUIT)
	if err := cmd.Start(); err != nil {
		return 1, fmt.Errorf("new namespaces: %w", err)
	}
	go func() {
		<-signals
		_ = cmd.Process.Kill()
	}()
	if err := cmd.Wait(); err != nil && cmd.ProcessState.ExitCode() < 0 {
		return 1, err // killed by a signal
	}
	return cmd.ProcessState.ExitCode(), nil
}

// reap is process 1 of the new namespaces. It runs this program once more, and reaps orphaned processes. Otherwise a command that nsenter
// runs in a machine would stay there as a zombie after a timeout, and the machine could not reboot.
func reap() (status int) {
	cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	if err := errors.Join(enter(), cmd.Start()); err != nil {
		fmt.Fprintln(os.Stderr, "machines:", err)
		return 1
	}
	for {
		var how syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &how, 0, nil)
		switch {
		case errors.Is(err, syscall.ECHILD):
			return 1
		case pid == cmd.Process.Pid && how.Exited():
			return how.ExitStatus()
		case pid == cmd.Process.Pid:
			return 128 + int(how.Signal())
		}
	}
}

// enter mounts file systems in the new namespaces. The files in /run belong to this run only.
func enter() error {
	for _, m := range []struct {
		source, target, kind string
		flags                uintptr
	}{{"none", "/", "", unix.MS_REC | unix.MS_PRIVATE}, {"proc", "/proc", "proc", 0}, {"tmpfs", "/run", "tmpfs", 0}} {
		if err := unix.Mount(m.source, m.target, m.kind, m.flags, ""); err != nil {
			return fmt.Errorf("mount %s: %w", m.target, err)
		}
	}
	return nil
}

// clean removes what does not end with the namespaces.
func clean(dir string) error {
	var failed error
	run := filepath.Base(dir)
	if !strings.HasPrefix(run, prefix) {
		return fmt.Errorf("%q is not the directory of a run: not removed", dir)
	}
	disks, _ := filepath.Glob(filepath.Join(dir, "*.device")) // the next pattern fails too
	volumes, err := filepath.Glob(filepath.Join(dir, "*", "volume.device"))
	failed = errors.Join(failed, err)
	for _, file := range append(disks, volumes...) {
		number, err := os.ReadFile(file)
		if err == nil {
			err = removeLoop(string(number))
		}
		failed = errors.Join(failed, err)
	}
	for _, group := range cgroups(run) {
		failed = errors.Join(failed, removeCgroup(group))
	}
	return errors.Join(failed, os.RemoveAll(dir))
}

// retry repeats f while the kernel is still cleaning up.
func retry(f func() error) (err error) {
	for range 100 {
		if err = f(); err == nil {
			return nil
		}
		time.Sleep(50 * time.Millisecond)
	}
	return err
}

// Missing returns what this host lacks for machines; nil if it can run them.
func Missing() error {
	if os.Geteuid() != 0 {
		return errors.New("machines need root")
	}
	var missing []error
	for program, from := range map[string]string{
		"systemd-nspawn": "systemd-container", "nft": "nftables", "ip": "iproute2", "mkfs.xfs": "xfsprogs", "mkfs.ext4": "e2fsprogs",
		"losetup": "mount", "nsenter": "util-linux",
	} {
		if _, err := exec.LookPath(program); err != nil {
			missing = append(missing, fmt.Errorf("no %s: install the Debian package %s", program, from))
		}
	}
	systems, err := os.ReadFile("/proc/filesystems")
	if err != nil {
		return err
	}
	for _, system := range []string{"overlay", "xfs", "ext4"} {
		if !strings.Contains(string(systems), "\t"+system+"\n") && exec.Command("modprobe", system).Run() != nil {
			missing = append(missing, fmt.Errorf("the kernel does not support the file system %s", system))
		}
	}
	if _, err := os.Stat("/dev/loop-control"); err != nil {
		missing = append(missing, fmt.Errorf("no loop devices: %w", err))
	}
	if len(cgroups("")) == 0 {
		missing = append(missing, errors.New("no cgroups in /sys/fs/cgroup"))
	}
	return errors.Join(missing...)
}

// cgroups lists the directories of a cgroup in all hierarchies: version 2 has one, version 1 has one for each controller.
func cgroups(name string) (list []string) {
	mounts, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		return nil
	}
	for line := range strings.Lines(string(mounts)) {
		// A cpuset of version 1 accepts no process until its processors and memory are set.
		if m := strings.Fields(line); strings.HasPrefix(m[2], "cgroup") && strings.HasPrefix(m[1], "/sys/fs/cgroup") && !strings.Contains(m[3], "cpuset") {
			list = append(list, filepath.Join(m[1], name))
		}
	}
	return list
}

func removeCgroup(dir string) error {
	var all []string
	err := filepath.WalkDir(dir, func(path string, d os.DirEntry, err error) error {
		if err == nil && d.IsDir() {
			all = append(all, path)
		}
		return nil // a directory may disappear meanwhile
	})
	for i := len(all) - 1; i >= 0; i-- { // the innermost first
		err = errors.Join(err, retry(func() error {
			if err := unix.Rmdir(all[i]); !errors.Is(err, unix.ENOENT) {
				return err
			}
			return nil
		}))
	}
	return err
}

// Requests of /dev/loop-control (linux/loop.h).
const (
	loopAdd    = 0x4C80
	loopRemove = 0x4C81
)

// These are far above the numbers that other programs use: losetup --find starts at 0. The udev
// of a machine only looks at loop1000 to loop1999.
const (
	firstVolume = 1000
	firstDisk   = 2000
)

// addLoop creates a new loop device.
func addLoop(first int) (number string, err error) {
	control, err := os.OpenFile("/dev/loop-control", os.O_RDWR, 0)
	if err != nil {
		return "", err
	}
	defer control.Close()
	for n := first; n < first+1000; n++ {
		if err = unix.IoctlSetInt(int(control.Fd()), loopAdd, n); !errors.Is(err, unix.EEXIST) {
			return strconv.Itoa(n), err
		}
	}
	return "", fmt.Errorf("no free loop device: %w", err)
}

// removeLoop detaches a loop device if necessary, and removes it.
func removeLoop(number string) error {
	n, err := strconv.Atoi(number)
	if err != nil {
		return err
	}
	control, err := os.OpenFile("/dev/loop-control", os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer control.Close()
	_ = exec.Command("losetup", "--detach", "/dev/loop"+number).Run() // it may not be attached
	return retry(func() error {
		if err := unix.IoctlSetInt(int(control.Fd()), loopRemove, n); !errors.Is(err, unix.ENODEV) {
			return err
		}
		return nil // already removed
	})
}

// run runs a program until it ends. An error contains its output.
func run(name string, args ...string) error { return feed("", name, args...) }

// feed runs a program with an input.
func feed(stdin, name string, args ...string) error {
	cmd := exec.Command(name, args...)
	cmd.Stdin = strings.NewReader(stdin)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, strings.TrimSpace(string(out)))
	}
	return nil
}
