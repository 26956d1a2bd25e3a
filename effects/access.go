package effects

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/effects/issued"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Users is the part of etcd's client API for the access of applications. It needs the user root.
type Users interface {
	// Grants returns the users and roles as they were at one moment.
	Grants(ctx context.Context, endpoints []string) (*grants.State, error)
	// Apply makes changes in their order.
	Apply(ctx context.Context, endpoints []string, changes ...grants.Change) error
	// PutLeased writes a key that ends with a lease.
	PutLeased(ctx context.Context, endpoint, key, value string, lease int64) error
	// AnchorLocks executes [states.AnchorLocks] until stop, and returns immediately.
	AnchorLocks(endpoint string) (stop func())
}

// ReceiptKeys end with the ID of a member. See [states.ConfirmEpoch].
const ReceiptKeys = KeyPrefix + "daemons/"

// EpochOf returns the epoch of a state.
func EpochOf(s *grants.State) states.Epoch {
	if !s.IsEnforced {
		return states.Epoch{IsEnforced: states.No}
	}
	return states.Epoch{IsEnforced: states.Yes, Removals: s.Removals()}
}

// ReceiptsIn returns the latest receipt of each member.
func ReceiptsIn(keys []EtcdKey, records grants.Records) (list []states.Receipt) {
	for _, key := range keys {
		member, _ := strconv.ParseUint(strings.TrimPrefix(key.Key, ReceiptKeys), 16, 64)
		list = append(list, states.Receipt{Member: member, Epoch: states.ParseEpoch(key.Value)})
	}
	for member, removals := range records.Receipts() { // in any order: the list is sorted
		list = append(list, states.Receipt{Member: member, Epoch: states.Epoch{IsEnforced: states.Yes, Removals: removals}, InRole: true})
	}
	slices.SortStableFunc(list, func(a, b states.Receipt) int {
		return cmp.Or(cmp.Compare(a.Member, b.Member), cmp.Compare(b.Epoch.Removals, a.Epoch.Removals))
	})
	return slices.CompactFunc(list, func(a, b states.Receipt) bool { return a.Member == b.Member })
}

// accessMemory is what the facts of access are derived from.
type accessMemory struct {
	state    *grants.State // nil until it is read
	counted  uint64        // the auth revision in the server's metrics; 0: unknown
	readFor  uint64        // the auth revision in the metrics when the users were read
	archived grants.Records
	listedIn uint64 // the cluster for which the archive's removals were read
	keeper   issued.Keeper
	denials  float64 // the denied reads in the server's metrics
	isDenied bool    // denials has grown since the users were read

	stopAnchor func() // nil unless locks are anchored
}

// accessEvery is the time between two readings of the records. The users are read only after a change,
// because each such request is an entry of the raft log.
const accessEvery = 10 * time.Second

func (e *Effects) refreshAccess() {
	f := &e.facts
	if !e.FollowsAccess || !f.Local().Serves() || f.Local().Learner || !f.Local().Version.MinorOf().CountsAuthChanges() {
		return
	}
	e.users.stale = e.users.stale || (!e.users.busy && (e.access.counted != e.access.readFor || !e.hasOwnAccess()))
	if e.mayMissChange() {
		e.refresh(&e.users, accessEvery/2)
	} else {
		e.refresh(&e.users, accessEvery)
	}
	if e.Archive != nil && f.Local().Leader == f.Local().MemberID && e.hasOwnAccess() && e.access.listedIn != f.Access.Cluster {
		e.refresh(&e.removals, time.Second)
	}
}

// hasOwnAccess reports whether the users were read from the server that runs now.
func (e *Effects) hasOwnAccess() bool {
	return e.facts.Access.Cluster == e.facts.Local().ClusterID && e.facts.Access.At.After(e.facts.Process.Started)
}

// mayMissChange reports whether the metrics may not show a change. Enabling authentication raises no revision.
func (e *Effects) mayMissChange() bool {
	s := e.access.state
	if s == nil || e.access.counted == 0 {
		return true
	}
	return !s.IsEnforced && (slices.Contains(s.Users[grants.Root], grants.Root) || e.facts.Access.Handled.IsEnforced == states.Unknown)
}

// askUsers reads from the local server, whose watches the result is about.
func (e *Effects) askUsers() task {
	at, own, m := e.Now(), []string{e.clientURL(e.facts.Self.Address)}, &e.access
	cluster, state, counted := e.facts.Local().ClusterID, m.state, m.counted
	rereads := !e.hasOwnAccess() || counted != m.readFor || e.mayMissChange()
	wasDenied := m.isDenied
	listsClients := wasDenied || len(m.keeper.Overdue(at)) > 0
	return func(ctx context.Context) (_ func(), err error) {
		var receipts, records []EtcdKey
		var clients []string
		if rereads {
			state, err = e.V3.Grants(ctx, own)
		}
		if err == nil && state.IsEnforced {
			receipts, err = e.Etcd.Keys(ctx, own, ReceiptKeys)
		}
		if err == nil && e.Key != "" {
			records, err = e.Etcd.Keys(ctx, own, issued.Prefix)
		}
		if err != nil {
			return nil, fmt.Errorf("read the users and roles: %w", err)
		}
		if listsClients {
			clients = e.Process.Clients()
		}
		return func() {
			if rereads {
				m.readFor = counted
				e.setUsers(state, cluster, at)
			}
			e.facts.Access.Receipts = ReceiptsIn(receipts, state.Records())
			e.setCertificates(records, clients)
			if wasDenied {
				e.noteDenial(clients, at)
			}
		}, nil
	}
}

func (e *Effects) setUsers(s *grants.State, cluster uint64, at time.Time) {
	a := &e.facts.Access
	if a.Cluster != cluster || a.Revision != s.Revision {
		a.Since = e.Now()
	}
	e.access.state = s
	a.Cluster, a.Revision, a.At, a.Epoch = cluster, s.Revision, at, EpochOf(s)
	a.HarmlessFrom, a.HarmlessUntil = s.Harmless()
	e.planRepair()
	e.setApplications()
}

// planRepair compares the users with the archive's removals.
func (e *Effects) planRepair() {
	a, m := &e.facts.Access, &e.access
	repair, separation := m.state.Plan(e.Now()), m.state.Plan(e.Now())
	repair.Repair(m.archived)
	separation.SeparateRoles()
	a.NeedsRepair, a.SharesUsers, a.Unarchived = !repair.IsEmpty(), !separation.IsEmpty(), 0
	if m.listedIn == a.Cluster {
		a.Unarchived = len(m.state.Records().Removals().Without(m.archived))
	}
}

func (e *Effects) askRemovals() task {
	cluster := e.facts.Access.Cluster
	return func(ctx context.Context) (func(), error) {
		removals, err := e.Archive.Removals(ctx)
		if err != nil {
			return nil, err
		}
		return func() {
			e.access.archived, e.access.listedIn = removals, cluster
			e.planRepair()
		}, nil
	}
}

func (e *Effects) archiveRemovals() {
	m := &e.access
	if missing := m.state.Records().Removals().Without(m.archived); len(missing) > 0 {
		e.Archive.RecordRemovals(missing)
		m.archived = slices.Concat(m.archived, missing)
	}
	e.planRepair()
}

// endWatches counts as done if only the file cannot be written. A full disk must not cause a reset in every turn.
func (e *Effects) endWatches(c states.EndWatches) error {
	if c.Resets && e.facts.Access.Handled != c.Epoch {
		if err := e.Process.ResetClients(c.Spared); err != nil {
			return err
		}
	}
	e.facts.Access.Handled = c.Epoch
	if err := e.Disk.RecordEpoch(c.Epoch); err != nil {
		e.Log.Warn().Err(err).Msg("cannot store the state of access, so the next daemon disconnects the clients once")
	}
	return nil
}

func (e *Effects) confirmEpoch(c states.ConfirmEpoch, own string) task {
	member := e.facts.Local().MemberID
	return e.changesUsers(c.InRole, func(ctx context.Context) error {
		if c.InRole {
			return e.V3.Apply(ctx, []string{own}, grants.Change{Op: grants.AddRole, Role: grants.Receipt(member, c.Epoch.Removals).Role()})
		}
		if err := e.V3.Renew(ctx, own, daemonLease(member), daemonLeaseTTL); err != nil {
			return err
		}
		return e.V3.PutLeased(ctx, own, ReceiptKeys+strconv.FormatUint(member, 16), c.Epoch.String(), daemonLease(member))
	})
}

func (e *Effects) repairAccess(c states.RepairAccess, own string) task {
	archived := e.access.archived
	return e.planned(own, c.Revision, func(p *grants.Plan) {
		p.Repair(archived)
		if c.Separates {
			p.SeparateRoles()
		}
	})
}

func (e *Effects) limitApplication(c states.LimitApplication, own string) task {
	return e.planned(own, c.Revision, func(p *grants.Plan) {
		if c.Stops {
			p.Stop(c.Name)
		} else {
			p.Resume(c.Name)
		}
	})
}

// planned returns the task that applies a plan, unless the users have left a revision.
func (e *Effects) planned(own string, revision uint64, fill func(*grants.Plan)) task {
	at := e.Now()
	return e.changesUsers(true, func(ctx context.Context) error {
		state, err := e.V3.Grants(ctx, []string{own})
		if err != nil || state.Revision != revision {
			return err
		}
		plan := state.Plan(at)
		fill(plan)
		return e.V3.Apply(ctx, []string{own}, plan.Changes()...)
	})
}

// changesUsers returns a task after which the users are read again, before the metrics show a change.
func (e *Effects) changesUsers(mayChange bool, run func(context.Context) error) task {
	return func(ctx context.Context) (func(), error) {
		err := run(ctx)
		return func() {
			if mayChange {
				e.access.readFor = 0
			}
		}, err
	}
}

func (e *Effects) anchorLocks(holds bool) {
	m := &e.access
	switch {
	case holds && m.stopAnchor == nil:
		m.stopAnchor = e.V3.AnchorLocks(e.clientURL(e.facts.Self.Address))
	case !holds && m.stopAnchor != nil:
		m.stopAnchor()
		m.stopAnchor = nil
	}
	e.facts.Access.AnchorsLocks = holds
}

// stopServer first ends the anchor, because etcd waits 7 s for open streams.
func (e *Effects) stopServer() error {
	e.anchorLocks(false)
	return e.Process.Stop()
}
