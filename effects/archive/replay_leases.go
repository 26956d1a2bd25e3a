package archive

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// UnknownTTL is the TTL, in seconds, of a restored lease that had ended before a writer could look
// it up. That happens only to leases that end while no writer runs.
const UnknownTTL = 60

// replayedLeases collects the leases from the headers of the replayed events. Events do not show
// the revocation of a lease, only the deletion of its keys. So a lease is written to the database
// only if a key has the lease at the end of the replay.
type replayedLeases struct {
	after   int64           // the revision of the snapshot
	ttls    map[int64]int64 // the granted TTLs, by lease ID
	header  *EventsHeader   // the last header that was read
	kept    int             // the number of leases after the last forgetUnused
	areUsed bool            // at least one event has a lease
}

func newReplayedLeases(after int64) replayedLeases {
	return replayedLeases{after: after, ttls: map[int64]int64{}}
}

func (l *replayedLeases) see(c *change) error {
	l.areUsed = l.areUsed || numberIn(c.kv, leaseField) != 0
	return l.learn(c.header)
}

func (l *replayedLeases) learn(h *EventsHeader) error {
	if h == l.header {
		return nil
	}
	l.header = h
	for text, ttl := range h.Leases { // in any order: each has its own ID
		id, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return fmt.Errorf("lease %q: %w", text, err)
		}
		if ttl != 0 {
			l.ttls[id] = ttl
		}
	}
	return nil
}

func (l *replayedLeases) areMany() bool { return len(l.ttls) > 2*l.kept+manyLeases }

// forgetUnused keeps the leases that a record has. A writer names a lease again once it has lost its
// keys, but only once in an object.
func (l *replayedLeases) forgetUnused(tx *bolt.Tx) error {
	all, header := l.ttls, l.header
	if len(all) == 0 {
		return nil
	}
	l.ttls, l.header = map[int64]int64{}, nil
	eachRecord(tx, l.after+1, latest(tx), func(_ int, _, v []byte) {
		if id := numberIn(v, leaseField); all[id] != 0 {
			l.ttls[id] = all[id]
		}
	})
	err := l.learn(header)
	l.kept = len(l.ttls)
	return err
}

// inUse returns the leases of the keys that the events have left, in the order of their bucket.
func (l *replayedLeases) inUse(tx *bolt.Tx) (ids []int64) {
	if !l.areUsed {
		return nil
	}
	for _, v := range liveRecords(tx, l.after+1) {
		if id := numberIn(v, leaseField); id != 0 && (len(ids) == 0 || id != ids[len(ids)-1]) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// write stores leases. A key whose lease is missing would never expire (lease/lessor.go Attach).
func (l *replayedLeases) write(tx *bolt.Tx, ids []int64) error {
	bucket, err := tx.CreateBucketIfNotExists(leaseBucket)
	if err != nil {
		return err
	}
	for _, id := range ids {
		if l.ttls[id] == 0 && bucket.Get(leaseKey(id)) != nil {
			continue
		}
		lease, err := encodeLease(id, cmp.Or(l.ttls[id], UnknownTTL))
		if err == nil {
			err = bucket.Put(leaseKey(id), lease)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// leaseKey is the key of a lease in etcd's database.
func leaseKey(id int64) []byte {
	return binary.BigEndian.AppendUint64(nil, uint64(id)) //nolint:gosec // as etcd does
}

// encodeLease returns a leasepb.Lease, whose package would bring etcd's server along. A checkpoint has the same fields.
func encodeLease(id, ttl int64) ([]byte, error) {
	return proto.Marshal(&etcdserverpb.LeaseCheckpoint{ID: id, Remaining_TTL: ttl})
}

// leaseTTL returns the granted TTL of a leasepb.Lease; 0 if there is none.
func leaseTTL(lease []byte) int64 {
	var c etcdserverpb.LeaseCheckpoint
	if err := proto.Unmarshal(lease, &c); err != nil {
		return 0
	}
	return c.GetRemaining_TTL()
}
