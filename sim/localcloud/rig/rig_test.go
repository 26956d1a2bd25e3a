package rig_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/route53"
	route53types "github.com/aws/aws-sdk-go-v2/service/route53/types"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/history"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// A cluster on loopback, and whether those who watch it would notice if something were wrong.
func TestRig(t *testing.T) {
	servers := rigtest.Etcd(t)
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	defer cancel()
	r := rigtest.Open(ctx, t, rig.Options{EtcdDir: servers, EtcdVersion: "3.7"})
	if err := r.Launch(ctx, 3); err != nil {
		t.Fatal(err)
	}
	w := r.Write("rig/")
	v, err := r.WaitDNS(ctx, 3)
	if err != nil {
		t.Fatal(err)
	}
	t.Run("etcdctl --discovery-srv", func(t *testing.T) { discoverySRVFinds(t, r, servers, v) })
	t.Run("lost writes", func(t *testing.T) { lostWritesAreNoticed(ctx, t, r, w, v) })
	t.Run("stale reads", func(t *testing.T) { staleReadsAreNoticed(ctx, t, r, v) })
	t.Run("wrong DNS", func(t *testing.T) { wrongDNSIsNoticed(ctx, t, r) })
	t.Run("a daemon that is killed", func(t *testing.T) { killedDaemonIsReplaced(ctx, t, r, v.InService()[0].ID) })
}

// discoverySRVFinds gives the real etcdctl a resolv.conf that names the cloud's name server, in a mount namespace of its own.
func discoverySRVFinds(t *testing.T, r *rig.Rig, servers string, v *clusterview.View) {
	host, port, err := net.SplitHostPort(r.Cloud.DNS())
	if err != nil {
		t.Fatal(err)
	}
	if port != "53" {
		t.Skip("SKIPPED: port 53 may not be listened on here, and resolv.conf names no other: run it as root")
	}
	file := filepath.Join(t.TempDir(), "resolv.conf")
	if err := os.WriteFile(file, []byte("nameserver "+host+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	private := func(script string) *exec.Cmd {
		cmd := exec.Command("sh", "-c", "mount --bind "+file+" /etc/resolv.conf && "+script)
		cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
		return cmd
	}
	if out, err := private("true").CombinedOutput(); err != nil {
		t.Skipf("SKIPPED: no mount namespace of our own is permitted here: %v: %s", err, out)
	}
	ca, cert, key, err := r.WriteClientFiles(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	out, err := private(fmt.Sprintf("exec %s --cacert %s --cert %s --key %s --discovery-srv %s member list -w json",
		filepath.Join(servers, "bin", "etcdctl"), ca, cert, key, r.Name())).Output()
	if err != nil {
		t.Fatalf("etcdctl: %v", err)
	}
	var list struct {
		Members []struct{ Name string }
	}
	if err := json.Unmarshal(out, &list); err != nil || len(list.Members) != 3 {
		t.Fatalf("etcdctl says %s: %v", out, err)
	}
	for _, m := range list.Members {
		if _, ok := v.Instance(m.Name); !ok {
			t.Errorf("etcdctl lists member %s, which is no instance", m.Name)
		}
	}
}

// connect returns a client of the first member.
func connect(t *testing.T, r *rig.Rig, v *clusterview.View) *clientv3.Client {
	t.Helper()
	client, err := clientv3.New(clientv3.Config{
		Endpoints: []string{v.InService()[0].Etcd.URL}, TLS: r.Options().TLS, Logger: zap.NewNop(),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

// lostWritesAreNoticed takes away and changes what a writer has written.
func lostWritesAreNoticed(ctx context.Context, t *testing.T, r *rig.Rig, w *rig.Writer, v *clusterview.View) {
	for w.Progress().Acked < 100 && ctx.Err() == nil {
		time.Sleep(10 * time.Millisecond)
	}
	w.Stop()
	address := v.InService()[0].Address
	client := connect(t, r, v)
	last := fmt.Sprintf("rig/%08d", w.Progress().Acked-1)
	for _, key := range []string{"rig/00000000", "rig/00000050", last} {
		if err := w.Verify(ctx, address); err != nil {
			t.Fatal(err)
		}
		before, err := client.Get(ctx, key)
		if err != nil || len(before.Kvs) != 1 {
			t.Fatalf("%s: %v, %v", key, before, err)
		}
		if _, err := client.Delete(ctx, key); err != nil {
			t.Fatal(err)
		}
		if err := w.Verify(ctx, address); err == nil {
			t.Errorf("the loss of %s is not noticed", key)
		}
		if _, err := client.Put(ctx, key, "another value"); err != nil {
			t.Fatal(err)
		}
		if err := w.Verify(ctx, address); err == nil {
			t.Errorf("a change of %s is not noticed", key)
		}
		if _, err := client.Put(ctx, key, string(before.Kvs[0].Value)); err != nil {
			t.Fatal(err)
		}
	}
}

// staleReadsAreNoticed has clients whose history is in order, and others behind whose backs the first value comes back.
func staleReadsAreNoticed(ctx context.Context, t *testing.T, r *rig.Rig, v *clusterview.View) {
	client := connect(t, r, v)
	for _, tampered := range []bool{false, true} {
		prefix := fmt.Sprintf("history/%t/", tampered)
		clients := history.Record(r, prefix)
		for clients.Operations() < 100 && ctx.Err() == nil {
			time.Sleep(10 * time.Millisecond)
		}
		clients.Stop() // or a client could overwrite the value before any has read it
		for n := range 3 {
			if tampered { // only one of the keys has ever had this value
				if _, err := client.Put(ctx, fmt.Sprint(prefix, n), "1"); err != nil {
					t.Fatal(err)
				}
			}
		}
		if err := clients.ReadAll(ctx, client); err != nil {
			t.Fatal(err)
		}
		if err := clients.Linearizable(); (err != nil) != tampered {
			t.Errorf("%s, tampered with: %t: %v", clients.Summary(), tampered, err)
		}
	}
}

// wrongDNSIsNoticed publishes something else by hand, one record set after the other, and puts it right again.
func wrongDNSIsNoticed(ctx context.Context, t *testing.T, r *rig.Rig) {
	client := route53.NewFromConfig(r.AWS("vandal"))
	zones, err := client.ListHostedZones(ctx, &route53.ListHostedZonesInput{})
	if err != nil {
		t.Fatal(err)
	}
	zone := zones.HostedZones[0].Id
	all, err := client.ListResourceRecordSets(ctx, &route53.ListResourceRecordSetsInput{HostedZoneId: zone})
	if err != nil {
		t.Fatal(err)
	}
	upsert := func(set route53types.ResourceRecordSet) {
		t.Helper()
		_, err := client.ChangeResourceRecordSets(ctx, &route53.ChangeResourceRecordSetsInput{HostedZoneId: zone, ChangeBatch: &route53types.ChangeBatch{
			Changes: []route53types.Change{{Action: route53types.ChangeActionUpsert, ResourceRecordSet: &set}},
		}})
		if err != nil {
			t.Fatal(err)
		}
	}
	changed := 0
	for _, set := range all.ResourceRecordSets {
		if len(set.ResourceRecords) != 3 {
			continue // of the zone itself, or the claim
		}
		changed++
		fewer := set
		fewer.ResourceRecords = set.ResourceRecords[:2]
		upsert(fewer)
		if v := r.Look(ctx); v.DNSRight() == nil {
			t.Errorf("a value missing from %s %s is not noticed", set.Type, *set.Name)
		}
		upsert(set)
		if v := r.Look(ctx); v.DNSRight() != nil {
			t.Errorf("%s %s is right again, and that is not noticed: %v", set.Type, *set.Name, v.DNSRight())
		}
	}
	if changed != 5 {
		t.Errorf("%d record sets list the members, want 5", changed)
	}
}

// killedDaemonIsReplaced by another, to which etcd is nothing new.
func killedDaemonIsReplaced(ctx context.Context, t *testing.T, r *rig.Rig, instance string) {
	etcd := r.EtcdPID(instance)
	old, err := r.KillDaemon(ctx, instance)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := r.Wait(ctx, func(v *clusterview.View) error {
		if pid := r.DaemonPID(instance); pid == 0 || pid == old {
			return fmt.Errorf("the daemon is process %d, and was %d", pid, old)
		}
		return v.Settled(3)
	}); err != nil {
		t.Error(err)
	}
	if now := r.EtcdPID(instance); now != etcd || etcd == 0 {
		t.Errorf("etcd was process %d, and is %d", etcd, now)
	}
}
