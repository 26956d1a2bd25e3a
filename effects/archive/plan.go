package archive

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"
)

// History describes a folder of the archive. The description comes only from the names of the
// objects, and from the headers at the ends of each run.
type History struct {
	Folder    string
	Snapshots []Snapshot
	Runs      []Run   // ordered from the oldest to the newest
	Damage    []error // the errors of unreadable objects at the ends of the runs
}

// Run is a range of revisions that are all in the archive.
type Run struct {
	First, Last int64
	From, To    time.Time // when the first and the last revision were received
}

// ID returns the value of [Target.Cluster] that selects this history, and no later history with the
// same cluster ID.
func (h *History) ID() string { return fullName(h.Folder) }

// Last returns the newest revision, and when the archive received it.
func (h *History) Last() (revision int64, at time.Time) {
	s := h.Snapshots[len(h.Snapshots)-1]
	if n := len(h.Runs); n > 0 && h.Runs[n-1].Last > s.Revision {
		return h.Runs[n-1].Last, h.Runs[n-1].To
	}
	return s.Revision, s.Time
}

// BeginsAfter reports whether the history is known to have no change up to the second of a moment.
func (h *History) BeginsAfter(t time.Time) bool {
	end := endOf(t.Unix())
	return len(h.Damage) == 0 && h.begin().After(end) && (len(h.Runs) == 0 || h.Runs[0].From.After(end))
}

// begin returns the moment of the oldest snapshot, and end that of the newest.
func (h *History) begin() time.Time { return h.Snapshots[0].Time }
func (h *History) end() time.Time   { return h.Snapshots[len(h.Snapshots)-1].Time }

// Histories lists what a store contains, in the order in which the histories begin.
func Histories(ctx context.Context, store Store) ([]*History, error) {
	list, err := withSnapshots(ctx, store, "")
	if err != nil {
		return nil, err
	}
	return requestEach(store, list, func(h *History) (*History, error) { return h, h.readRuns(ctx, store) })
}

// withSnapshots lists the histories of the folders with a prefix, without their runs.
func withSnapshots(ctx context.Context, store Store, prefix string) ([]*History, error) {
	list, _, err := survey(ctx, store, prefix)
	return list, err
}

// survey is [withSnapshots], and also returns the folders from which nothing can be restored,
// because they have no snapshot.
func survey(ctx context.Context, store Store, prefix string) (list []*History, bare []string, err error) {
	folders, err := store.Folders(ctx)
	if err != nil {
		return nil, nil, err
	}
	folders = slices.DeleteFunc(folders, func(folder string) bool { return !strings.HasPrefix(folder, prefix) })
	snapshots, err := requestEach(store, folders, func(folder string) ([]Snapshot, error) { return snapshotsOf(ctx, store, folder) })
	if err != nil {
		return nil, nil, err
	}
	for i, folder := range folders {
		if len(snapshots[i]) == 0 {
			bare = append(bare, folder)
		} else {
			list = append(list, &History{Folder: folder, Snapshots: snapshots[i]})
		}
	}
	sortHistories(list)
	return list, bare, nil
}

// sortHistories orders histories by their beginning. The folders of one cluster are ordered by their
// numbers, because the clock of a writer can be wrong.
func sortHistories(list []*History) {
	slices.SortFunc(list, func(a, b *History) int { return strings.Compare(a.Folder, b.Folder) })
	begins := map[*History]time.Time{}
	for i, h := range list {
		begins[h] = h.begin()
		if i > 0 && clusterOf(list[i-1].Folder) == clusterOf(h.Folder) && begins[list[i-1]].After(h.begin()) {
			begins[h] = begins[list[i-1]]
		}
	}
	slices.SortStableFunc(list, func(a, b *History) int { return begins[a].Compare(begins[b]) })
}

// Clusters returns the IDs of the archived clusters, in the order in which their archives begin.
func Clusters(ctx context.Context, store Store) (list []uint64, err error) {
	list, _, err = AllClusters(ctx, store)
	return list, err
}

// AllClusters is [Clusters], and also returns the clusters that have left changes, but no snapshot.
func AllClusters(ctx context.Context, store Store) (list, bare []uint64, err error) {
	histories, folders, err := survey(ctx, store, "")
	if err != nil {
		return nil, nil, err
	}
	for _, h := range histories {
		id, err := parseCluster(h.Folder)
		if err != nil {
			return nil, nil, err
		}
		list = append(list, id)
	}
	for _, folder := range folders { // readers ignore one that is not named after a cluster
		if id, err := parseCluster(folder); err == nil && !slices.Contains(list, id) && !slices.Contains(bare, id) {
			bare = append(bare, id)
		}
	}
	return list, bare, nil
}

func parseCluster(folder string) (uint64, error) {
	id, err := strconv.ParseUint(clusterOf(folder), 16, 64)
	if err != nil {
		return 0, fmt.Errorf("the folder %s in the archive is not named after a cluster ID: %w", folder, err)
	}
	return id, nil
}

// NewestCluster returns the cluster whose data is restored by default; 0 if there is none. It
// returns [ErrIncomplete] while a later cluster lacks its snapshot.
func NewestCluster(ctx context.Context, store Store) (uint64, error) {
	folder, _, err := choose(ctx, store, Target{})
	if errors.Is(err, ErrEmpty) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	lacks, err := lacksElsewhere(ctx, store, folder, "")
	if err != nil {
		return 0, err
	}
	if i := slices.IndexFunc(lacks, func(l lack) bool { return l.awaited }); i >= 0 {
		return 0, fmt.Errorf("%w: %s", ErrIncomplete, lacks[i].text)
	}
	return strconv.ParseUint(clusterOf(folder), 16, 64)
}

// Target says what to restore. The zero value selects the newest revision.
type Target struct {
	// Folder selects a history by its folder, as [FolderOf] returns the name.
	Folder string
	// Cluster selects a history if Folder is empty. The value is a prefix of a folder's name, or
	// ID-001 for the first folder of a cluster. If both fields are empty, the target is in the
	// cluster that ran at the wanted time.
	Cluster string
	// Revision selects an exact revision. Set either Revision or Time.
	Revision int64
	// Time selects the last revision before this time.
	Time time.Time
	// OrEarlier also looks for Revision in earlier histories of Cluster, if the last history begins
	// after Revision.
	OrEarlier bool
	// Live is the running cluster, or nil. If the archive has not reached Time yet, [NewPlan] waits
	// until the archive has the running cluster's current revision.
	Live Etcd
}

// precedes reports whether a snapshot is too new for the target.
func (t *Target) precedes(s Snapshot) bool {
	return !t.Time.IsZero() && s.Time.After(t.Time) || t.Revision > 0 && s.Revision > t.Revision
}

// wantsNewest reports whether the target is the newest data, and not a point or folder that was
// selected for its own sake.
func (t *Target) wantsNewest() bool { return t.Revision == 0 && t.Time.IsZero() && t.Folder == "" }

// Plan says how to build the database of a revision: from a snapshot, and the events after the
// snapshot.
type Plan struct {
	Store    Store
	Folder   string
	Base     Snapshot
	Events   []Object // the objects with all revisions after Base, up to Revision
	Revision int64
	// Time is when the writer received Revision. If Revision is the revision of Base, Time is the
	// time of the snapshot.
	Time time.Time
	// Newest is the last revision in the folder.
	Newest int64
	// Gap is set if the revisions directly after Revision are missing.
	Gap bool
	// Bypassed describes the damage that [Rebuild] has worked around; empty if there is none.
	Bypassed string

	lastEvent int64  // the last revision that has events
	stoppedBy error  // the damage before which the plan ends
	elsewhere []lack // the missing data that other folders reveal
}

// NewPlan finds the objects for a target. It returns an [InexactError] if the archive does not show what
// the cluster had at the wanted moment.
func NewPlan(ctx context.Context, store Store, target Target) (*Plan, error) {
	p, err := newPlan(ctx, store, target, false)
	if err == nil && target.wantsNewest() {
		p.elsewhere, err = lacksElsewhere(ctx, store, p.Folder, target.Cluster)
	}
	inexact := (*InexactError)(nil)
	var failed error
	if target.Live != nil && errors.As(err, &inexact) && inexact.end {
		target.Folder = inexact.folder
		failed = awaitArchived(ctx, store, target.Live, target.Folder)
		p, err = newPlan(ctx, store, target, failed == nil)
	}
	if errors.As(err, &inexact) {
		inexact.widen(ctx, store)
	}
	if err != nil && failed != nil {
		err = fmt.Errorf("%w; %s", err, failed.Error()) // the remedy is that of the first
	}
	return p, err
}

// newPlan is NewPlan without waiting. Complete says that the archive has everything up to the moment.
func newPlan(ctx context.Context, store Store, target Target, complete bool) (*Plan, error) {
	folder, snapshots, err := choose(ctx, store, target)
	if err != nil {
		return nil, err
	}
	end, err := headOf(ctx, store, folder, snapshots)
	if err != nil {
		return nil, err
	}
	p := &Plan{Store: store, Folder: folder, lastEvent: end.last, Newest: max(end.last, snapshots[len(snapshots)-1].Revision)}
	if target.Revision > p.Newest {
		err := fmt.Errorf("revision %d is not in the archive, which ends at %d", target.Revision, p.Newest)
		return nil, absentError{err}
	}
	next := int64(math.MaxInt64) // of the first snapshot that is too new
	for _, s := range snapshots {
		if target.precedes(s) {
			next = min(next, s.Revision+1)
			continue
		}
		p.Base = s
	}
	if p.Base.Name == "" {
		return nil, absentError{earlierError{snapshots[0], target.Time.IsZero()}}
	}
	if target.Revision > 0 {
		next = target.Revision + 1
	}
	if err := p.findEvents(ctx, snapshots, next, target); err != nil {
		return nil, err
	}
	if target.Time.IsZero() {
		if target.Revision == 0 && p.Revision < p.Newest && !p.Gap {
			return nil, fmt.Errorf("%w: the changes of cluster %s lack revision %d, and continue up to %d", ErrDamaged, folder, p.Revision+1, p.Newest)
		}
		return p, nil
	}
	return p, p.prove(ctx, snapshots, target.Time, complete)
}

// ErrEmpty is returned by [NewPlan] if the archive of the wanted cluster has no snapshot.
var ErrEmpty = errors.New("there is no snapshot")

// ErrEarlier is returned by [NewPlan] if the target is before the first snapshot of the cluster.
var ErrEarlier = errors.New("the archive begins later")

// earlierError wraps [ErrEarlier], and names the first point that can be restored.
type earlierError struct {
	oldest     Snapshot
	byRevision bool // the target is a revision, and not a time
}

func (e earlierError) Error() string {
	return fmt.Sprintf("the oldest backup of this cluster is from %s UTC (revision %d)", utc(e.oldest.Time), e.oldest.Revision)
}

func (earlierError) Unwrap() error { return ErrEarlier }

// remedy names the earliest target. A time selects among all clusters, but a revision does not.
func (e earlierError) remedy() string {
	if e.byRevision {
		return fmt.Sprintf("use --revision %d or later; for a revision before a restore, select the earlier cluster with --cluster-id, which etcd-appliance archive list shows", e.oldest.Revision)
	}
	return "choose a later time; the earliest is --at '" + utc(e.oldest.Time) + "'"
}

// absentError wraps an error which means that the archive lacks the target. See [LacksTarget].
type absentError struct{ error }

func (a absentError) Unwrap() error { return a.error }

// LacksTarget reports whether [NewPlan] has failed because the wanted point is not archived.
func LacksTarget(err error) bool { return errors.As(err, &absentError{}) }

// ErrAmbiguous is returned by [NewPlan] if several clusters were archived at the same time, here
// or in a copy of the archive.
var ErrAmbiguous = errors.New("several clusters were archived at the same time")

// firstFolder distinguishes the first folder of a cluster from all that begin like it.
const firstFolder = "-001"

func fullName(folder string) string {
	if clusterOf(folder) == folder {
		return folder + firstFolder
	}
	return folder
}

// choose returns the history that began last before the target: a restored cluster has a new ID.
func choose(ctx context.Context, store Store, target Target) (folder string, snapshots []Snapshot, err error) {
	if first, is := strings.CutSuffix(target.Cluster, firstFolder); is {
		target.Folder = first
	}
	if target.Folder != "" {
		snapshots, err = snapshotsOf(ctx, store, target.Folder)
		if err == nil && len(snapshots) == 0 {
			err = ErrEmpty
		}
		return target.Folder, snapshots, err
	}
	list, err := withSnapshots(ctx, store, target.Cluster)
	if err != nil {
		return "", nil, err
	}
	if len(list) == 0 {
		return "", nil, ErrEmpty
	}
	n := len(list) - 1
	for n > 0 && (!target.Time.IsZero() || target.OrEarlier) && target.precedes(list[n].Snapshots[0]) {
		n--
	}
	chosen := list[n]
	for _, h := range list[:n] {
		// A cluster that has lost revisions continues in another folder, and no other cluster with
		// its ID is archived.
		if (target.Cluster == "" || clusterOf(h.Folder) != clusterOf(chosen.Folder)) && h.end().After(chosen.begin()) {
			return "", nil, fmt.Errorf("%w: %s and %s", ErrAmbiguous, fullName(h.Folder), fullName(chosen.Folder))
		}
	}
	forks, err := forksOf(ctx, store, chosen, list[:n])
	if len(forks) > 0 && target.Cluster == "" {
		return "", nil, fmt.Errorf("%w: %s", ErrAmbiguous, describeFork(forks[len(forks)-1], chosen))
	}
	return chosen.Folder, chosen.Snapshots, err
}

// findEvents completes the plan with the events before a revision.
func (p *Plan) findEvents(ctx context.Context, snapshots []Snapshot, next int64, target Target) error {
	p.Revision, p.Time = p.Base.Revision, p.Base.Time
	if next == p.Base.Revision+1 {
		return nil
	}
	// The events after the base may begin before it.
	first, _, err := eventsBefore(ctx, p.Store, p.Folder, snapshots, p.Base.Revision+2)
	if err != nil {
		return err
	}
	if first == nil || first.Last <= p.Base.Revision { // they have expired, or there are none yet
		p.Gap = first == nil && snapshots[len(snapshots)-1].Revision > p.Base.Revision
		return p.reaches(target.Revision)
	}
	objects, err := p.Store.List(ctx, eventsDir+p.Folder+"/", eventsName(p.Folder, first.First-1), eventsName(p.Folder, next))
	if err != nil {
		return err
	}
	// The last object that continues the base, and begins early enough. Both are true only up to some object.
	missing := func(h *EventsHeader) bool { return h.Since > p.Base.Revision+1 }
	late := func(h *EventsHeader) bool {
		return !target.Time.IsZero() && !h.Gap && h.Times[0].Time().After(target.Time)
	}
	headers := map[int]*EventsHeader{}
	isBeyond := func(i int) bool {
		h := &EventsHeader{}
		if err == nil {
			_, err = header(ctx, p.Store, objects[i].Name, h)
		}
		if err != nil {
			return true
		}
		headers[i] = h
		return missing(h) || late(h)
	}
	n := len(objects)
	if !target.Time.IsZero() || n > 0 && isBeyond(n-1) { // only a gap ends the plan for a revision earlier
		n = sort.Search(n, isBeyond)
	}
	if err != nil {
		return err
	}
	p.Gap = n < len(objects) && missing(headers[n]) && !late(headers[n])
	if p.Gap && !headers[n].Gap && n > 0 && headers[n].First == headers[n-1].Last+1 {
		return fmt.Errorf("%s: %w: its header names a gap that does not exist", objects[n].Name, ErrDamaged)
	}
	if n > 0 {
		last := headers[n-1]
		p.end(last, next, target.Time)
		p.Gap = p.Gap && p.Revision == min(last.Last, next-1) // else the moment is before the gap
	}
	p.Events = objects[:n]
	return p.reaches(target.Revision)
}

// reaches returns an error if the plan ends before the wanted revision. 0 is any.
func (p *Plan) reaches(revision int64) error {
	switch {
	case revision == 0 || p.Revision == revision:
		return nil
	case p.Gap || p.lastEvent >= revision:
		return absentError{fmt.Errorf("the archive lacks revision %d: between %d and the next snapshot there is a gap", revision, p.Revision)}
	default:
		return absentError{fmt.Errorf("the archive does not reach revision %d yet, only %d", revision, p.Revision)}
	}
}

// end finds the last revision within the last object.
func (p *Plan) end(h *EventsHeader, next int64, before time.Time) {
	for _, m := range h.Times {
		if !before.IsZero() && m.Time().After(before) {
			break
		}
		if last := min(m.Revision, next-1); last > p.Revision {
			p.Revision, p.Time = last, m.Time()
		}
	}
}
