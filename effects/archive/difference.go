package archive

import (
	"bytes"
	"cmp"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

// Difference is a key whose value is not what it was.
type Difference struct {
	Key       string
	Now, Then *mvccpb.KeyValue // nil if there is none
}

// Leased reports whether the key has or had a lease. It belongs to a client that keeps it alive, and must not come back without it.
func (d *Difference) Leased() bool { return d.Now.GetLease() != 0 || d.Then.GetLease() != 0 }

// Compare returns the differences between two lists, which are sorted by key.
func Compare(now, then []*mvccpb.KeyValue) (list []Difference) {
	for len(now) > 0 || len(then) > 0 {
		order := -1 // the next key is only in now
		if len(now) == 0 {
			order = 1
		} else if len(then) > 0 {
			order = bytes.Compare(now[0].GetKey(), then[0].GetKey())
		}
		d := Difference{}
		if order <= 0 {
			d.Key, d.Now, now = string(now[0].GetKey()), now[0], now[1:]
		}
		if order >= 0 {
			d.Key, d.Then, then = string(then[0].GetKey()), then[0], then[1:]
		}
		if order != 0 || !bytes.Equal(d.Now.GetValue(), d.Then.GetValue()) {
			list = append(list, d)
		}
	}
	return list
}

// CompareFile calls each for the keys with a prefix that differ between a snapshot file and a cluster,
// in order. read delivers the cluster's keys in order. It keeps no values in memory.
func CompareFile(path, prefix string, read func(each func(*mvccpb.KeyValue) bool) error, each func(Difference) error) error {
	return viewFile(path, func(tx *bolt.Tx) (err error) {
		old := withPrefix(tx, prefix)
		// compareNext compares the next old key with what the cluster has of it, which may be nil.
		compareNext := func(now *mvccpb.KeyValue) {
			then := &mvccpb.KeyValue{}
			err, old = proto.Unmarshal(old[0], then), old[1:]
			if err == nil && (now == nil || !bytes.Equal(now.GetValue(), then.GetValue())) {
				err = each(Difference{Key: string(then.GetKey()), Now: now, Then: then})
			}
		}
		failed := read(func(now *mvccpb.KeyValue) bool {
			for err == nil && len(old) > 0 && bytes.Compare(keyOf(old[0]), now.GetKey()) < 0 {
				compareNext(nil)
			}
			switch {
			case err != nil:
			case len(old) > 0 && bytes.Equal(keyOf(old[0]), now.GetKey()):
				compareNext(now)
			default:
				err = each(Difference{Key: string(now.GetKey()), Now: now})
			}
			return err == nil
		})
		for err = cmp.Or(err, failed); err == nil && len(old) > 0; {
			compareNext(nil)
		}
		return err
	})
}

// Batches divides differences into transactions that any server accepts: by default it takes 128 operations and 1.5 MiB.
func Batches(list []Difference) (batches [][]Difference) { return BatchesOf(list, 1<<20) }

// BatchesOf is [Batches] with a lower limit of bytes, which only a single key can exceed.
func BatchesOf(list []Difference, bytes int) (batches [][]Difference) {
	const operations = 100
	size := 0
	for _, d := range list {
		n := len(batches)
		size += len(d.Key) + len(d.Then.GetValue())
		if n == 0 || len(batches[n-1]) == operations || size > bytes {
			batches, n, size = append(batches, nil), n+1, len(d.Key)+len(d.Then.GetValue())
		}
		batches[n-1] = append(batches[n-1], d)
	}
	return batches
}
