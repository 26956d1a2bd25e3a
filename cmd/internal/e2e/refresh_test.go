package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// An instance refresh replaces every instance by one with the next minor configured. It does not know etcd, but it waits for the lifecycle
// hooks, which the daemons complete.
func TestUpgrade_FinishesByInstanceRefresh(t *testing.T) {
	t.Parallel()
	servers := rigtest.Etcd(t)
	rigtest.Daemon(t)
	for _, tt := range []struct {
		name      string
		size      int
		low, high int32
	}{
		{"3, terminated and launched together", 3, 90, 0},
		{"3, launched first", 3, 100, 134},
		{"5, terminated and launched together", 5, 90, 0},
		{"5, launched first", 5, 100, 120},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			completed := &completions{t: t}
			ctx, r, w := upgradeRigFrom(t, tt.size, rig.Options{
				EtcdDir: servers, EtcdVersion: "3.6", Prepare: startsOnce(),
				Cloud:       awsfake.Options{Log: completed.heard, Fault: completed.checkStopped},
				HookTimeout: 30 * time.Second, // the shortest that AWS permits, so that a missing heartbeat is noticed
			})
			completed.rig.Store(r)
			identity := publishedExactly(ctx, t, r, tt.size)
			old := r.Latest().InService()
			if err := r.Configure("3.7"); err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			if err := r.Refresh(ctx, tt.low, tt.high); err != nil {
				t.Fatal(err)
			}
			refreshed(ctx, t, r)
			holds(ctx, t, r, w, "3.7", began)
			clusterIs(ctx, t, r, "3.7")
			if now := publishedExactly(ctx, t, r, tt.size); now != identity {
				t.Errorf("after the refresh: %s, before: %s", now, identity)
			}
			logsAreJSON(t, r)
			want := map[string]int{"CONTINUE " + rig.LaunchingHook: 2 * tt.size, "CONTINUE " + rig.TerminatingHook: tt.size}
			if got := completed.count(); !maps.Equal(got, want) {
				t.Errorf("hooks that daemons completed for their own instances: %v, want %v", got, want)
			}
			for _, i := range r.Latest().InService() {
				if slices.ContainsFunc(old, func(o clusterview.Instance) bool { return o.ID == i.ID }) {
					t.Errorf("%s was not replaced", i.ID)
				}
			}
		})
	}
}

// refreshed waits until the refresh has finished and all old instances are terminated.
func refreshed(ctx context.Context, t *testing.T, r *rig.Rig) {
	t.Helper()
	if _, err := r.Wait(ctx, func(v *clusterview.View) error {
		for _, i := range v.Instances {
			if i.Lifecycle != "" && i.Lifecycle != "InService" {
				return fmt.Errorf("%s is %s", i.ID, i.Lifecycle)
			}
		}
		return r.Refreshed(ctx)
	}); err != nil {
		t.Fatal(err)
	}
}

// completions records the lifecycle actions that daemons completed. It ignores those that timed out.
type completions struct {
	t   *testing.T
	rig atomic.Pointer[rig.Rig] // set before the first termination

	mu sync.Mutex
	of map[string]map[string]bool // by result and hook, then by instance
}

func (c *completions) heard(call awsfake.Call, err error) {
	in, ok := call.Input.(*autoscaling.CompleteLifecycleActionInput)
	if !ok || err != nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.of == nil {
		c.of = map[string]map[string]bool{}
	}
	what := *in.LifecycleActionResult + " " + *in.LifecycleHookName
	if c.of[what] == nil {
		c.of[what] = map[string]bool{}
	}
	if call.Caller == *in.InstanceId {
		c.of[what][call.Caller] = true
	}
}

// checkStopped checks that only the daemon runs when it completes a termination. It is a fault that
// changes nothing, because after the call the cloud kills all processes of the instance.
func (c *completions) checkStopped(call awsfake.Call) (none awsfake.Fault) {
	in, ok := call.Input.(*autoscaling.CompleteLifecycleActionInput)
	if r := c.rig.Load(); ok && r != nil && *in.LifecycleHookName == rig.TerminatingHook {
		if daemon, etcd := r.DaemonPID(*in.InstanceId), r.EtcdPID(*in.InstanceId); daemon == 0 || etcd != 0 {
			c.t.Errorf("%s completes its termination with daemon %d and etcd %d, want only a daemon", *in.InstanceId, daemon, etcd)
		}
	}
	return none
}

// count returns how many instances have completed each hook themselves.
func (c *completions) count() map[string]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := map[string]int{}
	for what, by := range c.of {
		n[what] = len(by)
	}
	return n
}

// clusterIs waits until the cluster version is a minor. The leader of etcd checks the versions of the members every 4 s (etcdserver
// monitorVersions).
func clusterIs(ctx context.Context, t *testing.T, r *rig.Rig, minor string) {
	t.Helper()
	url := r.Latest().InService()[0].Etcd.URL + "/version"
	if strings.HasPrefix(url, "https://") {
		url = strings.Replace(url, ":2379", ":2383", 1)
	}
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: r.Options().TLS, DisableKeepAlives: true}}
	eventually(ctx, t, func() error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			return err
		}
		response, err := client.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		var version struct {
			Cluster string `json:"etcdcluster"`
		}
		if err := json.NewDecoder(response.Body).Decode(&version); err != nil {
			return err
		}
		if !strings.HasPrefix(version.Cluster, minor+".") {
			return fmt.Errorf("the cluster version is %s", version.Cluster)
		}
		return nil
	})
}
