package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Current is a mark in the archive. The mark proves that the cluster had a quorum at Time, and that
// the archive has every revision up to Time. An idle cluster leaves no other evidence of either
// fact. The type [Mark] is unrelated.
type Current struct {
	Cluster uint64
	Time    time.Time
}

// currentDir is below [hourlyDir], so that the bucket's rule for that deletes the marks after a
// week. No cluster has the ID 0, but with one in the name, every release's [IsObject] accepts them.
const currentDir = hourlyDir + "0-current/"

// currentAfter returns a name that sorts just before the marks of a second.
func currentAfter(at time.Time) string { return currentDir + at.UTC().Format(timeInName) }

func (c Current) name() string { return currentAfter(c.Time) + "-" + ClusterID(c.Cluster) }

func parseCurrent(name string) (c Current, ok bool) {
	at, id, _ := strings.Cut(strings.TrimPrefix(name, currentDir), "-")
	c.Time, _ = time.Parse(timeInName, at)
	c.Cluster, _ = strconv.ParseUint(id, 16, 64)
	return c, c.Cluster != 0 && c.name() == name
}

// rebootInfix is in the name of an empty object among the marks, between a time and an instance.
// The daemons list the marks during an outage anyway.
const rebootInfix = "-rebooted-"

// RecordReboot stores that a daemon has had an instance rebooted.
func RecordReboot(ctx context.Context, store Store, instance string, at time.Time) error {
	return createIfAbsent(ctx, store, currentAfter(at)+rebootInfix+instance, strings.NewReader(""))
}

// Newest holds the newest [Current] mark, and the reboots since this mark.
type Newest struct {
	Current
	Rebooted map[string]time.Time // the time of the last reboot, by instance ID
}

func (n *Newest) noteReboot(name string) {
	text, instance, isReboot := strings.Cut(strings.TrimPrefix(name, currentDir), rebootInfix)
	if at, err := time.Parse(timeInName, text); isReboot && err == nil && at.After(n.Rebooted[instance]) {
		n.Rebooted[instance] = at
	}
}

// NewestMark returns the newest mark of any cluster. The mark is zero if the last 24 hours have none.
func NewestMark(ctx context.Context, store Store, now time.Time) (Newest, error) {
	return newestMarkOf(ctx, store, now, "")
}

// newestMarkOf is [NewestMark] for the clusters whose ID has a prefix.
func newestMarkOf(ctx context.Context, store Store, now time.Time, prefix string) (Newest, error) {
	newest := Newest{Rebooted: map[string]time.Time{}}
	before := currentAfter(now.Add(time.Hour)) // later ones are by a writer with a wrong clock
	// S3 lists only forwards, and a page has 1,000 names: less than 17 hours of marks.
	for _, age := range []time.Duration{8 * time.Hour, 24 * time.Hour} {
		after := currentAfter(now.Add(-age))
		objects, err := store.List(ctx, currentDir, after, before)
		if err != nil {
			return Newest{}, fmt.Errorf("list the archive's heartbeats: %w", err)
		}
		for _, o := range slices.Backward(objects) {
			if c, ok := parseCurrent(o.Name); ok && strings.HasPrefix(ClusterID(c.Cluster), prefix) {
				newest.Current = c
				return newest, nil
			}
			newest.noteReboot(o.Name)
		}
		before = after
	}
	return newest, nil
}

// marks adds a mark every [Config.MarkEvery] until the context ends. It is a loop of its own,
// because a mark must not delay events, and a snapshot can take many minutes.
func (w *Writer) marks(ctx context.Context) {
	var pause backoff
	for ctx.Err() == nil {
		r, ok := w.awaitCurrent(ctx)
		if !ok {
			w.Clock.Sleep(ctx, time.Second)
			continue
		}
		mark := Current{r.Cluster, r.requested}
		err := w.Store.Create(ctx, mark.name(), strings.NewReader(""))
		if err == nil || errors.Is(err, ErrExists) {
			pause.reset()
			w.Clock.Sleep(ctx, min(w.MarkEvery, r.requested.Add(w.MarkEvery).Sub(w.Clock.Now())))
			continue
		}
		if pause.pause == 0 && ctx.Err() == nil { // not in the facts: the archive lacks no data
			w.Log.Warn().Err(err).Msg("archive: request for a heartbeat failed, retrying")
		}
		w.Clock.Sleep(ctx, pause.next(w.MarkEvery/2))
	}
}

// awaitCurrent reads the revision of the cluster through quorum, and waits until that revision can
// be restored. [Facts.Complete] proves less: it also advances when a writer that has lost its
// cluster stores the events that it still holds.
func (w *Writer) awaitCurrent(ctx context.Context) (r reading, ok bool) {
	before := w.restorable()
	if before.revision == 0 {
		return r, false
	}
	r, err := w.readState(ctx) // the other loops report a cluster that does not respond
	if err != nil || r.Final || r.Cluster != before.cluster || r.Revision < before.revision {
		return r, false
	}
	// Events wait for the interval, and for up to a minute after another writer was faster.
	for end := r.responded.Add(time.Minute + 2*w.Interval); ctx.Err() == nil && w.Clock.Now().Before(end); {
		if now := w.restorable(); now.folder == before.folder && now.revision >= r.Revision {
			return r, true
		}
		w.Clock.Sleep(ctx, time.Second)
	}
	return r, false
}

// reach is the newest restorable revision of the history that a writer follows.
type reach struct {
	cluster  uint64
	folder   string
	revision int64
}

// restorable returns the reach of the archive. It is zero while a snapshot is missing, or the
// cluster may have another history than the folder.
func (w *Writer) restorable() reach {
	w.mu.Lock()
	defer w.mu.Unlock()
	if kept := w.newest.kept; !w.phase.permitsSnapshot() || w.lost() || kept.Name == "" || kept.Revision+1 < w.facts.Since {
		return reach{}
	}
	return reach{w.cluster, w.facts.Folder, w.facts.Revision}
}
