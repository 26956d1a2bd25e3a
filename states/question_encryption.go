package states

import "fmt"

// nextEncryption returns the next value for the server of this member; AsConfigured if there is
// none. If one is wanted, the string says what prevents it.
func (t *turn) nextEncryption() (Encryption, string) {
	now := t.Disk.Encryption
	switch {
	case !t.Authority || now == AsConfigured || now == Encrypted:
		return AsConfigured, ""
	case now == PeersEncrypted && t.PlainHTTP != No: // only an operator closes the port for HTTP
		return AsConfigured, ""
	case t.PlainHTTP == Unknown:
		return AsConfigured, "the cluster was formed without TLS: to encrypt it, run etcd-appliance secure"
	case t.Process.Minor.Less(FirstEncryptable):
		return AsConfigured, fmt.Sprintf("the cluster gets TLS once it runs etcd %s or later", FirstEncryptable)
	case !t.HasCertificates:
		return AsConfigured, "waiting for the certificates of this instance"
	}
	return now + 1, ""
}

// behind returns the member that must change its encryption before the member of a lock can; nil if
// there is none.
func (c *Cluster) behind(lock *UpgradeLock) *Member {
	for i := range c.Members {
		if m := &c.Members[i]; m.ID != lock.Member && m.Encryption+1 < lock.Encryption {
			return m
		}
	}
	return nil
}

// newEncryption returns the value for a server that forms a cluster. If the clients of a lost
// cluster could still use HTTP, they can do so in the one that replaces it.
func (t *turn) newEncryption(minor MinorVersion) Encryption {
	switch {
	case !t.Authority || t.PlainHTTP != Yes:
		return AsConfigured
	case minor.Less(FirstEncryptable):
		return Unencrypted
	}
	return PeersEncrypted
}

// joinEncryption returns the value for a server that joins: that of the member that is most behind,
// but at least Certified. A leader without certificates could not send a snapshot to an https URL
// (seen with 3.5 and 3.7). A server that is too old for the move has no certificates, like the
// others.
func (t *turn) joinEncryption(minor MinorVersion) Encryption {
	least := Encrypted
	for i := range t.Cluster.Members {
		if m := &t.Cluster.Members[i]; m.Address != t.Self.Address {
			least = min(least, m.Encryption)
		}
	}
	mine := t.ownMember() // with the URL that it was added with
	switch {
	case !t.Authority:
		return AsConfigured
	case least == Unencrypted && minor.Less(FirstEncryptable):
		return Unencrypted
	case mine != nil && mine.Encryption.PlainPeers():
		return Certified
	case least == Encrypted || least == AsConfigured:
		return AsConfigured
	}
	return max(least, Certified)
}

// plainMembers returns the addresses of the members with http URLs, if this instance has
// certificates.
func (t *turn) plainMembers() (addresses []string) {
	for i := range t.Cluster.Members {
		if m := &t.Cluster.Members[i]; t.Authority && m.Encryption.PlainPeers() {
			addresses = append(addresses, m.Address)
		}
	}
	return addresses
}

// needsCertificates names a member that this instance cannot connect to, because it has no
// certificates.
func (t *turn) needsCertificates() string {
	for i := range t.Cluster.Members {
		if m := &t.Cluster.Members[i]; !t.PeerTLS && m.Encryption >= PeersEncrypted {
			return fmt.Sprintf("%s accepts only members with TLS: set --authority-key, or the group's etcd-authority-key tag", m.Key())
		}
	}
	return ""
}

// nextTrust returns what the server of this member is to trust instead of what it trusts now; empty
// if that stays.
func (t *turn) nextTrust() Trust {
	if t.Trust == t.Disk.Trust || t.Process.Minor.Less(FirstEncryptable) && !t.Disk.Encryption.HasCertificates() {
		return ""
	}
	return t.Trust
}

// distrust returns why the member of a lock could not connect to all others after its restart;
// empty if it could.
func (c *Cluster) distrust(lock *UpgradeLock) string {
	for i := range c.Members {
		switch m := &c.Members[i]; {
		case lock.Trust == "" || m.ID == lock.Member || m.Trust.Connects(lock.Trust):
		case m.Trust == "":
			return fmt.Sprintf("waiting for member %s to report which CA keys it trusts", m.Key())
		default:
			return fmt.Sprintf("member %s runs %s and could not connect to this one: change the key with etcd-appliance rekey, not by its tag alone", m.Key(), m.Trust.purpose())
		}
	}
	return ""
}
