package archive

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// ahead is how many objects are requested before they are read: an hour has 720 of them. Their
// responses wait in the kernel, also the headers, which can be large.
const ahead = 128

// Revision holds the events of a revision, or a part of the events if the revision is large.
type Revision struct {
	Revision int64
	Events   []*mvccpb.Event
	Header   *EventsHeader // the header of the object with this revision
	// Damage says why [Changes] cannot read the object that begins with this revision.
	Damage error
	offset int // the position of Events within a revision that is read in parts
}

// partEvents is the size of a part. One revision can delete millions of keys. Tests change it.
var partEvents = 10_000

// partBytes ends a part of large events earlier.
const partBytes = 4 << 20

// Time returns the second in which the revision was written, or the last one in which that is possible.
func (r *Revision) Time() time.Time { return time.Unix(r.Header.markOf(r.Revision).Second, 0).UTC() }

// Earliest returns the first second in which the revision can have been written. It is before
// [Revision.Time] if the writer has caught up on the revision.
func (r *Revision) Earliest() time.Time {
	m := r.Header.markOf(r.Revision)
	return time.Unix(cmp.Or(m.After, m.Second), 0).UTC()
}

// request holds the download of an object with events.
type request struct {
	name      string
	raw       io.ReadCloser // the response; nil if the request has failed
	content   *content
	header    EventsHeader
	sum       string // the checksum of the header
	err       error  // the error from opening the object
	unchained error  // set if the header does not refer to the previous object
}

// readObjects opens objects, several ahead, and passes them to each in order. It checks the chain of
// adjacent objects, and leaves missing revisions to each.
func readObjects(ctx context.Context, store Store, objects []Object, each func(*request) error) error {
	return openObjects(ctx, store, objects, func(r *request) error {
		err := cmp.Or(r.err, r.unchained)
		if err == nil {
			err = each(r)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", r.name, err)
		}
		return nil
	})
}

// requestObjects opens objects in order, until the context ends. The caller must not stop earlier.
func requestObjects(ctx context.Context, store Store, objects []Object) iter.Seq[*request] {
	get := func(o Object) *request {
		r := &request{name: o.Name}
		r.raw, r.err = store.Get(ctx, o.Name)
		return r
	}
	if store.IsSequential() {
		return func(yield func(*request) bool) {
			for i := 0; i < len(objects) && ctx.Err() == nil && yield(get(objects[i])); i++ {
			}
		}
	}
	requests := make(chan chan *request, ahead)
	go func() {
		defer close(requests)
		for _, o := range objects {
			result := make(chan *request, 1)
			select {
			case requests <- result:
			case <-ctx.Done():
				return
			}
			go func() { result <- get(o) }()
		}
	}()
	return func(yield func(*request) bool) {
		for result := range requests {
			if !yield(<-result) {
				return
			}
		}
	}
}

// openObjects is [readObjects], but also passes on the requests that have failed.
func openObjects(ctx context.Context, store Store, objects []Object, each func(*request) error) error {
	decoder, err := newDecoder(nil)
	if err != nil {
		return err
	}
	defer decoder.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var failed error
	var before head
	for r := range requestObjects(ctx, store, objects) { // to the end, to close all
		if failed != nil {
			if r.err == nil {
				r.raw.Close()
			}
			continue
		}
		if r.err == nil {
			r.content, r.sum, r.err = contentOf(r.raw, r.name, &r.header, &r.header.Body)
		}
		if r.err == nil && before.sum != "" && r.header.First <= before.last+1 && r.header.Previous != before.sum {
			r.unchained = fmt.Errorf("%w: it does not continue the object before it", ErrDamaged)
		}
		if r.err == nil {
			r.err = r.content.borrow(decoder)
		}
		if failed = each(r); failed != nil {
			cancel()
		}
		if r.content != nil {
			r.content.Close()
		}
		before = head{last: r.header.Last, sum: r.sum}
	}
	if failed == nil {
		failed = ctx.Err()
	}
	return failed
}

// ReadEvents calls each for the revisions after one and up to another, which the objects contain, a
// large one in parts. It returns an error if one is missing.
func ReadEvents(ctx context.Context, store Store, objects []Object, after, until int64, each func(Revision) error) error {
	return readRange(ctx, store, objects, after, until, func(r *request, after int64) (int64, error) { return r.read(after, until, each) })
}

// scanEvents is [ReadEvents] without decoding. It can deliver damage before it returns the error.
func (p *Plan) scanEvents(ctx context.Context, after int64, each func(*change) error) error {
	return readRange(ctx, p.Store, objectsAfter(p.Events, p.Folder, after), after, p.Revision,
		func(r *request, after int64) (int64, error) { return r.scan(after, p.Revision, each) })
}

// objectsAfter omits the objects that end before a revision. Each is named by its first one.
func objectsAfter(events []Object, folder string, revision int64) []Object {
	for len(events) > 1 && events[1].Name <= eventsName(folder, revision+1) {
		events = events[1:]
	}
	return events
}

func readRange(ctx context.Context, store Store, objects []Object, after, until int64, read func(r *request, after int64) (int64, error)) error {
	err := readObjects(ctx, store, objects, func(r *request) (err error) {
		after, err = read(r, after)
		return err
	})
	if err == nil && after < until {
		err = missingRevision(after + 1)
	}
	return err
}

func missingRevision(revision int64) error {
	return fmt.Errorf("%w: revision %d is missing", ErrDamaged, revision)
}

// read decodes the changes of [request.scan].
func (r *request) read(after, until int64, each func(Revision) error) (int64, error) {
	var part Revision
	size := 0
	last, err := r.scan(after, until, func(c *change) error {
		if isFull := len(part.Events) == partEvents || size > partBytes; c.revision != part.Revision || isFull {
			if len(part.Events) > 0 {
				if err := each(part); err != nil {
					return err
				}
			}
			part, size = Revision{Revision: c.revision, Header: c.header, offset: c.position}, 0
		}
		e := &mvccpb.Event{}
		if err := proto.Unmarshal(c.event, e); err != nil {
			return fmt.Errorf("%w: %w", ErrDamaged, err)
		}
		part.Events = append(part.Events, e)
		size += len(c.event)
		return nil
	})
	if err == nil && len(part.Events) > 0 {
		err = each(part)
	}
	return last, err
}

// change holds an encoded event. A change is valid until the next change is read.
type change struct {
	revision int64
	position int    // the event's position within the revision
	event    []byte // an encoded mvccpb.Event
	kv       []byte // the event's encoded mvccpb.KeyValue
	header   *EventsHeader
}

// The fields of an encoded mvccpb.Event.
const (
	typeField protowire.Number = 1
	kvField   protowire.Number = 2
)

func (c *change) isDeletion() bool { return numberIn(c.event, typeField) == int64(mvccpb.Event_DELETE) }

// key returns the key of the change in etcd's database.
func (c *change) key() []byte { return recordKey(c.revision, int64(c.position), c.isDeletion()) }

// appendRecord appends what etcd has stored for the change (mvcc/kvstore_txn.go put, delete).
func (c *change) appendRecord(to []byte) []byte {
	if c.isDeletion() {
		return protowire.AppendBytes(protowire.AppendTag(to, keyField, protowire.BytesType), keyOf(c.kv))
	}
	return append(to, c.kv...)
}

// scan calls each for the changes after a revision and up to another. It returns the last revision.
func (r *request) scan(after, until int64, each func(*change) error) (int64, error) {
	if after < until && (r.header.First > after+1 || r.header.Gap && r.header.Last > after) {
		return after, missingRevision(after + 1)
	}
	in, last := bufio.NewReader(r.content), after
	for c := (&change{header: &r.header}); ; {
		err := readEvent(in, &c.event)
		if errors.Is(err, io.EOF) {
			if !r.header.Gap && c.revision != r.header.Last {
				return last, fmt.Errorf("%w: the changes end at revision %d instead of %d", ErrDamaged, c.revision, r.header.Last)
			}
			return last, nil
		}
		if err != nil {
			return last, r.content.explain(err)
		}
		c.kv = bytesIn(c.event, kvField)
		c.position++
		if revision := numberIn(c.kv, revisionField); revision != c.revision {
			c.revision, c.position = revision, 0
		}
		if c.revision <= after || c.revision > until {
			continue
		}
		if c.position == 0 && c.revision != last+1 {
			return last, missingRevision(last + 1)
		}
		last = c.revision
		if err := each(c); err != nil {
			return last, err
		}
	}
}

func readEvent(in *bufio.Reader, buffer *[]byte) error {
	size, err := binary.ReadUvarint(in)
	if err != nil {
		return err
	}
	if size > longestEvent {
		return fmt.Errorf("%w: an event is too long", ErrDamaged)
	}
	for *buffer = (*buffer)[:0]; len(*buffer) < int(size); { // in steps, because a damaged length can be huge
		has := len(*buffer)
		more := min(int(size)-has, 1<<20)
		*buffer = slices.Grow(*buffer, more)[:has+more]
		if _, err := io.ReadFull(in, (*buffer)[has:]); errors.Is(err, io.EOF) {
			return io.ErrUnexpectedEOF
		} else if err != nil {
			return err
		}
	}
	return nil
}

// longestEvent is far above etcd's limit of a request, which is 1.5 MiB by default.
const longestEvent = 1 << 30
