package issued

import (
	"maps"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/grants"
)

// Keeper is a daemon's memory of the records, with which they outlive a deletion of all keys and a
// restore of older data. Its zero value is ready.
type Keeper struct {
	stored  map[string]Stored      // as last read
	newest  map[string]Stored      // the latest valid value of each key
	unsaved map[string]Certificate // what this daemon has issued or seen, by key
	list    []Certificate
}

// Add notes a certificate until its record is read.
func (k *Keeper) Add(c Certificate) {
	if k.unsaved == nil {
		k.unsaved = map[string]Certificate{}
	}
	k.unsaved[c.RecordKey()] = c
}

// Read takes all keys below [Prefix], and forgets the certificates that are gone or dismissed.
func (k *Keeper) Read(keys []Stored, state *grants.State, now time.Time) {
	if k.newest == nil {
		k.newest = map[string]Stored{}
	}
	k.stored = map[string]Stored{}
	for _, key := range keys {
		k.stored[key.Key] = key
		c, isValid := parse(key)
		if (isValid || key.Value == Forgotten) && key.Revision >= k.newest[key.Key].Revision { // a restore keeps the old revisions
			k.newest[key.Key] = key
		}
		if own, isUnsaved := k.unsaved[key.Key]; isUnsaved && isValid && c.includes(&own) {
			delete(k.unsaved, key.Key)
		}
	}
	// in any order: In sorts the certificates
	k.list = WithoutDismissed(In(slices.Collect(maps.Values(k.newest)), now), state)
	isListed := map[string]bool{}
	for i := range k.list {
		isListed[k.list[i].RecordKey()] = true
	}
	maps.DeleteFunc(k.newest, func(name string, key Stored) bool { return !isListed[name] && key.Value != Forgotten })
	records := state.Records()
	maps.DeleteFunc(k.unsaved, func(_ string, c Certificate) bool { return records.IsDismissed(c.EtcdUser) })
}

// List returns the certificates of the last [Keeper.Read], in the order of [In]. The list never changes.
func (k *Keeper) List() []Certificate { return k.list }

// Overdue returns the hosts that will count as gone soon, unless they are connected.
func (k *Keeper) Overdue(now time.Time) []Certificate {
	return slices.DeleteFunc(slices.Clone(k.list), func(c Certificate) bool { return c.Client == "" || c.silence(now) < c.patience()/2 })
}

// See notes the overdue hosts that are connected.
func (k *Keeper) See(addresses []string, now time.Time) {
	for _, c := range k.Overdue(now) {
		if _, isUnsaved := k.unsaved[c.RecordKey()]; !isUnsaved && slices.Contains(addresses, c.Client) {
			c.Seen = now
			k.Add(c)
		}
	}
}

// Unsaved returns the writes that only this daemon knows of.
func (k *Keeper) Unsaved() (writes []Stored) {
	for _, name := range slices.Sorted(maps.Keys(k.unsaved)) {
		writes = append(writes, k.unsaved[name].Replacing(k.stored[name]))
	}
	return writes
}

// Repairs returns the writes that bring lost records back, and delete those of no use.
func (k *Keeper) Repairs() (writes []Stored) {
	names := slices.Concat(slices.Sorted(maps.Keys(k.newest)), slices.Sorted(maps.Keys(k.stored)))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		stored, wanted := k.stored[name], k.newest[name].Value
		_, isRecord := parse(stored)
		if _, isUnsaved := k.unsaved[name]; !isUnsaved && stored.Value != wanted && (wanted != "" || isRecord) {
			writes = append(writes, Stored{Key: name, Value: wanted, Revision: stored.Revision})
		}
	}
	return writes
}

// includes reports whether a record is as new as another one of the same key.
func (c *Certificate) includes(other *Certificate) bool {
	if c.NotAfter.Equal(other.NotAfter) {
		return !c.Seen.Before(other.Seen.Truncate(time.Second))
	}
	return c.Issued.After(other.Issued)
}
