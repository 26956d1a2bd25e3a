package status

import (
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/agent"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/monitoring"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// plannedChanges are the scenarios in which no alarm may fire.
var plannedChanges = []string{"refresh", "refresh_slow_launches", "rolling_waiting", "upgrade_rolling"}

// pager evaluates the templates' alarms on the heartbeats of simulated daemons.
type pager struct {
	minutes  map[int][]Vitals
	fired    map[string]bool
	written  int64         // the last revision that a client has written
	refusing time.Duration // for how long clients have been unable to write
	degraded time.Duration // for how long a voter has been missing, while every daemon ran

	objects    int           // in the archive
	acked      int64         // the revision when it last got one
	unarchived time.Duration // for how long it has lacked a later one

	leader   *agent.Agent
	unjoined time.Duration // for how long that leader's group has had an instance that is no member
	voters   []uint64
}

func (p *pager) send(now time.Duration, v Vitals) {
	p.minutes[int(now/time.Minute)] = append(p.minutes[int(now/time.Minute)], v)
}

// fires evaluates the last whole minutes. Like CloudWatch, it reads two more in place of missing ones.
func (p *pager) fires(a *monitoring.Alarm, now time.Duration) bool {
	last, breaching := int(now/time.Minute)-1, 0
	for minute := last; minute > last-a.Minutes-2 && breaching < a.Minutes; minute-- {
		var values []float64
		for _, v := range p.minutes[minute] {
			all := map[string]*float64{"Serving": new(float64(v.Serving)), "Problems": new(float64(v.Problems)), "Restored": new(float64(v.Restored)), "ArchiveAge": v.ArchiveAge}
			if value := all[a.Metric]; value != nil {
				values = append(values, *value)
			}
		}
		if minute < 0 || len(values) > 0 && !breaches(a, values) {
			return false
		}
		breaching += min(1, len(values))
	}
	return breaching == a.Minutes || a.SilenceFires
}

func breaches(a *monitoring.Alarm, values []float64) bool {
	value := map[string]float64{"Maximum": slices.Max(values), "Minimum": slices.Min(values)}[a.Statistic]
	return a.Comparison == "Less" && value < float64(a.Threshold) || a.Comparison == "Greater" && value > float64(a.Threshold)
}

// look fails the run if clients or the fault tolerance have suffered for long, and no alarm fires.
func (p *pager) look(w *world.World) {
	firing := map[string]bool{}
	for _, a := range monitoring.Alarms() {
		if (w.Plan.Archive > 0 || !a.NeedsArchive) && p.fires(&a, w.Now) {
			firing[a.Name], p.fired[a.Name] = true, true
		}
	}
	cluster := w.Served()
	if cluster == nil {
		return
	}
	served := slices.ContainsFunc(w.Nodes, (*world.Node).Serves) || cluster.AckedRevision() > p.written
	if p.refusing += lookEvery; served && !cluster.Alarmed() {
		p.refusing = 0
	}
	p.written = cluster.AckedRevision()
	_, healthy, _ := cluster.Voters()
	isSilent := func(n *world.Node) bool { return n.Daemon.Agent == nil || n.Daemon.Paused }
	if p.degraded += lookEvery; healthy >= w.Desired() || slices.ContainsFunc(w.Running(), isSilent) {
		p.degraded = 0
	}
	p.lookAtArchive(w)
	p.lookAtLaunches(w)
	switch {
	case p.unarchived > 10*time.Minute && !firing["archive-stale"]:
		w.Fail("alarms", "nothing was archived for %s, and archive-stale does not fire", p.unarchived)
	case p.unjoined > 23*time.Minute && len(firing) == 0:
		w.Fail("alarms", "no launch has succeeded for %s, and no alarm fires", p.unjoined)
	case p.refusing > 6*time.Minute && !firing["no-quorum"]:
		w.Fail("alarms", "clients have been unable to write for %s, and no-quorum does not fire", p.refusing)
	case p.degraded > 17*time.Minute && len(firing) == 0:
		w.Fail("alarms", "a voter has been missing for %s, and no alarm fires", p.degraded)
	}
}

func (p *pager) lookAtArchive(w *world.World) {
	acked := w.Served().AckedRevision()
	if stored := len(w.History.Archived); stored != p.objects {
		p.objects, p.acked, p.unarchived = stored, acked, 0
	}
	if p.unarchived += lookEvery; w.Plan.Archive == 0 || w.Plan.Old || acked <= p.acked {
		p.unarchived = 0
	}
}

func (p *pager) lookAtLaunches(w *world.World) {
	var leader *agent.Agent
	for _, n := range w.Running() {
		if a := n.Daemon.Agent; a != nil && !n.Daemon.Paused && a.State() == states.LeadingHousekeeping {
			leader = a
		}
	}
	members, voters := w.Served().Members(), []uint64{}
	for _, m := range members {
		if !m.Learner {
			voters = append(voters, m.ID)
		}
	}
	waits := slices.ContainsFunc(w.Instances(), func(in awsfake.Instance) bool {
		isMember := slices.ContainsFunc(members, func(m states.Member) bool { return m.Address == in.PrivateIP })
		return in.State == awsfake.Running && !isMember && (in.Lifecycle == "InService" || in.Lifecycle == "Pending:Wait")
	})
	if p.unjoined += lookEvery; !waits || leader == nil || leader != p.leader || !slices.Equal(voters, p.voters) {
		p.unjoined = 0
	}
	p.leader, p.voters = leader, voters
}
