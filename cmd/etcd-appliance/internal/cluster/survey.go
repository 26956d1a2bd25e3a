package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/relay"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/cloudwatch"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
)

// Observe is the command that responds to the queries that several commands have.
const Observe = "observe"

// Survey reads the state of the cluster: that of a stack from CloudWatch and AWS, and otherwise from the
// daemon of this instance.
func (c *Cluster) Survey(ctx context.Context) (*status.Survey, error) {
	if _, err := c.Config(); err != nil {
		return nil, err
	}
	if c.Stack == nil {
		return c.surveyHere(ctx, false)
	}
	if c.config.LogGroup == "" {
		return nil, c.ExplainLog(ErrNoLogGroup)
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	settings, err := awsclient.Settings(ctx)
	if err != nil {
		return nil, err
	}
	source := Source{AWS: settings, Group: c.Stack.Group, LogGroup: c.config.LogGroup}
	v, err := source.Survey(ctx)
	if err != nil {
		return nil, c.ExplainLog(err)
	}
	if c.Stack.IsDeleted {
		v.Verdict = status.Verdict{Grade: status.Bad, Title: "Deleted", Cause: "To bring it back, run etcd-appliance create " + cli.Quote(c.Stack.Name)}
	}
	if c.Stack.HasNoArchive {
		v.Verdict.Cause = "It has no archive, so its data cannot be restored."
	}
	return v, nil
}

// LiveSource returns a way to what the daemons and members say now. It prefers any other instance to
// one that may be cut off, but that one may also be the last that responds.
func (c *Cluster) LiveSource(ctx context.Context, doubted string) (*Source, error) {
	settings, err := awsclient.Settings(ctx)
	source := &Source{AWS: settings, Group: c.config.Group, LogGroup: c.config.LogGroup}
	query := c.SurveyQuery()
	if c.Stack == nil {
		source.Live = append(source.Live, query.Run)
		return source, err
	}
	others, itself := *c.Relay, *c.Relay
	others.Instances = func(ctx context.Context) ([]string, error) {
		all, err := c.Relay.Instances(ctx)
		return slices.DeleteFunc(all, func(id string) bool { return id == doubted }), err
	}
	itself.Instances = func(context.Context) ([]string, error) { return []string{doubted}, nil }
	for _, o := range []*relay.Observer{&others, &itself} {
		source.Live = append(source.Live, func(ctx context.Context) (*status.Survey, error) { return query.Through(ctx, o) })
	}
	return source, err
}

// SurveyQuery is the query for what the daemons and the members say now.
func (c *Cluster) SurveyQuery() relay.Query[*status.Survey] {
	return relay.Query[*status.Survey]{Name: "survey", Line: []string{Observe}, Run: func(ctx context.Context) (*status.Survey, error) {
		v, err := c.surveyHere(ctx, true)
		if err != nil {
			return nil, err
		}
		for _, s := range v.Statuses() { // Systems Manager returns only 24,000 characters
			s.Decisions, s.Events = nil, nil
		}
		return v, nil
	}}
}

// surveyHere asks the daemon of this instance, and through it the others.
func (c *Cluster) surveyHere(ctx context.Context, checksAll bool) (*status.Survey, error) {
	if _, err := c.Config(); err != nil {
		return nil, err
	}
	address, err := StatusAddress(&c.config)
	if err != nil {
		return nil, err
	}
	if c.surveyor == nil {
		identity, err := ClientTLS(ctx, &c.config)
		if err != nil {
			return nil, cli.UsageError(err)
		}
		c.surveyor = &status.Surveyor{Client: direct, Etcd: c.dialWithin(time.Second, identity).Any, Limit: 2 * time.Second}
	}
	surveyor := *c.surveyor
	surveyor.ChecksAll = checksAll
	if !checksAll { // the caller of that query reads CloudWatch itself
		surveyor.Sent = c.sentStatuses
	}
	v, err := surveyor.Survey(ctx, address)
	if err != nil {
		return nil, cli.WithHint(fmt.Errorf("cannot read the status of the daemon at %s: %w", address, err),
			"check that it is running (systemctl status etcd-appliance), or specify another address with --status-address; on other machines name the cluster")
	}
	return v, nil
}

// sentStatuses returns nothing if CloudWatch cannot be read, because its callers must work without AWS.
func (c *Cluster) sentStatuses(ctx context.Context) (sent []status.Status) {
	if g, err := c.Log(ctx); err == nil {
		sent, _ = g.Statuses(ctx)
	}
	return sent
}

// Log opens the log group.
func (c *Cluster) Log(ctx context.Context) (*cloudwatch.Group, error) {
	if c.config.LogGroup == "" {
		return nil, ErrNoLogGroup
	}
	return cloudwatch.Open(ctx, c.config.LogGroup)
}

// ExplainLog adds what to do if the log group cannot be read.
func (c *Cluster) ExplainLog(err error) error {
	switch s := c.Stack; {
	case s == nil || err == nil:
	case s.Group == "" && errors.Is(err, cloudwatch.ErrNothing):
		return s.Missing()
	case errors.Is(err, cloudwatch.ErrNothing) && s.isStarting():
		return cli.WithHint(err, "the instances are still starting: check again in a minute")
	case s.Login() != "":
		return cli.WithHint(err, "add --instance "+s.Instances()[0]+", or log in and run the command there with sudo:\n  "+s.Login())
	}
	return err
}

// Position is where a cluster's history has come to.
type Position struct {
	Cluster  uint64
	Revision int64
}

// PositionQuery is the query for the current position.
func (c *Cluster) PositionQuery() relay.Query[Position] {
	return relay.Query[Position]{Name: "position", Line: []string{Observe}, Run: func(ctx context.Context) (Position, error) {
		c.NoLocal = true
		keys, err := c.Keyspace(ctx)
		if err != nil {
			return Position{}, err
		}
		state, err := keys.State(ctx)
		return Position{state.Cluster, state.Revision}, err
	}}
}
