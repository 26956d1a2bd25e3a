package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// removalAge is how long after the request of a removal the address can still be published: Route53 and etcd have no transaction in common.
const removalAge = 20 * time.Second

// publishesVoters is S7.
func publishesVoters(c *Command) error {
	if c.records == nil {
		return nil
	}
	d := c.daemon
	if len(c.records) == 0 {
		return fmt.Errorf("%s publishes no address", d.node.ID)
	}
	isVoter := func(members []states.Member, address string) bool {
		return slices.ContainsFunc(members, func(m states.Member) bool { return !m.Learner && m.Address == address })
	}
	for _, address := range c.records {
		known := isVoter(c.before.members, address)
		if s := c.served(); !known && s != nil && s.Parent() != nil {
			known = d.excuses(forcedNeverServed, s.Served().IsZero() && isVoter(s.Parent().Members(), address))
		}
		if at, ok := d.world.History.Removals[address]; ok && !known {
			age := d.world.Now - at
			known = d.excuses(removalNotPublished, age < removalAge) || d.excuses(decidedBeforePause, age-c.before.slept < removalAge)
		}
		if !known {
			return fmt.Errorf("%s publishes %s, which is not the address of a voter", d.node.ID, address)
		}
	}
	return nil
}
