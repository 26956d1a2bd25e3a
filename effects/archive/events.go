package archive

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

var (
	errOvertaken   = errors.New("another writer has archived these revisions")
	errRevisionGap = errors.New("the watch has lost revisions")
	errStalled     = errors.New("the watch receives nothing although the cluster changes")
	errSpool       = errors.New("too many changes are waiting for S3")
)

// head describes the end of the archived events.
type head struct {
	first int64  // the last object's first revision; 0 if the object was not read
	last  int64  // the last archived revision
	since int64  // no revision is missing from this revision on
	sum   string // the checksum of the last object's header
	tail  string // the checksum of the last revision's events; empty if no object has the events
	// complete is a second in Unix time. All revisions after last were written after the start of
	// this second.
	complete int64
	size     int64 // the uncompressed size of the last object's events; 0 if not read
	follows  int64 // [EventsHeader.Follows] for a folder that has no object yet
}

// events holds the state of the writer's goroutine that archives events.
type events struct {
	head head
	// others has the revisions that other writers have added, until these revisions are compared
	// with the cluster. The field is nil if there is nothing to compare.
	others   *recentHistory
	gapAfter int64    // the events after this revision seem to be compacted
	pending  *pending // the events that were received, but are not archived yet
	// sent has the header checksums of objects whose upload failed. Such an object may be in the
	// store anyway.
	sent    []string
	flushAt time.Time       // when the pending events are due for upload
	retry   backoff         // the pause after the store has failed
	yields  backoff         // the pause after another writer was faster
	leases  leases          // the leases whose TTL is in the archive, or in pending
	ttls    map[int64]int64 // the TTLs of the leases in events that are not in pending yet

	// clusterRevision is the cluster's revision at the last read. The watch is catching up until
	// this revision, and delivers later revisions as the cluster writes them.
	clusterRevision   int64
	revisionReadStart time.Time // when the read of clusterRevision started
	revisionReadEnd   time.Time // when the read of clusterRevision ended
	// undeliveredSince is a second in Unix time. All revisions that the watch had not delivered at
	// the read of clusterRevision were written after the start of this second.
	undeliveredSince int64
	lastDelivery     time.Time // when a watch last delivered a new revision

	listed  listing
	isFinal bool // the source is a stopped server; see [State.Final]
	backlog
}

// listing records the writer's last search for a later folder.
type listing struct {
	at       time.Time
	revision int64 // the last archived revision at the time of the search
	moves    int   // how many searches have found a later folder, up to 10
}

// pending collects the events for the next object.
type pending struct {
	*body
	first, last int64
	times       []Mark
	leases      map[string]int64
	tail        tailSum
	complete    int64 // see [head.complete]
	plain       int64 // the uncompressed size of the events
}

// Events archives the events of the watch until the context ends. It is for callers that run [Writer.Snapshots] by themselves.
func (w *Writer) Events(ctx context.Context) {
	var pause backoff
	for ctx.Err() == nil {
		before := w.head.last
		err := w.follow(ctx)
		if w.head.last > before {
			pause.reset()
		}
		switch {
		case ctx.Err() != nil:
			if err != nil {
				w.Log.Warn().Err(err).Msg("archive: stopping, and the last changes of the cluster may be missing")
			}
		case errors.Is(err, errOvertaken):
			w.Log.Info().Int64("revision", w.head.last+1).Msg("archive: another writer is ahead, continuing after it")
			if wait := w.yields.next(time.Minute); wait > time.Second { // the first time at once: it may have been an own request whose response was lost
				w.Clock.Sleep(ctx, wait)
			}
		case errors.Is(err, errCopyRead):
		case errors.Is(err, errSpool):
			w.Log.Warn().Int64("revision", w.received()).Msg("archive: too many changes are waiting for S3, so later ones stay in etcd")
		case errors.Is(err, errCopy): // a copy of the database is expensive
			w.note(ofEvents, err)
			w.Clock.Sleep(ctx, pause.next(30*time.Second))
		default:
			w.note(ofEvents, err)
			w.Clock.Sleep(ctx, pause.next(5*time.Second))
		}
	}
	w.end(context.WithoutCancel(ctx))
}

// end archives what the watch has delivered, if that is possible within 10 s.
func (w *Writer) end(ctx context.Context) {
	if w.pending == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, finalFlush)
	defer cancel()
	err := w.flush(ctx)
	for errors.Is(err, errOvertaken) { // the writer of the next leader has the same events
		if err = w.advance(ctx); err == nil && w.pending != nil {
			err = w.flush(ctx)
		}
	}
	if err != nil {
		w.note(ofEvents, err)
	}
	if w.pending != nil {
		w.Log.Warn().Int64("from", w.pending.first).Int64("to", w.pending.last).Msg("archive: stopping before these revisions are archived")
	}
	w.drop()
}

// follow archives what one watch delivers, until something fails.
func (w *Writer) follow(ctx context.Context) error {
	if w.phase == advancing {
		if err := w.advance(ctx); err != nil {
			return w.giveUp(ctx, err)
		}
	}
	if w.pending != nil && !w.Clock.Now().Before(w.flushAt) { // the cluster may never come back
		if err := w.flush(ctx); err != nil {
			return w.giveUp(ctx, err)
		}
	}
	if err := w.awaitRoom(ctx); err != nil {
		return w.giveUp(ctx, err)
	}
	r, err := w.resume(ctx)
	if err != nil {
		return w.giveUp(ctx, err)
	}
	last := w.received()
	s := &session{Writer: w, wantTail: w.tail(), isCopy: w.needsCopy(r, last)}
	from := last
	if s.wantTail == "" || w.phase == proven {
		s.wantTail = ""
		from++ // else it receives the last revision again, to compare
		w.become(streaming)
	}
	if s.isCopy {
		s.watch, err = w.openCopy(ctx, from)
	} else {
		s.watch, err = w.openWatch(ctx, from)
	}
	if err != nil {
		w.become(verifying)
		return err
	}
	defer s.watch.Close()
	err = s.run(ctx)
	w.become(verifying)
	if s.isCopy && errors.Is(err, io.EOF) {
		err = w.endCopy(last)
	}
	return w.giveUp(ctx, err)
}

func (w *Writer) openWatch(ctx context.Context, from int64) (Watch, error) {
	w.copies = 0
	watch, err := w.Etcd.Watch(context.WithoutCancel(ctx), from)
	if err != nil {
		return nil, fmt.Errorf("watch the cluster: %w", err)
	}
	return watch, nil
}

// tail returns the checksum of the last revision that was received; empty if it is unknown.
func (w *Writer) tail() string {
	if w.pending != nil {
		return w.pending.tail.String()
	}
	return w.head.tail
}

// giveUp drops what another attempt cannot continue.
func (w *Writer) giveUp(ctx context.Context, err error) error {
	switch {
	case errors.Is(err, ErrCompacted), errors.Is(err, errRevisionGap): // the pending events are good
		w.gapAfter = w.received()
		w.become(advancing)
	case errors.Is(err, ErrTooLarge):
		w.tooLargeAfter = w.received()
	case errors.Is(err, errOvertaken):
		w.become(advancing)
	case errors.Is(err, errDiverged): // what was received before is archived where it belongs
		w.become(locating)
	}
	return err
}

// drop forgets the events that are not archived.
func (w *Writer) drop() {
	clear(w.ttls)
	if w.pending != nil {
		w.pending.Close()
		w.pending = nil
		w.leases.forget()
	}
}

// received returns the last revision that a watch has delivered.
func (w *Writer) received() int64 {
	if w.pending != nil {
		return w.pending.last
	}
	return w.head.last
}

// complete returns a second in Unix time: what no watch has delivered was written after it began.
func (w *Writer) complete() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	second := max(w.head.complete, w.caughtUpAt.Unix())
	if w.pending != nil {
		second = max(second, w.pending.complete)
	}
	return second
}

// nothingFollowed returns the second that [head.complete] gets if the source had no later revision
// when it was asked. A stopped server may have been cut off from members that wrote on.
func (w *Writer) nothingFollowed(asked time.Time) int64 {
	if w.isFinal {
		return max(w.complete(), 1) // 0 would mean that the rest is written later
	}
	return asked.Unix()
}

// expect notes which revision the cluster had when it was asked. If no watch has delivered it yet, it
// was written between the last moment at which the writer was complete and now.
func (w *Writer) expect(revision int64, asked, told time.Time) {
	w.undeliveredSince = w.complete()
	w.clusterRevision, w.revisionReadStart, w.revisionReadEnd = revision, asked, told
}

// toCompare is how long a watch may take to deliver the revision that it begins with. etcd reads all
// later ones first (mvcc/watchable_store.go syncWatchers), and another attempt would start over.
const toCompare = stalledAfter

// session holds the state of a writer for the duration of a watch.
type session struct {
	*Writer
	watch  Watch
	isCopy bool // the watch reads a copy of the database
	// wantTail is the checksum that the watch's first revision must have. The checksum is empty if
	// there is nothing to compare, and after the comparison.
	wantTail string
	lastRead time.Time // when the watch was last read
	delayed  bool      // the events of the last read may have waited for longer than [prompt]
}

func (s *session) run(ctx context.Context) error {
	if last := s.received(); last >= s.clusterRevision && s.wantTail == "" {
		if err := s.caughtUp(ctx); err != nil {
			return err
		}
	}
	for {
		wait := s.Interval
		if s.pending != nil {
			wait = s.flushAt.Sub(s.Clock.Now())
		}
		if s.wantTail != "" {
			wait = max(wait, toCompare)
		}
		if wait > 0 {
			list, err := s.next(ctx, wait)
			if len(list) > 0 {
				err = s.add(context.WithoutCancel(ctx), list) // what has arrived is archived, even at the end
			}
			if ctx.Err() != nil {
				return s.finish(ctx)
			}
			if err != nil {
				return err
			}
			if s.wantTail != "" {
				last := s.received()
				return fmt.Errorf("%w: revision %d is missing", errDiverged, last)
			}
		}
		if s.isFlushDue() {
			if err := s.flush(ctx); err != nil {
				return err
			}
		}
		if s.isFull() {
			return errSpool
		}
		if s.stalled() {
			return errStalled
		}
		if err := s.checkFolder(ctx); err != nil {
			return err
		}
	}
}

func (s *session) isFlushDue() bool {
	if s.pending == nil {
		return false
	}
	isLarge := s.pending.size > largestEvents || s.isFull()
	return !s.Clock.Now().Before(s.flushAt) || (isLarge && s.retry.pause == 0)
}

// next reads the watch. Its events wait while the store is slow, or while this process does not run.
func (s *session) next(ctx context.Context, wait time.Duration) ([]*mvccpb.Event, error) {
	began := s.Clock.Now()
	wasBusy := !s.lastRead.IsZero() && began.Sub(s.lastRead) > prompt
	list, err := s.watch.Next(ctx, wait)
	s.lastRead = s.Clock.Now()
	took := s.lastRead.Sub(began)
	queued, paused := wasBusy && took < prompt/2, took > wait+prompt/2
	s.delayed = queued || paused
	return list, err
}

// stalled reports whether the cluster is ahead, and the watch has delivered nothing for long: its member may be cut off from the others.
func (s *session) stalled() bool {
	last := s.received()
	recent := s.Clock.Now().Add(-stalledAfter)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ahead.Revision > last && s.aheadAt.Before(recent) && s.lastDelivery.Before(recent)
}

// prompt is how late a watch may deliver a revision that counts as written when it was received.
const prompt = time.Second

// caughtUp is called when the watch has delivered what the cluster had when it was asked.
func (s *session) caughtUp(ctx context.Context) error {
	if s.wasPrompt() {
		return nil
	}
	return s.ask(ctx)
}

// wasPrompt reports whether the writer has caught up at once. If that took long, what the cluster has
// written meanwhile is late too. If the response came in a later second than the question, the last
// revision has no exact moment until the cluster is asked again.
func (s *session) wasPrompt() bool {
	return s.Clock.Now().Sub(s.revisionReadStart) < prompt && s.revisionReadStart.Unix() == s.revisionReadEnd.Unix()
}

// ask notes what the cluster has now.
func (s *session) ask(ctx context.Context) error {
	asked := s.Clock.Now()
	state, err := s.Etcd.State(ctx)
	if err != nil {
		return fmt.Errorf("read the state of the cluster: %w", err)
	}
	if s.pending != nil && s.pending.last == state.Revision { // nothing has followed it
		s.pending.complete = s.nothingFollowed(asked)
	}
	s.expect(state.Revision, asked, s.Clock.Now())
	return nil
}

// late reports whether the cluster had more than the watch has delivered some time ago.
func (s *session) late(now time.Time) bool {
	last := s.received()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ahead.Revision > max(last, s.clusterRevision) && now.Sub(s.aheadAt) > prompt
}

// markOf returns when a revision was written that was received now, and the second after whose
// beginning all later ones were written.
func (s *session) markOf(revision int64, now time.Time) (m Mark, complete int64) {
	if revision > s.clusterRevision {
		return Mark{Second: now.Unix(), Revision: revision}, now.Unix()
	}
	m = Mark{Second: s.revisionReadEnd.Unix(), Revision: revision}
	if s.undeliveredSince < m.Second {
		m.After = s.undeliveredSince
	}
	if revision < s.clusterRevision {
		return m, s.undeliveredSince
	}
	return m, s.nothingFollowed(s.revisionReadStart)
}

// add checks that no revision is missing, and keeps the events for the next object.
func (s *session) add(ctx context.Context, list []*mvccpb.Event) error {
	now := s.Clock.Now()
	if err := s.look(ctx, list, s.received()); err != nil {
		return err
	}
	// The cluster is asked only after these events are kept: it may be lost by now.
	newest := list[len(list)-1].GetKv().GetModRevision()
	restIsLate := func() { s.expect(newest, time.Unix(s.complete(), 0), now) }
	if newest > s.clusterRevision && (s.delayed || s.late(now)) {
		restIsLate()
	}
	for len(list) > 0 {
		var err error
		switch revision, last := list[0].GetKv().GetModRevision(), s.received(); {
		case s.wantTail != "" && revision == last:
			list, err = s.compareFirst(ctx, list)
		case revision != last+1:
			err = fmt.Errorf("revision %d came after %d: %w", revision, last, errRevisionGap)
		default:
			list, err = s.keepFirst(ctx, list, now)
		}
		if err != nil {
			return err
		}
		if s.wantTail != "" {
			s.wantTail = ""
			s.become(streaming)
		}
		if revision := s.received(); revision == s.clusterRevision && revision < newest && !s.wasPrompt() {
			restIsLate()
		}
	}
	clear(s.ttls)
	if newest == s.clusterRevision {
		return s.caughtUp(ctx)
	}
	return nil
}

// compareFirst compares the first revision of a list with the archive's last, and returns the others.
func (s *session) compareFirst(ctx context.Context, list []*mvccpb.Event) ([]*mvccpb.Event, error) {
	first, rest, err := takeDigest(ctx, s.watch, list)
	if err == nil && first.sum != s.wantTail {
		err = fmt.Errorf("%w: revision %d differs", errDiverged, first.revision)
	}
	return rest, err
}

// keepFirst adds the first revision of a list to the next object, and returns the others.
func (s *session) keepFirst(ctx context.Context, list []*mvccpb.Event, now time.Time) ([]*mvccpb.Event, error) {
	revision := list[0].GetKv().GetModRevision()
	mark, complete := s.markOf(revision, now)
	rest, err := takeRevision(ctx, s.watch, list, func(part []*mvccpb.Event) error {
		if s.received() == revision { // a later part, which the list lacks
			if err := s.look(ctx, part, revision-1); err != nil {
				return err
			}
		}
		return s.keepPart(part, mark)
	})
	if err != nil {
		if s.received() == revision { // no object may end within a revision, so the next watch starts over
			s.drop()
		}
		return nil, err
	}
	s.pending.complete = complete
	s.lastDelivery = now
	return rest, nil
}

func (s *session) keepPart(part []*mvccpb.Event, mark Mark) error {
	records, err := encode(part)
	if err != nil {
		return err
	}
	if err := s.keep(records, mark); err != nil {
		return err
	}
	for _, e := range part {
		if id := e.GetKv().GetLease(); s.leases.see(e) {
			s.pending.leases[strconv.FormatInt(id, 10)] = s.ttls[id]
		}
	}
	return nil
}

// keep adds the revision of a mark to the next object, or its next part.
func (w *Writer) keep(records []byte, mark Mark) error {
	if w.pending == nil {
		b, err := newBody(w.Temp)
		if err != nil {
			return fmt.Errorf("buffer the changes on disk: %w", err)
		}
		w.pending, w.flushAt = &pending{body: b, first: mark.Revision, leases: map[string]int64{}}, w.Clock.Now().Add(w.Interval)
	}
	p := w.pending
	if _, err := p.Write(records); err != nil {
		w.drop() // it may end anywhere
		return fmt.Errorf("buffer the changes on disk: %w", err)
	}
	if p.last != mark.Revision {
		p.last = mark.Revision
		p.tail = tailSum{}
	}
	p.tail.add(records)
	p.plain += int64(len(records))
	if len(p.times) == 0 || p.times[len(p.times)-1].Second < mark.Second {
		p.times = append(p.times, mark)
	}
	p.times[len(p.times)-1].Revision = mark.Revision
	return nil
}

// mostMarks is how many leases or seconds the header of an object may have. It must fit into longestHeader.
const mostMarks = 1_000_000

// look reads the TTLs of the new leases after a revision, which events do not carry. It reads them for
// all revisions together, because clients can create thousands of leases a second. A TTL that was read
// before an error is not read again.
func (s *session) look(ctx context.Context, list []*mvccpb.Event, last int64) error {
	news := list[:0:0]
	for _, e := range list {
		if e.GetKv().GetModRevision() > last {
			news = append(news, e)
		}
	}
	var unknown []int64
	for id := range s.leases.unknown(news) { // in any order: they are sorted next
		if _, known := s.ttls[id]; !known {
			unknown = append(unknown, id)
		}
	}
	if len(unknown) == 0 {
		return nil
	}
	slices.Sort(unknown)
	ttls, err := s.Etcd.LeaseTTLs(ctx, unknown)
	maps.Copy(s.ttls, ttls)
	if err != nil {
		return fmt.Errorf("read the TTLs of leases: %w", err)
	}
	return nil
}

// flush writes an object. If the store fails, the events stay, and those that follow go into the same object.
func (w *Writer) flush(ctx context.Context) error {
	p := w.pending
	body, err := p.finish()
	if err != nil {
		w.drop()
		return fmt.Errorf("buffer the changes on disk: %w", err)
	}
	h := &EventsHeader{
		Format: Version, Cluster: clusterOf(w.folder), First: p.first, Last: p.last, Since: w.head.since,
		Times: p.times, Leases: p.leases, Previous: w.head.sum, Tail: p.tail.String(), Body: body,
	}
	if p.complete < h.complete() {
		h.Complete = p.complete
	}
	o, err := p.object(h)
	if err != nil {
		return err
	}
	now := w.Clock.Now()
	switch err := w.Store.Create(ctx, eventsName(w.folder, p.first), o); {
	case errors.Is(err, ErrExists):
		return errOvertaken
	case err != nil:
		w.sent = append(w.sent, o.sum())
		w.note(ofEvents, fmt.Errorf("write changes to S3: %w", err))
		w.flushAt = w.Clock.Now().Add(w.retry.next(30 * time.Second))
		return nil
	}
	w.note(ofEvents, nil)
	w.retry.reset()
	w.yields.reset()
	w.sent = nil
	w.moveHead(head{first: p.first, last: p.last, since: w.head.since, sum: o.sum(), tail: h.Tail, complete: h.complete(), size: p.plain})
	if w.head.last < w.clusterRevision {
		now = time.Time{} // still catching up
	}
	w.publish(now)
	p.Close()
	w.pending = nil
	return nil
}

// finish receives what the cluster has written until now.
func (s *session) finish(ctx context.Context) error {
	if s.isCopy { // the rest can take minutes
		return fmt.Errorf("still catching up after revision %d", s.received())
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), finalFlush)
	defer cancel()
	state, err := s.Etcd.State(ctx)
	for err == nil {
		if last := s.received(); last >= state.Revision {
			break
		}
		var list []*mvccpb.Event
		if list, err = s.watch.Next(ctx, time.Second); len(list) == 0 {
			break
		}
		err = s.add(ctx, list)
	}
	return err
}

// advance continues to the end of what others have written. What this writer has received after it
// remains.
func (w *Writer) advance(ctx context.Context) error {
	for {
		if w.others == nil {
			w.others = &recentHistory{}
		}
		name := eventsName(w.folder, w.head.last+1)
		var end head
		err := openObjects(ctx, w.Store, []Object{{Name: name}}, func(r *request) (err error) {
			end, err = w.others.read(ctx, r)
			return err
		})
		switch {
		case errors.Is(err, ErrNotFound):
			w.sent = nil
			w.become(verifying)
			return w.keepRest()
		case errors.Is(err, ErrDamaged): // it cannot be repaired, because objects are never overwritten
			w.drop()
			return fmt.Errorf("%w: %w", errDiverged, err)
		case err != nil:
			return fmt.Errorf("read %s: %w", name, err)
		}
		w.moveHead(end)
		if slices.Contains(w.sent, end.sum) { // there is no other writer: the response was lost
			w.yields.reset()
			w.retry.reset()
		}
	}
}

// keepRest drops the events that others have archived too, after it has compared them.
func (w *Writer) keepRest() error {
	p := w.pending
	if p == nil {
		return nil
	}
	w.pending = nil
	defer p.Close()
	var own recentHistory
	err := p.revisions(func(r Revision) error {
		if r.Revision <= w.head.last {
			return own.add(r)
		}
		records, err := encode(r.Events)
		if err != nil {
			return err
		}
		mark := r.Header.markOf(r.Revision)
		mark.Revision = r.Revision
		if mark.After > 0 { // the other writer may know better
			mark.After = max(mark.After, w.head.complete)
		}
		return w.keep(records, mark)
	})
	if err == nil {
		err = w.others.agrees(&own)
	}
	if w.pending != nil {
		w.pending.complete = p.complete
		maps.Copy(w.pending.leases, p.leases)
	} else {
		w.leases.forget()
	}
	if p.last >= w.head.last {
		w.others = nil
	}
	if err != nil {
		w.drop()
	}
	return err
}

// revisions reads what waits.
func (p *pending) revisions(each func(Revision) error) error {
	sum, err := p.finish()
	if err != nil {
		return fmt.Errorf("buffer the changes on disk: %w", err)
	}
	r := request{content: &content{raw: io.NopCloser(io.NewSectionReader(p.file, 0, p.size)), sum: sha256.New(), want: &sum}}
	defer r.content.Close()
	r.header.First, r.header.Last, r.header.Times = p.first, p.last, p.times
	_, err = r.read(p.first-1, p.last, each)
	return err
}

// encode returns the events of one revision, each after its length.
func encode(list []*mvccpb.Event) (records []byte, err error) {
	options := proto.MarshalOptions{Deterministic: true}
	for _, e := range list {
		records = binary.AppendUvarint(records, uint64(options.Size(e))) //nolint:gosec // not negative
		if records, err = options.MarshalAppend(records, e); err != nil {
			return nil, err
		}
	}
	return records, nil
}

func checksum(data []byte) string {
	s := sha256.Sum256(data)
	return hex.EncodeToString(s[:])
}
