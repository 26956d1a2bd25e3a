package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// The leader is lost while it sends its data to the replacement of another member. etcd has named
// that learner by then, and its server never responds to clients.
func TestRecover_BesideLearnerThatLoads(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), hang)
	defer cancel()
	r, _ := rigtest.Start(ctx, t, rig.Options{
		EtcdDir: rigtest.Etcd(t), EtcdVersion: "3.7", Args: []string{"--on-quorum-loss=recover", "--recover-after=15s"},
	}, 3)
	c := &archivedCluster{Rig: r, t: t, ctx: ctx}
	finder := c.Finder()
	defer finder.Close()
	const keys = 200
	for n := range keys {
		eventually(ctx, t, func() error {
			client, err := finder.Client(ctx)
			if err != nil || client == nil {
				return errors.Join(err, errors.New("no member serves"))
			}
			_, err = client.Put(ctx, fmt.Sprintf("large/%04d", n), strings.Repeat("x", 1<<20))
			return err
		})
	}
	view := c.whole()
	leader, _ := view.Leader()
	followers := othersThan(view, leader.ID)
	survivor, source := clientOf(t, r, followers[0].Etcd.URL), c.EtcdPID(leader.ID)
	destroy(ctx, t, r, followers[1])
	for !hasNamedLearner(ctx, t, survivor) {
		time.Sleep(2 * time.Millisecond)
	}
	c.must(syscall.Kill(source, syscall.SIGSTOP))
	begin := time.Now()
	destroy(ctx, t, r, leader)
	if !hasNamedLearner(ctx, t, survivor) {
		t.Fatal("the learner was promoted before the leader was lost")
	}
	c.another(view)
	t.Logf("the new cluster runs %s after the loss", time.Since(begin).Round(time.Second))
	for _, in := range c.whole().InService() {
		got, err := clientOf(t, r, in.Etcd.URL).Get(ctx, "large/", clientv3.WithPrefix(), clientv3.WithCountOnly())
		c.must(err)
		if got.Count != keys {
			t.Errorf("%s has %d of %d keys", in.ID, got.Count, keys)
		}
	}
}

func hasNamedLearner(ctx context.Context, t *testing.T, client *clientv3.Client) bool {
	t.Helper()
	list, err := client.MemberList(ctx, clientv3.WithSerializable())
	if err != nil {
		t.Fatal(err)
	}
	return slices.ContainsFunc(list.Members, func(m *etcdserverpb.Member) bool { return m.IsLearner && m.Name != "" })
}
