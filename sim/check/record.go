package check

import (
	"fmt"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/sim/etcdfake"
)

// recorded is what the record beside the data contains, listed the role in the member list, and holder the kind of instance that has the upgrade lock.
type (
	recorded uint8
	listed   uint8
	holder   uint8
)

const (
	noRecord recorded = iota
	startedRecord
	joinedRecord
	recordings
)

const (
	unlisted listed = iota
	unstarted
	aLearner
	aVoter
	listings
)

const (
	free   holder = 1 << iota
	own           // taken by this member
	former        // taken by this instance when it was another member
	others
	anyone = free | own | former | others
)

// allowed is the allow-list of S8. Anything else is a bug, unless a fault has damaged the record.
var allowed = [recordings][listings]holder{
	// A daemon records which server it starts before it starts it, so no data is without a record.
	noRecord: {},
	// Only a member that serves takes the lock, and by then the daemon has recorded that it is a voter.
	startedRecord: {unlisted: free | former | others, unstarted: free | former | others, aLearner: free | former | others, aVoter: free | former | others},
	// A voter stays one until it is removed. One that is removed under the lock releases it when it joins again.
	joinedRecord: {unlisted: anyone, aVoter: anyone},
}

// explainsRecord is S8, for commands to etcd and on the instance.
func explainsRecord(c *Command) error {
	n := c.daemon.node
	id, member := n.Etcd.MemberID()
	if c.before.quorums == nil || id == 0 {
		return nil
	}
	cluster := c.daemon.world.Etcd.Cluster(id)
	disk := n.Etcd.Disk().Inspect()
	r := startedRecord
	switch {
	case disk.Name == "":
		r = noRecord
	case disk.Joined:
		r = joinedRecord
	}
	l, h := listing(cluster, member), c.daemon.upgradeLockIs(cluster, member)
	if allowed[r][l]&h == 0 && !c.daemon.excuses(recordDamaged, n.RecordDamaged) {
		return fmt.Errorf("%s has %s beside its data, is %s in cluster %x, and the upgrade lock is %s", n, r, l, id, h)
	}
	return nil
}

func listing(c *etcdfake.Cluster, member uint64) listed {
	members := c.Members()
	for i := range members {
		switch m := &members[i]; {
		case m.ID != member:
		case m.Learner:
			return aLearner
		case !m.Started():
			return unstarted
		default:
			return aVoter
		}
	}
	return unlisted
}

func (d *daemon) upgradeLockIs(c *etcdfake.Cluster, member uint64) holder {
	if !d.check.upgrade.locked {
		return free
	}
	switch lock := effects.ParseUpgrade(c.Key(effects.UpgradeLockKey)); {
	case lock.Owner == "":
		return free
	case lock.Owner != d.node.ID:
		return others
	case lock.Member == member:
		return own
	default:
		return former
	}
}

func (r recorded) String() string {
	return [...]string{"no record", "a record that it has started", "a record that it is a voter"}[r]
}

func (l listed) String() string {
	return [...]string{"not a member", "a member that has not started", "a learner", "a voter"}[l]
}

func (h holder) String() string {
	switch h {
	case free:
		return "free"
	case own:
		return "its own"
	case former:
		return "its own, taken as another member"
	default:
		return "another's"
	}
}
