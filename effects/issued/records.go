package issued

import (
	"cmp"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Prefix is before the keys of all records.
const Prefix = grants.KeyPrefix + "issued/"

// Forgotten replaces a record. A key that is merely absent was lost, and a [Keeper] writes it again.
const Forgotten = "forgotten"

// Stored is a key of etcd, as it is or should be.
type Stored struct {
	Key, Value string
	Revision   int64 // mod revision; 0 if the key is absent
}

// OfHost returns the record of a certificate that a member has issued to an address.
func OfHost(user, address string, c *x509.Certificate, signer states.Trust, now time.Time) Certificate {
	return Certificate{
		User: grants.NameOf(user), EtcdUser: user, NoUser: c.Subject.CommonName == "", Issued: now, NotAfter: c.NotAfter, Key: KeyID(signer),
		Client: address, Host: fmt.Sprintf("%.6x", sha256.Sum256(c.RawSubjectPublicKeyInfo)),
	}
}

// RecordKey returns the key of the certificate's record.
func (c *Certificate) RecordKey() string {
	if c.Host == "" {
		return Prefix + c.User
	}
	return Prefix + c.User + "/" + c.Host
}

// Replacing returns the write that records the certificate in place of a key's value.
func (c Certificate) Replacing(old Stored) Stored {
	if last, _ := parse(old); last.NotAfter.Equal(c.NotAfter) { // the same certificate
		c.Issued, c.IsRenewal = last.Issued, last.IsRenewal
	} else {
		c.IsRenewal = last.NotAfter.After(c.Issued)
	}
	c.Issued = c.Issued.UTC().Truncate(time.Second)
	c.Seen = c.Seen.UTC().Truncate(time.Second)
	c.NotAfter = c.NotAfter.UTC()
	text, _ := json.Marshal(c) // no field of a Certificate can fail
	return Stored{Key: c.RecordKey(), Value: string(text), Revision: old.Revision}
}

var hostID = regexp.MustCompile(`^[0-9a-f]{0,12}$`)

// parse refuses other values, because without authentication any client can write these keys.
func parse(key Stored) (c Certificate, isValid bool) {
	if json.Unmarshal([]byte(key.Value), &c) != nil {
		return Certificate{}, false
	}
	_, noAddress := netip.ParseAddr(c.Client)
	hasNames := grants.UserName.MatchString(c.User) && hostID.MatchString(c.Host) && (c.EtcdUser == "" || grants.NameOf(c.EtcdUser) == c.User)
	return c, key.Key == c.RecordKey() && hasNames && (c.Client == "" || noAddress == nil)
}

// In returns the certificates in some keys, without those of hosts that are gone. The one that is
// due first is at the start.
func In(keys []Stored, now time.Time) (list []Certificate) {
	for _, key := range keys {
		if c, isValid := parse(key); isValid {
			list = append(list, c)
		}
	}
	list = withoutGone(list, now)
	slices.SortFunc(list, func(a, b Certificate) int {
		return cmp.Or(a.Due().Compare(b.Due()), cmp.Compare(a.RecordKey(), b.RecordKey()))
	})
	return list
}

// longestSilence is more than two intervals of a timer that renews.
const longestSilence = 24 * time.Hour

// patience returns how long a host may neither renew nor be connected. It ends before the certificate is due.
func (c *Certificate) patience() time.Duration {
	return min(longestSilence, c.NotAfter.Sub(c.Issued)/2)
}

func (c *Certificate) silence(now time.Time) time.Duration {
	return min(now.Sub(c.Issued), now.Sub(c.Seen))
}

// withoutGone omits a silent host while another host of its application has renewed since. So the
// last host of an application always stays.
func withoutGone(list []Certificate, now time.Time) []Certificate {
	newest, renewedAt := map[string]time.Time{}, map[[2]string]bool{}
	for i := range list {
		if c := &list[i]; c.Client != "" && c.Issued.After(newest[c.User]) {
			newest[c.User] = c.Issued
		}
		if c := &list[i]; c.Host != "" {
			renewedAt[[2]string{c.User, c.Client}] = true
		}
	}
	return slices.DeleteFunc(list, func(c Certificate) bool {
		isReplaced := c.Host == "" && renewedAt[[2]string{c.User, c.Client}] // a record without a host has only the address
		isSilent := c.silence(now) >= c.patience() && newest[c.User].After(c.Issued)
		return c.Client != "" && (isReplaced || isSilent)
	})
}

// WithoutDismissed omits the certificates that have no access any more.
func WithoutDismissed(list []Certificate, state *grants.State) []Certificate {
	records := state.Records()
	return slices.DeleteFunc(list, func(c Certificate) bool {
		if c.EtcdUser != "" {
			return records.IsDismissed(c.EtcdUser)
		}
		app := state.Application(c.User)
		return app.User != c.User && !app.IsKnown()
	})
}
