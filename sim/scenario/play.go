package scenario

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/check"
	"github.com/etcd-appliance/etcd-appliance/sim/fault"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// player carries out the steps of a scenario in a world.
type player struct {
	world   *world.World
	faults  *fault.Injector
	checks  *check.Checker
	members []uint64 // IDs when the cluster was first whole, or last stabilized
	term    uint64   // of raft, when the cluster was first whole
	took    time.Duration
	excused string
	export  awsfake.RecordSet // the claim, as it was exported
	typed   func() error      // the last command of an operator
	err     error             // of the first step that was impossible
}

// step is one line of a scenario. It returns an error if the world is not as the scenario expects. Without other faults that is a mistake
// in the scenario; with other faults they are the cause, and the scenario continues.
type step func(*player) error

// Play runs the script of the world's plan. It returns how long the last stabilize took, or why the run was excused from it.
func Play(w *world.World) (took time.Duration, excused string) {
	p := newPlayer(w)
	for _, line := range w.Plan.Script {
		if !p.do(line) {
			break
		}
	}
	return p.took, p.excused
}

func newPlayer(w *world.World) *player {
	p := &player{world: w, faults: w.Faults.(*fault.Injector), checks: w.Checks.(*check.Checker)}
	p.faults.ScheduleListed()
	w.Pausable = w.Pausable || strings.Contains(strings.Join(w.Plan.Script, "\n"), "pause-daemon")
	w.Reasons = map[string]bool{}
	return p
}

// do carries out one step, and reports whether the scenario continues.
func (p *player) do(line string) bool {
	do, err := parseStep(strings.Fields(line))
	if err != nil {
		panic(err) // parse and sim.ReadPlan have checked it
	}
	p.world.Trace.Say("", "%s", line)
	if err := do(p); err != nil && p.err == nil {
		p.err = err
	}
	p.world.Run(p.world.Now) // what happens at once
	return p.world.Result.Violation == nil && p.excused == ""
}

// verbs are the first words of the steps. Each reads the words after it. init fills it, since it refers to itself.
var verbs map[string]func(words []string) (step, error)

func init() {
	verbs = map[string]func([]string) (step, error){
		// Time.
		"tick":      with(time.ParseDuration, (*player).tick), // tick 30s
		"wait":      readWait,                                 // wait whole | wait d is Joining within 5m | wait not quorum
		"expect":    readExpect,                               // expect members 3: it is so now
		"stabilize": alone((*player).stabilize),               // all faults end, and the cluster must become whole and stay so

		// Instances.
		"terminate":    toEach((*player).terminate),                        // terminate leader: by the group, through its hook, and another is launched
		"end":          toEach((*player).end),                              // end a b: by an operator, without the hook
		"shut-down":    toEach((*player).shutDown),                         // shut-down a b: the same, but the guests stop their services first
		"reboot":       toEach((*player).reboot),                           // reboot all
		"hang":         toEach(switched(fault.HangInstance, true)),         // hang a: it responds to nothing, and its status check fails
		"hang-quietly": toEach(switched(fault.HangInstance, false)),        // hang-quietly a: the same, but its status check passes
		"cut-power":    toEach((*player).cutPower),                         // cut-power a: its host dies, so a reboot does not help
		"stop":         toEach((*player).stop),                             // stop a b: a plain stop, after which the group terminates them
		"suspend":      alone((*player).suspend),                           // suspend: the group checks no health until start
		"start":        alone((*player).start),                             // start: all that are stopped
		"standby":      toEach((*player).standby),                          // standby a: without a replacement, and nobody remembers it
		"detach":       toEach((*player).detach),                           // detach a: with a replacement, and nobody remembers it
		"zone":         readZone,                                           // zone a fails: all its instances end at once
		"refresh":      with(time.ParseDuration, (*player).refresh),        // refresh 60s: an instance refresh with this warm-up replaces all instances
		"resize":       with(strconv.Atoi, (*player).resize),               // resize 5
		"next":         with(strconv.Atoi, (*player).nextGroup),            // next 3: a second group of that size, with the same cluster name
		"launches":     with(time.ParseDuration, (*player).launchSlowly),   // launches 3m: new instances are pending for so long
		"shutdowns":    with(time.ParseDuration, (*player).shutDownSlowly), // shutdowns 90s: terminated guests keep running for so long
		"impair":       toEach((*player).impair),                           // impair a: its status check fails, and nothing else

		// The whole cluster.
		"restore":    toEach((*player).restore),            // restore a: an operator runs restore --cluster there, and answers yes; the step ends when the claim is changed
		"undo":       toEach((*player).undo),               // undo a: the same with --kept, for the cluster that was replaced last
		"restore-at": readRestoreAt,                        // restore-at a 1m: the same with --at, for so long ago
		"revert":     readRevert,                           // revert a 1m: he reverts the keys that clients keep writing to so long ago; the step ends with the command
		"again":      alone((*player).again),               // again: the last of these commands is killed, and typed once more
		"damage":     with(strconv.Atoi, (*player).damage), // damage 2: the third newest object of the archive is emptied
		"recover":    toEach((*player).recover),            // recover a: an operator runs recover
		"abandon":    toEach((*player).abandon),            // abandon a: the same with --abandon-unreachable
		"refused":    readRefused,                          // refused abandon a: the command must refuse

		"fail-over": alone((*player).failOver), // fail-over: all instances, the claim and DNS are lost, and the next instances have --restore-from

		"migrate":  readMigrate,  // migrate commit | migrate finish | migrate leave: the commands of these names
		"external": readExternal, // external hang | external resume: all machines of the existing cluster | external one hangs

		"claim": readClaim, // claim export | claim import: the exported one is put back | claim delete | claim purge: the A record too

		// Daemons.
		"stop-daemon":  toEach((*player).stopDaemon),                                  // stop-daemon a: SIGTERM, and systemd starts it again
		"kill-daemon":  toEach((*player).killDaemon),                                  // kill-daemon all: SIGKILL, and systemd starts it again; etcd continues
		"crash-daemon": readCrash,                                                     // crash-daemon d before add member | crash-daemon d after add member
		"pause-daemon": readPause,                                                     // pause-daemon d 2m | pause-daemon d 2m before add member
		"wants":        with(states.ParseVersion, (*player).want),                     // wants 3.7: the configuration of daemons that start from now on
		"misconfigure": alone(harms("--quota-backend-bytes=8 would stop all writes")), // misconfigure: daemons that start from now on have a harmful setting
		"correct":      alone(harms("")),                                              // correct: they no longer have it
		"reconfigure":  toEach((*player).reconfigure),                                 // reconfigure all: running daemons get that configuration too

		"keys":    readKeys,    // keys NAME...: the tag of the group with which an operator changes the authority key of an encrypted cluster
		"encrypt": readEncrypt, // encrypt peers | encrypt all: the tags of the group with which an operator encrypts the cluster

		// etcd.
		"crash-etcd":  toEach((*player).crashEtcd),                     // crash-etcd leader
		"expel":       toEach((*player).expel),                         // expel b c: etcd exits because a peer wrongly answered that its member was removed
		"remove":      toEach((*player).remove),                        // remove b: etcdctl member remove, on the leader
		"exhaust":     toEach(switched(fault.Exhaust, true)),           // exhaust b: its server is out of file descriptors
		"relieve":     toEach(switched(fault.Exhaust, false)),          // relieve b: it accepts connections again
		"unfit":       toEach(switched(fault.BreakNewest, true)),       // unfit b: servers of the newest minor exit at once there
		"unfit-late":  toEach(switched(fault.BreakNewestLater, true)),  // unfit-late b: they exit after 70 s
		"fit":         toEach(switched(fault.BreakNewest, false)),      // fit b: they run again
		"install":     with(states.ParseVersion, (*player).install),    // install 3.6.10: this patch of 3.6 instead of the one before, on every instance
		"downgrade":   readDowngrade,                                   // downgrade 3.6 | downgrade cancel: etcdctl downgrade
		"large-data":  with(time.ParseDuration, (*player).enlargeData), // large-data 20m: a new member takes so long to receive the data
		"force-apart": toEach(byHand(fault.ForceApart)),                // force-apart b: the same on other ports, while its daemon is stopped
		"alter-data":  toEach((*player).alterData),                     // alter-data leader: its database gets other data than the others have
		"crowd":       alone((*player).crowd),                          // crowd: old revisions take three quarters of the quota
		"alarm":       readAlarm,                                       // alarm NOSPACE | alarm history (NOSPACE because of old revisions) | alarm off
		"delete-data": alone((*player).deleteData),                     // delete-data: one request deletes the keys that have filled the database
		"auth":        readAuth,                                        // auth on | auth off: etcdctl auth enable, disable
		"access":      readAccess,                                      // access dismiss shop: an order of package world for an application
		"compact":     alone((*player).compact),                        // compact: etcdctl compact, up to the newest revision

		// Disks, the network, AWS.
		"force":        toEach(byHand(fault.Force)),              // force b: somebody starts its server with --force-new-cluster
		"restore-data": toEach(byHand(fault.RestoreData)),        // restore-data b: somebody restores an old snapshot into its data directory
		"copy-data":    readCopy,                                 // copy-data a b: somebody copies the data directory of a to b
		"put-back":     toEach(byHand(fault.PutBack)),            // put-back b: somebody puts back the data that it had before it joined again
		"lose-disk":    toEach((*player).loseDisk),               // lose-disk b: an empty one replaces it
		"stall-disk":   toEach(switched(fault.StallDisk, true)),  // stall-disk leader: writes hang
		"restore-disk": toEach(switched(fault.StallDisk, false)), // restore-disk leader
		"slow-disk":    toEach(switched(fault.SlowDisk, true)),   // slow-disk leader: writes take 50 ms instead of 1 ms
		"fast-disk":    toEach(switched(fault.SlowDisk, false)),  // fast-disk a
		"cut-from-aws": toEach(refused("")),                      // cut-from-aws a: AWS responds to none of its calls, until outage end
		"deny-puts":    toEach(refused("PutObject")),             // deny-puts all: it can read the archive and not write it, until outage end
		"deny-reboots": toEach(refused("RebootInstances")),       // deny-reboots c: its role lacks that permission, until outage end
		"partition":    readPartition,                            // partition a: from all others | partition a from b c
		"isolate":      readIsolate,                              // isolate a b: from all other instances, also later ones, and from AWS, until stabilize
		"heal":         alone((*player).heal),                    // heal: ends all partitions
		"outage":       readOutage,                               // outage begin | outage begin route53 (or another service) | outage begin eu-west-1 | outage end
	}
}

// CheckStep returns an error if a line is no step.
func CheckStep(line string) error {
	_, err := parseStep(strings.Fields(line))
	return err
}

// parseStep reads a line of a scenario.
func parseStep(words []string) (step, error) {
	if len(words) == 0 || verbs[words[0]] == nil {
		return nil, fmt.Errorf("no such verb")
	}
	return verbs[words[0]](words[1:])
}

// alone is a step without words after its verb.
func alone(do func(*player) error) func([]string) (step, error) {
	return func(words []string) (step, error) {
		if len(words) > 0 {
			return nil, fmt.Errorf("unexpected %q", words)
		}
		return do, nil
	}
}

// with is a step with one word after its verb.
func with[T any](parse func(string) (T, error), do func(*player, T) error) func([]string) (step, error) {
	return func(words []string) (step, error) {
		if len(words) != 1 {
			return nil, fmt.Errorf("want one word instead of %q", words)
		}
		value, err := parse(words[0])
		return func(p *player) error { return do(p, value) }, err
	}
}

// toEach is a step that happens to each instance that is named. It chooses all of them before it happens to the first.
func toEach(do func(*player, *world.Node) error) func([]string) (step, error) {
	return func(words []string) (step, error) {
		if err := checkNames(words); err != nil {
			return nil, err
		}
		return func(p *player) error {
			chosen, err := p.choose(words)
			for _, n := range chosen {
				if e := do(p, n); err == nil {
					err = e
				}
			}
			return err
		}, nil
	}
}

// switched is a step that switches a fault of an instance on or off.
func switched(set func(n *world.Node, on bool), on bool) func(*player, *world.Node) error {
	return func(_ *player, n *world.Node) error {
		set(n, on)
		return nil
	}
}

// Instances are named by a letter, in order of launch, or by their role at the moment.

func numberOf(letter string) int { return int(letter[0]-'a') + 1 }

func letter(n *world.Node) string { return string(rune('a' + n.Number - 1)) }

var roles = map[string]func(*player) []*world.Node{
	"all":      func(p *player) []*world.Node { return p.world.Running() },
	"leader":   func(p *player) []*world.Node { return first(p.voters(true)) },
	"follower": func(p *player) []*world.Node { return first(p.voters(false)) },
	"newest":   func(p *player) []*world.Node { all := p.world.Running(); return all[max(0, len(all)-1):] },
	"joiner":   func(p *player) []*world.Node { return p.running(p.joinLock()) },
	"upgrader": func(p *player) []*world.Node { return p.running(p.upgradeLock()) },
}

func checkNames(words []string) error {
	for _, w := range words {
		if roles[w] == nil && (len(w) != 1 || w < "a" || w > "z") {
			return fmt.Errorf("%q is not an instance", w)
		}
	}
	if len(words) == 0 {
		return fmt.Errorf("names no instance")
	}
	return nil
}

// choose finds the running instances with these names.
func (p *player) choose(words []string) (chosen []*world.Node, err error) {
	for _, w := range words {
		var found []*world.Node
		if role := roles[w]; role != nil {
			found = role(p)
		} else if n := p.world.RunningNode(numberOf(w)); n != nil {
			found = []*world.Node{n}
		}
		if len(found) == 0 {
			err = fmt.Errorf("there is no %s", w)
		}
		chosen = append(chosen, found...)
	}
	return chosen, err
}

func first(list []*world.Node) []*world.Node { return list[:min(1, len(list))] }

// voters returns the leader, or the other voters.
func (p *player) voters(lead bool) []*world.Node {
	c := p.world.Served()
	return slices.DeleteFunc(p.world.Running(), func(n *world.Node) bool {
		id, member := n.Etcd.MemberID()
		return c == nil || id != c.ID() || !c.IsVoter(member) || (member == c.Leader()) != lead
	})
}

// running finds an instance by its ID, if it runs.
func (p *player) running(id string) []*world.Node {
	if n := p.world.Node(id); n != nil && n.On {
		return []*world.Node{n}
	}
	return nil
}
