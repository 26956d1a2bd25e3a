package archive

import (
	"cmp"
	"hash/maphash"
	"iter"

	bolt "go.etcd.io/bbolt"
)

// oldVersions marks the obsolete records in a range of revisions: deletions, and versions that a
// later record has replaced. Each record takes a single bit.
type oldVersions struct {
	bits    []byte // ordered from the last record to the first
	records int    // the number of records in the range
	count   int    // the number of obsolete records
}

// has reports whether a record is old. i counts from the first, as in [eachRecord].
func (o *oldVersions) has(i int) bool {
	i = o.records - 1 - i
	return o.bits[i/8]&(1<<(i%8)) != 0
}

func (o *oldVersions) leavesKey() bool { return o.count < o.records }

// visit counts a record, by its position from the last.
func (o *oldVersions) visit(i int, isOld bool) {
	o.records = max(o.records, i+1)
	if i/8 == len(o.bits) {
		o.bits = append(o.bits, 0)
	}
	if bit := byte(1) << (i % 8); isOld && o.bits[i/8]&bit == 0 {
		o.bits[i/8] |= bit
		o.count++
	}
}

// remembered is how many keys are in memory at once, which takes 40 MB. Tests change it.
var remembered = 1_500_000

// findOldVersions reads the records backwards, and remembers the keys that can have an earlier one.
// If those are too many, it reads the rest again. With a limit of keys, it returns nil instead.
func findOldVersions(tx *bolt.Tx, from, to int64, limit int) *oldVersions {
	old := &oldVersions{}
	rest := old.search(tx, from, position{after: recordKey(to+1, 0, false)}, cmp.Or(limit, remembered))
	for ; rest != nil; rest = old.search(tx, from, *rest, remembered) {
		if limit > 0 {
			return nil
		}
	}
	return old
}

// position identifies a record during a backward search of a database.
type position struct {
	after []byte // the database key of the following record
	i     int    // the distance from the last record
}

// search is one pass. It returns the first record whose key it could not remember, or nil.
func (o *oldVersions) search(tx *bolt.Tx, from int64, at position, most int) (rest *position) {
	finished, _ := compactions(tx) // it has left one record of each key
	later := map[keyID]struct{}{}
	for k, v := range recordsBefore(tx, at.after, from) {
		hasEarlier := revisionOf(k) > finished && numberIn(v, versionField) != 1
		isReplaced := false
		if hasEarlier || len(later) > 0 {
			id := identify(v)
			_, isReplaced = later[id]
			switch {
			case isReplaced && !hasEarlier:
				delete(later, id)
			case isReplaced || !hasEarlier || rest != nil:
			case len(later) == most:
				rest = new(at)
			default:
				later[id] = struct{}{}
			}
		}
		o.visit(at.i, isReplaced || isDeletion(k))
		at = position{k, at.i + 1}
	}
	return rest
}

// recordsBefore returns the records before a key, the newest first, down to a revision.
func recordsBefore(tx *bolt.Tx, key []byte, from int64) iter.Seq2[[]byte, []byte] {
	return func(yield func(k, v []byte) bool) {
		records := tx.Bucket(keyBucket).Cursor()
		step := records.Prev
		if k, _ := records.Seek(key); k == nil {
			step = records.Last
		}
		for k, v := step(); k != nil && revisionOf(k) >= from && yield(k, v); k, v = records.Prev() {
		}
	}
}

// keyID identifies a key by two hashes. The seeds are random, so no client can choose two keys with
// the same ID.
type keyID [2]uint64

var keySeeds = [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}

func identify(record []byte) keyID {
	key := keyOf(record)
	return keyID{maphash.Bytes(keySeeds[0], key), maphash.Bytes(keySeeds[1], key)}
}

// liveRecords returns the newest record of each key that exists, if that has at least a revision.
// They are in the order of their revisions.
func liveRecords(tx *bolt.Tx, from int64) iter.Seq2[[]byte, []byte] {
	last := latest(tx)
	old := findOldVersions(tx, from, last, 0)
	return func(yield func(k, v []byte) bool) {
		more := true
		eachRecord(tx, from, last, func(i int, k, v []byte) { more = more && (old.has(i) || yield(k, v)) })
	}
}
