package scenario

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	astypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/check"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// condition is something that is true or false at a moment.
type condition func(*player) bool

// conditions are those without words of their own.
var conditions = map[string]condition{
	"whole":          func(p *player) bool { return p.checks.Pending() == "" },
	"cluster":        func(p *player) bool { return p.world.Served() != nil },  // one has served
	"one cluster":    func(p *player) bool { return p.checks.Clusters() == 1 }, // and never another
	"two clusters":   func(p *player) bool { return p.checks.Clusters() == 2 }, // the second after the first
	"quorum":         func(p *player) bool { c := p.world.Served(); return c != nil && c.HasQuorum() },
	"alarm":          func(p *player) bool { c := p.world.Served(); return c != nil && c.Alarmed() },
	"reports":        (*player).reports,                                                      // any daemon does now
	"same members":   func(p *player) bool { return slices.Equal(p.members, p.memberIDs()) }, // as when the cluster was first whole, or last stabilized
	"published":      (*player).published,                                                    // DNS lists a voter that runs
	"no instances":   func(p *player) bool { return len(p.world.Running()) == 0 },
	"archived":       func(p *player) bool { return p.checks.ArchiveLag() <= 10*time.Second }, // all but the last 10 s
	"excused":        func(p *player) bool { return p.excused != "" },
	"claim pending":  func(p *player) bool { return strings.HasPrefix(p.claim(), "pending") },
	"claim formed":   func(p *player) bool { return strings.HasPrefix(p.claim(), "formed") },
	"refreshed":      (*player).refreshed,                                   // the last instance refresh has replaced everything
	"join lock":      func(p *player) bool { return p.joinLock() != "" },    // is held
	"upgrade lock":   func(p *player) bool { return p.upgradeLock() != "" }, // is held
	"upgrade halted": func(p *player) bool { return p.halt() != "" },
}

// parseCondition reads one of conditions, or
//
//	not CONDITION | members 3 | reboots 2 (requests) | leaders 2 (since it was first whole) | version 3.7 | d is Joining | d is learner | d is leader | d runs 3.7 | d has no etcd | d sheds |
//	d is withdrawn | d advises recover | logged TOTAL LOSS
func parseCondition(words []string) (condition, error) {
	if c := conditions[strings.Join(words, " ")]; c != nil {
		return c, nil
	}
	switch {
	case len(words) > 1 && words[0] == "not":
		c, err := parseCondition(words[1:])
		return func(p *player) bool { return !c(p) }, err
	case len(words) == 2 && words[0] == "members":
		n, err := strconv.Atoi(words[1])
		return func(p *player) bool { return len(p.memberIDs()) == n }, err
	case len(words) == 2 && words[0] == "reboots":
		n, err := strconv.Atoi(words[1])
		return func(p *player) bool { return p.world.Cloud.CallCount("", "RebootInstances") == n }, err
	case len(words) == 2 && words[0] == "leaders":
		n, err := strconv.ParseUint(words[1], 10, 64)
		return func(p *player) bool { c := p.world.Served(); return c != nil && c.Term()-p.term+1 == n }, err
	case len(words) == 2 && words[0] == "version":
		return func(p *player) bool { c := p.world.Served(); return c != nil && c.Version().String() == words[1] }, nil
	case len(words) > 1 && words[0] == "logged":
		return func(p *player) bool { return p.logged(strings.Join(words[1:], " ")) }, nil
	case len(words) > 2 && words[0] != "claim", len(words) == 2 && words[1] == "sheds":
		is, err := parseState(words[1:])
		if err == nil {
			err = checkNames(words[:1])
		}
		return func(p *player) bool {
			chosen, _ := p.choose(words[:1])
			return len(chosen) > 0 && !slices.ContainsFunc(chosen, func(n *world.Node) bool { return !is(n) })
		}, err
	}
	return nil, fmt.Errorf("no such condition")
}

// parseState reads what an instance can be.
func parseState(words []string) (func(*world.Node) bool, error) {
	what := strings.Join(words, " ")
	switch {
	case what == "is learner":
		return func(n *world.Node) bool { m := memberOf(n); return m != nil && m.Learner }, nil
	case what == "is voter":
		return func(n *world.Node) bool { m := memberOf(n); return m != nil && !m.Learner }, nil
	case what == "is leader":
		return func(n *world.Node) bool {
			m := memberOf(n)
			return m != nil && n.World.Served().Leader() == m.ID
		}, nil
	case what == "sheds":
		return func(n *world.Node) bool { return n.Etcd.Sheds() }, nil
	case what == "is withdrawn":
		return func(n *world.Node) bool { return !slices.Contains(addressesIn(n.World), n.Address) }, nil
	case what == "has no etcd":
		return func(n *world.Node) bool { return !n.Etcd.Running() }, nil
	case words[0] == "is" && slices.Contains(states.States(), states.State(words[1])):
		return func(n *world.Node) bool { a := n.Daemon.Agent; return a != nil && string(a.State()) == words[1] }, nil
	case words[0] == "advises":
		advises := func(r states.Report) bool { return string(r.Remedy().Action) == words[1] }
		return func(n *world.Node) bool { return slices.ContainsFunc(n.Daemon.Reported(), advises) }, nil
	case words[0] == "runs":
		return func(n *world.Node) bool {
			m := memberOf(n)
			return m != nil && n.World.Served().Server(m.ID).MinorOf().String() == words[1]
		}, nil
	}
	return nil, fmt.Errorf("no such condition of an instance")
}

// memberOf is the entry of an instance in the member list; nil if there is none.
func memberOf(n *world.Node) *states.Member {
	if c := n.World.Served(); c != nil {
		list := c.Members()
		for i := range list {
			if list[i].Address == n.Address {
				return &list[i]
			}
		}
	}
	return nil
}

// readWait lets time pass until a condition is true. With other faults it may never be, and the scenario continues; but the cluster must
// become whole in any case.
func readWait(words []string) (step, error) {
	limit := check.ConvergeWithin
	if n := len(words); n > 2 && words[n-2] == "within" {
		d, err := time.ParseDuration(words[n-1])
		if err != nil {
			return nil, err
		}
		limit = d
		words = words[:n-2]
	}
	is, err := parseCondition(words)
	what := strings.Join(words, " ")
	return func(p *player) error {
		if what == "whole" {
			return p.waitWhole(limit)
		}
		for end := p.world.Now + limit; !is(p); p.world.RunNext(end) {
			if p.world.Result.Violation != nil || p.world.Now >= end {
				return fmt.Errorf("%s is still not true after %s", what, limit)
			}
		}
		return nil
	}, err
}

// waitWhole demands a whole cluster while faults can still happen.
func (p *player) waitWhole(limit time.Duration) error {
	w := p.world
	for begun := w.Now; w.Result.Violation == nil; w.Run(w.Now + time.Second) {
		pending := p.checks.Pending()
		if pending == "" {
			if p.members == nil {
				p.members, p.term = p.memberIDs(), w.Served().Term()
			}
			return nil
		}
		if excuse := p.checks.BeyondRecovery(); excuse != "" && w.Now-begun > 2*time.Minute {
			p.excused = excuse
			return fmt.Errorf("excused: %s", excuse)
		}
		if w.Now-begun > 2*time.Minute && (w.AwaitsApproval() || p.hasLostApproval()) { // stabilize pages an operator, and then demands a whole cluster
			return fmt.Errorf("the restored data awaits approval")
		}
		if w.Now-begun > limit {
			w.Fail("L1", "not whole after %s: %s", limit, pending)
		}
	}
	return w.Result.Violation
}

// hasLostApproval reports whether a daemon says that an old claim has replaced the one that awaited approval.
func (p *player) hasLostApproval() bool {
	for _, n := range p.world.Running() {
		for _, r := range n.Daemon.Reported() {
			if r.Code == states.ClaimConflict && r.Remedy().Action == states.RestoreLatest {
				return true
			}
		}
	}
	return false
}

func readExpect(words []string) (step, error) {
	is, err := parseCondition(words)
	return func(p *player) error {
		if !is(p) {
			return fmt.Errorf("it is not true")
		}
		return nil
	}, err
}

func (p *player) memberIDs() (ids []uint64) {
	if c := p.world.Served(); c != nil {
		for _, m := range c.Members() {
			ids = append(ids, m.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

// addressesIn returns the values of the DNS address record.
func addressesIn(w *world.World) []string {
	for _, r := range w.Cloud.Records(w.ZoneID) {
		if r.Type == "A" {
			return r.Values
		}
	}
	return nil
}

func (p *player) published() bool {
	return slices.ContainsFunc(p.world.Running(), func(n *world.Node) bool { return slices.Contains(addressesIn(p.world), n.Address) && n.Etcd.Running() })
}

// claim is the state of the claim and the instances that it lists; empty if there is none, or if it is not in Route53.
func (p *player) claim() string {
	for _, r := range p.world.Cloud.Records(p.world.ZoneID) {
		if r.Type == "TXT" {
			text, _ := awsfake.Unquote(r.Values[0])
			_, state, _ := strings.Cut(strings.Join(text, ""), "state=")
			state, members, _ := strings.Cut(state, " token=")
			_, members, _ = strings.Cut(members, "members=")
			return state + " " + strings.ReplaceAll(members, ",", " ")
		}
	}
	return ""
}

// logged reports whether these words were ever in a reason or report of a daemon.
func (p *player) logged(words string) bool {
	for reason := range p.world.Reasons { // in any order: one is enough
		if strings.Contains(reason, words) {
			return true
		}
	}
	return false
}

func (p *player) refreshed() bool {
	g, _ := p.world.Cloud.Group(world.GroupName)
	return len(g.Refreshes) > 0 && g.Refreshes[0].Status == string(astypes.InstanceRefreshStatusSuccessful)
}

// joinLock and upgradeLock are the instances that hold the locks; empty if they are free.
func (p *player) joinLock() string {
	if c := p.world.Served(); c != nil {
		return c.JoinOwner()
	}
	return ""
}

func (p *player) upgradeLock() string {
	if c := p.world.Served(); c != nil {
		return c.UpgradeOwner()
	}
	return ""
}

// halt is why upgrades are halted; empty if they are not.
func (p *player) halt() string {
	if c := p.world.Served(); c != nil {
		return effects.ParseUpgrade(c.Key(effects.UpgradeHaltKey)).Why
	}
	return ""
}

func (p *player) reports() bool {
	return slices.ContainsFunc(p.world.Running(), func(n *world.Node) bool { return len(n.Daemon.Reported()) > 0 })
}
