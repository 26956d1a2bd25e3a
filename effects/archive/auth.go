package archive

import (
	"bytes"
	"encoding/binary"

	bolt "go.etcd.io/bbolt"
)

// auth identifies a state of the users, the roles and authentication. Events do not carry this
// state. The auth revision alone is not enough: AuthDisable raises the revision, but AuthEnable
// does not (server/auth/store.go).
type auth struct {
	revision uint64
	enabled  bool
}

// follows reports whether a is a later state of a cluster than b.
func (a auth) follows(b auth) bool {
	return a.revision > b.revision || a.revision == b.revision && a.enabled && !b.enabled
}

// supersedes reports whether the archive needs the state of authentication that a server has. A
// stopped member may have missed changes that others have archived.
func (s State) supersedes(archived auth) bool {
	has := auth{s.AuthRevision, s.AuthEnabled}
	return has.follows(archived) || !s.Final && has.revision != 0 && has != archived
}

// authOf reads the state from a database (server/storage/schema/auth.go).
func authOf(tx *bolt.Tx) (revision uint64, enabled bool) {
	bucket := tx.Bucket(authBucket)
	if bucket == nil {
		return 0, false
	}
	if v := bucket.Get([]byte("authRevision")); len(v) == 8 {
		revision = binary.BigEndian.Uint64(v)
	}
	return revision, bytes.Equal(bucket.Get([]byte("authEnabled")), []byte{1})
}
