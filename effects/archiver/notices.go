package archiver

import (
	"context"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/states"
)

const (
	noticesAfter = 2 * time.Minute  // S3 charges for each listing
	dismissAfter = 10 * time.Second // while there are notices, whose reports an operator wants to see end
)

// NoteEarlier makes the next read store the notices first.
func (r *Reviewer) NoteEarlier(c states.NoteEarlierData) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.facts.Noted, r.earlier, r.readAt = c.Cluster, c, time.Time{}
}

// CheckLosses starts a read that stores the notices of possible losses first.
func (r *Reviewer) CheckLosses(c states.CheckLosses) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.facts.LossCheck.Covers(&c) {
		return
	}
	now := r.ports.Clock.Now()
	r.check, r.readAt = c, time.Time{}
	r.facts.LossCheck = states.LossCheck{Cluster: c.Cluster, Replaced: c.Replaced, Started: now}
	r.pollNotices(now, false)
}

// pollNotices starts a read that is due. The caller holds the lock.
func (r *Reviewer) pollNotices(now time.Time, leads bool) {
	check := r.facts.LossCheck
	if isChecking := check.Cluster != 0 && !check.Done; !leads && !isChecking {
		r.readAt = time.Time{} // a new leader reads immediately
		return
	}
	if !r.ports.Archived || r.reading || now.Before(r.readAt) {
		return
	}
	r.reading = true
	read := noticeRead{Ports: r.ports, earlier: r.earlier, known: r.facts.Losses, started: check.Started}
	if !check.Done {
		read.check = r.check
	}
	r.ports.Beside(func(ctx context.Context) {
		read.run(ctx)
		r.deliver(&read)
	})
}

func (r *Reviewer) deliver(read *noticeRead) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if read.earlierErr == nil && r.earlier == read.earlier {
		r.earlier = states.NoteEarlierData{}
	}
	if read.err == nil { // the writer reports an archive that cannot be reached
		r.facts.Archived, r.facts.Losses = read.names, read.losses
	}
	check := &r.facts.LossCheck
	if read.check.Cluster != 0 && read.check.Cluster == check.Cluster && slices.Equal(read.check.Replaced, check.Replaced) {
		check.Done, check.Error = read.err == nil, ""
		if read.err != nil {
			check.Error = read.err.Error()
		}
	}
	pause := noticesAfter
	switch isChecking := check.Cluster != 0 && !check.Done; {
	case isChecking && check.Error == "": // the check was ordered during this read
		pause = 0
	case isChecking, read.err != nil, len(r.facts.Archived)+len(r.facts.Losses) > 0, r.earlier.Cluster != 0:
		pause = dismissAfter
	}
	r.reading, r.readAt = false, r.ports.Clock.Now().Add(pause)
}

// noticeRead stores the notices that are due, and then reads all.
type noticeRead struct {
	*Ports
	earlier states.NoteEarlierData
	check   states.CheckLosses
	started time.Time     // the check's start
	known   []states.Loss // a notice never changes

	names           []string
	losses          []states.Loss
	earlierErr, err error
}

func (n *noticeRead) run(ctx context.Context) {
	if c := &n.check; c.Cluster != 0 {
		next := archive.Successor{Cluster: c.Cluster, Revision: c.Revision, Survivor: c.Survivor, Started: n.started}
		if n.err = archive.NoteLosses(ctx, n.Store, c.Replaced, next); n.err != nil {
			n.earlierErr = n.err
			return
		}
	}
	if n.earlier.Cluster != 0 {
		n.earlierErr = archive.NoteEarlier(ctx, n.Store, n.earlier.Cluster, n.earlier.Folders)
	}
	n.err = n.list(ctx)
}

func (n *noticeRead) list(ctx context.Context) error {
	names, err := archive.Notices(ctx, n.Store)
	if err != nil {
		return err
	}
	for _, name := range names {
		switch i := slices.IndexFunc(n.known, func(l states.Loss) bool { return l.Name == name }); {
		case !archive.IsLoss(name):
			n.names = append(n.names, name)
		case i >= 0:
			n.losses = append(n.losses, n.known[i])
		default:
			loss, err := archive.ReadLoss(ctx, n.Store, name)
			if err != nil {
				return err
			}
			n.losses = append(n.losses, states.Loss{Name: name, From: loss.From, Until: loss.Until})
		}
	}
	return nil
}
