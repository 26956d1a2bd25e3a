package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// launchTemplate starts each instance with the flags of the time of its launch.
const launchTemplate = `#!/bin/sh -e
for arg; do
	[ "$flag" != --data-dir ] || own=$arg.launched
	flag=$arg
done
[ -n "$own" ] || exec %[1]s "$@"
[ -e "$own" ] || cp %[2]s "$own"
. "$own"
exec %[1]s "$@" $flags
`

// updatedCluster is a cluster with a shared client port, whose instances an update replaces.
type updatedCluster struct {
	*neighbour
	template string
}

func startWithSharedPort(ctx context.Context, t *testing.T) *updatedCluster {
	t.Helper()
	dir := t.TempDir()
	daemon, template := filepath.Join(dir, "daemon"), filepath.Join(dir, "template")
	if err := errors.Join(
		os.WriteFile(daemon, fmt.Appendf(nil, launchTemplate, rigtest.Daemon(t), template), 0o755),
		os.WriteFile(template, []byte("flags=--separate-ports=off"), 0o644),
	); err != nil {
		t.Fatal(err)
	}
	r, _ := rigtest.Start(ctx, t, rig.Options{
		Daemon: daemon, EtcdDir: rigtest.Etcd(t), EtcdVersion: "3.7", Hooks: true, Args: []string{certificatePort, noAuthentication},
	}, 3)
	return &updatedCluster{besideCluster(ctx, t, r, nameServerOf(t, r)), template}
}

// update replaces all instances, one at a time.
func (u *updatedCluster) update(flags string) {
	u.t.Helper()
	u.must(os.WriteFile(u.template, []byte("flags="+flags), 0o644))
	for _, old := range u.Latest().InService() {
		u.must(u.Terminate(u.ctx, old.ID))
		u.settles(func(v *clusterview.View) error {
			if now, ok := v.Instance(old.ID); ok && now.Lifecycle != "" {
				return errors.New("the instance is still in its group")
			}
			return nil
		})
	}
}

// servesHTTP checks one port of every member.
func (u *updatedCluster) servesHTTP(port int, want bool) {
	u.t.Helper()
	for _, in := range u.Latest().InService() {
		out, _ := u.shell(fmt.Sprintf("curl -sS -m 10 --cacert $ETCDCTL_CACERT --cert $ETCDCTL_CERT --key $ETCDCTL_KEY https://%s:%d/health", in.Address, port)).CombinedOutput()
		if strings.Contains(string(out), `"health":"true"`) != want {
			u.t.Errorf("port %d of %s should serve HTTP: %t, and curl prints %s", port, in.ID, want, out)
		}
	}
}

// TestPorts_AreSeparatedUnderPatroni follows "Separate the ports" of the manual.
func TestPorts_AreSeparatedUnderPatroni(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), hang)
	defer cancel()
	needsRoot(t, "patroni", "setpriv", "curl")
	u := startWithSharedPort(ctx, t)
	u.follow("Patroni")
	const suffix = "  srv_suffix: http\n"
	u.blocks[0] = strings.Replace(u.blocks[0], suffix, "", 1)
	nodes := u.startPatroni(patroniConfig)
	const write = `psql -U postgres -h $PWD/pg1 -p $(sed -n 4p pg1/data/postmaster.pid) -v ON_ERROR_STOP=1 -c 'create table if not exists t (n int); insert into t values (1)'`
	u.run(write)
	stop := interruptions(ctx, func(context.Context) error { return u.shell(write).Run() })

	u.servesHTTP(2379, true)
	u.servesHTTP(2383, true)
	u.awaitsNote(true)

	u.patronictl("patronictl pause --wait")
	for node := range nodes {
		u.run(fmt.Sprintf("printf '%[2]s' >>%[1]s.yml; touch %[1]s.stop; while [ -e %[1]s.runs ]; do sleep 0.1; done; rm %[1]s.stop", node, suffix))
	}
	eventually(ctx, t, func() error {
		return errors.Join(patroniIs(ctx, nodes["pg1"], "primary"), patroniIs(ctx, nodes["pg2"], "replica"))
	})
	u.patronictl("patronictl resume --wait")

	u.update("--separate-ports=on")
	u.servesHTTP(2379, false)
	u.servesHTTP(2383, true)
	u.awaitsNote(false)
	eventually(ctx, t, func() error { return u.shell("etcdctl get /service/main/leader | grep pg1").Run() })
	if longest, err := stop(); err != nil {
		t.Errorf("PostgreSQL has refused a write, for up to %s: %v", longest, err)
	}
	u.must(patroniHasTimeline(nodes["pg1"], 1))
}

// awaitsNote waits until status advises to separate the ports, or does not.
func (u *updatedCluster) awaitsNote(want bool) {
	u.t.Helper()
	eventually(u.ctx, u.t, func() error {
		out, err := u.shell("etcd-appliance status --stack releaseetcd").CombinedOutput()
		if err != nil || strings.Contains(string(out), "#separate-the-ports") != want {
			return fmt.Errorf("status should have the note: %t\n%s", want, out)
		}
		return nil
	})
}
