package e2e

import (
	"context"
	"crypto/tls"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
)

// An operator changes the authority key while clients write, and an instance is replaced. Then old
// certificates are worthless. TestLife does the same with the newest version.
func TestRekey_OtherVersions(t *testing.T) {
	t.Parallel()
	for _, minor := range []string{"3.2", "3.3", "3.4", "3.5", "3.6"} {
		t.Run(minor, func(t *testing.T) { testRekey(t, oldServers(t, minor), minor) })
	}
}

func testRekey(t *testing.T, servers, minor string) {
	t.Helper()
	ctx, r, w := upgradeRigFrom(t, 3, rig.Options{
		EtcdDir: servers, EtcdVersion: minor, Args: []string{"--renew-certificates=2s"},
	})
	if minor >= "3.5" { // an older cluster has no authentication
		// With a role, the cluster knows of no certificate that --close-old would stop at.
		admitAt(ctx, t, r, urlsOf(r.Latest())[0], "app", "--prefix=/app/", "--role="+iamRole("app"))
	}
	created, err := rig.CreateKey(ctx, r.AWS("operator"))
	if err != nil {
		t.Fatal(err)
	}
	key := aws.ToString(created.KeyId)
	begun := time.Now()
	old := appWith(ctx, t, r, rig.AuthorityKey) // first, because the command moves this alias
	rekey(ctx, t, r, "--new-key="+key)
	leader, _ := r.Latest().Leader()
	replaceOther(ctx, t, r, leader.ID)
	if _, err := r.Wait(ctx, func(v *clusterview.View) error { return v.Settled(3) }); err != nil {
		t.Fatal(err)
	}
	fresh := appWith(ctx, t, r, rig.AuthorityKey)
	get := func(ctx context.Context, c *clientv3.Client) error { _, err := c.Get(ctx, "/app/x"); return err }
	for name, settings := range map[string]*tls.Config{"old": old, "new": fresh} {
		if err := withClient(ctx, leader.Etcd.URL, settings, get); err != nil {
			t.Errorf("a client that has the %s key: %v", name, err)
		}
	}
	holds(ctx, t, r, w, minor, begun)

	rekey(ctx, t, r, "--new-key="+key, "--close-old")
	for _, i := range r.Latest().InService() {
		if err := withClient(ctx, i.Etcd.URL, fresh, get); err != nil {
			t.Error(err)
		}
		old := old.Clone()
		old.RootCAs = fresh.RootCAs // so that only the server rejects it
		soon, cancel := context.WithTimeout(ctx, time.Second)
		err := withClient(soon, i.Etcd.URL, old, get)
		cancel()
		if err == nil {
			t.Errorf("%s accepts a certificate of the old key", i.ID)
		}
	}
}

// appWith returns the configuration of a client that has a certificate of a key, and trusts no other.
func appWith(ctx context.Context, t *testing.T, r *rig.Rig, key string) *tls.Config {
	t.Helper()
	settings, err := rig.ClientTLS(ctx, r.AWS("operator"), key, r.Options().Group, "app")
	if err != nil {
		t.Fatal(err)
	}
	return settings
}

// rekey runs the command of an operator, which ends when all members have changed.
func rekey(ctx context.Context, t *testing.T, r *rig.Rig, args ...string) {
	t.Helper()
	if out := runChange(ctx, t, r, "rekey", args...); !strings.Contains(out, "certificates from the new key") {
		t.Error("the end is not reported")
	}
}
