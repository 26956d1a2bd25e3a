package main

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"

	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/machine"
)

// hostVariable names the host on which a process runs.
const hostVariable = "PLAYGROUND"

// useNameserver replaces /etc/resolv.conf in a private mount namespace, and runs its arguments.
const useNameserver = `file=$(mktemp) && echo "nameserver $0" >"$file" && mount --bind "$file" /etc/resolv.conf && rm "$file" && exec "$@"`

// enter replaces this process with a command on the laptop or the app. Neither reaches anything
// outside the cloud, and they get none of your own AWS or etcd settings.
func (c checkout) enter(host string, command []string) error {
	variables, pid, err := c.ask("env")
	if err != nil {
		return err
	}
	if len(command) == 0 {
		command = []string{cmp.Or(os.Getenv("SHELL"), "sh")}
	}
	path, words := c.path("bin"), []string{"nsenter", fmt.Sprintf("--net=/proc/%d/root/run/netns/%s", pid, host)}
	if host == "app" {
		path += ":" + c.path(".cache/etcd/bin")
		words = append(words, "unshare", "--mount", "sh", "-c", useNameserver, machine.Nameserver)
	}
	env := slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "AWS_") || strings.HasPrefix(v, "ETCD") || strings.HasPrefix(v, "PATH=") ||
			strings.HasPrefix(v, "RELEASE=") || strings.HasPrefix(v, hostVariable+"=")
	})
	env = append(env, "PATH="+path+":"+os.Getenv("PATH"), hostVariable+"="+host)
	nsenter, err := exec.LookPath(words[0])
	if err != nil {
		return err
	}
	return syscall.Exec(nsenter, append(words, command...), append(env, strings.Split(strings.TrimSpace(variables), "\n")...))
}
