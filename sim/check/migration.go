package check

import (
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// keepsOldQuorum is S17.
func (c *Checker) keepsOldQuorum() error {
	w := c.world
	c.noRoomUntil = min(c.noRoomUntil, w.Now)
	if len(w.External) == 0 {
		return nil
	}
	id, _ := w.External[0].MemberID()
	cluster := w.Etcd.Cluster(id)
	if cluster == nil {
		return nil
	}
	// The operator's request to commit can fail, and daemons see only the record.
	if w.History.Committed && !strings.HasPrefix(cluster.Key(effects.MigrationKey).Value, string(states.MigrationJoined)) {
		return nil
	}
	old, voters := c.countOld()
	if old < states.Quorum(voters+1) {
		c.noRoomUntil = math.MaxInt64
	}
	if w.History.Committed {
		return nil
	}
	if served := w.Served(); served != nil && served.ID() != id {
		return errors.New("the group has formed a cluster of its own")
	}
	if old < states.Quorum(voters) {
		return fmt.Errorf("the old members are only %d of %d voters", old, voters)
	}
	return nil
}

// countOld returns how many voters of the old machines' cluster run on them.
func (c *Checker) countOld() (old, voters int) {
	id, _ := c.world.External[0].MemberID()
	cluster := c.world.Etcd.Cluster(id)
	for _, m := range cluster.Members() {
		if !m.Learner {
			if voters++; c.world.HoldsExternally(cluster, m.ID) {
				old++
			}
		}
	}
	return old, voters
}

// hadNoRoom reports whether a migration has had no room for another voter, so recently that the
// daemon of the command cannot know otherwise.
func (c *Command) hadNoRoom() bool {
	d := c.daemon
	return d.check.noRoomUntil > 0 && d.world.Now-d.process.Slept-d.check.noRoomUntil <= healthAge
}
