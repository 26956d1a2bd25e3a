package awsfake

import (
	"slices"
	"strings"
	"time"
)

// GroupNameTag is the tag that EC2 Auto Scaling puts on every instance it
// launches (https://docs.aws.amazon.com/autoscaling/ec2/userguide/ec2-auto-scaling-tagging.html).
const GroupNameTag = "aws:autoscaling:groupName"

// Group is one auto-scaling group. Its instances are those in Cloud.Instances
// with its name and a Lifecycle.
type Group struct {
	Name              string
	Min, Max, Desired int
	Zones             []string
	Tags              []GroupTag
	Suspended         []string // processes, sorted: Launch, Terminate, ReplaceUnhealthy, ...
	Hooks             []Hook   // sorted by name
	Template          string   // name of the launch template, or its ID
	TemplateVersion   string
	CreatedAt         time.Time
	Maintenance       Bounds    // of every replacement, if Max is set
	Termination       []string  // policies; empty: Default
	Retain            bool      // keep instances whose termination hook was abandoned
	Refreshes         []Refresh // the newest first; never changed

	deleting    bool
	reconcileAt time.Time // when the group is reconciled next; zero: never
}

// GroupTag is a tag of a group, which its instances inherit or not.
type GroupTag struct {
	Tag
	PropagateAtLaunch bool
}

// Group returns a group by its name; false when there is none.
func (c *Cloud) Group(name string) (Group, bool) {
	if g := c.state.group(name); g != nil {
		return *g, true
	}
	return Group{}, false
}

func (s *state) group(name string) *Group {
	for n := range s.groups {
		if s.groups[n].Name == name {
			return &s.groups[n]
		}
	}
	return nil
}

func (g *Group) suspended(process string) bool { return slices.Contains(g.Suspended, process) }

// scheduleGroup reconciles the group after the reconcile delay.
func (c *Cloud) scheduleGroup(name string, at time.Time) {
	if g := c.state.group(name); g != nil {
		c.touch()
		g.reconcileAt = sooner(g.reconcileAt, at.Add(c.opt.ReconcileDelay))
	}
}

// advanceGroups reconciles the groups that are due at that time.
func (c *Cloud) advanceGroups(at time.Time) {
	for n := range c.state.groups {
		g := &c.state.groups[n]
		// A launch or termination needs another round, hence the loop. It ends
		// because each round that changes something brings the group closer to
		// its size.
		for !g.reconcileAt.IsZero() && !g.reconcileAt.After(at) {
			g.reconcileAt = time.Time{}
			c.touch()
			c.reconcile(g, at)
		}
	}
	c.state.groups = slices.DeleteFunc(c.state.groups, func(g Group) bool {
		return g.deleting && len(c.members(g.Name)) == 0
	})
}

// reconcile brings the group to its desired size: check health, replace, launch,
// scale in.
func (c *Cloud) reconcile(g *Group, at time.Time) {
	c.checkHealth(g, at)
	c.followCancel(g, at)
	stay, total := len(c.stay(g)), len(c.active(g))
	high := c.ceiling(g)
	for missing := g.Desired - stay; missing > 0 && (total < high || total == stay) && !g.suspended("Launch"); missing-- {
		if !c.launch(g, at) {
			g.reconcileAt = sooner(g.reconcileAt, at.Add(c.opt.LaunchRetry))
			break
		}
		total++
	}
	var awaited []*Instance
	for surplus := stay - g.Desired; surplus > 0 && !g.suspended("Terminate") && !g.isCancelling(); surplus-- {
		if i := c.victim(g, awaited...); i != nil && i.Lifecycle != "InService" && c.opt.ScaleInAwaitsLaunch {
			awaited = append(awaited, i)
		} else if i != nil {
			c.leaveService(i, at, "User initiated (scale in)")
		}
	}
	c.replaceOutgoing(g, at)
	c.followRefresh(g, at)
}

// checkHealth marks members that do not run, and replaces unhealthy ones. The
// group knows EC2's status only; SetInstanceHealth reports everything else. The grace period begins after
// the launching hook (https://docs.aws.amazon.com/autoscaling/ec2/userguide/lifecycle-hooks-overview.html).
func (c *Cloud) checkHealth(g *Group, at time.Time) {
	for _, i := range c.members(g.Name) {
		if i.Lifecycle == Standby || i.Lifecycle == pendingWait && !c.opt.Answers.ChecksLaunches {
			continue
		}
		if !i.downAt.IsZero() && !g.suspended("HealthCheck") {
			if noticed := i.downAt.Add(c.opt.HealthCheckDelay); noticed.After(at) {
				g.reconcileAt = sooner(g.reconcileAt, noticed)
			} else if !c.withholdsMark(g, i) {
				i.Health = "Unhealthy"
			}
		}
		if i.Health != "Healthy" && inService(i) && !g.suspended("ReplaceUnhealthy") && !g.suspended("Terminate") {
			c.replaceUnhealthy(g, i, at)
		}
	}
}

// withholdsMark reports whether [Answers.RationsMarks] makes a failed instance wait for its mark.
func (c *Cloud) withholdsMark(g *Group, i *Instance) bool {
	isMarked := func(other *Instance) bool {
		return other.Health != "Healthy" && other.State == Running && inService(other)
	}
	return c.opt.Answers.RationsMarks && i.State == Running && slices.ContainsFunc(c.members(g.Name), isMarked)
}

// replaceUnhealthy terminates a member at once, unless the maintenance policy
// wants its replacement first and it still runs
// (https://docs.aws.amazon.com/autoscaling/ec2/userguide/instance-maintenance-policy-overview-and-considerations.html).
func (c *Cloud) replaceUnhealthy(g *Group, i *Instance, at time.Time) {
	waits := c.opt.Answers.Unhealthy != Immediately && i.Lifecycle != pendingWait
	if waits && g.Maintenance.launchFirst() && i.State == Running {
		i.outgoing = true
		return
	}
	c.leaveService(i, at, "Server initiated (unhealthy)")
}

// members are the instances in the group, those that are leaving too.
func (c *Cloud) members(group string) (list []*Instance) {
	for n := range c.state.instances {
		if i := &c.state.instances[n]; i.Group == group && i.Lifecycle != "" {
			list = append(list, i)
		}
	}
	return list
}

// active are the members that count towards the desired size.
func (c *Cloud) active(g *Group) []*Instance {
	return slices.DeleteFunc(c.members(g.Name), func(i *Instance) bool { return !inService(i) })
}

// inService reports whether a member counts: it is in service, or will be.
func inService(i *Instance) bool {
	return i.Lifecycle == "InService" || strings.HasPrefix(i.Lifecycle, "Pending")
}

// victim picks the instance that a scale-in takes; nil if all are protected. The balance of the
// zones comes first: of the fullest zones that have an unprotected instance, it takes the oldest, or
// with the policy NewestInstance the newest
// (https://docs.aws.amazon.com/autoscaling/ec2/userguide/ec2-auto-scaling-termination-policies.html).
func (c *Cloud) victim(g *Group, taken ...*Instance) *Instance {
	stay := slices.DeleteFunc(c.stay(g), func(i *Instance) bool { return slices.Contains(taken, i) })
	inZone := map[string]int{}
	for _, i := range stay {
		inZone[i.Zone]++
	}
	if stay = slices.DeleteFunc(stay, func(i *Instance) bool { return i.Protected }); len(stay) == 0 {
		return nil
	}
	if len(g.Termination) > 0 && g.Termination[0] == "NewestInstance" {
		slices.Reverse(stay) // they are in the order of their launch, and MaxFunc takes the first
	}
	return slices.MaxFunc(stay, func(a, b *Instance) int { return inZone[a.Zone] - inZone[b.Zone] })
}

// launch starts one instance in the emptiest zone that has capacity; false if EC2
// has no capacity.
func (c *Cloud) launch(g *Group, at time.Time) bool {
	call := c.begin(Call{Caller: "autoscaling", Service: "ec2", Action: "RunInstances"}, g.Name)
	if c.opt.Fault != nil {
		if err := c.opt.Fault(call).Err; err != nil {
			return false
		}
	}
	zone, ok := c.emptiestZone(g)
	if !ok {
		return false
	}
	c.touch()
	id := "i-0" + c.newID()
	ip := c.address(id)
	i := Instance{
		ID: id, State: Pending, PrivateIP: ip,
		PrivateDNSName: "ip-" + strings.ReplaceAll(ip, ".", "-") + "." + regionOf(zone) + ".compute.internal",
		Zone:           zone, LaunchedAt: at, Tags: instanceTags(g),
		Group: g.Name, Lifecycle: "Pending", Health: "Healthy", Template: g.Template, TemplateVersion: g.TemplateVersion,
		stateAt: at.Add(c.launchDelay()),
	}
	if c.opt.Public {
		i.PublicIP = publicAddress(ip)
	}
	if r := g.refreshing(); r != nil {
		i.TemplateVersion = r.TemplateVersion
	}
	if dead := c.troubles.deadBoots; c.still(dead.until) {
		i.diesAt = at.Add(dead.after)
	}
	c.createVolumes(&i)
	c.arrives(&i)
	c.state.instances = append(c.state.instances, i)
	return true
}

// emptiestZone is where the next instance goes; false if no zone has capacity.
func (c *Cloud) emptiestZone(g *Group) (string, bool) {
	inZone := map[string]int{}
	for _, i := range c.stay(g) {
		inZone[i.Zone]++
	}
	zones := slices.DeleteFunc(slices.Clone(g.Zones), c.scarce)
	if len(zones) == 0 {
		return "", false
	}
	return slices.MinFunc(zones, func(a, b string) int { return inZone[a] - inZone[b] }), true
}

func instanceTags(g *Group) []Tag {
	tags := []Tag{{GroupNameTag, g.Name}}
	for _, t := range g.Tags {
		if t.PropagateAtLaunch {
			tags = append(tags, t.Tag)
		}
	}
	slices.SortFunc(tags, func(a, b Tag) int { return strings.Compare(a.Key, b.Key) })
	return tags
}
