package archive

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"hash"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"
)

const (
	// eventMemory is what a decoded event takes beside its key and value. It is most of a deletion.
	eventMemory = 200
	// partMemory is where a [Part] ends, once its last revision is complete.
	partMemory = 1 << 20
)

// Part collects the events that a call to [Watch.Next] returns. A part has whole revisions, unless
// a revision has more than [partEvents] events. The rest of such a revision goes into parts that
// contain no other revision.
type Part struct {
	Events    []*mvccpb.Event
	Memory    int  // the approximate memory that the events take, in bytes
	Continues bool // see [Watch.Continues]

	isRest bool // this part continues the last revision of the previous part
	same   int  // the number of events of the last revision in this part
}

// Add adds the next event, or returns false if that belongs into the following part.
func (p *Part) Add(e *mvccpb.Event) bool {
	switch n := len(p.Events); {
	case n == 0:
	case p.Events[n-1].GetKv().GetModRevision() == e.GetKv().GetModRevision():
		p.Continues = p.same == partEvents
		if p.Continues {
			return false
		}
	case p.isRest || p.Memory >= partMemory:
		return false
	default:
		p.same = 0
	}
	p.Events = append(p.Events, e)
	p.Memory += eventMemory + len(e.GetKv().GetKey()) + len(e.GetKv().GetValue())
	p.same++
	return true
}

// Following returns the empty part after this one.
func (p *Part) Following() Part { return Part{isRest: p.Continues} }

// takeRevision calls each for the parts of the first revision in a list that a watch has delivered.
// It returns the later revisions.
func takeRevision(ctx context.Context, watch Watch, list []*mvccpb.Event, each func([]*mvccpb.Event) error) ([]*mvccpb.Event, error) {
	for {
		n := oneRevision(list)
		err := each(list[:n])
		if err != nil || n < len(list) || !watch.Continues() {
			return list[n:], err
		}
		list, err = watch.Next(context.WithoutCancel(ctx), stalledAfter) // it has arrived, and is only decoded
		if err != nil {
			return nil, err
		}
		if len(list) == 0 {
			return nil, errStalled
		}
	}
}

// oneRevision returns how many events the first revision of a list has.
func oneRevision(list []*mvccpb.Event) int {
	first := list[0].GetKv().GetModRevision()
	n := slices.IndexFunc(list, func(e *mvccpb.Event) bool { return e.GetKv().GetModRevision() != first })
	if n < 0 {
		return len(list)
	}
	return n
}

// tailSum computes [EventsHeader.Tail] for records that arrive in parts. A part is hashed only when
// another part follows or the result is needed, because most revisions are not the last of an
// object.
type tailSum struct {
	sum  hash.Hash
	last []byte // the part that is not hashed yet
}

func (t *tailSum) add(records []byte) {
	if t.last != nil {
		t.hashLast()
	}
	t.last = records
}

func (t *tailSum) hashLast() {
	if t.sum == nil {
		t.sum = sha256.New()
	}
	t.sum.Write(t.last)
	t.last = nil
}

func (t *tailSum) String() string {
	t.hashLast()
	return hex.EncodeToString(t.sum.Sum(nil))
}
