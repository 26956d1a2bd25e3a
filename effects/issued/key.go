package issued

import (
	"fmt"
	"regexp"

	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// KeyID is the beginning of a CA key's ID, as in [states.Trust]. It is empty if the key is unknown.
type KeyID string

var keyID = regexp.MustCompile(`^\w{0,8}$`)

// UnmarshalText refuses other text, because without authentication any client can write a record.
func (k *KeyID) UnmarshalText(text []byte) error {
	if !keyID.Match(text) {
		return fmt.Errorf("%.20q is not the ID of a key", text)
	}
	*k = KeyID(text)
	return nil
}

// IsRejected reports whether members that trust these keys are known to refuse an application's certificate.
func (c *Certificate) IsRejected(trust states.Trust) bool {
	return c.User != grants.Root && c.Key != "" && trust != "" && !trust.Accepts(states.Trust(c.Key))
}
