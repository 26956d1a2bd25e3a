package archive

import "go.etcd.io/etcd/api/v3/mvccpb"

// leases remembers the leases whose TTL is known. A client can end a lease and reuse the ID with
// another TTL, and no event shows the change. But the end of a lease deletes the lease's keys
// (lease/lessor.go Revoke). So an ID means the same lease for as long as a key stays attached.
type leases struct {
	key map[int64]string // a key that is attached to the lease, by lease ID
	of  map[string]int64 // the reverse map: the lease ID of each such key
}

// manyLeases bounds the memory. A lease that was forgotten is looked up again.
const manyLeases = 100_000

func newLeases() leases { return leases{map[int64]string{}, map[string]int64{}} }

func (l *leases) forget() {
	clear(l.key)
	clear(l.of)
}

// lost returns the lease that an event may have ended; 0: none.
func (l *leases) lost(e *mvccpb.Event) int64 {
	if before := l.of[string(e.GetKv().GetKey())]; before != e.GetKv().GetLease() {
		return before
	}
	return 0
}

// see remembers an event, and reports whether it names a lease whose TTL was not known.
func (l *leases) see(e *mvccpb.Event) bool {
	key, id := string(e.GetKv().GetKey()), e.GetKv().GetLease()
	if before := l.lost(e); before != 0 {
		delete(l.key, before)
		delete(l.of, key)
	}
	if _, known := l.key[id]; id == 0 || known {
		return false
	}
	if len(l.key) >= manyLeases {
		l.forget()
	}
	l.key[id], l.of[key] = key, id
	return true
}

// unknown returns the leases whose TTLs must be known before some events are seen.
func (l *leases) unknown(list []*mvccpb.Event) map[int64]bool {
	unknown, ended := map[int64]bool{}, map[int64]bool{}
	for _, e := range list {
		if before := l.lost(e); before != 0 {
			ended[before] = true
		}
		id := e.GetKv().GetLease()
		if _, known := l.key[id]; id != 0 && (!known || ended[id]) {
			unknown[id] = true
		}
	}
	return unknown
}
