package compat

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/etcd-appliance/etcd-appliance/effects/authority"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// validFor is no default, so a certificate shows whether the cluster has kept the choice.
const validFor = 100 * time.Hour

// TestMixedCluster_KeepsAccess updates a cluster to which the previous release has admitted two IAM
// roles for one application, one instance at a time.
func TestMixedCluster_KeepsAccess(t *testing.T) {
	released, current := previousDaemon(t), rigtest.Daemon(t)
	for _, isEnforced := range []bool{false, true} {
		t.Run(fmt.Sprint("enforced=", isEnforced), func(t *testing.T) {
			t.Parallel()
			o := rig.Options{Args: []string{"--certificate-port=2382", fmt.Sprint("--authentication=", isEnforced)}}
			c := &mixed{cluster: openCluster(t, released, o)}
			app := &application{cluster: c.cluster, program: released, dirs: map[string]string{"app": t.TempDir(), "batch": t.TempDir()}, isEnforced: isEnforced}
			must(t, c.Launch(c.ctx, 3))
			app.admit()
			c.write()

			t.Log("the release leads, and a current daemon replaces a follower")
			c.replace(c.running(released), current)
			app.check()

			t.Log("the current daemon leads beside members of the release")
			c.lead(current)
			app.check()

			t.Log("current daemons replace the other members")
			for range 2 {
				c.replace(c.running(released), current)
				app.check()
			}
			c.stopWriting()

			t.Log("all keys are deleted")
			c.run(current, c.running(current), "etcdctl", "--yes", "del", "", "--from-key")
			app.check()

			if isEnforced {
				t.Log("one of the roles is removed")
				app.removeBatch(current, c.running(current))
			}
		})
	}
}

// The file has the keys that a9366a0a has written for admit app --role=ARN --valid-for=100h. A backup
// of that time has no roles for them.
func TestStored_AdmittedKeysAreImported(t *testing.T) {
	var state grants.State
	for _, line := range readLines(t, "testdata/a9366a0a/admitted-keys") {
		name, value, _ := strings.Cut(line, " ")
		state.InKeys = append(state.InKeys, grants.RecordsOfKey(name, value)...)
	}
	plan := state.Plan(time.Now())
	plan.Import()
	var roles []string
	for _, change := range plan.Changes() {
		roles = append(roles, change.Role)
	}
	records := grants.RecordsIn(roles)
	if records.UserOf("arn:aws:iam::123456789012:role/app") != "app" || records.Life("app") != validFor || !records.AreImported() {
		t.Errorf("the import creates the roles %q", roles)
	}
}

// application has the IAM roles app and batch. Nobody updates the program on its machines.
type application struct {
	*cluster
	program    string
	dirs       map[string]string // by IAM role: the directory of its first certificate
	isEnforced bool
}

func iamRole(name string) string { return "arn:aws:iam::" + awsfake.AccountID + ":role/" + name }

// admit admits the roles, which then get their first certificates.
func (a *application) admit() {
	a.t.Helper()
	in := &a.settle().InService()[0]
	a.run(a.program, in, "admit", "app", "--prefix=/app/", "--role="+iamRole("app"),
		"--valid-for="+validFor.String(), fmt.Sprint("--enforce=", a.isEnforced), "--yes")
	a.run(a.program, in, "allow", iamRole("batch"), "--user=app")
	for role, dir := range a.dirs {
		a.renew(in, role, dir)
	}
}

// removeBatch checks that neither the first nor a later certificate of that role works afterwards.
func (a *application) removeBatch(program string, in *clusterview.Instance) {
	a.t.Helper()
	kept, removed := a.t.TempDir(), a.t.TempDir()
	a.renew(in, "app", kept)
	a.renew(in, "batch", removed)
	a.run(program, in, "allow", iamRole("batch"), "--remove", "--yes")
	a.use(in, kept, nil)
	a.use(in, removed, rpctypes.ErrPermissionDenied)
	a.use(in, a.dirs["batch"], rpctypes.ErrPermissionDenied)
}

// check checks on each member that the role gets a certificate, and that both this and the first
// one have the access that they had in the previous release.
func (a *application) check() {
	a.t.Helper()
	for _, in := range a.settle().InService() {
		status, err := a.client(&in).AuthStatus(a.ctx)
		must(a.t, err)
		if status.Enabled != a.isEnforced {
			a.t.Fatalf("authentication on %s = %t, want %t", in.ID, status.Enabled, a.isEnforced)
		}
		renewed := a.t.TempDir()
		a.renew(&in, "app", renewed)
		for _, dir := range []string{renewed, a.dirs["app"], a.dirs["batch"]} {
			a.use(&in, dir, nil)
		}
	}
}

// renew gets a certificate for an IAM role.
func (a *application) renew(from *clusterview.Instance, role, dir string) {
	a.t.Helper()
	cmd := exec.CommandContext(a.ctx, a.program, "cert", "--user=app", "--dir="+dir, "--from="+from.Address,
		"--authority-key="+rig.AuthorityKey, "--environment-file=/none")
	cmd.Env = append(a.Cloud.Env(role+"@host", ""), "AWS_EC2_METADATA_DISABLED=true")
	output(a.t, cmd)
	certificate, err := authority.Read(filepath.Join(dir, "app.pem"))
	must(a.t, err)
	if left := time.Until(certificate.NotAfter).Round(time.Hour); left != validFor {
		a.t.Errorf("the certificate from %s is valid for %s, want %s", from.ID, left, validFor)
	}
}

// use writes a key of the application, and one of another, with the certificate in a directory.
func (a *application) use(in *clusterview.Instance, dir string, own error) {
	a.t.Helper()
	identity, err := tlsfiles.Open(tlsfiles.Files{Cert: dir + "/app.pem", Key: dir + "/app.key", CA: dir + "/ca.pem"})
	must(a.t, err)
	config := clientv3.Config{Endpoints: []string{in.Etcd.URL}, TLS: identity.Client(""), Logger: zap.NewNop()}
	client, err := clientv3.New(config)
	must(a.t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(a.ctx, stepTimeout)
	defer cancel()
	var foreign error
	if a.isEnforced {
		foreign = rpctypes.ErrPermissionDenied
	}
	for key, want := range map[string]error{"/app/key": own, "/other/key": foreign} {
		if _, err := client.Put(ctx, key, "1"); !errors.Is(err, want) {
			a.t.Errorf("the application writes %s on %s with the result %v, want %v", key, in.ID, err, want)
		}
	}
}
