package states

import "strings"

// Trust is which authority keys a server trusts: the beginnings of their IDs, with spaces between them. The first key has signed the certificates of the server.
// It is empty without an authority key, and while it is unknown.
//
// A cluster changes its key in three steps, in each of which the members restart one after the other, under the upgrade lock: from "old" to "old new", "new old",
// and "new". In each step, all members can connect to each other.
type Trust string

// Accepts reports whether a server accepts the certificates of another.
func (a Trust) Accepts(b Trust) bool {
	signer, _, _ := strings.Cut(strings.TrimSpace(string(b)), " ")
	for key := range strings.FieldsSeq(string(a)) {
		if key == signer {
			return true
		}
	}
	return false
}

// Connects reports whether two servers can connect to each other. Both sides show a certificate.
func (a Trust) Connects(b Trust) bool { return a.Accepts(b) && b.Accepts(a) }

// purpose says what a server is restarted for.
func (a Trust) purpose() string {
	switch keys := strings.Fields(string(a)); len(keys) {
	case 0:
		return ""
	case 1:
		return "with the CA key " + keys[0]
	default:
		return "with the CA keys " + strings.Join(keys, " and ")
	}
}
