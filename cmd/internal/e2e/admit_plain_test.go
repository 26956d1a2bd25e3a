package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// A role from before a migration can have the key /app/ beside the prefix /app/, because etcdctl
// grants one key without --prefix. etcd then does not replace the permission for the prefix.
func TestAdmit_TakesWritesFromRoleWithTwoRangesFromOneKey(t *testing.T) {
	t.Parallel()
	ctx, e := t.Context(), startServer(t, rigtest.Server(t, "3.7"), twoPorts(t), t.TempDir()+"/data")
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(e.RoleAdd(ctx, "app"))
	must(e.UserAddWithOptions(ctx, "app", "", &clientv3.UserAddOptions{NoPassword: true}))
	must(e.UserGrantRole(ctx, "app", "app"))
	for _, end := range []string{"", "/app0"} {
		must(e.RoleGrantPermission(ctx, "app", "/app/", end, clientv3.PermissionType(clientv3.PermReadWrite)))
	}
	code, out := newDesk(t).execute("admit", "app", "--read-prefix=/app/", "--yes", "--endpoints", e.url)
	role, err := e.RoleGet(ctx, "app")
	must(nil, err)
	var got []string
	for _, p := range role.Perm {
		got = append(got, fmt.Sprintf("%s %s %s", p.PermType, p.Key, p.RangeEnd))
	}
	if code != cli.ExitOK || !slices.Equal(got, []string{"READ /app/ /app0"}) {
		t.Errorf("exit code %d, and the role has %q:\n%s", code, got, out)
	}
}

// A cluster that has started empty knows only from the archive whose certificates must stay useless.
func TestAdmit_CreatesNoUserThatArchiveKnowsAsDismissed(t *testing.T) {
	t.Parallel()
	d, e := atDeskWithCloud(t), startServer(t, rigtest.Server(t, "3.7"), twoPorts(t), t.TempDir()+"/data")
	_, err := d.s3.PutObject(t.Context(), &s3.PutObjectInput{
		Bucket: new("bucket"), Key: new("prod/access/removed/dismissed/app"), Body: strings.NewReader(""),
	})
	if err != nil {
		t.Fatal(err)
	}
	admit := func(archive string, wantCode int, wantUsers ...string) {
		t.Helper()
		d.set("ETCD_APPLIANCE_ARCHIVE", archive)
		code, out := d.execute("admit", "app", "--prefix=/app/", "--endpoints", e.url)
		list, err := e.UserList(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if code != wantCode || !slices.Equal(list.Users, wantUsers) {
			t.Fatalf("with %s: exit code %d, and the users %q:\n%s", archive, code, list.Users, out)
		}
	}
	admit("s3://unreadable/prod", cli.ExitFailure)
	admit("s3://bucket/prod", cli.ExitOK, "app+2")
}
