package e2e

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/route53"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// machine is a root shell on an instance of a rig, in which the commands of the documentation run as they are written. Its disk is that of
// this machine, and what it writes is forgotten. The data of the instance, the etcd servers, the settings and the name server are where
// they are on EC2.
type machine struct {
	t   *testing.T
	rig *rig.Rig
	on  clusterview.Instance
	in  io.Writer
	out *bufio.Reader
}

// patience is how long commands are repeated that come too early.
const patience = 20 * time.Second

// tooEarly matches the refusals of a command that runs a moment after the one before, which no person
// does. Nothing else is repeated: a second attempt would hide a command that fails now and then.
var tooEarly = regexp.MustCompile(`has no archive|the oldest backup|use --at '|` + notLostYet.String())

// boot needs the variables of openMachine. A script stands for systemd: it stops and starts the daemon of heldDaemon.
const boot = `
set -e
mount -t tmpfs none "$TOP"
mkdir "$TOP"/{disk,etcd}{,.work} "$TOP/root"
mount -t overlay -o "lowerdir=/,upperdir=$TOP/disk,workdir=$TOP/disk.work" overlay "$TOP/root"
cd "$TOP/root"
for dir in proc dev sys; do mount --rbind /$dir $dir; done
mkdir -p opt/etcd var/lib/etcd-appliance etc/etcd-appliance mnt/disk mnt/bin ".$CHECKOUT" home/operator/.cache/dist usr/local/sbin
mount -t overlay -o "lowerdir=$SERVERS,upperdir=$TOP/etcd,workdir=$TOP/etcd.work" overlay opt/etcd
mount --bind "$DISK" mnt/disk
mount --bind "$DISK/data" var/lib/etcd-appliance
mount --bind "$CHECKOUT" ".$CHECKOUT"
rm -f etc/resolv.conf
echo "nameserver $DNS" >etc/resolv.conf
echo "$SETTINGS" >etc/etcd-appliance/environment
grep -q ^etcd: etc/passwd || { echo etcd:x:2379:2379::/:/bin/sh >>etc/passwd; echo etcd:x:2379: >>etc/group; }

yes | head -1000 >mnt/answers
cp "$DAEMON" mnt/bin/etcd-appliance
program() { cat >"$1"; chmod 755 "$1"; }
# The program has the role of the instance, or of an application that asks for a certificate.
# replace and the aws command line have that of the operator.
program usr/bin/etcd-appliance <<END
#!/bin/sh
case " \$* " in *" --from "*) ROLE=app@pod-1 ;; " replace "*) ROLE=operator ;; esac
AWS_ACCESS_KEY_ID=\${ROLE:-$INSTANCE} exec /mnt/bin/etcd-appliance "\$@"
END
# What make does is tested elsewhere: here it only has to know the target.
program usr/local/sbin/make <<END
#!/bin/sh
exec /usr/bin/make --dry-run --directory "$CHECKOUT" "\$@" >/dev/null
END
program usr/local/sbin/systemctl <<'END'
#!/bin/sh
case $1 in
start) rm -f /mnt/disk/hold ;;
stop)
	touch /mnt/disk/hold
	pid=$(cat /var/lib/etcd-appliance/daemon.lock)
	kill -TERM "$pid" || exit 0
	while kill -0 "$pid" 2>/dev/null; do sleep 0.1; done ;;
esac
END

# The release contains only what is needed to follow the pages.
release=etcd-appliance-0.1
mkdir -p $release/usr/bin $release/opt/etcd/bin
cp usr/bin/etcd-appliance $release/usr/bin
for tool in etcdctl etcdutl; do printf '#!/bin/sh\nexec /opt/etcd/bin/%s "$@"\n' $tool | program $release/opt/etcd/bin/$tool; done
tar -czf home/operator/.cache/dist/etcd-appliance_0.1_linux_amd64.tar.gz $release
rm -r $release
(cd home/operator/.cache/dist && sha256sum -- * >SHA256SUMS && cp -- *.tar.gz ../..)

export HOME=/home/operator PATH=/usr/local/sbin:/opt/etcd/bin:$PATH
unset INSTANCE TOP SERVERS DISK CHECKOUT DNS SETTINGS DAEMON
exec chroot . bash -c 'cd; exec bash --norc'
`

// openMachine skips the test where this machine permits no mounts.
func openMachine(ctx context.Context, t *testing.T, r *rig.Rig, on *clusterview.Instance, servers string) *machine {
	t.Helper()
	resolver := &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, r.Cloud.DNS())
	}}
	eventually(ctx, t, func() error { // the leader publishes a new cluster some time after it has a quorum
		_, err := resolver.LookupHost(ctx, r.Name())
		return err
	})
	dns, found := strings.CutSuffix(r.Cloud.DNS(), ":53")
	if err := exec.CommandContext(ctx, "unshare", "--mount", "true").Run(); err != nil || !found {
		t.Skipf("SKIPPED: the commands of the documentation are not tested, because that needs root: %v", err)
	}
	root, err := filepath.Abs(checkout)
	if err != nil {
		t.Fatal(err)
	}
	zones, err := route53.NewFromConfig(r.AWS("operator")).ListHostedZonesByName(ctx, &route53.ListHostedZonesByNameInput{DNSName: aws.String("elephant.example.org")})
	if err != nil || len(zones.HostedZones) == 0 {
		t.Fatal("the hosted zone: ", err)
	}
	settings := []string{ // as the stack writes them
		"ETCD_APPLIANCE_CLUSTER_NAME=releaseetcd", "ETCD_APPLIANCE_HOSTED_ZONE=" + strings.TrimPrefix(*zones.HostedZones[0].Id, "/hostedzone/"),
		"ETCD_APPLIANCE_ETCD_VERSION=" + r.Options().EtcdVersion, "ETCD_APPLIANCE_ARCHIVE=s3://backups/releaseetcd",
		"ETCD_APPLIANCE_STATUS_ADDRESS=" + rig.StatusAddress(on), "ETCD_APPLIANCE_LOG_GROUP=" + r.LogGroup(),
		"ETCD_APPLIANCE_GROUP=" + r.Options().Group, // it lacks a stack's prefix, by which --stack knows an instance without data
	}
	if r.Options().Authority {
		settings = append(settings, "ETCD_APPLIANCE_AUTHORITY_KEY="+rig.AuthorityKey)
	}
	cmd := exec.CommandContext(ctx, "unshare", "--mount", "bash", "-c", boot)
	cmd.Env = append(os.Environ(), r.Cloud.Env("operator", "")...)
	cmd.Env = append(cmd.Env, "TOP="+t.TempDir(), "SERVERS="+servers, "DISK="+filepath.Join(r.Dir(), on.ID), "CHECKOUT="+root, "DNS="+dns, "INSTANCE="+on.ID,
		"DAEMON="+rigtest.Daemon(t), "SETTINGS="+strings.Join(settings, "\n"), "AWS_PAGER=")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	end := func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) } // also what runs in the background
	cmd.Cancel = end
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = end(); _ = cmd.Wait() })
	m := &machine{t: t, rig: r, on: *on, in: in, out: bufio.NewReader(out)}
	if said, err := m.try("true"); err != nil {
		t.Fatalf("%v\n%s", err, said)
	}
	return m
}

// run runs commands, and returns their output. It fails the test if one of them fails.
func (m *machine) run(commands string) string {
	m.t.Helper()
	hint := "" // the archive of a cluster that rests does not reach the present moment, and an error names the last one that it has
	for begun := time.Now(); ; time.Sleep(500 * time.Millisecond) {
		said, err := m.try(m.translate(exampleTime.ReplaceAllString(commands, cmp.Or(hint, time.Now().UTC().Format(time.DateTime)))))
		if err == nil {
			return said
		}
		if !tooEarly.MatchString(said) || time.Since(begun) > patience {
			m.t.Fatalf("%v\n%s\n%s", err, commands, said)
		}
		m.t.Logf("%v, and is repeated:\n%s", err, said)
		_, hint, _ = strings.Cut(said, "use --at '")
		hint, _, _ = strings.Cut(hint, "'")
	}
}

// try runs commands like a person who copies them into the shell, and answers every question with y.
func (m *machine) try(commands string) (said string, err error) {
	const end = "this-block-has-ended"
	fmt.Fprintf(m.in, "cat >/tmp/block <<'%s'\n%s\n%[1]s\nset -E; trap 'failed=1' ERR; failed=; . /tmp/block </mnt/answers; trap - ERR; echo; echo %[1]s $failed\n", end, commands)
	for {
		line, err := m.out.ReadString('\n')
		if err != nil {
			return said, fmt.Errorf("the shell has ended: %w", err)
		}
		if rest, ended := strings.CutPrefix(line, end); ended {
			if strings.TrimSpace(rest) != "" {
				err = fmt.Errorf("a command failed on %s", m.on.ID)
			}
			return said, err
		}
		said += line
	}
}

var exampleTime = regexp.MustCompile(`2026-12-17 \d\d:\d\d:\d\d`)

// translate replaces the addresses and instances of the examples with the rig's.
func (m *machine) translate(commands string) string {
	members := []clusterview.Instance{m.on}
	for _, i := range m.rig.Latest().InService() {
		if i.ID != m.on.ID {
			members = append(members, i)
		}
	}
	pairs := []string{"127.0.0.1:2381", rig.StatusAddress(&m.on), "127.0.0.1:", m.on.Address + ":"}
	for n, i := range members {
		pairs = append(pairs, fmt.Sprintf("10.0.0.%d:", 11+n), i.Address+":")
	}
	if len(members) > 1 {
		pairs = append(pairs, "i-...", members[1].ID, "i-0123456789abcdef0", members[1].ID)
	}
	return strings.NewReplacer(pairs...).Replace(commands)
}
