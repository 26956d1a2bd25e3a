package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdv3"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// moment is the time of a fault during an upgrade. The test detects it by the lock in etcd and the server process of the lock's owner.
type moment int

const (
	lockHeld      moment = iota // a member holds the upgrade lock
	serverStopped               // and its old server has stopped
	serverStarted               // and its new server runs
)

// A fault happens in the middle of an upgrade. The upgrade must finish, and the histories of the clients must stay linearizable.
// The simulator injects every fault at every command. One real run of each fault shows that its fake
// is right.
func TestUpgrade_FinishesDespiteFaults(t *testing.T) {
	t.Parallel()
	servers := rigtest.Etcd(t)
	rigtest.Daemon(t)
	killDaemon := func(ctx context.Context, r *rig.Rig, holder string) error {
		_, err := r.KillDaemon(ctx, holder)
		return err
	}
	for _, tt := range []struct {
		name   string
		when   moment
		strike func(ctx context.Context, r *rig.Rig, holder string) error
	}{
		{"daemon of the holder is killed after its new server started", serverStarted, killDaemon},
		{"new etcd of the holder is killed", serverStarted, killEtcdOf},
		{"instance of the holder is terminated after its server stopped", serverStopped, terminateIt},
		{"etcd of another member is killed after the holder's server stopped", serverStopped, killAnother},
		{"daemon of the holder is paused", lockHeld, pauseDaemon},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			ctx, r, w := upgradeRig(t, servers, "3.6")
			began := time.Now()
			if err := r.Want("3.7"); err != nil {
				t.Fatal(err)
			}
			holder := await(ctx, t, r, tt.when)
			if err := tt.strike(ctx, r, holder); err != nil {
				t.Fatal(err)
			}
			holds(ctx, t, r, w, "3.7", began)
		})
	}
}

// await waits for the moment, and returns the owner of the lock.
func await(ctx context.Context, t *testing.T, r *rig.Rig, when moment) (holder string) {
	t.Helper()
	old := map[string]int{}
	for _, i := range r.Latest().InService() {
		old[i.ID] = r.EtcdPID(i.ID)
	}
	etcd := etcdv3.New(etcdv3.Config{TLS: tlsfiles.Fixed(r.Options().TLS)})
	defer etcd.Close()
	for holder == "" {
		if lock, err := upgradeLock(ctx, etcd, r.Latest()); err == nil {
			holder = lock.Owner
		} else if ctx.Err() != nil {
			t.Fatal(err)
		}
	}
	reached := func() bool {
		running := r.EtcdPID(holder)
		return when == lockHeld || running != old[holder] && (when == serverStopped || running != 0)
	}
	for ; !reached(); time.Sleep(time.Millisecond) {
		if ctx.Err() != nil {
			t.Fatalf("%s holds the upgrade lock, but does not upgrade", holder)
		}
	}
	return holder
}

func upgradeLock(ctx context.Context, etcd *etcdv3.Etcd, v *clusterview.View) (lock states.UpgradeLock, err error) {
	keys, err := etcd.Keys(ctx, urlsOf(v), effects.UpgradeLockKey)
	for _, key := range keys {
		if key.Key == effects.UpgradeLockKey {
			lock = effects.ParseUpgrade(key)
		}
	}
	return lock, err
}

// killEtcdOf kills the etcd of an instance as soon as it runs.
func killEtcdOf(ctx context.Context, r *rig.Rig, instance string) error {
	for {
		_, err := r.KillEtcd(ctx, instance)
		if err == nil || ctx.Err() != nil {
			return err
		}
	}
}

func terminateIt(ctx context.Context, r *rig.Rig, instance string) error {
	return r.Destroy(ctx, instance)
}

func killAnother(ctx context.Context, r *rig.Rig, holder string) error {
	for _, i := range r.Latest().InService() {
		if i.ID != holder {
			return killEtcdOf(ctx, r, i.ID)
		}
	}
	return errors.New("there is no other member")
}

// pausedFor is longer than the maximum age of facts in the decisions (15 s, states: staleMembers). Facts about the group may be older, but
// that does not matter, because a lock is compared when it is used.
const pausedFor = 17 * time.Second

// pauseDaemon pauses the daemon of the lock's owner. It returns an error if another member takes the lock or is upgraded meanwhile.
func pauseDaemon(ctx context.Context, r *rig.Rig, holder string) (err error) {
	pid := r.DaemonPID(holder)
	if pid == 0 {
		return fmt.Errorf("%s has no daemon", holder)
	}
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, syscall.Kill(pid, syscall.SIGCONT)) }()
	etcd := etcdv3.New(etcdv3.Config{TLS: tlsfiles.Fixed(r.Options().TLS)})
	defer etcd.Close()
	for begun := time.Now(); time.Since(begun) < pausedFor && ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
		v := r.Latest()
		if lock, err := upgradeLock(ctx, etcd, v); err == nil && lock.Owner != holder {
			return fmt.Errorf("%s was paused while it held the upgrade lock, and now %q holds it", holder, lock.Owner)
		}
		for _, i := range v.InService() {
			if i.ID != holder && strings.HasPrefix(i.Etcd.Version, "3.7.") {
				return fmt.Errorf("%s has upgraded, although %s holds the upgrade lock", i.ID, holder)
			}
		}
	}
	return ctx.Err()
}

// oneDownAtATime returns an error if the daemons' decisions stop the servers of two members at the same time.
func oneDownAtATime(decisions []rig.Decision) error {
	decisions = slices.Clone(decisions)
	slices.SortStableFunc(decisions, func(a, b rig.Decision) int { return a.At.Compare(b.At) })
	down := ""
	stops := 0
	for _, d := range decisions {
		for _, command := range d.Commands {
			switch {
			case strings.HasPrefix(command, "stop etcd for its upgrade"), strings.HasPrefix(command, "stop etcd to start it"):
				if down != "" && down != d.Instance {
					return fmt.Errorf("%s decided to stop its server at %s, before %s had released the upgrade lock", d.Instance, d.At, down)
				}
				down = d.Instance
				stops++
			case strings.HasPrefix(command, "release the upgrade lock"):
				down = "" // by the owner, or by the leader if the owner's instance is terminated
			}
		}
	}
	if stops == 0 {
		return errors.New("no daemon has decided to stop a server: the log contains no upgrade")
	}
	return nil
}

func TestOneDownAtATime_DetectsOverlappingUpgrades(t *testing.T) {
	at := time.Now()
	said := func(instance, command string) rig.Decision {
		at = at.Add(time.Second)
		return rig.Decision{Instance: instance, At: at, Commands: []string{command}}
	}
	stop := states.StopForUpgrade{}.String()
	give := states.ReleaseUpgradeLock{}.String()
	good := []rig.Decision{said("a", stop), said("a", stop), said("a", give), said("b", stop), said("b", give)}
	if err := oneDownAtATime(good); err != nil {
		t.Error(err)
	}
	good[2], good[3] = good[3], good[2] // the order in which the decisions are read does not matter
	if err := oneDownAtATime(good); err != nil {
		t.Error(err)
	}
	for _, bad := range [][]rig.Decision{nil, {said("a", stop), said("b", stop)}, {said("a", stop), said("a", give), said("b", stop), said("a", stop)}} {
		if err := oneDownAtATime(bad); err == nil {
			t.Errorf("no error for overlapping or missing upgrades: %v", bad)
		}
	}
}

func TestUpgrade_FinishesWithFiveMembers(t *testing.T) {
	t.Parallel()
	ctx, r, w := upgradeRigOf(t, 5, rigtest.Etcd(t), "3.6")
	began := time.Now()
	if err := r.Want("3.7"); err != nil {
		t.Fatal(err)
	}
	holds(ctx, t, r, w, "3.7", began)
}

// The members of this cluster have written many snapshots with 3.5 before the upgrade to 3.7.
func TestUpgrade_FinishesOnOldCluster(t *testing.T) {
	t.Parallel()
	const writes, snapshots = 5000, "--snapshot-count=1000"
	ctx, r, w := upgradeRigWith(t, rigtest.Etcd(t), "3.5", snapshots)
	client := clientOf(t, r, r.Latest().InService()[0].Etcd.URL)
	var left atomic.Int64
	left.Store(writes)
	failed := make(chan error)
	const writers = 50
	for range writers {
		go func() {
			for n := left.Add(-1); n >= 0; n = left.Add(-1) {
				if _, err := client.Put(ctx, fmt.Sprintf("past/%d", n%100), strings.Repeat("x", 100)); err != nil {
					failed <- err
					return
				}
			}
			failed <- nil
		}()
	}
	var err error
	for range writers {
		err = errors.Join(err, <-failed)
	}
	if err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	if err := r.Want("3.7"); err != nil {
		t.Fatal(err)
	}
	holds(ctx, t, r, w, "3.7", began)
}
