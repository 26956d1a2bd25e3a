package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// Change is work in progress on a cluster.
type Change struct {
	// `update` (of the stack), `rollback`, `refresh` (an instance refresh), `replacement`,
	// `launch`, `termination`, `upgrade` or `restore`.
	Kind Kind `json:"kind"`
	// The current step, as text for people.
	Progress string `json:"progress"`
	// How much of an instance refresh is complete.
	Percent *int `json:"percent,omitempty"`
	// When the change started, if AWS shows that.
	Since *time.Time `json:"since,omitempty"`
	// The instances that are joining the cluster.
	Joining []string `json:"joining,omitempty"`
	// The instances that are leaving it.
	Leaving []string `json:"leaving,omitempty"`
}

// Kind is a kind of change.
type Kind string

// The kinds. Only a command that reads AWS sees the first three.
const (
	Update      Kind = "update"   // of the stack
	Rollback    Kind = "rollback" // of the stack or of an instance refresh
	Refresh     Kind = "refresh"
	Replacement Kind = "replacement"
	Launch      Kind = "launch"
	Termination Kind = "termination"
	Restart     Kind = "upgrade" // of one member at a time, under the upgrade lock
	Restore     Kind = "restore"
)

func (c *Change) title() string {
	return map[Kind]string{
		Update: "Updating", Rollback: "Rolling back", Refresh: "Refreshing", Replacement: "Replacing",
		Launch: "Adding a member", Termination: "Removing a member", Restart: "Upgrading", Restore: "Restoring",
	}[c.Kind]
}

// verdict is that of a change that goes well. It advises nothing.
func (c *Change) verdict(n count) Verdict {
	cause := fmt.Sprintf("%d of %d members are healthy. %s", n.healthy, max(n.wanted, n.voters), c.Progress)
	return Verdict{Grade: Busy, Title: c.title(), Cause: strings.TrimSpace(cause), kind: ofChange}
}

// IsWorking reports whether a change goes well, and explains all problems.
func (v *Survey) IsWorking() bool { return v.Verdict.kind == ofChange }

// change returns what is in progress, or nil.
func (v *Survey) change() *Change {
	if on := v.clients().Restorer; on != "" {
		return &Change{Kind: Restore, Progress: on + " is restoring the cluster."}
	}
	c := &Change{}
	if r := v.rollout(); r != nil {
		*c = *r
	}
	var steps []string
	if c.Percent != nil {
		steps = append(steps, fmt.Sprintf("The instance refresh is at %d %%.", *c.Percent))
	}
	for _, id := range v.instances() {
		switch step := v.step(id); step {
		case leaving:
			c.Leaving, steps = append(c.Leaving, id), append(steps, id+" is "+step+".")
		case joining:
			c.Joining, steps = append(c.Joining, id), append(steps, id+" is "+step+".")
		}
	}
	upgrade := v.upgradeProgress()
	switch {
	case c.Kind != "":
	case len(c.Joining) > 0 && len(c.Leaving) > 0:
		c.Kind = Replacement
	case len(c.Joining) > 0:
		c.Kind = Launch
	case upgrade != "":
		c.Kind = Restart
	case len(c.Leaving) > 0:
		c.Kind = Termination
	case v.hasNewSurplus() && v.IsListed(): // otherwise the new instance may not have joined
		c.Kind, steps = Replacement, append(steps, "The group has yet to terminate an instance.")
	default:
		return nil
	}
	c.Progress = cmp.Or(strings.TrimSpace(strings.Join(append(steps, upgrade), " ")), "AWS is preparing the next step.")
	return c
}

func (v *Survey) rollout() *Change {
	if v.cloud == nil {
		return nil
	}
	return v.cloud.Rollout
}

// instances returns the IDs of the members and of the group's other instances.
func (v *Survey) instances() (ids []string) {
	for i := range v.Members {
		ids = append(ids, v.Members[i].Instance)
	}
	for i := range v.NonMembers {
		ids = append(ids, v.NonMembers[i].ID)
	}
	return ids
}

const joining, leaving = "joining", "leaving"

// step returns what an instance does in a change; empty if nothing.
func (v *Survey) step(instance string) string {
	switch {
	case v.phase(instance) == Terminating:
		return leaving
	case v.isJoining(instance):
		return joining
	}
	return ""
}

// joinTime is how long a new instance may take to become a healthy voter. The leader reports
// launch_failing after as long, and the alarm for a missing voter fires no sooner.
const joinTime = 10 * time.Minute

// isJoining reports whether an instance is new, and on its way to become a healthy voter.
func (v *Survey) isJoining(instance string) bool {
	g, _ := v.group()
	in, m, own := g.instance(instance), v.MemberOf(instance), v.StatusOf(instance)
	if in == nil || !in.InGroup || in.isDown() || v.isShuttingDown(instance) || in.Launched != nil && v.now().Sub(*in.Launched) >= joinTime {
		return false
	}
	isStarting := own != nil && v.now().Sub(own.Started) < joinTime && own.isNew()
	switch {
	case m != nil && m.votes():
		return m.Health.Is != states.Yes && (v.phase(instance) == Launching || isStarting && own.State == states.Joining)
	case v.phase(instance) == Launching || isStarting:
		return true
	}
	// Without a hook it is in service while it boots. So are the members that a recovery has given
	// up, but they are older than the leader's term.
	return in.Launched != nil && (m != nil || own != nil || in.Launched.After(v.listing().Since))
}

// hasLeft reports whether an instance is being terminated, and has no member that has started.
func (v *Survey) hasLeft(instance string) bool {
	m := v.MemberOf(instance)
	return v.IsListed() && (m == nil || m.Role == Unstarted) && v.phase(instance) == Terminating
}

// isChanging reports whether a change explains that the member of an instance does not serve.
func (v *Survey) isChanging(instance string) bool {
	lock := v.Upgrade().Lock
	return v.step(instance) != "" || lock != nil && lock.Owner == instance
}

// hasNewSurplus reports whether the group has launched an instance before it terminates another.
func (v *Survey) hasNewSurplus() bool {
	g, current := v.group()
	return current && g.size() > g.Desired && slices.ContainsFunc(g.Instances, func(in Instance) bool {
		return in.InGroup && in.Launched != nil && v.now().Sub(*in.Launched) < joinTime
	})
}

// explainsSize reports whether the change explains that the voters differ from the desired
// capacity. A group that launches nothing for a missing instance is in trouble.
func (v *Survey) explainsSize(g *Group) bool {
	c := v.Change
	if c == nil || c.Kind == Restart {
		return false
	}
	hasJustBegun := c.Since != nil && v.now().Sub(*c.Since) < replaceTime
	return hasJustBegun || len(c.Joining) > 0 || g.size()+len(c.Leaving) >= g.Desired
}

// goesWell reports whether there is a change to show, and nothing that it does not explain.
func (v *Survey) goesWell(n count) bool {
	switch {
	case v.Change == nil || v.Change.Kind == Restore:
		return false
	case v.Change.Kind == Restart: // its member is still unhealthy for a moment after it has freed the lock
		return n.healthy >= max(n.voters, n.wanted)-1
	}
	isUnsure := func(m Member) bool { return m.votes() && m.Health.Is != states.Yes && !v.isChanging(m.Instance) }
	return v.firstUnexpected() == nil && !slices.ContainsFunc(v.Members, isUnsure) &&
		(len(v.found) > 0 || v.rollout() != nil)
}

// upgradeProgress says who changes its etcd. It is empty if every instance runs the version that it should.
func (v *Survey) upgradeProgress() string {
	var text, wanted string
	for _, s := range v.Statuses() {
		if s.Etcd.Changing && s.Etcd.Running != "" && text == "" && v.phase(s.Instance) != Terminating {
			text, wanted = s.Instance+" waits to change from etcd "+s.Etcd.Running+" to "+s.Etcd.Wanted+".", s.Etcd.Wanted
		}
	}
	if l := v.Upgrade().Lock; l != nil {
		text = l.Owner + " " + cmp.Or(l.Work, "holds the upgrade lock") + "."
	}
	if wanted == "" {
		return text
	}
	done := slices.DeleteFunc(slices.Clone(v.Members), func(m Member) bool { return !strings.HasPrefix(m.Version+".", wanted+".") })
	return fmt.Sprintf("%s %d of %d run etcd %s.", text, len(done), len(v.Members), wanted)
}
