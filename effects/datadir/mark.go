package datadir

import (
	"path/filepath"
	"strconv"
	"strings"
)

// markName is a file among those of etcd. etcd itself ignores it there, and warns about it one
// directory higher (server/etcdmain/etcd.go identifyDataDirOrDie).
//
// The record beside the data has the ID of the member, which also the log of etcd has. So data that
// was copied from another member, or is of an earlier member of this instance, does not fit the
// record. Data that `etcdutl snapshot restore` has written with the old names and token has the old
// IDs. But it has no mark: etcdutl refuses a directory that is not empty.
//
// The mark contains the member ID and the instance. So a copy shows where it is from, also without
// a record. Marks of older releases have only the member ID.
const markName = "etcd-appliance.member"

// mark marks the data as that of the member in its log, and returns that member for the record.
func (d *Dir) mark(instance string) (string, error) {
	id, _ := identityOf(d.etcd)
	if id == 0 {
		return "", nil // without an ID, the data proves nothing
	}
	member, path := strconv.FormatUint(id, 16), d.markPath()
	text := strings.TrimSpace(member+" "+instance) + "\n"
	// A record that was lost while the server ran names no instance until the next start.
	if found, err := ReadFile(path); err == nil && (string(found) == text || instance == "" && strings.HasPrefix(string(found), member+" ")) {
		return member, nil
	}
	return member, WriteFile(path, []byte(text))
}

// markedBy returns the instance in the mark, unless the record names a member.
func (d *Dir) markedBy(rec record) string {
	if rec.Member != "" {
		return ""
	}
	text, _ := ReadFile(d.markPath()) // data of another supervisor has none
	_, instance, _ := strings.Cut(strings.TrimSpace(string(text)), " ")
	return instance
}

func (d *Dir) markPath() string { return filepath.Join(d.etcd, "member", markName) }

// swapped reports whether the data is not that of the member in the record. Records of older
// releases name no member. Neither does a record before its member is a voter.
func (d *Dir) swapped(rec record, member uint64) bool {
	if rec.Member == "" {
		return rec.Fresh && readSnapshots(d.etcd).restoredMembers > 0
	}
	return member != 0 && (rec.Member != strconv.FormatUint(member, 16) || !exists(d.markPath()))
}
