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

// Part collects events for [Watch.Next]: whole revisions, unless one has more than partEvents. The
// rest of such a revision has its parts to itself.
type Part struct {
	Events    []*mvccpb.Event
	Memory    int  // that they take, roughly
	Continues bool // as [Watch.Continues]

	isRest bool
	same   int // events of the last revision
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

// tailSum is [EventsHeader.Tail] for records that come in parts. It hashes a part only when another
// follows, or the result is needed: most revisions are not the last of an object.
type tailSum struct {
	sum  hash.Hash
	last []byte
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
