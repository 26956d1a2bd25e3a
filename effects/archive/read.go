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
	"google.golang.org/protobuf/proto"
)

// ahead is how many objects are requested before they are read: an hour has 720 of them.
const ahead = 128

// Revision is all that one revision has changed.
type Revision struct {
	Revision int64
	Events   []*mvccpb.Event
	Header   *EventsHeader // of the object that contains it
	// Damage is why [Changes] cannot read the object that begins with this revision.
	Damage error
	offset int // of Events within the revision, if that is read in parts
}

// partEvents is the size of a part. One revision can delete millions of keys. Tests change it.
var partEvents = 10_000

// Time returns the second in which the revision was written, or the last one in which that is possible.
func (r *Revision) Time() time.Time { return time.Unix(r.Header.markOf(r.Revision).Second, 0).UTC() }

type request struct {
	name      string
	content   *content
	header    EventsHeader
	sum       string
	err       error // of opening it
	unchained error // set if its header does not refer to the previous one
	inParts   bool  // large revisions are handed on in parts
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

// Sequential is a bucket that gets one request at a time, on the caller's goroutine.
type Sequential struct{ *Bucket }

// requestObjects opens objects in order, until the context ends. The caller must not stop earlier.
func requestObjects(ctx context.Context, store Store, objects []Object) iter.Seq[*request] {
	get := func(o Object) *request {
		r := &request{name: o.Name}
		r.content, r.sum, r.err = open(ctx, store, o.Name, &r.header, &r.header.Body)
		return r
	}
	if _, is := store.(Sequential); is {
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
		if r.err == nil && before.sum != "" && r.header.First <= before.last+1 && r.header.Previous != before.sum {
			r.unchained = fmt.Errorf("%w: it does not continue the object before it", ErrDamaged)
		}
		if failed == nil && r.err == nil {
			r.err = r.content.borrow(decoder)
		}
		if failed == nil {
			if failed = each(r); failed != nil {
				cancel()
			}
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

// ReadEvents calls each for the revisions after one and up to another, which the objects contain. It returns an error if one is missing.
func ReadEvents(ctx context.Context, store Store, objects []Object, after, until int64, each func(Revision) error) error {
	return readEvents(ctx, store, objects, after, until, false, each)
}

func readEvents(ctx context.Context, store Store, objects []Object, after, until int64, inParts bool, each func(Revision) error) error {
	err := readObjects(ctx, store, objects, func(r *request) (err error) {
		r.inParts = inParts
		after, err = r.read(after, until, each)
		return err
	})
	if err == nil && after < until {
		err = fmt.Errorf("%w: revision %d is missing", ErrDamaged, after+1)
	}
	return err
}

// read returns the last revision that it has handed on.
func (r *request) read(after, until int64, each func(Revision) error) (int64, error) {
	if after < until && (r.header.First > after+1 || r.header.Gap && r.header.Last > after) {
		return after, fmt.Errorf("%w: revision %d is missing", ErrDamaged, after+1)
	}
	in := bufio.NewReader(r.content)
	current := Revision{Header: &r.header}
	hand := func(isLast bool) error {
		if current.Revision <= after || current.Revision > until {
			return nil
		}
		if current.Revision != after+1 {
			return fmt.Errorf("%w: revision %d is missing", ErrDamaged, after+1)
		}
		if isLast {
			after = current.Revision
		}
		return each(current)
	}
	var buffer []byte
	for {
		e, err := readEvent(in, &buffer)
		if errors.Is(err, io.EOF) {
			if !r.header.Gap && current.Revision != r.header.Last {
				return after, fmt.Errorf("%w: the changes end at revision %d instead of %d", ErrDamaged, current.Revision, r.header.Last)
			}
			err = hand(true)
			return after, err
		}
		if err != nil {
			return after, r.content.explain(err)
		}
		if revision := e.GetKv().GetModRevision(); revision != current.Revision {
			err = hand(true)
			current = Revision{Revision: revision, Header: &r.header}
		} else if r.inParts && len(current.Events) == partEvents {
			err = hand(false)
			current.offset, current.Events = current.offset+partEvents, nil
		}
		if err != nil {
			return after, err
		}
		current.Events = append(current.Events, e)
	}
}

func readEvent(in *bufio.Reader, buffer *[]byte) (*mvccpb.Event, error) {
	size, err := binary.ReadUvarint(in)
	if err != nil {
		return nil, err
	}
	if size > longestEvent {
		return nil, fmt.Errorf("%w: an event is too long", ErrDamaged)
	}
	for *buffer = (*buffer)[:0]; len(*buffer) < int(size); { // in steps, because a damaged length can be huge
		has := len(*buffer)
		more := min(int(size)-has, 1<<20)
		*buffer = slices.Grow(*buffer, more)[:has+more]
		if _, err := io.ReadFull(in, (*buffer)[has:]); errors.Is(err, io.EOF) {
			return nil, io.ErrUnexpectedEOF
		} else if err != nil {
			return nil, err
		}
	}
	e := &mvccpb.Event{}
	if err := proto.Unmarshal(*buffer, e); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return e, nil
}

// longestEvent is far above etcd's limit of a request, which is 1.5 MiB by default.
const longestEvent = 1 << 30
