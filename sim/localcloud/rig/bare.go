package rig

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/authority"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
)

// StartBare starts a Rig whose instances run etcd without a daemon, as the baseline of benchmarks.
// The first instances form the cluster, and nothing replaces them. A server that ends is restarted,
// with the minor in the configuration of its instance. There is no DNS.
func StartBare(ctx context.Context, o Options) (*Rig, error) {
	r, err := Start(ctx, o)
	if err != nil {
		return nil, err
	}
	r.launcher.Restart = time.Millisecond
	r.launcher.Command = r.bareCommand
	return r, nil
}

// bareCommand returns the command that runs the etcd of an instance. It is called for every start.
// A server that has data ignores the flags about the initial cluster.
func (r *Rig) bareCommand(i localcloud.Instance) *exec.Cmd {
	if _, isDown := r.down.Load(i.ID); isDown {
		return exec.Command("sleep", "0.1")
	}
	var minor string
	file, err := r.configFile(i.ID)
	text, unreadable := os.ReadFile(file)
	_, malformed := fmt.Sscanf(string(text), configFormat, &minor)
	if err := errors.Join(err, unreadable, malformed); err != nil {
		r.options.Warn(fmt.Errorf("read the configuration of %s: %w", i.ID, err))
	}
	var cluster []string
	for _, o := range r.group() {
		cluster = append(cluster, o.ID+"="+r.url(o.PrivateIP, "2380"))
	}
	peer, client := r.url(i.PrivateIP, "2380"), r.url(i.PrivateIP, "2379")
	args := []string{
		"--name=" + i.ID, "--data-dir=" + filepath.Join(r.dataDir(i.ID), "etcd"), "--logger=zap", "--snapshot-count=10000",
		"--listen-peer-urls=" + peer, "--initial-advertise-peer-urls=" + peer,
		"--listen-client-urls=" + client, "--advertise-client-urls=" + client,
		"--initial-cluster=" + strings.Join(cluster, ","), "--initial-cluster-token=bare",
		"--quota-backend-bytes=8589934592", "--auto-compaction-mode=periodic", "--auto-compaction-retention=1h",
	}
	if minor >= "3.6" { // with the values that the daemon gives a new member
		args = append(args, "--snapshot-catchup-entries=26214", "--feature-gates=CompactHashCheck=true")
	}
	certificates, err := r.BareCertificates(r.launcher.Disk(i.ID), i.PrivateIP)
	if err != nil {
		r.options.Warn(fmt.Errorf("issue a certificate for %s: %w", i.ID, err))
	}
	cmd := exec.Command(filepath.Join(r.options.EtcdDir, minor, "etcd"), slices.Concat(args, certificates, r.options.EtcdArgs)...)
	cmd.Env = plainEnvironment()
	return cmd
}

// BareCertificates returns etcd's flags for mutual TLS on both ports, if the rig has an authority.
// It writes the files for a server's address to a directory.
func (r *Rig) BareCertificates(dir, address string) (args []string, err error) {
	if !r.options.Authority {
		return nil, nil
	}
	ca, cert, key := filepath.Join(dir, "ca.pem"), filepath.Join(dir, "server.pem"), filepath.Join(dir, "server.key")
	for _, side := range []string{"--", "--peer-"} {
		args = append(args, side+"trusted-ca-file="+ca, side+"cert-file="+cert, side+"key-file="+key, side+"client-cert-auth")
	}
	if _, err := os.Stat(cert); err == nil {
		return args, nil
	}
	leaf := &authority.Leaf{Addresses: []net.IP{net.ParseIP(address), net.IPv4(127, 0, 0, 1)}, Life: clientLife} // peers connect from the second
	return args, r.writeFiles(context.Background(), leaf, ca, cert, key)
}

// KeepDown kills the etcd of a bare instance, which stays down until it is released. A server that
// returns at once takes part in the election, and shortens it.
func (r *Rig) KeepDown(ctx context.Context, instance string) (release func(), err error) {
	r.down.Store(instance, true)
	_, err = r.KillEtcd(ctx, instance)
	return func() { r.down.Delete(instance) }, err
}

// group lists the instances of the group.
func (r *Rig) group() (list []awsfake.Instance) {
	r.Cloud.Do(func(c *awsfake.Cloud) { list = c.Instances() })
	return slices.DeleteFunc(list, func(i awsfake.Instance) bool {
		return i.Group != r.options.Group || i.Lifecycle != "InService"
	})
}

func (r *Rig) url(address, port string) string {
	if r.options.Authority {
		return "https://" + net.JoinHostPort(address, port)
	}
	return "http://" + net.JoinHostPort(address, port)
}

func peerURL(address string) string   { return "http://" + net.JoinHostPort(address, "2380") }
func clientURL(address string) string { return "http://" + net.JoinHostPort(address, "2379") }
