package etcdfake

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Data is what the database of a member contains at a revision. The file of a snapshot is Data as JSON, with its SHA-256 at the end, as that
// of etcd has it.
type Data struct {
	Revision int64
	Keys     map[string]Value
	Leases   map[int64]int64     // the granted TTL of each, in seconds
	Version  states.MinorVersion // of the cluster: an older server cannot read it
	Logged   int64               `json:"-"`          // how many of the revisions a member had only in its log
	Users    *Users              `json:",omitempty"` // nil: it has none
}

// Value is the value of a key.
type Value struct {
	Text     string
	Lease    int64
	Revision int64 // that has written it
}

// ReadSnapshot reads the file of a snapshot.
func ReadSnapshot(file []byte) (*Data, error) {
	text := file[:max(0, len(file)-sha256.Size)]
	if sum := sha256.Sum256(text); !bytes.Equal(sum[:], file[len(text):]) {
		return nil, errors.New("snapshot file integrity check failed")
	}
	d := &Data{}
	return d, json.Unmarshal(text, d)
}

// data is the database at a revision.
func (c *Cluster) data(revision int64) *Data {
	return &Data{Revision: revision, Keys: c.history.Keys(revision), Leases: c.leases(), Version: c.version}
}

// leases are the granted TTLs of all leases, in seconds.
func (c *Cluster) leases() map[int64]int64 {
	ttls := map[int64]int64{}
	for i := range c.locks {
		ttls[c.locks[i].lease] = int64(c.locks[i].ttl / time.Second)
	}
	return ttls
}

// snapshot has the keys of a revision, and the users of a log of some length.
func (c *Cluster) snapshot(revision int64, length uint64, server states.Version) (archive.Database, error) {
	data, users := c.data(revision), c.usersAt(length)
	data.Users = c.storedUsers(length)
	text, err := json.Marshal(data)
	var access *archive.Access
	if data.Users != nil && err == nil {
		access, err = data.Users.Access()
	}
	sum := sha256.Sum256(text)
	file := append(text, sum[:]...)
	return archive.Database{
		Revision: revision, AuthRevision: users.Revision, AuthEnabled: c.protected || users.IsEnforced, Access: access,
		Etcd: server.String(), File: &File{file}, Size: int64(len(file)),
		Present: &archive.Hash{Hash: HashOf(c.history.Keys(revision)), Revision: revision, Compact: revision},
	}, err
}

// snapshotAt is a snapshot of an earlier revision of a database that has applied a log of some length.
func (c *Cluster) snapshotAt(revision int64, length uint64, server states.Version) (archive.Database, error) {
	if revision < c.compacted || revision > c.revisionAt(length) {
		return archive.Database{}, archive.ErrCompacted
	}
	return c.snapshot(revision, length, server)
}

// Stopped is the data directory of a server that has stopped. It implements [archive.Etcd], as the type of that name does.
type Stopped struct {
	disk     *disk
	revision int64
}

// Stopped opens the data directory of the instance.
func (n *Node) Stopped() (*Stopped, error) {
	d := n.disk
	switch {
	case n.proc != nil:
		return nil, errors.New("a server runs on this data")
	case d.state != states.DiskMember || d.damage != intact:
		return nil, fmt.Errorf("it is not a database of etcd: %s", d.damage)
	}
	return &Stopped{d, d.cluster.revisionAt(d.written())}, nil
}

// written is how much of its log the database of a stopped server has.
func (d *disk) written() uint64 {
	if d.applied != 0 {
		return min(d.index, d.applied)
	}
	return d.index
}

func (d *disk) withLog() *Data {
	data := d.cluster.data(d.cluster.revisionAt(d.index))
	data.Users = d.cluster.storedUsers(d.index)
	data.Logged = data.Revision - d.cluster.revisionAt(d.written())
	return data
}

// Kept returns the newest data of a cluster that was set aside on the instance, with its whole log.
func (n *Node) Kept(cluster uint64) (*Data, error) {
	if d := n.keptDisk(cluster); d != nil {
		return d.withLog(), nil
	}
	return nil, fmt.Errorf("this instance has no data of cluster %x", cluster)
}

// Copy returns the data of the member with its whole log, whether or not its server runs.
func (n *Node) Copy(cluster uint64) (*Data, error) {
	n.world.Advance()
	switch d := n.disk; {
	case n.DiskError != nil:
		return nil, n.DiskError
	case d.state != states.DiskMember || d.damage != intact || d.cluster.id != cluster:
		return nil, fmt.Errorf("this instance has no intact data of cluster %x", cluster)
	default:
		return d.withLog(), nil
	}
}

// Last is the last revision that the data has, and its cluster.
func (s *Stopped) Last() (*Cluster, int64) { return s.disk.cluster, s.revision }

// State implements [archive.Etcd].
func (s *Stopped) State(context.Context) (archive.State, error) {
	c := s.disk.cluster
	users := c.usersAt(s.disk.written())
	return archive.State{
		Cluster: c.id, Revision: s.revision, Final: true,
		AuthRevision: users.Revision, AuthEnabled: c.protected || users.IsEnforced,
	}, nil
}

// FinalState is [archive.Stopped.FinalState].
func (s *Stopped) FinalState() (archive.FinalState, error) {
	state := archive.FinalState{Revision: s.revision, Index: s.disk.written()}
	for _, m := range s.disk.members() {
		if !m.Learner {
			state.Voters = append(state.Voters, m.Name)
		}
	}
	return state, nil
}

// members returns the members in the database of a stopped server.
func (d *disk) members() (members []states.Member) {
	for _, config := range d.cluster.configs {
		if config.index <= d.written() {
			members = config.members
		}
	}
	return members
}

// LeaseTTLs implements [archive.Etcd].
func (s *Stopped) LeaseTTLs(_ context.Context, ids []int64) (map[int64]int64, error) {
	all, ttls := s.disk.cluster.leases(), map[int64]int64{}
	for _, id := range ids {
		ttls[id] = all[id]
	}
	return ttls, nil
}

// Snapshot implements [archive.Etcd].
func (s *Stopped) Snapshot(context.Context) (archive.Database, error) {
	return s.disk.cluster.snapshot(s.revision, s.disk.written(), s.disk.ran)
}

// SnapshotAt implements [archive.Etcd].
func (s *Stopped) SnapshotAt(_ context.Context, revision int64) (archive.Database, error) {
	return s.disk.cluster.snapshotAt(revision, s.disk.written(), s.disk.ran)
}

// HashKV implements [archive.Etcd].
func (s *Stopped) HashKV(_ context.Context, revision, compact int64) (archive.Hash, error) {
	return s.disk.cluster.hash(revision, compact, s.revision)
}

// Newest implements [archive.Etcd].
func (s *Stopped) Newest(_ context.Context, keys []string) ([]*mvccpb.KeyValue, error) {
	return s.disk.cluster.newest(keys, s.revision), nil
}

// KeyAt implements [archive.Etcd].
func (s *Stopped) KeyAt(_ context.Context, key string, revision int64) (*mvccpb.KeyValue, error) {
	if revision < s.disk.cluster.compacted {
		return nil, archive.ErrCompacted
	}
	return recordOf(s.disk.cluster.history.records(min(revision, s.revision), s.disk.wrong), key), nil
}

// Agree implements [archive.Etcd].
func (*Stopped) Agree(context.Context, int64) error { return nil }

// Watch implements [archive.Etcd].
func (s *Stopped) Watch(_ context.Context, revision int64) (archive.Watch, error) {
	c := s.disk.cluster
	return &records{history: c.history, compacted: c.compacted, next: revision, last: s.revision}, nil
}

// WatchCopy implements [archive.Etcd].
func (s *Stopped) WatchCopy(ctx context.Context, revision int64) (archive.Watch, error) {
	return s.Watch(ctx, revision)
}

// records reads the events of a watch from a database that does not change.
type records struct {
	history               History
	compacted, next, last int64
}

// Close implements [archive.Watch].
func (*records) Close() {}

// Continues implements [archive.Watch].
func (*records) Continues() bool { return false }

// Next implements [archive.Watch]. After the last event it returns [io.EOF].
func (r *records) Next(context.Context, time.Duration) ([]*mvccpb.Event, error) {
	if r.next < r.compacted {
		return nil, archive.CompactedError{Revision: r.compacted}
	}
	events := r.history.Events(r.next, r.last)
	if len(events) == 0 {
		return nil, io.EOF
	}
	r.next = r.last + 1
	return events, nil
}

// Restore puts data on the empty disk of an instance, as that of the only member of a new cluster. `etcdutl snapshot restore` writes such
// data with --bump-revision and --mark-compacted, and package datadir moves it to its place.
func (n *Node) Restore(data *Data, start states.StartEtcd) error {
	w := n.world
	w.Advance()
	switch {
	case n.DiskError != nil:
		return n.DiskError
	case n.disk.state != states.DiskEmpty:
		return errors.New("the data directory is not empty")
	}
	members := initialMembers([]states.ClaimMember{{ID: start.Name, Address: start.Address}}, start.Token, n.Key == "")
	c, member := w.cluster(start.Token, members), members[0].ID
	if len(c.begun) > 0 { // it was restored before, and that data was lost
		w.report(WipedMember, c, member, n.ID)
	}
	c.restore(data, members)
	n.disk = &disk{
		state: states.DiskMember, cluster: c, member: member, index: c.index, content: c.history, snapshot: c.index, ran: n.release(start.Minor),
		keyed: n.Key != "", unapproved: start.Unapproved,
		record: record{restored: true, token: start.Token, minor: start.Minor, name: start.Name, address: start.Address, boot: n.boot()},
	}
	w.settle()
	return nil
}

// restore makes the cluster one that has only restored data.
func (c *Cluster) restore(data *Data, members []states.Member) {
	now := c.world.Now()
	lost := c.lost
	if len(c.begun) > 0 {
		lost = append(lost, c.history)
	}
	*c = Cluster{
		world: c.world, id: c.id, token: c.token, forks: c.forks, index: 1, configs: []config{{1, now, members}}, begun: []uint64{members[0].ID},
		history: History{restored: data}, lost: lost, compacted: data.Revision, keyed: true,
		version: data.Version, versionIndex: 1, versionAt: now, procs: c.procs, term: c.term + 1, served: c.served,
	}
	if data.Users != nil {
		c.setUsers(data.Users)
	}
	for _, key := range slices.Sorted(maps.Keys(data.Keys)) {
		switch v := data.Keys[key]; {
		case v.Lease != 0:
			ttl := time.Duration(data.Leases[v.Lease]) * time.Second
			c.locks = append(c.locks, lock{key: key, owner: v.Text, revision: 1, lease: v.Lease, ttl: ttl, expires: now.Add(ttl)})
		case strings.HasPrefix(key, effects.KeyPrefix): // those of clients are only in the history
			c.keys = append(c.keys, effects.EtcdKey{Key: key, Value: v.Text, Revision: 1})
		}
	}
}
