package roll

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// How long an anomaly may last before the roll stops. An election takes 1 to 2 s, and a member is down for about as long when it changes
// its server. Short failures of AWS and DNS have no consequences.
const (
	quorumTimeout = 15 * time.Second
	memberTimeout = 2 * time.Minute
	lookTimeout   = 2 * time.Minute
)

// watch detects anomalies: changes that neither the roll nor an upgrade causes.
type watch struct {
	cluster uint64               // ID
	desired int                  // capacity of the group
	known   map[string]bool      // instances that have been in service
	ended   map[string]bool      // instances that the roll has terminated
	since   map[string]time.Time // start of each anomaly that may pass
	now     func() time.Time
}

func newWatch(l *clusterview.View) watch {
	w := watch{desired: l.Desired, known: map[string]bool{}, ended: map[string]bool{}, since: map[string]time.Time{}, now: time.Now}
	if ids := l.ClusterIDs(); len(ids) == 1 {
		w.cluster = ids[0]
	}
	return w
}

// expect records that the roll has terminated an instance.
func (w *watch) expect(instance string) { w.ended[instance] = true }

// anomaly returns why the roll must stop.
func (w *watch) anomaly(l *clusterview.View, current string) error {
	if l.Halt.Owner != "" {
		return halted(l)
	}
	for _, id := range l.ClusterIDs() {
		if w.cluster != 0 && id != w.cluster {
			return fmt.Errorf("found a second cluster: %x in addition to %x", id, w.cluster)
		}
	}
	if w.lasts("look", len(l.Errors) > 0, lookTimeout) {
		return fmt.Errorf("could not observe the cluster for %s: %w", lookTimeout, l.Errors[0])
	}
	if len(l.Errors) > 0 {
		return nil // an incomplete look proves nothing
	}
	if l.Desired != w.desired {
		return fmt.Errorf("the desired capacity of the group changed from %d to %d", w.desired, l.Desired)
	}
	if gone := w.vanished(l); gone != "" {
		return fmt.Errorf("%s left the group, but the roll did not terminate it", gone)
	}
	return w.unhealthy(l, current)
}

// vanished returns an instance that is no longer in service although the roll has not terminated it.
func (w *watch) vanished(l *clusterview.View) string {
	var service []string
	for _, i := range l.InService() {
		service = append(service, i.ID)
		w.known[i.ID] = true
	}
	var gone []string
	for id := range w.known {
		if !w.ended[id] && !slices.Contains(service, id) {
			gone = append(gone, id)
		}
	}
	slices.Sort(gone)
	if len(gone) == 0 {
		return ""
	}
	return gone[0]
}

// unhealthy returns an error if the cluster has no quorum, or if a voter is down that is neither upgraded nor replaced.
func (w *watch) unhealthy(l *clusterview.View, current string) error {
	voters := votersOf(l)
	serve, down := 0, ""
	for _, i := range l.InService() {
		switch {
		case i.Etcd.Serves:
			serve++
		case voters[i.ID] && i.ID != l.Lock.Owner && i.ID != current:
			down = i.ID
		}
	}
	if w.lasts("quorum", serve < states.Quorum(len(voters)), quorumTimeout) {
		return fmt.Errorf("no quorum: only %d of %d members have served for %s", serve, len(voters), quorumTimeout)
	}
	if w.lasts("member", down != "", memberTimeout) {
		return fmt.Errorf("%s has not served for %s, and is not being upgraded", down, memberTimeout)
	}
	return nil
}

// lasts reports whether an anomaly was present at every look for longer than the timeout.
func (w *watch) lasts(what string, is bool, timeout time.Duration) bool {
	if !is {
		delete(w.since, what)
		return false
	}
	if w.since[what].IsZero() {
		w.since[what] = w.now()
	}
	return w.now().Sub(w.since[what]) > timeout
}
