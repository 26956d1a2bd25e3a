package check

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/sim/etcdfake"
	"github.com/etcd-appliance/etcd-appliance/sim/internal/ledger"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// operated is what the checks remember of operators' commands.
type operated struct {
	promised map[*world.Errand][]dataCopy // what the new cluster must contain
	tokens   map[*world.Order]string      // of the cluster that an order has last produced
	checked  map[uint64]bool              // the clusters that were compared with their plans
	reverted []*revert                    // the last ones that have written, the oldest first
}

// revert is the first write of a plan to revert keys.
type revert struct {
	order    *world.Order
	errand   *world.Errand
	cluster  uint64
	revision int64
	at       time.Duration
}

// Planned notes what a plan to recover promises: every write that the archive has, or a member that
// it does not name as unknown.
func (c *Checker) Planned(e *world.Errand) {
	p := e.Plan
	if !e.Recover {
		return
	}
	isNamed := func(text string) bool {
		return slices.Contains(p.Unknown, text) || slices.ContainsFunc(p.Missing, func(m string) bool { return strings.Contains(m, text) })
	}
	cluster := c.world.Etcd.Cluster(p.Replaces)
	for _, d := range c.copies() {
		inArchive := cluster != nil && c.archived.folders[d.object] != nil && c.archived.folders[d.object] == c.newestFolder(cluster)
		onVoter := d.node != nil && d.place == etcdfake.InUse && cluster != nil && voterOf(d.node, cluster) != nil && !ending(d.node)
		if inArchive && !isNamed("archive") || onVoter && !isNamed(d.node.ID) {
			c.operated.promised[e] = append(c.operated.promised[e], d)
		}
	}
}

// Applied is S15.
func (c *Checker) Applied(e *world.Errand, old *states.ClaimRecord) {
	repeats := !e.Recover && old.Token != "" && c.operated.tokens[e.Order] == old.Token
	survives := slices.ContainsFunc(old.Members, func(m states.ClaimMember) bool {
		n := c.world.Node(m.ID)
		return n != nil && !n.Terminated
	})
	hasServed := c.serving[old.Cluster(e.Node.Etcd.Key != "", 2380)]
	if repeats && survives && hasServed {
		c.world.Fail("S15", "%q on %s replaces the cluster that the same command has restored", e.Order, e.Node)
	}
	c.operated.tokens[e.Order] = e.Plan.Token
}

// recordedReverts is how many reverts a cluster remembers.
const recordedReverts = 10

// Reverting is S16. A run that begins after the same order has written must keep what that has kept.
func (c *Checker) Reverting(e *world.Errand, announced int64, keys []*mvccpb.KeyValue) {
	cluster, _ := e.Node.Etcd.MemberID()
	list := &c.operated.reverted
	i := slices.IndexFunc(*list, func(r *revert) bool { return r.order == e.Order && r.cluster == cluster })
	if i < 0 {
		*list = append((*list)[max(0, len(*list)-recordedReverts+1):], &revert{at: c.world.Now})
		i = len(*list) - 1
	}
	last := (*list)[i]
	if e.Begun <= last.at && last.errand != e { // it is the first run, or was planned beside that
		*last = revert{e.Order, e, cluster, announced, c.world.Now}
	}
	for _, kv := range keys {
		isClients := !strings.HasPrefix(string(kv.GetKey()), effects.KeyPrefix)
		if planned := min(announced, last.revision); isClients && kv.GetModRevision() > planned {
			c.world.Fail("S16", "%q overwrites %s of revision %d, although its plan was made at %d", e.Order, kv.GetKey(), kv.GetModRevision(), planned)
		}
	}
}

// keepsPromise is S14. It looks once at each cluster that an operator has restored.
func (c *Checker) keepsPromise() error {
	if len(c.world.History.Restored) == len(c.operated.checked) {
		return nil
	}
	for _, cluster := range c.world.Etcd.Clusters() {
		r, is := c.world.History.Restored[cluster.ID()]
		if !is || c.operated.checked[cluster.ID()] || cluster.Served().IsZero() {
			continue
		}
		c.operated.checked[cluster.ID()] = true
		if e := c.world.History.Plans[r.Token]; e != nil {
			if err := c.compareWithPlan(cluster, r, e); err != nil {
				return fmt.Errorf("%q has restored revision %d of cluster %x: %w", e.Order, r.Revision, r.Cluster, err)
			}
		}
	}
	return nil
}

func (c *Checker) compareWithPlan(cluster *etcdfake.Cluster, r world.Restored, e *world.Errand) error {
	p := e.Plan
	if isExact := p.From.Revision != 0 || e.Backup != nil; r.Revision < p.Revision || isExact && r.Revision != p.Revision {
		return fmt.Errorf("its plan has named revision %d", p.Revision)
	}
	begin := cluster.History()
	head := ledger.Parse(begin.Keys(begin.Begin())[etcdfake.LedgerKey].Text)
	for _, d := range c.operated.promised[e] {
		if !c.world.Ledger.Contains(head, d.head) {
			return fmt.Errorf("it lacks %d acknowledged writes that were in %s, and its plan has not said so", c.world.Ledger.Lacks(head, d.head), d)
		}
	}
	return nil
}

// isChosen reports whether an operator has confirmed a plan with older data than the newest, and this is
// that data. The daemons restore it again if its cluster is lost before it is archived.
func (c *Checker) isChosen(r world.Restored) bool {
	for _, e := range c.world.History.Plans { // in any order: one is enough
		p := e.Plan
		switch {
		case e.Backup != nil && e.Backup.Cluster == r.Cluster && e.Backup.Revision == r.Revision:
			return true
		case p.Token == r.Token && !e.Request.Target.Time.IsZero() && p.Revision == r.Revision: // an earlier history has no ID for the claim
			return true
		case p.From.Cluster == r.Cluster && (p.From.Revision == r.Revision || len(p.Missing) > 0 && r.Revision >= p.Revision):
			return true
		}
	}
	return false
}

// isUndone reports whether an operator has gone back from a cluster to the data of an earlier one.
func (c *Checker) isUndone(later, earlier *etcdfake.Cluster) bool {
	for _, e := range c.world.History.Plans { // in any order: one is enough
		if e.Request.Kept && e.Plan.From.Cluster == earlier.ID() && c.world.History.Confirmed[later.ID()] {
			return true
		}
	}
	return false
}
