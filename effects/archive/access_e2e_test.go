package archive_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdutl"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdv3"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/states"
)

var quickElection = []string{"--heartbeat-interval=10", "--election-timeout=100"}

const workerRole = "arn:aws:iam::123456789012:role/worker"

// changedAccess is a cluster whose applications have changed since its backup.
type changedAccess struct {
	instance etcdutl.Databases // has set the cluster's last data aside
	id       uint64
	backup   *archive.Plan
	archive  archive.Store // has both states, and no object for any removal
	removals archive.Store // has only those objects
}

func changeAccess(t *testing.T) *changedAccess {
	ctx := t.Context()
	ok := func(_ any, err error) { t.Helper(); check(t, err) }
	d, start := instanceFor(t, "3.7")
	c := &changedAccess{instance: d, archive: archive.NewMemoryStore(), removals: archive.NewMemoryStore()}
	server, endpoint := startMember(t, d, start, quickElection...)
	users := etcdv3.New(etcdv3.Config{Attempt: time.Minute, Change: time.Minute})
	defer users.Close()
	change := func(fill func(*grants.Plan)) {
		open := connect(t, endpoint, "")
		state, err := users.Grants(ctx, []string{endpoint})
		check(t, err)
		plan := state.Plan(time.Now())
		fill(plan)
		check(t, users.Apply(ctx, []string{endpoint}, plan.Changes()...))
		check(t, archive.RecordRemovals(ctx, c.removals, plan.After.Records().Removals()))
		ok(open.Put(ctx, "key", ""))
		ok(open.AuthEnable(ctx))
		server.stop()
		finish(t, server, c.archive)
	}
	admit := func(p *grants.Plan, name string, prefixes ...string) {
		var list []grants.Permission
		for _, prefix := range prefixes {
			list = append(list, grants.ToPrefix(prefix, true))
		}
		p.AddUser(name, "old")
		p.Grant(name, list)
	}

	open := connect(t, endpoint, "")
	ok(open.UserAdd(ctx, "root", "old"))
	ok(open.UserGrantRole(ctx, "root", "root"))
	change(func(p *grants.Plan) {
		admit(p, "dismissed", "a")
		admit(p, "narrowed", "a", "b")
		admit(p, "rotated", "a")
		p.Allow(workerRole, "narrowed")
	})
	var err error
	c.backup, err = archive.NewPlan(ctx, c.archive, archive.Target{})
	check(t, err)

	server.start()
	ok(connect(t, endpoint, "root:old").AuthDisable(ctx))
	change(func(p *grants.Plan) {
		p.Dismiss("dismissed")
		admit(p, "narrowed", "a")
		p.SetPassword("rotated", "new", true)
		admit(p, "late", "b")
	})
	c.id = d.Dir.Inspect().Cluster
	check(t, d.Dir.SetAside(states.ClusterReplaced, true))
	return c
}

// accessIn lists the keys that each login may write, and says whether the IAM role gets certificates.
func accessIn(t *testing.T, etcd string) string {
	var list []string
	stored, err := archive.ReadAccess(databaseOf(etcd))
	check(t, err)
	if grants.RecordsIn(slices.Collect(maps.Keys(stored.Roles()))).UserOf(workerRole) != "" {
		list = append(list, "worker")
	}
	_, endpoint := startEtcd(t, "3.7", etcd, quickElection...)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for _, login := range strings.Fields("root:old dismissed:old narrowed:old rotated:old rotated:new late:old") {
		user, password, _ := strings.Cut(login, ":")
		client, err := clientv3.New(clientv3.Config{
			Context: ctx, Endpoints: []string{endpoint}, Username: user, Password: password, Logger: zap.NewNop(),
		})
		if errors.Is(err, rpctypes.ErrAuthFailed) || (err != nil && strings.Contains(err.Error(), "no password user")) {
			continue
		}
		check(t, err)
		login += "="
		for _, key := range []string{"a", "b"} {
			if _, err := client.Put(ctx, key, ""); !errors.Is(err, rpctypes.ErrPermissionDenied) {
				check(t, err)
				login += key
			}
		}
		list = append(list, login)
		check(t, client.Close())
	}
	return strings.Join(list, " ")
}

// unreachable is an archive during an outage of S3.
type unreachable struct{ archive.Store }

var errOutage = errors.New("S3 does not respond")

func (unreachable) List(context.Context, string, string, string) ([]archive.Object, error) {
	return nil, errOutage
}

// A real server on the restored data shows who has access, before any leader could repair that.
func TestRestore_GivesNoRemovedAccessBack(t *testing.T) {
	t.Parallel()
	const (
		today       = "worker root:old=ab narrowed:old=a rotated:new=a late:old=b"
		lessRemoved = "worker root:old=ab narrowed:old=a"
	)
	old := changeAccess(t)
	replaces := states.RestoreData{Replaced: []uint64{old.id}}
	withBackupUsers := states.RestoreData{Replaced: replaces.Replaced, BackupUsers: true}
	for name, c := range map[string]struct {
		store           archive.Store
		restore         states.RestoreData
		hasKeptData     bool
		foreign, isCopy bool
		want            string
		fails           error
	}{
		"users of the replaced cluster":  {store: old.archive, restore: replaces, want: today},
		"users of the backup":            {store: old.archive, restore: withBackupUsers, want: lessRemoved},
		"only the removals are archived": {store: old.removals, want: lessRemoved},
		"outage with kept data": {
			store: unreachable{old.archive}, restore: replaces, hasKeptData: true, want: today,
		},
		"outage without kept data": {store: unreachable{old.archive}, fails: errOutage},
		"data of another group": {
			foreign: true, want: "root:old=ab dismissed:old=a narrowed:old=ab rotated:old=a",
		},
		"copy for a test": {foreign: true, isCopy: true, want: ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d, start := instanceFor(t, "3.7")
			if c.hasKeptData {
				d = old.instance
			}
			d.Foreign, d.IsCopy = c.foreign, c.isCopy
			data, err := d.Build(t.Context(), old.backup, nil)
			check(t, err)
			defer data.Close()
			c.restore.Clusters = []uint64{old.id}
			if err := data.InheritAccess(t.Context(), c.store, c.restore); !errors.Is(err, c.fails) {
				t.Fatalf("got the error %v, want %v", err, c.fails)
			} else if err != nil {
				return
			}
			check(t, data.Place(t.Context(), 1000, start))
			if got := accessIn(t, d.Dir.EtcdDir()); got != c.want {
				t.Errorf("the access is %q, want %q", got, c.want)
			}
		})
	}
}
