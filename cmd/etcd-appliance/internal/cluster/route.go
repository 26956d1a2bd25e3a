package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/relay"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Login returns the command that opens a shell on the oldest instance, which is the likeliest to
// have data. It is empty if none runs.
func (s *Stack) Login() string {
	if len(s.instances) == 0 {
		return ""
	}
	return fmt.Sprintf("aws ssm start-session --region %s --target %s", s.Region, *s.instances[0].InstanceId)
}

// Unreachable returns why this machine cannot query the members itself; nil if it can.
func (c *Cluster) Unreachable(ctx context.Context) error {
	switch {
	case c.Stack == nil:
		return nil
	case c.given("instance") != "":
		return errors.New("--instance names another machine")
	case len(c.endpoints()) > 0: // they can be a tunnel
		return nil
	case c.route == states.Unknown:
		c.route = states.Is(reachesAny(ctx, c.Stack.addresses(&c.config)))
	}
	if c.route == states.No {
		return fmt.Errorf("this machine cannot reach any instance of %s on port %d", c.Stack.Group, c.config.ClientPort)
	}
	return nil
}

// Ask runs a query on this machine if that reaches the members, and otherwise on an instance.
func Ask[T any](ctx context.Context, c *Cluster, q relay.Query[T]) (T, error) {
	if c.Unreachable(ctx) != nil {
		return q.Through(ctx, c.Relay)
	}
	return q.Run(ctx)
}

// AddToQueries adds a flag to the command line with which an instance runs a query.
func (c *Cluster) AddToQueries(flag string) {
	if c.Relay != nil {
		c.Relay.Args = append(c.Relay.Args, flag)
	}
}

// reachesAny takes a refusal as proof of a route too.
func reachesAny(ctx context.Context, addresses []string) bool {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	reached := make(chan bool, len(addresses))
	for _, address := range addresses {
		go func() {
			connection, err := new(net.Dialer).DialContext(ctx, "tcp", address)
			if err == nil {
				_ = connection.Close()
			}
			reached <- err == nil || errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET)
		}()
	}
	for range addresses {
		if <-reached {
			return true
		}
	}
	return false
}
