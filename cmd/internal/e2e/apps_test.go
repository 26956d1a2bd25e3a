package e2e

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdv3"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
)

func (e *plainEtcd) grant(name string, permissions ...grants.Permission) {
	e.t.Helper()
	etcd := etcdv3.New(etcdv3.Config{Attempt: 10 * time.Second, Change: 30 * time.Second})
	defer etcd.Close()
	plan := new(grants.State).Plan(time.Now())
	plan.Grant(name, permissions)
	if err := etcd.Apply(e.t.Context(), []string{e.url}, plan.Changes()...); err != nil {
		e.t.Fatal(err)
	}
}

// fill writes keys that have a prefix and five digits.
func (e *plainEtcd) fill(prefix string, n int, value string) {
	e.t.Helper()
	var puts []clientv3.Op
	for i := range n {
		puts = append(puts, clientv3.OpPut(fmt.Sprintf("%s%05d", prefix, i), value))
	}
	for batch := range slices.Chunk(puts, 100) {
		if _, err := e.Txn(e.t.Context()).Then(batch...).Commit(); err != nil {
			e.t.Fatal(err)
		}
	}
}

func (e *plainEtcd) recordCertificate(name, client string) {
	e.t.Helper()
	e.put("_etcd-appliance/issued/"+name, fmt.Sprintf(`{"user":%q,"notAfter":"2099-01-02T03:04:05Z","client":%q,"key":"1234abcd"}`, name, client))
}

func wantOutput(t *testing.T, args []string, patterns ...string) string {
	t.Helper()
	code, out := newDesk(t).execute(args...)
	for _, pattern := range patterns {
		if code != cli.ExitOK || !regexp.MustCompile("(?m)"+pattern).MatchString(out) {
			t.Errorf("%q: got code %d, want 0 and %q:\n%s", args, code, pattern, out)
		}
	}
	return out
}

func TestApps_CountsKeysOfEachApplication(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"3.5", "3.7"} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			e := startPlain(t, version, twoPorts(t), t.TempDir()+"/data", "--unsafe-no-fsync")
			e.grant("billing", grants.ToPrefix("/billing/", true))
			e.grant("dash", grants.ToPrefix("/billing/449", false))
			e.recordCertificate("billing", "10.0.0.7")
			e.fill("/billing/", 45_000, "SECRET") // more than the pager lets etcd count at once
			e.fill("/old/", 3, "SECRET")

			text := wantOutput(t, []string{"apps", "--endpoints", e.url},
				`\AAuthentication is disabled`,
				`^billing +45000 +879 KiB +0 +read and write /billing/ +2099-01-02 03:04 UTC +1234abcd `,
				`^dash +100 +2 KiB +0 +read /billing/449 `,
				`^\(none\) +3 +48 B `, `^\(daemons\) +1 `, `^\(total\) +45004 `, `prefixes: /old/ `)
			object := wantOutput(t, []string{"apps", "--json", "--endpoints", e.url},
				`\A\{"enforced":false,`, `"prefix":"/billing/",[^}]*"write":true`,
				`"usage":\{"keys":45000,"bytes":900000\},"overlaps":\["dash"\]`)
			if strings.Contains(text+object, "SECRET") {
				t.Errorf("a value is printed:\n%s%s", text, object)
			}
		})
	}
}
