package etcdutl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/archiver"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdproc"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// openMember opens the data in etcd's data directory, and does not change it. A write is acknowledged
// once a majority has it in the log, so the log can have the last copy of a write that the member has
// not applied, and does not even know to be committed. Such writes are applied to a copy in dir.
func (d Databases) openMember(dir, etcd string, besideEtcd bool) (*database, error) {
	data, err := d.openApplied(dir, etcd, besideEtcd)
	if err != nil {
		return nil, err
	}
	requests, missing := unapplied(etcd, data.path)
	if len(requests) == 0 {
		data.missing = missing
		return data, nil
	}
	if err := data.own(besideEtcd); err != nil {
		data.Close()
		return nil, err
	}
	if failed := data.apply(datadir.LastServer(etcd), requests); failed != nil {
		missing = append(missing, fmt.Sprintf("%d requests at the end of the member's log are left out, because they cannot be applied: %v", len(requests), failed))
		data.Close() // the copy is changed in part
		if err := os.Mkdir(dir, 0o700); err != nil {
			return nil, err
		}
		if data, err = d.openApplied(dir, etcd, besideEtcd); err != nil {
			return nil, err
		}
	}
	data.missing = missing
	return data, nil
}

// openApplied opens only the database of a member. Beside etcd that is a copy, because a running
// server locks its file.
func (d Databases) openApplied(dir, etcd string, besideEtcd bool) (*database, error) {
	path := databaseOf(etcd)
	if besideEtcd {
		path = filepath.Join(dir, snapshotName)
	}
	return d.open(dir, path, func(path string) error {
		if besideEtcd {
			if err := copyDatabase(databaseOf(etcd), path, true); err != nil {
				return err
			}
		}
		_, err := archive.CheckFile(path)
		return err
	})
}

// unapplied returns the requests in a log that can change a database, and why there may be more.
func unapplied(etcd, database string) (requests [][]byte, missing []string) {
	const lacks = "the member's last writes may be left out, because "
	applied, err := datadir.AppliedIndex(database)
	if err != nil {
		return nil, []string{lacks + "its position in its log is unknown: " + err.Error()}
	}
	log, err := datadir.ReadTail(etcd, applied)
	if log.Incomplete {
		return nil, []string{lacks + "its log does not continue its database"}
	}
	if err != nil { // the entries before the damage are intact
		missing = []string{lacks + "its log cannot be read to the end: " + err.Error()}
	}
	return slices.DeleteFunc(log.Requests, isInert), missing
}

// inertFields are the fields of InternalRaftRequest that change nothing in restored data: reads,
// logins, lease checkpoints, and the versions and attributes of members. A server panics on those of
// members that it does not know. Every request of the v2 API has field 2, also one that is not wrapped.
var inertFields = []protowire.Number{2, 3, 11, 1012, 1013, 1102, 1106, 1107, 1202, 1300, 1301, 1302, 9900}

// isInert reports whether a request is known to change nothing in restored data.
func isInert(request []byte) bool {
	for rest := request; len(rest) > 0; {
		n, _, size := protowire.ConsumeField(rest)
		if size < 0 {
			return false
		}
		if slices.Contains(inertFields, n) {
			return true
		}
		rest = rest[size:]
	}
	var r pb.InternalRaftRequest
	listsAlarms := proto.Unmarshal(request, &r) == nil && r.Alarm != nil && r.Alarm.GetAction() == pb.AlarmRequest_GET // every health check does
	return len(request) == 0 || listsAlarms
}

// apply lets etcd apply requests to the temporary file, because only it knows which of them it refuses
// for a permission, an alarm or a lease. The quota does not matter: a server applies a write that
// exceeds it, and then proposes the alarm (etcdserver/apply/quota.go).
//
// The requests go into a new log. The member's own would make the server connect to the real peers.
func (d *database) apply(own states.MinorVersion, requests [][]byte) error {
	ctx := context.Background() // the ports have none; the programs end with this process
	minor, err := archiver.ServerFor(d.Needs(), own, d.installed())
	if err != nil {
		return err
	}
	dir := filepath.Join(d.dir, "replay")
	data := filepath.Join(dir, "etcd")
	err = archive.ChangeInPlace(d.path, databaseOf(data), func(small string) error {
		if err := archive.ForgetDowngrade(small); err != nil {
			return err
		}
		return Restore(ctx, d.Program, small, data, etcdproc.Leaderless()...)
	})
	if err != nil {
		return err
	}
	if err := etcdproc.Apply(ctx, d.Servers, minor, data, requests); err != nil {
		return err
	}
	if err := errors.Join(os.Rename(databaseOf(data), d.path), os.RemoveAll(dir)); err != nil {
		return err
	}
	d.revision, err = archive.RevisionOf(d.path)
	return err
}

// installed returns the minors of the servers, the oldest first.
func (d Databases) installed() (minors []states.MinorVersion) {
	entries, _ := os.ReadDir(d.Servers) // then no server is found, which is an error
	for _, e := range entries {
		v, err := states.ParseVersion(e.Name())
		if _, absent := os.Stat(filepath.Join(d.Servers, v.MinorOf().String(), "etcd")); err == nil && absent == nil {
			minors = append(minors, v.MinorOf())
		}
	}
	slices.SortFunc(minors, func(a, b states.MinorVersion) int { return cmp.Or(a.Major-b.Major, a.Minor-b.Minor) })
	return minors
}
