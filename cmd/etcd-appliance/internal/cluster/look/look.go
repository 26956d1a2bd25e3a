// Package look reads the state of a cluster from outside: from CloudWatch, from a daemon, or through an instance.
package look

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/relay"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/cloudwatch"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
)

// Surveyor reads the state of a cluster.
type Surveyor func(context.Context) (*status.Survey, error)

// OfDaemon asks the daemon of this instance, and through it the others. The caller calls end.
func OfDaemon(ctx context.Context, c *config.Config) (survey Surveyor, end func(), err error) {
	return ofDaemon(ctx, c, false)
}

func ofDaemon(ctx context.Context, c *config.Config, checksAll bool) (survey Surveyor, end func(), err error) {
	address, err := cluster.StatusAddress(c)
	if err != nil {
		return nil, nil, err
	}
	tls, err := cluster.ClientTLS(ctx, c)
	if err != nil {
		return nil, nil, cli.UsageError(err)
	}
	etcd, end := connect.Etcd(tlsfiles.Fixed(tls))
	s := &status.Surveyor{
		Client: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}, // without a proxy
		Etcd:   etcd, Limit: 2 * time.Second, ChecksAll: checksAll,
	}
	if !checksAll { // the caller of that query reads CloudWatch itself
		s.Sent = func(ctx context.Context) []status.Status { return sentStatuses(ctx, c) }
	}
	return func(ctx context.Context) (*status.Survey, error) {
		v, err := s.Survey(ctx, address)
		if err != nil {
			return nil, cli.WithHint(fmt.Errorf("cannot read the status of the daemon at %s: %w", address, err),
				"check that it is running (systemctl status etcd-appliance), or specify another address with --status-address; on other machines name the cluster")
		}
		return v, nil
	}, end, nil
}

// sentStatuses returns nothing if CloudWatch cannot be read, because a survey must work without AWS.
func sentStatuses(ctx context.Context, c *config.Config) (sent []status.Status) {
	if g, err := OpenLog(ctx, c); err == nil {
		sent, _ = g.Statuses(ctx)
	}
	return sent
}

// InCloudWatch reads what the daemons of a stack have sent, and what AWS shows.
func InCloudWatch(stack *cluster.Stack, c *config.Config) Surveyor {
	return func(ctx context.Context) (*status.Survey, error) {
		ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
		defer cancel()
		if c.LogGroup == "" {
			return nil, ExplainLog(stack, cluster.ErrNoLogGroup)
		}
		source, err := Source(ctx, c)
		if err != nil {
			return nil, err
		}
		source.Group = stack.Group
		v, err := source.Survey(ctx)
		if err != nil {
			return nil, ExplainLog(stack, err)
		}
		if stack.IsDeleted {
			v.Verdict = status.Verdict{Grade: status.Bad, Title: "Deleted", Cause: "To bring it back, run etcd-appliance create " + cli.Quote(stack.Name)}
		}
		if stack.HasNoArchive {
			v.Verdict.Cause = "It has no archive, so its data cannot be restored."
		}
		return v, nil
	}
}

// Source returns the way to the cluster with these settings, through AWS only.
func Source(ctx context.Context, c *config.Config) (*cluster.Source, error) {
	settings, err := awsclient.Settings(ctx)
	return &cluster.Source{AWS: settings, Group: c.Group, LogGroup: c.LogGroup}, err
}

// OpenLog opens the log group of a cluster.
func OpenLog(ctx context.Context, c *config.Config) (*cloudwatch.Group, error) {
	if c.LogGroup == "" {
		return nil, cluster.ErrNoLogGroup
	}
	return cloudwatch.Open(ctx, c.LogGroup)
}

// ExplainLog adds what to do if the log group of a stack cannot be read. The stack may be nil.
func ExplainLog(s *cluster.Stack, err error) error {
	switch {
	case s == nil || err == nil:
	case s.Group == "" && errors.Is(err, cloudwatch.ErrNothing):
		return s.Missing()
	case s.Login() != "":
		return cli.WithHint(err, "add --instance "+s.Instances()[0]+", or log in and run the command there with sudo:\n  "+s.Login())
	}
	return err
}

// Survey is the query for what the daemons and the members say now.
func Survey(t *cluster.Target) relay.Query[*status.Survey] {
	return relay.Query[*status.Survey]{Name: "survey", Run: func(ctx context.Context) (*status.Survey, error) {
		c, err := t.Config()
		if err != nil {
			return nil, err
		}
		survey, end, err := ofDaemon(ctx, &c, true)
		if err != nil {
			return nil, err
		}
		defer end()
		v, err := survey(ctx)
		if err != nil {
			return nil, err
		}
		for _, s := range v.Statuses() { // Systems Manager returns only 24,000 characters
			s.Decisions, s.Events = nil, nil
		}
		return v, nil
	}}
}

// Position is where a cluster's history has come to.
type Position struct {
	Cluster  uint64
	Revision int64
}

// Now is the query for the current position.
func Now(t *cluster.Target) relay.Query[Position] {
	return relay.Query[Position]{Name: "position", Run: func(ctx context.Context) (Position, error) {
		etcd, err := (&cluster.EtcdFlags{NoLocal: true}).Open(ctx, t)
		if err != nil {
			return Position{}, err
		}
		defer etcd.Close()
		state, err := etcd.State(ctx)
		return Position{state.Cluster, state.Revision}, err
	}}
}
