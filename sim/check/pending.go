package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Pending says what the cluster still lacks; empty if it is whole: as many instances in service as the groups want, each of them a healthy
// voter, one leader, DNS and claim up to date, every server upgraded, and no lock held.
func (c *Checker) Pending() string {
	if missing := c.missing(); missing != "" {
		return missing
	}
	cluster := c.world.Served()
	if n := c.behind(); n != nil {
		return fmt.Sprintf("%s runs etcd %s and wants %s", n.ID, n.Etcd.Process().Inspect().Minor, n.Daemon.Wants)
	}
	if why := c.unencrypted(); why != "" {
		return why
	}
	if cluster.Alarmed() {
		return "etcd has raised an alarm"
	}
	if cluster.Differs() {
		return "members have different data"
	}
	if owner := cluster.UpgradeOwner(); owner != "" {
		return owner + " holds the upgrade lock"
	}
	if halt := effects.ParseUpgrade(cluster.Key(effects.UpgradeHaltKey)); c.hasLostCause(&halt) {
		return halt.Owner + " still halts upgrades, although the cause is gone"
	}
	if owner := cluster.JoinOwner(); owner != "" {
		return owner + " holds the join lock"
	}
	if c.awaitsFirstSnapshot(cluster) {
		return "the restored cluster is not archived yet"
	}
	if slices.ContainsFunc(c.world.Instances(), func(in awsfake.Instance) bool { return in.IsOutgoing() }) { // its successor may have found no capacity yet
		return "the group has yet to replace an instance"
	}
	if c.world.Cloud.Late() {
		return "a late request to AWS has not taken effect yet"
	}
	return ""
}

// hasLostCause reports whether a halt waits for no operator. A daemon releases it, and the restarts
// that it has held back follow.
func (c *Checker) hasLostCause(halt *states.UpgradeLock) bool {
	n := c.world.Node(halt.Owner)
	if n == nil {
		return false
	}
	members := c.world.Served().Members()
	i := slices.IndexFunc(members, func(m states.Member) bool { return m.ID == halt.Member })
	return n.Terminated || i < 0 ||
		halt.Change() == states.ToEncryption && members[i].Encryption >= halt.Encryption ||
		halt.Change() == states.ToTrust && (halt.Trust == n.Etcd.Trust() || halt.Trust != c.world.Trust)
}

// unencrypted says which member does not use TLS as the operator has ordered; empty if all do, or while no member can be restarted.
func (c *Checker) unencrypted() string {
	cluster := c.world.Served()
	if len(cluster.Members()) < 3 || cluster.Key(effects.UpgradeHaltKey).Revision != 0 {
		return ""
	}
	for _, m := range cluster.Members() {
		n := c.world.Node(m.Name)
		switch {
		case m.Encryption < c.world.Encryption:
			return fmt.Sprintf("member %s is %s", m.Key(), m.Encryption)
		case c.world.Trust != "" && n != nil && n.Etcd.Trust() != c.world.Trust:
			return fmt.Sprintf("member %s runs with the authority keys %s", m.Key(), n.Etcd.Trust())
		}
	}
	if len(c.world.Next) > 0 {
		return "the operator still changes the authority key"
	}
	return ""
}

// behind is a member that runs an older server than it should, in a cluster that can be upgraded; nil if there is none. No member goes
// further than one minor above what all others accept, and none while upgrades are halted: that waits for an operator (see haltsForCause).
func (c *Checker) behind() *world.Node {
	members := c.world.Served().Members()
	if len(members) < 3 || c.world.Served().Key(effects.UpgradeHaltKey).Revision != 0 {
		return nil
	}
	lowest := c.world.Plan.Newest()
	for _, m := range members {
		if n := c.world.Node(m.Name); n != nil {
			lowest = older(lowest, newer(n.Daemon.Wants, n.Etcd.Process().Inspect().Minor))
		}
	}
	for _, m := range members {
		n := c.world.Node(m.Name)
		if n != nil && n.Etcd.Process().Inspect().Minor.Less(older(n.Daemon.Wants, cmp.Or(lowest.Next(), lowest))) {
			return n
		}
	}
	return nil
}

func older(a, b states.MinorVersion) states.MinorVersion {
	if a.Less(b) {
		return a
	}
	return b
}

func newer(a, b states.MinorVersion) states.MinorVersion {
	if a.Less(b) {
		return b
	}
	return a
}

// missing is Pending without the upgrade and the locks.
func (c *Checker) missing() string {
	w := c.world
	var ids, addresses []string
	for _, in := range w.Instances() {
		if in.Lifecycle != "InService" || in.State != awsfake.Running { // the group may not have noticed yet
			return in.ID + " is " + in.Lifecycle + ", " + in.State
		}
		ids = append(ids, in.ID)
		addresses = append(addresses, in.PrivateIP)
	}
	cluster := w.Served()
	switch desired := w.Desired(); {
	case len(ids) != desired:
		return fmt.Sprintf("%d of %d instances are in service", len(ids), desired)
	case cluster == nil:
		return "no cluster serves"
	case !cluster.HasQuorum():
		return "the cluster has no quorum"
	}
	var members []string
	for _, m := range cluster.Members() {
		if m.Learner || !m.Started() || !cluster.Healthy(m.ID) {
			return "member " + m.Key() + " is not a healthy voter"
		}
		members = append(members, m.Name)
	}
	slices.Sort(ids)
	slices.Sort(members)
	if !slices.Equal(ids, members) {
		return fmt.Sprintf("members %v are not the instances %v", members, ids)
	}
	return cmp.Or(c.pendingDaemons(ids), c.pendingRules(), c.pendingRecords(addresses))
}

func (c *Checker) pendingDaemons(ids []string) string {
	leading := 0
	for _, id := range ids {
		n := c.world.Node(id)
		switch {
		case n == nil || n.Daemon.Agent == nil:
			return id + " has no daemon"
		case n.Daemon.Agent.State() == states.LeadingHousekeeping:
			leading++
		case n.Daemon.Agent.State() != states.Running:
			return id + " is " + string(n.Daemon.Agent.State())
		case n.Etcd.SetAsideCopies() > 0:
			return id + " keeps data that was set aside"
		}
	}
	if leading != 1 {
		return fmt.Sprintf("%d daemons do housekeeping", leading)
	}
	return ""
}

func (c *Checker) pendingRecords(addresses []string) string {
	slices.Sort(addresses)
	srv, claimed := 0, c.world.Plan.Claim != "route53"
	var published []string
	wanted := 3
	for _, r := range c.world.Cloud.Records(c.world.ZoneID) {
		if strings.HasPrefix(r.Name, "_etcd-client-ssl.") { // with TLS, HTTP clients have their own
			wanted++
		}
		switch {
		case r.Type == "A":
			published = slices.Sorted(slices.Values(r.Values))
		case r.Type == "SRV" && len(r.Values) == len(addresses):
			srv++
		case r.Type == "TXT":
			text, _ := awsfake.Unquote(r.Values[0])
			claimed = strings.Contains(strings.Join(text, ""), "state=formed")
		}
	}
	switch {
	case !slices.Equal(published, addresses):
		return fmt.Sprintf("DNS has %v instead of %v", published, addresses)
	case srv != wanted:
		return fmt.Sprintf("%d of %d SRV records are right", srv, wanted)
	case !claimed:
		return "the claim is not formed"
	}
	return ""
}
