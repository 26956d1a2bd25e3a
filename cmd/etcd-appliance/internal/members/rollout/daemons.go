package rollout

import (
	"context"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/cloudwatch"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
)

// Daemons returns the port [Rollout.Daemons]. With a route it asks the status ports, which a security
// group usually opens only to the members. If none responds, it reads what they have sent to CloudWatch.
func Daemons(c *config.Config, groups cluster.Groups, hasRoute bool) func(context.Context) []status.Status {
	return func(ctx context.Context) (list []status.Status) {
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		if _, port, err := net.SplitHostPort(c.StatusAddress); err == nil && hasRoute {
			list = ask(ctx, groups.Instances(ctx, c), port)
		}
		if len(list) == 0 && c.LogGroup != "" {
			list = lastSent(ctx, c.LogGroup, groups)
		}
		return list
	}
}

func ask(ctx context.Context, instances []clusterview.Instance, port string) []status.Status {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	client, list := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}, make([]status.Status, len(instances))
	clusterview.Parallel(len(instances), func(i int) {
		if s, err := status.Ask(ctx, client, net.JoinHostPort(instances[i].Address, port)); err == nil {
			list[i] = s
		}
	})
	return slices.DeleteFunc(list, func(s status.Status) bool { return s.Instance == "" })
}

func lastSent(ctx context.Context, logGroup string, groups cluster.Groups) (list []status.Status) {
	settings, err := awsclient.Settings(ctx)
	if err != nil {
		return nil
	}
	sent, _ := cloudwatch.OpenWith(settings, logGroup).Statuses(ctx) // a rollout works without them
	running := groups.InstanceIDs(ctx)
	slices.SortFunc(sent, func(a, b status.Status) int { return b.At.Compare(a.At) })
	for i := range sent {
		if n := slices.Index(running, sent[i].Instance); n >= 0 {
			list, running = append(list, sent[i]), slices.Delete(running, n, n+1)
		}
	}
	return list
}
