package scenario

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	astypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/etcdfake"
	"github.com/etcd-appliance/etcd-appliance/sim/fault"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

func (p *player) tick(d time.Duration) error {
	p.world.Run(p.world.Now + d)
	return nil
}

// stabilize ends all faults and demands a whole cluster, which then does not change any more.
func (p *player) stabilize() error {
	p.world.Outage, p.world.Unsigned = false, false
	p.faults.Stop()
	p.took, p.excused = p.checks.Converge()
	p.faults.Resume()
	p.members = p.memberIDs()
	return nil
}

func (p *player) terminate(n *world.Node) error {
	n.Terminate()
	return nil
}

func (p *player) end(n *world.Node) error {
	_, err := p.world.Cloud.EC2(world.Operator).TerminateInstances(context.Background(), &ec2.TerminateInstancesInput{InstanceIds: []string{n.ID}})
	return err
}

func (p *player) shutDown(n *world.Node) error {
	n.ShutsDown = true
	return p.end(n)
}

func (p *player) reboot(n *world.Node) error {
	_, err := p.world.Cloud.EC2(world.Operator).RebootInstances(context.Background(), &ec2.RebootInstancesInput{InstanceIds: []string{n.ID}})
	return err
}

func (p *player) cutPower(n *world.Node) error {
	fault.CutPower(n)
	return nil
}

func (p *player) impair(n *world.Node) error {
	p.world.Cloud.FailHealthCheck(n.ID, time.Duration(never))
	return nil
}

func (p *player) shutDownSlowly(takes time.Duration) error {
	p.world.Cloud.ShutDownSlowly(takes, time.Duration(never))
	return nil
}

// readZone terminates every instance of an availability zone at once. Until stabilize, the zone has
// no capacity, and EC2 describes none of its instances.
func readZone(words []string) (step, error) {
	if len(words) != 2 || words[1] != "fails" {
		return nil, fmt.Errorf("want: zone a fails")
	}
	return func(p *player) error {
		struck := 0
		for _, n := range p.world.Running() {
			if in, ok := p.world.Cloud.Instance(n.ID); ok && strings.HasSuffix(in.Zone, words[0]) {
				if struck == 0 {
					p.world.Cloud.NoCapacity(in.Zone, time.Duration(never))
					p.world.Cloud.DisruptZone(in.Zone, time.Duration(never))
				}
				struck++
				if err := p.end(n); err != nil {
					return err
				}
			}
		}
		if struck == 0 {
			return fmt.Errorf("no instance is in zone %s", words[0])
		}
		return nil
	}, nil
}

// refresh starts an instance refresh. It replaces every instance, and only checks how long the new one has been in service.
func (p *player) refresh(warmup time.Duration) error {
	_, err := p.world.Cloud.AutoScaling(world.Operator).StartInstanceRefresh(context.Background(), &autoscaling.StartInstanceRefreshInput{
		AutoScalingGroupName: aws.String(world.GroupName), Preferences: &astypes.RefreshPreferences{InstanceWarmup: aws.Int32(int32(warmup.Seconds()))},
	})
	return err
}

func (p *player) resize(size int) error { return p.world.Resize(size) }

func (p *player) nextGroup(size int) error { return p.world.LaunchNextGroup(size) }

func (p *player) launchSlowly(takes time.Duration) error {
	p.world.Cloud.LaunchSlowly(takes, time.Duration(never))
	return nil
}

func (p *player) enlargeData(takes time.Duration) error {
	p.world.Etcd.Large = takes
	return nil
}

func (p *player) alterData(n *world.Node) error {
	p.world.Etcd.Differ(n.ID)
	return nil
}

func (p *player) compact() error {
	if c := p.world.Served(); c == nil || !c.Compact() {
		return fmt.Errorf("there is nothing to compact")
	}
	return nil
}

func (p *player) crowd() error {
	c := p.world.Served()
	if c == nil {
		return fmt.Errorf("there is no cluster")
	}
	c.Crowd()
	return nil
}

// readAlarm raises an alarm, or ends all alarms as an operator does.
func readAlarm(words []string) (step, error) {
	if len(words) != 1 {
		return nil, fmt.Errorf("want: alarm NOSPACE, alarm history, alarm off")
	}
	return func(p *player) error {
		c := p.world.Served()
		if c == nil {
			return fmt.Errorf("there is no cluster")
		}
		if words[0] == "off" {
			c.Disarm(etcdfake.NoSpace)
			c.Disarm(etcdfake.CorruptAlarm)
			return nil
		}
		switch member := c.Members()[0].ID; words[0] {
		case string(etcdfake.NoSpace):
			c.Fill(member, true)
		case "history":
			c.Fill(member, false)
		default:
			c.Raise(etcdfake.Alarm(words[0]), member)
		}
		return nil
	}, nil
}

// readEncrypt sets the tags with which an operator encrypts a running cluster.
func readEncrypt(words []string) (step, error) {
	target := map[string]states.Encryption{"peers": states.PeersEncrypted, "all": states.Encrypted}[strings.Join(words, " ")]
	if target == states.AsConfigured {
		return nil, fmt.Errorf("want: encrypt peers, encrypt all")
	}
	plain := effects.PlainHTTPAllowed
	if target == states.Encrypted {
		plain = effects.PlainHTTPClosed
	}
	return func(p *player) error {
		p.world.Encryption = target
		p.world.Tag(map[string]string{effects.KeyTag: "alias/etcd", effects.PlainHTTPTag: plain})
		return nil
	}, nil
}

// readKeys sets the tag with which an operator changes the authority key.
func readKeys(words []string) (step, error) {
	if len(words) == 0 {
		return nil, fmt.Errorf("want: keys NAME, or several")
	}
	keys := strings.Join(words, " ")
	return func(p *player) error {
		p.world.Trust = states.Trust(keys)
		p.world.Tag(map[string]string{effects.KeyTag: keys})
		return nil
	}, nil
}

// readAuth turns etcd's authentication on or off.
func readAccess(words []string) (step, error) {
	orders := []string{world.Admit, world.Narrow, world.ReadOnly, world.RemoveRole, world.Dismiss, world.Leak, world.Unlimit}
	if len(words) != 2 || !slices.Contains(orders, words[0]) {
		return nil, fmt.Errorf("want: access ORDER NAME, with one of %q", orders)
	}
	return func(p *player) error {
		if !p.world.OrderAccess(words[0], words[1]) {
			return fmt.Errorf("no cluster with authentication serves")
		}
		return nil
	}, nil
}

func readAuth(words []string) (step, error) {
	if len(words) != 1 || words[0] != "on" && words[0] != "off" {
		return nil, fmt.Errorf("want: auth on, auth off")
	}
	return func(p *player) error {
		c := p.world.Served()
		if c == nil {
			return fmt.Errorf("there is no cluster")
		}
		c.Protect(words[0] == "on")
		return nil
	}, nil
}

func (p *player) stopDaemon(n *world.Node) error {
	if n.Daemon.Effects == nil {
		return fmt.Errorf("%s has no daemon", letter(n))
	}
	n.Daemon.Terminate()
	return nil
}

func (p *player) killDaemon(n *world.Node) error {
	if n.Daemon.Agent == nil {
		return fmt.Errorf("%s has no daemon", letter(n))
	}
	p.world.Trace.Node(n, "daemon is killed")
	n.Daemon.Kill()
	return nil
}

func (p *player) crashEtcd(n *world.Node) error {
	if !n.Etcd.Running() {
		return fmt.Errorf("%s runs no etcd", letter(n))
	}
	p.world.Etcd.Crash(n.ID)
	return nil
}

func (p *player) expel(n *world.Node) error {
	if !n.Etcd.Running() {
		return fmt.Errorf("%s runs no etcd", letter(n))
	}
	p.world.Etcd.Expel(n.ID)
	return nil
}

func (p *player) remove(n *world.Node) error {
	leader, err := p.choose([]string{"leader"})
	if err != nil {
		return err
	}
	return p.faults.Remove(leader[0], n)
}

func (p *player) loseDisk(n *world.Node) error {
	fault.ReplaceDisk(n)
	return nil
}

// byHand is a step in which somebody replaces the data of a member.
func byHand(do func(*world.Node) bool) func(*player, *world.Node) error {
	return func(_ *player, n *world.Node) error {
		if !do(n) {
			return fmt.Errorf("%s has no such data", letter(n))
		}
		return nil
	}
}

func readCopy(words []string) (step, error) {
	if len(words) != 2 {
		return nil, fmt.Errorf("want: copy-data a b")
	}
	return func(p *player) error {
		chosen, err := p.choose(words)
		if err == nil && !fault.CopyData(chosen[0], chosen[1]) {
			err = fmt.Errorf("%s has no data", words[0])
		}
		return err
	}, checkNames(words)
}

// readPartition cuts instances off from others, in both directions.
func readPartition(words []string) (step, error) {
	from := slices.Index(words, "from")
	some, others := words, []string{"all"}
	if from >= 0 {
		some, others = words[:from], words[from+1:]
	}
	if err := checkNames(append(slices.Clone(some), others...)); err != nil {
		return nil, err
	}
	return func(p *player) error {
		a, err := p.choose(some)
		if err != nil {
			return err
		}
		b, err := p.choose(others)
		for _, x := range a {
			for _, y := range b {
				if !slices.Contains(a, y) {
					p.world.Etcd.Cut(x.Address, y.Address, etcdfake.AllPorts)
					p.world.Etcd.Cut(y.Address, x.Address, etcdfake.AllPorts)
				}
			}
		}
		return err
	}, nil
}

func readIsolate(words []string) (step, error) {
	return func(p *player) error {
		inside, err := p.choose(words)
		p.faults.Isolate(inside)
		return err
	}, checkNames(words)
}

func (p *player) heal() error {
	p.world.Network.Restore()
	return nil
}

func readOutage(words []string) (step, error) {
	switch begins := len(words) == 2 && words[0] == "begin"; {
	case slices.Equal(words, []string{"begin"}):
		return func(p *player) error { p.world.Outage = true; return nil }, nil
	case slices.Equal(words, []string{"end"}):
		return func(p *player) error {
			p.world.Outage, p.world.Unsigned = false, false
			p.world.Cloud.Calm()
			return nil
		}, nil
	case begins && slices.Contains(fault.Services, words[1]):
		return func(p *player) error { fault.ServiceDown(p.world, words[1], time.Duration(never)); return nil }, nil
	case begins && slices.Contains(world.Regions[:], words[1]):
		return func(p *player) error {
			p.world.Cloud.Refuse(awsfake.Unavailable, awsfake.Who{Region: words[1]}, time.Duration(never))
			return nil
		}, nil
	}
	return nil, fmt.Errorf("want: outage begin, outage begin route53, outage begin eu-west-1, outage end")
}

// refused makes AWS deny an instance one action, or respond to none of its calls.
func refused(action string) func(*player, *world.Node) error {
	return func(p *player, n *world.Node) error {
		refusal := awsfake.AccessDenied
		if action == "" {
			refusal = awsfake.Silence
		}
		p.world.Cloud.Refuse(refusal, awsfake.Who{Caller: n.ID, Action: action}, time.Duration(never))
		return nil
	}
}

func (p *player) deleteData() error {
	if c := p.world.Served(); c == nil || !c.DeleteData() {
		return fmt.Errorf("the cluster refuses the delete")
	}
	return nil
}

func (p *player) want(version states.Version) (err error) {
	p.world.Plan.Newer, err = newerFor(&p.world.Plan, version.MinorOf().String())
	return err
}

func harms(how string) func(*player) error {
	return func(p *player) error {
		p.world.Harm = how
		return nil
	}
}

func (p *player) reconfigure(n *world.Node) error {
	if n.Daemon.Effects == nil {
		return fmt.Errorf("%s has no daemon", letter(n))
	}
	n.Daemon.Wants = p.world.Wanted()
	n.Daemon.Effects.Want(n.Daemon.Wants, states.Version{})
	return nil
}

// readDowngrade is `etcdctl downgrade enable` or `cancel`. etcd can refuse it: it refuses to cancel a downgrade that has ended.
func readDowngrade(words []string) (step, error) {
	if len(words) != 1 {
		return nil, fmt.Errorf("want: downgrade 3.6, downgrade cancel")
	}
	var target states.Version
	var err error
	if words[0] != "cancel" {
		target, err = states.ParseVersion(words[0])
	}
	return func(p *player) error {
		if c := p.world.Served(); c != nil {
			c.Downgrade(target.MinorOf())
		}
		return nil
	}, err
}

// readCrash lets a daemon die before its next command of that name, or after it and without its answer. The instance may not be launched yet.
func readCrash(words []string) (step, error) {
	if len(words) < 3 {
		return nil, fmt.Errorf("want: crash-daemon d before add member")
	}
	kind, known := map[string]plan.Kind{"before": fault.DaemonCrash, "after": fault.CrashAfter}[words[1]]
	if !known {
		return nil, fmt.Errorf("%q is neither before nor after", words[1])
	}
	return armed(words[0], words[2:], plan.Fault{Kind: kind})
}

// readPause pauses a daemon now, or before its next command of that name.
func readPause(words []string) (step, error) {
	if len(words) < 2 || len(words) > 2 && words[2] != "before" {
		return nil, fmt.Errorf("want: pause-daemon d 2m, or: pause-daemon d 2m before add member")
	}
	d, err := time.ParseDuration(words[1])
	if err != nil {
		return nil, err
	}
	if len(words) > 2 {
		return armed(words[0], words[3:], plan.Fault{Kind: fault.PauseAtCall, For: plan.Span(d)})
	}
	return toEach(func(_ *player, n *world.Node) error { n.Daemon.Pause(d, func() {}); return nil })(words[:1])
}

// aliases are short names of commands.
var aliases = map[string]string{
	"take upgrade lock": "take " + effects.UpgradeLockKey, "release upgrade lock": "release " + effects.UpgradeLockKey,
	"change zone": "ChangeResourceRecordSets",
}

// armed is a step that lets a fault strike the next command of that name.
func armed(name string, site []string, e plan.Fault) (step, error) {
	e.Site = strings.Join(site, " ")
	if long := aliases[e.Site]; long != "" {
		e.Site = long
	}
	if !fault.IsCommand(e.Site) {
		return nil, fmt.Errorf("no daemon does %q", e.Site)
	}
	return func(p *player) error {
		if roles[name] == nil {
			e.Node = numberOf(name)
		} else if chosen, err := p.choose([]string{name}); err != nil {
			return err
		} else {
			e.Node = chosen[0].Number
		}
		p.faults.Arm(e)
		return nil
	}, checkNames([]string{name})
}

func (p *player) install(patch states.Version) error {
	p.world.Install(patch)
	return nil
}
