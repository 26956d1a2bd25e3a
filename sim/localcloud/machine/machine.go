// Package machine runs instances of the local cloud as machines: systemd in a container (systemd-nspawn) with its own address, root disk and
// data volume. In it cloud-init runs the user data from the launch template of the instance.
//
//	dir, status, err := machine.Isolate(parent) // first thing in main
//	cloud, err := machine.Start(machine.Options{Dir: dir, ...})
//	stack, err := stack.Create(ctx, cloud.AWS("eu-central-1"), ...)
//
// docs/dev/testing.md explains how to run the tests, and how to log in to a machine.
package machine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
)

// Machine is the machine of an instance. It survives stops and reboots.
type Machine struct {
	ID, Address string

	instance awsfake.Instance
	dir      string // has its disks and console.log
	volume   string // number of the loop device that is /dev/sdf
	rules    string // current firewall rules

	mu     sync.Mutex
	nspawn *exec.Cmd
	off    chan struct{} // closed when the machine is off; nil before the first boot
	stay   bool          // stay off, even if the machine requests a reboot
	// borrowed stay attached through a reboot.
	borrowed []borrowed

	isBroken  atomic.Bool // its guest hangs, or its host is dead
	isOffline atomic.Bool // a partition separates it from AWS
}

const (
	rebootStatus = 133 // exit status of systemd-nspawn if the machine requests a reboot
	memoryLimit  = 700 << 20
	rootSize     = 1 << 30
	volumeSize   = 2 << 30
)

// build creates a machine with an empty volume. Its root disk is initially a copy of the base.
func build(i awsfake.Instance, dir string, base []string) (*Machine, error) {
	m := &Machine{ID: i.ID, Address: i.PrivateIP, instance: i, dir: filepath.Join(dir, i.ID)}
	disk, root := filepath.Join(m.dir, "disk"), m.path("root")
	if err := errors.Join(os.MkdirAll(disk, 0o755), os.MkdirAll(root, 0o755)); err != nil {
		return nil, err
	}
	for name, size := range map[string]int64{"disk.img": rootSize, "volume.img": volumeSize} {
		if err := errors.Join(os.WriteFile(m.path(name), nil, 0o600), os.Truncate(m.path(name), size)); err != nil {
			return nil, err
		}
	}
	if err := m.mountDisk(disk); err != nil {
		return nil, err
	}
	if err := overlay(root, disk, base); err != nil {
		return nil, err
	}
	return m, errors.Join(m.connect(), m.addVolume())
}

// mountDisk formats and mounts the root disk, on a device of its own. mount -o loop takes any
// device without a file, and so could take another machine's volume that is not attached.
//
// The namespaces of later machines can keep the device busy, so it is removed at the end of the run.
func (m *Machine) mountDisk(dir string) error {
	number, err := addLoop(firstDisk)
	if err != nil {
		return err
	}
	device := "/dev/loop" + number
	return errors.Join(
		os.WriteFile(m.dir+".device", []byte(number), 0o600),
		run("losetup", device, m.path("disk.img")), run("mkfs.ext4", "-q", "-m", "0", device), run("mount", device, dir),
		run("losetup", "--detach", device), // the kernel does that after the last unmount
	)
}

// overlay mounts a copy of the base on root. What changes there is written to the directory upper on disk.
func overlay(root, disk string, base []string) error {
	upper, work := filepath.Join(disk, "upper"), filepath.Join(disk, "work")
	options := "lowerdir=" + strings.Join(base, ":") + ",upperdir=" + upper + ",workdir=" + work
	if err := errors.Join(os.Mkdir(upper, 0o755), os.Mkdir(work, 0o755)); err != nil {
		return err
	}
	return run("mount", "-t", "overlay", "overlay", "-o", options, root)
}

func (m *Machine) path(name string) string { return filepath.Join(m.dir, name) }

// addVolume creates the device of the volume. In the machine, udev links it as /dev/sdf, as Amazon Linux does for an NVMe device on EC2.
func (m *Machine) addVolume() (err error) {
	if m.volume, err = addLoop(firstVolume); err != nil {
		return err
	}
	rule := `KERNEL=="loop` + m.volume + `", SYMLINK+="sdf"` + "\n"
	return errors.Join(
		os.WriteFile(m.path("volume.device"), []byte(m.volume), 0o600),
		os.MkdirAll(m.path("root/etc/udev/rules.d"), 0o755),
		os.WriteFile(m.path("root/etc/udev/rules.d/99-volume.rules"), []byte(rule), 0o644),
	)
}

// Attach attaches the data volume, unless it is already attached.
func (m *Machine) Attach() error {
	if isAttached(m.volume) {
		return nil
	}
	return run("losetup", "/dev/loop"+m.volume, m.path("volume.img"))
}

// Detach detaches the data volume of a machine that is off.
func (m *Machine) Detach() error { return detachLoop(m.volume) }

func detachLoop(number string) error {
	if !isAttached(number) {
		return nil
	}
	return errors.Join(run("losetup", "--detach", "/dev/loop"+number), retry(func() error {
		if isAttached(number) {
			return fmt.Errorf("the volume on /dev/loop%s is in use", number)
		}
		return nil
	}))
}

func isAttached(loop string) bool {
	_, err := os.Stat("/sys/block/loop" + loop + "/loop/backing_file")
	return err == nil
}

// Boot starts the machine. It does not wait for the boot.
func (m *Machine) Boot() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.on() {
		return fmt.Errorf("%s is already running", m.ID)
	}
	m.off, m.stay = make(chan struct{}), false
	if err := m.start(); err != nil {
		close(m.off)
		return err
	}
	go m.supervise(m.off)
	return nil
}

// on reports whether the machine runs or reboots. The caller holds mu.
func (m *Machine) on() bool {
	if m.off == nil {
		return false
	}
	select {
	case <-m.off:
		return false
	default:
		return true
	}
}

// join is a shell script that enters the cgroups in the arguments before --, and then runs the program after it.
const join = `while [ "$1" != -- ]; do echo $$ >"$1/cgroup.procs" || exit; shift; done; shift; exec "$@"`

// start starts systemd-nspawn. The caller holds mu.
func (m *Machine) start() error {
	console, err := os.OpenFile(m.path("console.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer console.Close() // the child has its own copy
	args := []string{"-c", join, "sh"}
	for _, dir := range m.cgroups() {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
		args = append(args, dir)
	}
	if err := m.limitMemory(); err != nil {
		return err
	}
	args = append(args, "--", "systemd-nspawn", "--quiet", "--keep-unit", "--register=no", "--machine="+m.ID, "--directory="+m.path("root"),
		"--network-namespace-path=/run/netns/"+m.ID, "--capability=CAP_NET_ADMIN,CAP_IPC_LOCK", "--bind=/dev/loop"+m.volume,
		"--system-call-filter=pidfd_getfd", // nspawn refuses it by default; on EC2 only the filter of the unit applies
		"--kill-signal=SIGRTMIN+4",         // systemd handles this signal like the power button
		"--console=pipe", "--link-journal=no", "--resolv-conf=off", "--timezone=off")
	for _, b := range m.borrowed {
		args = append(args, "--bind=/dev/loop"+b.loop)
	}
	args = append(args, "/usr/sbin/machine-init")
	m.nspawn = exec.Command("/bin/sh", args...)
	// udev needs a writable /sys, and the volume needs udev.
	m.nspawn.Env = append(os.Environ(), "SYSTEMD_NSPAWN_API_VFS_WRITABLE=1")
	m.nspawn.Stdout, m.nspawn.Stderr = console, console
	return m.nspawn.Start()
}

// supervise reboots the machine when it requests that, and closes off when it has shut down.
func (m *Machine) supervise(off chan struct{}) {
	defer close(off)
	for {
		_ = m.nspawn.Wait() // the status is checked below
		m.mu.Lock()
		if m.stay || m.nspawn.ProcessState.ExitCode() != rebootStatus || m.start() != nil {
			m.mu.Unlock()
			return
		}
		m.mu.Unlock()
	}
}

// cgroups returns the cgroup directories of the machine, one in each hierarchy.
func (m *Machine) cgroups() []string {
	return cgroups(filepath.Join(filepath.Base(filepath.Dir(m.dir)), m.ID))
}

// limitMemory sets the memory limit of the machine.
func (m *Machine) limitMemory() error {
	for _, dir := range m.cgroups() {
		for _, file := range []string{"memory.limit_in_bytes", "memory.max"} {
			if _, err := os.Stat(filepath.Join(dir, file)); err == nil {
				return os.WriteFile(filepath.Join(dir, file), []byte(strconv.Itoa(memoryLimit)), 0o600)
			}
		}
	}
	return nil // the test that needs a limit fails then
}

// PowerOff shuts down the machine, and cuts its power if that takes longer than EC2 allows.
func (m *Machine) PowerOff() {
	off, nspawn := m.switchOff()
	if off == nil {
		return
	}
	_ = nspawn.Process.Signal(syscall.SIGTERM) // it may have ended
	select {
	case <-off:
	case <-time.After(90 * time.Second):
		m.PowerCut()
	}
}

// PowerCut kills all processes of the machine. The page cache survives, because it belongs to the host.
// So does its network stack, which refuses connections unless [Machine.Partition] silences it.
func (m *Machine) PowerCut() {
	off, _ := m.switchOff()
	if off == nil {
		return
	}
	for {
		if pid, err := m.init(); err == nil {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
		select {
		case <-off:
			return
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// switchOff prevents a reboot of the machine. The result is nil if the machine is already off.
func (m *Machine) switchOff() (off chan struct{}, nspawn *exec.Cmd) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.on() {
		return nil, nil
	}
	m.stay = true
	return m.off, m.nspawn
}

// init returns the ID of process 1 of the machine.
func (m *Machine) init() (int, error) {
	if m.nspawn == nil {
		return 0, fmt.Errorf("%s is off", m.ID)
	}
	pid := strconv.Itoa(m.nspawn.Process.Pid)
	children, err := os.ReadFile("/proc/" + pid + "/task/" + pid + "/children")
	if err != nil {
		return 0, fmt.Errorf("%s is off: %w", m.ID, err)
	}
	for child := range strings.FieldsSeq(string(children)) {
		// systemd-nspawn has another child while it prepares the machine.
		if name, _ := os.ReadFile("/proc/" + child + "/comm"); strings.TrimSpace(string(name)) == "systemd" {
			return strconv.Atoi(child)
		}
	}
	return 0, fmt.Errorf("%s has not booted", m.ID)
}

// Run runs a shell command in the machine, and returns its output.
func (m *Machine) Run(ctx context.Context, command string) (string, error) {
	var out bytes.Buffer
	err := m.run(ctx, command, &out, &out)
	text := strings.TrimSpace(out.String())
	if err != nil {
		return text, fmt.Errorf("%s: %s: %w: %s", m.ID, command, err, text)
	}
	return text, nil
}

func (m *Machine) run(ctx context.Context, command string, stdout, stderr io.Writer) error {
	m.mu.Lock()
	pid, err := m.init()
	m.mu.Unlock()
	if err != nil {
		return err
	}
	// A shell forks, and not nsenter, which stops itself when its child is stopped. At a shutdown systemd stops and
	// continues all processes of the machine. nsenter is not among them, so its child would never be reaped: see reap.
	cmd := exec.CommandContext(ctx, "nsenter", "--target", strconv.Itoa(pid), "--all", "--no-fork",
		"/bin/sh", "-c", `/bin/sh -c "$1"; exit`, "sh", command)
	cmd.Env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "SYSTEMD_PAGER="}
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = stdout, stderr, time.Second
	return cmd.Run()
}

// remove removes a machine that is off.
func (m *Machine) remove() error {
	err := errors.Join(run("umount", m.path("root")), run("umount", m.path("disk")), removeLoop(m.volume), run("ip", "netns", "delete", m.ID))
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, b := range m.borrowed {
		err = errors.Join(err, detachLoop(b.loop))
	}
	for _, dir := range m.cgroups() {
		err = errors.Join(err, removeCgroup(dir))
	}
	return errors.Join(err, os.RemoveAll(m.dir))
}
