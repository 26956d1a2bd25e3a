package access

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/effects/issued"
)

// ReadGrants returns the users and roles of a cluster.
func ReadGrants(ctx context.Context, etcd *cluster.Etcd) (*grants.State, error) {
	state, err := etcd.Grants(ctx, etcd.Endpoints)
	if err != nil {
		hint := cluster.AccessHint(ctx, err, "check etcd-appliance status", etcd.Endpoints...)
		return nil, cli.WithHint(fmt.Errorf("read the users and roles: %w", err), hint)
	}
	return state, nil
}

// ReadCertificates returns the certificates that still have access.
func ReadCertificates(ctx context.Context, etcd *cluster.Etcd, state *grants.State) ([]issued.Certificate, error) {
	list, err := etcd.Certificates().List(ctx, time.Now())
	return issued.WithoutDismissed(list, state), err
}

// Journal is told of a change of access once that is in force.
type Journal func(change string)

// change is one command's change of the users and roles.
type change struct {
	// Plan begins with what the leader would repair, so the change builds on every earlier removal.
	*grants.Plan
	etcd     *cluster.Etcd
	repaired *grants.State // what the command's own part begins with
	store    archive.Store // nil without an archive
	archived grants.Records
	unread   error // why archived is unknown
}

// listTimeout keeps an outage of S3 from delaying a removal.
const listTimeout = 5 * time.Second

func beginChange(ctx context.Context, etcd *cluster.Etcd) (*change, error) {
	state, err := ReadGrants(ctx, etcd)
	if err != nil {
		return nil, err
	}
	c := &change{Plan: state.Plan(time.Now()), etcd: etcd}
	if etcd.Config.Archive != "" {
		if c.store, err = connect.Archive(ctx, etcd.Config.Archive, etcd.Config.ArchiveKey); err != nil {
			return nil, err
		}
		listing, cancel := context.WithTimeout(ctx, listTimeout)
		defer cancel()
		c.archived, c.unread = archive.Removals(listing, c.store)
	}
	c.Repair(c.archived)
	c.repaired = c.After.Clone()
	return c, nil
}

// preview returns a plan with only the command's own part.
func (c *change) preview(fill func(*grants.Plan)) *grants.Plan {
	plan := c.repaired.Plan(time.Now())
	fill(plan)
	return plan
}

// apply makes the changes, and returns the result.
func (c *change) apply(ctx context.Context, journal Journal, fill func(*grants.Plan)) (*grants.State, error) {
	own := c.preview(fill)
	if own.IsEmpty() && len(c.After.Users) == len(c.Before.Users) { // other repairs can wait for the leader
		return c.Before, nil
	}
	for user := range own.After.Users { // in any order: one is enough
		if _, exists := c.Before.Users[user]; !exists && c.unread != nil {
			return nil, cli.WithHint(fmt.Errorf("nothing was changed, because a new user could revive a dismissed certificate: %w", c.unread), "run the command again")
		}
	}
	fill(c.Plan)
	err := c.etcd.Apply(ctx, c.etcd.Endpoints, c.Changes()...)
	after, unread := ReadGrants(ctx, c.etcd)
	if unread == nil {
		recordChange(journal, c.repaired, after)
	}
	if err != nil {
		return nil, cli.WithHint(fmt.Errorf("change the users and roles: %w", err), "run the command again")
	}
	return after, unread
}

// recordChange tells the journal the access of each changed application, before and after.
func recordChange(journal Journal, before, after *grants.State) {
	var names, changes []string
	for _, app := range slices.Concat(before.Applications(), after.Applications()) {
		names = append(names, app.Name)
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		from, to := before.Application(name), after.Application(name)
		if was, is := describeAccess(&from), describeAccess(&to); was != is {
			changes = append(changes, fmt.Sprintf("%s before: %s. %[1]s after: %[3]s", cli.Escaped(name), was, is))
		}
	}
	if len(changes) > 0 {
		journal(strings.Join(changes, ". "))
	}
}

func describeAccess(app *grants.Application) string {
	if !app.IsKnown() {
		return "no access"
	}
	text := app.Describe(cli.Readable)
	if app.MaxSize > 0 {
		text += ", up to " + describeSize(app.MaxSize)
	}
	return text
}

func describeSize(bytes int64) string {
	if bytes == 0 {
		return ""
	}
	return status.Size(uint64(bytes)) //nolint:gosec // a limit is positive
}

// describe returns permissions as a phrase that follows "may".
func describe(permissions []grants.Permission) string {
	return grants.Describe(permissions, cli.Readable)
}
