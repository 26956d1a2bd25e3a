package effects

import (
	"context"
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// lane runs the commands for one outside system in order.
type lane struct {
	busy     bool
	batch    []states.Command // under way while it is busy, or else the last one
	done     time.Time        // when its last batch ended
	failures int              // in a row
}

// lanePause is how long a lane pauses after a failure; each further failure doubles it, up to lanePauseMax. etcd refuses membership changes for
// 5 s after any connection was made, so it is asked again soon; AWS limits the rate of requests.
var (
	lanePause    = [states.Lanes]time.Duration{states.LaneCluster: 100 * time.Millisecond, states.LaneAWS: 500 * time.Millisecond, states.LaneGroup: 500 * time.Millisecond, states.LaneIngress: 500 * time.Millisecond, states.LaneAccess: 500 * time.Millisecond}
	lanePauseMax = [states.Lanes]time.Duration{states.LaneCluster: 400 * time.Millisecond, states.LaneAWS: maxPause, states.LaneGroup: maxPause, states.LaneIngress: maxPause, states.LaneAccess: 4 * time.Second}
)

// open reports whether a lane accepts commands: none is under way, and the source that its last ones changed has been read since. So a decision
// that was made from older facts is not executed after them.
func (e *Effects) open(l states.Lane) bool {
	lane := &e.lanes[l]
	if lane.busy || e.Now().Sub(lane.done) < pauseAfter(lane.failures, lanePause[l], lanePauseMax[l]) {
		return false
	}
	for _, s := range e.changedBy(l) {
		switch {
		case lane.done.IsZero():
		case !s.answered.After(lane.done) && (s.busy || s.dirty):
			return false
		case lane.failures == 0 && e.Now().Sub(lane.done) < pauseAfter(s.failures, s.pause, maxPause): // while the effect cannot be read, the command would be repeated at once
			return false
		}
	}
	return true
}

// repeatPause is how long a lane of AWS waits before it repeats commands that have succeeded.
const repeatPause = 2 * time.Second

// repeats reports whether a batch has succeeded a moment ago. AWS can show the old state for minutes,
// and an instance stays in Pending:Wait while the hook of another tool holds it. Each success is
// followed by a read at once, so the daemon would use up the request limit of the account.
func (e *Effects) repeats(l states.Lane, batch []states.Command) bool {
	lane := &e.lanes[l]
	return l != states.LaneCluster && lane.failures == 0 && e.Now().Sub(lane.done) < repeatPause && reflect.DeepEqual(batch, lane.batch)
}

// commandTimeout bounds the commands that a lane takes in one turn. It is longer than etcd's own limit for a membership change (5 s, and 2
// election timeouts), after which etcd knows no more about the outcome than the caller does.
var commandTimeout = [states.Lanes]time.Duration{states.LaneCluster: 8 * time.Second, states.LaneAWS: 15 * time.Second, states.LaneGroup: 10 * time.Second, states.LaneIngress: 10 * time.Second, states.LaneAccess: 30 * time.Second}

// Execute starts the commands of one decision. Those of the process lane are done before it returns: they are local and short, and must not
// wait for anything.
func (e *Effects) Execute(commands []states.Command) {
	for lane := range states.Lanes {
		e.executeLane(lane, commands)
	}
}

func (e *Effects) executeLane(l states.Lane, commands []states.Command) {
	var batch []states.Command
	for _, c := range commands {
		if c.Lane() == l {
			batch = append(batch, c)
		}
	}
	switch {
	case len(batch) == 0:
	case l == states.LaneProcess:
		for _, c := range batch {
			e.note(states.CommandFailing, kind(c), e.executeLocal(c), false)
			e.facts.Disk.State = states.DiskUnknown // look again
		}
	case e.open(l) && !e.repeats(l, batch):
		e.start(l, batch)
	}
}

// kind returns the name of a command without its details: "add member".
func kind(c states.Command) string {
	switch c.(type) {
	case states.PublishDNS:
		return states.PublishDNSFailure
	case states.CreateClaim:
		return states.CreateClaimFailure
	case states.UpdateClaim:
		return states.UpdateClaimFailure
	}
	name := fmt.Sprintf("%T", c)[len("states."):]
	return strings.ToLower(innerCapital.ReplaceAllString(name, "$1 $2"))
}

var innerCapital = regexp.MustCompile(`([a-z])([A-Z])`)

// start runs the commands of a lane in order, and stops at the first that fails.
func (e *Effects) start(l states.Lane, batch []states.Command) {
	tasks := make([]task, len(batch))
	for i, c := range batch {
		tasks[i] = e.prepare(c)
	}
	e.lanes[l].busy, e.lanes[l].batch = true, batch
	e.Spawn(commandTimeout[l], func(ctx context.Context) func() {
		var delivers []func()
		failed := false
		for i, run := range tasks {
			deliver, err := run(ctx)
			failed = err != nil
			delivers = append(delivers, func() {
				if deliver != nil {
					deliver()
				}
				e.note(states.CommandFailing, kind(batch[i]), err, (l == states.LaneCluster || l == states.LaneAccess) && fromEtcd(err))
			})
			if err != nil {
				break
			}
		}
		return func() {
			e.lanes[l].ended(e.Now(), failed)
			for _, s := range e.changedBy(l) {
				outage := failed && s.failures > 0 && l != states.LaneCluster // AWS counts failed requests against its limits too
				s.dirty = s.dirty || !outage
			}
			for _, deliver := range delivers {
				deliver()
			}
		}
	})
}

func (l *lane) ended(now time.Time, failed bool) {
	l.busy, l.done = false, now
	if failed {
		l.failures++
	} else {
		l.failures = 0
	}
}

// Busy returns the commands that are under way. It belongs to the deciding goroutine, as everything here does.
func (e *Effects) Busy() []states.Command {
	var list []states.Command
	for i := range e.lanes {
		if e.lanes[i].busy {
			list = append(list, e.lanes[i].batch...)
		}
	}
	return list
}

// changedBy returns the sources that the commands of a lane change.
func (e *Effects) changedBy(l states.Lane) []*source {
	switch l {
	case states.LaneCluster:
		return []*source{&e.cluster}
	case states.LaneAWS:
		return []*source{&e.zone}
	case states.LaneGroup:
		return []*source{&e.group}
	case states.LaneIngress:
		return []*source{&e.ingress}
	case states.LaneAccess:
		return []*source{&e.users}
	default:
		return nil
	}
}
